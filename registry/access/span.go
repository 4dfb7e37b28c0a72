package access

import (
	"slices"
	"sort"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

// KeyRange grants verbs on the keys from From up to, but not including, To. An empty To has no limit.
type KeyRange struct {
	Verbs    []Verb
	From, To string
}

// CompileRanges compiles rules together with ranges of keys, which rules cannot express.
func CompileRanges(rules []*pb.RoleRule, ranges []KeyRange) *RuleSet {
	set := &RuleSet{}
	for _, r := range ranges {
		for _, verb := range r.Verbs {
			if s, known := slotOf(verb, KindKV); known && after(r.To, r.From) {
				set.permissions = append(set.permissions, permission{slot: s, verb: verb, kind: KindKV, name: r.From, match: MatchRange, end: r.To})
			}
		}
	}
	return set.compile(rules, "")
}

// span is a range of allowed names.
type span struct {
	from, to string
	source   *Source
}

// after reports whether the end of a range, which is empty if there is none, sorts after a name.
func after(end, name string) bool { return end == "" || end > name }

// reaches reports whether the end of one range is at or beyond that of another.
func reaches(end, other string) bool { return end == "" || other != "" && end >= other }

// mergeSpans sorts spans, and joins those that overlap or touch.
func mergeSpans(spans []span) []span {
	slices.SortStableFunc(spans, func(a, b span) int { return strings.Compare(a.from, b.from) })
	merged := spans[:0]
	for _, s := range spans {
		switch last := len(merged) - 1; {
		case last < 0 || merged[last].to != "" && merged[last].to < s.from:
			merged = append(merged, s)
		case !reaches(merged[last].to, s.to):
			merged[last].to = s.to
		}
	}
	return merged
}

// spanOf returns the span that contains a name, or nil.
func (n *names) spanOf(name string) *span {
	i := sort.Search(len(n.spans), func(i int) bool { return n.spans[i].from > name }) - 1
	if i < 0 || !after(n.spans[i].to, name) {
		return nil
	}
	return &n.spans[i]
}

// reach returns a source that allows a name, and the end of a range from that name which it allows.
func (t table) reach(name string, s slot) (end string, source *Source) {
	for _, candidate := range s.matching() {
		n := t[candidate]
		if n == nil {
			continue
		}
		if p := n.prefixOf(name); p != nil {
			return record.PrefixEnd(p.text), p.source
		}
		if in := n.spanOf(name); in != nil {
			return in.to, in.source
		}
		if source := n.exactly(name); source != nil {
			return name + "\x00", source
		}
	}
	return "", nil
}

func (r *Rights) reach(req *Request, name string, s slot) (end string, source *Source) {
	for _, in := range r.covering(req) {
		if in == nil {
			continue
		}
		for _, shared := range in.shared {
			if end, source := shared.Rules.table.reach(name, s); source != nil {
				return end, shared
			}
		}
		if end, source := in.merged.reach(name, s); source != nil {
			return end, source
		}
	}
	return "", nil
}

// decideRange decides a request with MatchRange. It walks the range from one permission to the next, so
// several rules and bindings can cover it together. An empty range requires its first name.
func (p *Principal) decideRange(r *Request, s slot) (first *Source, allowed bool) {
	whole := *r
	whole.Name, whole.Match = "", MatchPrefix
	if first, allowed = p.granted(&whole, s); allowed || p.Rights == nil {
		return first, allowed
	}
	for at := r.Name; ; {
		end, source := p.Rights.reach(r, at, s)
		if source == nil {
			return nil, false
		}
		if first == nil {
			first = source
		}
		if at = end; reaches(end, r.End) {
			return first, true
		}
	}
}
