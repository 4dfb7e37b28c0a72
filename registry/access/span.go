package access

import (
	"sort"

	"supercluster/region/record"
)

// decideRange decides a request with MatchRange. It walks the range, and skips over each prefix and
// name that is allowed, so several rules and bindings can cover it together.
func (p *Principal) decideRange(r *Request) (source *Source, allowed bool) {
	part := *r
	allows := func(name string, match Match) bool {
		part.Name, part.Match = name, match
		s, ok := p.decide(&part)
		if ok && source == nil {
			source = s
		}
		return ok
	}
	if allows("", MatchPrefix) {
		return source, true
	}
	for at := r.Name; ; {
		// If a prefix is allowed, so is every longer one.
		switch n := sort.Search(len(at)+1, func(n int) bool { return allows(at[:n], MatchPrefix) }); {
		case n <= len(at):
			at = record.PrefixEnd(at[:n])
		case allows(at, MatchName):
			at += "\x00"
		default:
			return nil, false
		}
		if at == "" || r.End != "" && at >= r.End {
			return source, true
		}
	}
}
