package vaultpolicy

import (
	"maps"
	"slices"
	"strings"

	"supercluster/registry/access"
)

// maxSteps limits how often one comparison looks at a rule. Wildcards can divide the paths into exponentially many groups.
const maxSteps = 4_000_000

// comparison looks for a capability that rules grant and a principal lacks. The same patterns of both sides match
// all paths of a group, so it decides one path of each group.
type comparison struct {
	rules  *pathRules
	holder *access.Principal
	// request is the one that was decided last.
	request access.Request
	// unused is a byte that no pattern has. It stands for all text that no pattern names.
	unused string
	// cost is the number of steps of one decision about the holder.
	steps, cost int
}

// cursor is a pattern that matches the segments so far.
type cursor struct {
	*pattern
	// own is set for a pattern of the rules, as opposed to one of the holder.
	own bool
	// rest has the segments that remain. A pattern without any is complete.
	rest     string
	complete bool
}

// Exceeds also reports that the holder lacks a permission if the comparison reaches its limit.
func (rules *pathRules) Exceeds(holder *access.Principal, tenant, namespace string) (access.Request, bool) {
	all := access.Request{Verb: access.VerbUse, Kind: access.KindVaultPath, Tenant: tenant, Namespace: namespace, Match: access.MatchPrefix}
	lacksAny := func(capability string) bool {
		r := all
		r.Name = access.VaultName(capability, "")
		return !holder.Allows(r)
	}
	if !slices.ContainsFunc(Capabilities, lacksAny) {
		return access.Request{}, false
	}
	c := &comparison{rules: rules, holder: holder, request: all, cost: 1}
	c.request.Match = access.MatchName
	var live []cursor
	for _, p := range rules.patterns {
		live = append(live, cursor{pattern: p, own: true, rest: p.text})
	}
	for _, held := range holder.RuleSets() {
		patterns, ok := patternsOf(held)
		if !ok {
			return all, true
		}
		for _, p := range patterns {
			live = append(live, cursor{pattern: p, rest: p.text})
		}
		if from := held.PathRules(); from != nil && from.HasWildcards() {
			c.cost += len(patterns)
		}
	}
	if c.unused = unusedByte(live); c.unused != "" && c.covers("", live) {
		return access.Request{}, false
	}
	if c.unused == "" || c.steps > maxSteps {
		return all, true
	}
	return c.request, true
}

// patternsOf returns the patterns on which the decisions of a set depend. It fails if they are unknown.
func patternsOf(held *access.RuleSet) (patterns []*pattern, ok bool) {
	if rules, ok := held.PathRules().(*pathRules); ok {
		return rules.patterns, true
	}
	for _, r := range held.VaultNames() {
		if r.Match == access.MatchRange {
			return nil, false
		}
		_, path, _ := strings.Cut(r.Name, ":")
		patterns = append(patterns, &pattern{text: path, prefix: r.Match == access.MatchPrefix})
	}
	return patterns, true
}

func unusedByte(live []cursor) string {
	used := [256]bool{'/': true}
	for _, at := range live {
		for i := range len(at.text) {
			used[at.text[i]] = true
		}
	}
	for i := range 256 {
		if b := byte('~' - i); !used[b] { // printable ones first, because an error shows the path
			return string([]byte{b})
		}
	}
	return ""
}

// covers reports whether the holder has what the rules grant below a folder, which is empty or ends with a slash.
func (c *comparison) covers(folder string, live []cursor) bool {
	named, others := map[string][]cursor{c.unused: nil}, []cursor(nil)
	for _, at := range live {
		switch segment, _, continues := strings.Cut(at.rest, "/"); {
		case at.complete && !at.prefix:
		case at.prefix && !continues:
			others, named[segment+c.unused] = append(others, at), nil
		case at.wild && segment == wildcard:
			others = append(others, at)
		case segment != "": // no request has an empty segment
			named[segment] = append(named[segment], at)
		}
	}
	deeper := slices.ContainsFunc(live, func(at cursor) bool { return !at.complete || !at.prefix })
	for _, segment := range slices.Sorted(maps.Keys(named)) {
		if c.steps += 1 + len(named[segment]) + len(others); c.steps > maxSteps {
			return false
		}
		next := advance(slices.Concat(named[segment], others), segment)
		if !slices.ContainsFunc(next, func(at cursor) bool { return at.own && c.rules.canGrant(at.pattern) }) {
			continue
		}
		if !c.coversPath(folder+segment, next) || deeper && !c.covers(folder+segment+"/", next) {
			return false
		}
	}
	return true
}

// advance consumes a segment. Only the last segment of a prefix can fail to match it.
func advance(live []cursor, segment string) []cursor {
	next := live[:0]
	for _, at := range live {
		first, rest, continues := strings.Cut(at.rest, "/")
		if continues || !at.prefix || strings.HasPrefix(segment, first) {
			at.rest, at.complete = rest, !continues
			next = append(next, at)
		}
	}
	return next
}

// coversPath decides the requests for a path, and the list of the folder with that name.
func (c *comparison) coversPath(path string, live []cursor) bool {
	var own []*pattern
	for _, at := range live {
		if at.own && !strings.Contains(at.rest, "/") {
			own = append(own, at.pattern)
		}
	}
	// Long paths take longer to match.
	weight := 1 + strings.Count(path, "/")/2 + len(path)/256
	c.steps += weight * len(own)
	holds := func(path string, granted set) bool {
		for i, capability := range Capabilities {
			if !granted.has(i) {
				continue
			}
			c.steps += weight * c.cost
			c.request.Name = access.VaultName(capability, path)
			if !c.holder.Allows(c.request) {
				return false
			}
		}
		return true
	}
	return holds(path, c.rules.on(own, path, false)&^onlyList) && holds(path+"/", c.rules.on(own, path+"/", true)&forList)
}
