package vaultpolicy

import (
	"cmp"
	"slices"
	"strings"

	"supercluster/registry/access"
)

// wildcard is the segment that matches any one segment.
const wildcard = "+"

// pattern is the path of a rule, prepared for matching.
type pattern struct {
	text   string
	prefix bool
	value  set
	// wild is set if a segment starts with a plus sign. Vault then does not treat the rule as exact, even if that
	// segment is not a wildcard. first is the position of the first plus sign or of the star.
	wild             bool
	first, wildcards int
	// loose is set for a template, of which the pattern has only the start.
	loose bool
	// removed is set for a rule that a change takes away.
	removed bool
}

func patternOf(r *Rule) *pattern {
	p := &pattern{text: r.literal(), prefix: r.Prefix || r.isTemplate(), value: setOf(r.Capabilities), loose: r.isTemplate()}
	return p.analyze()
}

func (p *pattern) analyze() *pattern {
	if p.first, p.wild = len(p.text), hasSegmentWildcard(p.text); p.wild {
		p.first, p.wildcards = strings.Index(p.text, wildcard), countWildcards(p.text)
	}
	return p
}

func countWildcards(path string) (n int) {
	for segment := range strings.SplitSeq(path, "/") {
		if segment == wildcard {
			n++
		}
	}
	return n
}

func (p *pattern) exact() bool { return !p.prefix && !p.wild }

func (p *pattern) matches(path string) bool {
	if !p.wild {
		return path == p.text || p.prefix && strings.HasPrefix(path, p.text)
	}
	for text := p.text; ; {
		want, restOfText, textContinues := strings.Cut(text, "/")
		got, restOfPath, pathContinues := strings.Cut(path, "/")
		switch {
		case p.prefix && !textContinues:
			return strings.HasPrefix(got, want)
		case want != wildcard && want != got || textContinues != pathContinues:
			return false
		case !textContinues:
			return true
		}
		text, path = restOfText, restOfPath
	}
}

// match is a pattern that applies to a path. A higher step takes precedence, and step 0 is no match.
type match struct {
	*pattern
	step int
}

// on matches a path. For a list, Vault tries the exact rules with and without the final slash, then the others
// without it, and only then with it.
func (p *pattern) on(path string, list bool) match {
	folder, hasSlash := strings.CutSuffix(path, "/")
	whole, short := p.matches(path), list && hasSlash && p.matches(folder)
	switch {
	case p.exact() && whole:
		return match{p, 4}
	case p.exact() && short:
		return match{p, 3}
	case short:
		return match{p, 2}
	case whole:
		return match{p, 1}
	}
	return match{}
}

// compare orders the matches of one path by Vault's priority. The result is 0 only for equal patterns.
func (m match) compare(other match) int {
	switch {
	case m.step != other.step || m.step == 0:
		return cmp.Compare(m.step, other.step)
	case m.first != other.first:
		return cmp.Compare(m.first, other.first)
	case m.prefix && !other.prefix:
		return -1
	case other.prefix && !m.prefix:
		return 1
	}
	return cmp.Or(cmp.Compare(other.wildcards, m.wildcards), cmp.Compare(len(m.text), len(other.text)), strings.Compare(m.text, other.text))
}

// decide returns the capabilities of the rules with the highest priority, and those of every template that can match.
func decide(patterns []*pattern, path string, list bool) set {
	var best match
	var value, possible set
	for _, p := range patterns {
		switch m := p.on(path, list); {
		case m.step == 0:
		case p.loose:
			possible |= p.value.granted()
		case m.compare(best) > 0:
			best, value = m, p.value
		case m.compare(best) == 0:
			value |= p.value
		}
	}
	return value.granted() | possible
}

// uncover returns the capabilities of the rules that a removed rule can have hidden.
func uncover(patterns []*pattern, path string, list bool) (gained set) {
	var best match
	var hidesAll bool
	for _, p := range patterns {
		if m := p.on(path, list); p.removed && m.step > 0 {
			hidesAll = hidesAll || p.loose
			if m.compare(best) > 0 {
				best = m
			}
		}
	}
	for _, p := range patterns {
		if m := p.on(path, list); !p.removed && m.step > 0 && best.step > 0 && (hidesAll || p.loose || m.compare(best) <= 0) {
			gained |= p.value.granted()
		}
	}
	return gained
}

// pathRules implements access.PathRules.
type pathRules struct {
	patterns []*pattern
	wild     bool
	// uncovers is set if the rules stand for what the removal of some of them can grant.
	uncovers bool
}

// compile returns the permissions. It calls ranges only if there are no wildcards.
func (rules *pathRules) compile(ranges func() []access.NameRange) *access.RuleSet {
	if !slices.ContainsFunc(rules.patterns, rules.canGrant) {
		return access.CompileNameRanges(nil, nil)
	}
	if rules.wild = slices.ContainsFunc(rules.patterns, func(p *pattern) bool { return p.wild }); rules.wild {
		return access.CompilePathRules(rules, nil)
	}
	return access.CompilePathRules(rules, ranges())
}

// canGrant reports whether a pattern is one of those without which a path has no capabilities.
func (rules *pathRules) canGrant(p *pattern) bool {
	return p.removed || !rules.uncovers && p.value.granted() != 0
}

// on returns the capabilities on a path. among must include the patterns that match it.
func (rules *pathRules) on(among []*pattern, path string, list bool) set {
	if rules.uncovers {
		return uncover(among, path, list)
	}
	return decide(among, path, list)
}

func (rules *pathRules) HasWildcards() bool { return rules.wild }

func (rules *pathRules) Len() int { return len(rules.patterns) }

func (rules *pathRules) Allows(name string) bool {
	capability, path, _ := strings.Cut(name, ":")
	i := slices.Index(Capabilities, capability)
	return i >= 0 && rules.on(rules.patterns, path, forList.has(i)).has(i)
}

// Reported returns the capabilities that Vault reports for a path, given the result of Compile. They are those of one
// rule: the one that decides a list if the path ends with a slash.
func Reported(compiled *access.RuleSet, path string) (names []string) {
	rules, ok := compiled.PathRules().(*pathRules)
	if !ok {
		return nil
	}
	value := rules.on(rules.patterns, path, true)
	for i, name := range Capabilities {
		if value.has(i) {
			names = append(names, name)
		}
	}
	return names
}
