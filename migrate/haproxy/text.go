package haproxy

import (
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"

	"supercluster/migrate/internal/overlap"
	"supercluster/registry/valid"
)

const (
	// maxPattern is the length up to which alternatives are joined into one expression.
	maxPattern = 900
	// maxStates bounds the states that one comparison of expressions discovers.
	maxStates = 500
	// maxCompared is the number of alternatives up to which sets are compared with an automaton.
	maxCompared = 40
)

// text is a set of strings: the union of its three lists. It does not change once it is in use.
type text struct {
	exact, prefixes []string
	// patterns are RE2 expressions for the whole string.
	patterns []string

	members  map[string]bool
	compiled []*regexp.Regexp
	program  *syntax.Prog
}

func (t *text) size() int { return len(t.exact) + len(t.prefixes) + len(t.patterns) }

func (t *text) add(other *text) {
	t.exact, t.prefixes, t.patterns = append(t.exact, other.exact...), append(t.prefixes, other.prefixes...), append(t.patterns, other.patterns...)
}

func (t *text) equal(other *text) bool {
	return t == other || t != nil && other != nil &&
		slices.Equal(t.exact, other.exact) && slices.Equal(t.prefixes, other.prefixes) && slices.Equal(t.patterns, other.patterns)
}

func (t *text) finite() bool { return len(t.prefixes)+len(t.patterns) == 0 }

func (t *text) has(s string) bool {
	if t.members == nil {
		t.members = make(map[string]bool, len(t.exact))
		for _, member := range t.exact {
			t.members[member] = true
		}
		for _, pattern := range t.patterns {
			if compiled, err := regexp.Compile("^(?:" + pattern + ")$"); err == nil {
				t.compiled = append(t.compiled, compiled)
			}
		}
	}
	return t.members[s] || t.covers(s) || slices.ContainsFunc(t.compiled, func(r *regexp.Regexp) bool { return r.MatchString(s) })
}

// covers reports whether s starts with one of the prefixes.
func (t *text) covers(s string) bool {
	return slices.ContainsFunc(t.prefixes, func(prefix string) bool { return strings.HasPrefix(s, prefix) })
}

// expressions returns the set as a few expressions that a route accepts.
func (t *text) expressions() []string {
	return joined("", "", slices.Concat(joined("", "", quoted(t.exact)), joined("", ".*", quoted(t.prefixes)), t.patterns))
}

func quoted(literals []string) []string {
	all := make([]string, len(literals))
	for i, literal := range literals {
		all[i] = regexp.QuoteMeta(literal)
	}
	return all
}

// joined returns expressions that together match any of the alternatives between before and after.
func joined(before, after string, alternatives []string) (all []string) {
	if len(alternatives) == 0 {
		return nil
	}
	n, length := 1, len(before)+len(after)+len(alternatives[0])
	for ; n < len(alternatives) && length+len(alternatives[n]) < maxPattern; n++ {
		length += len(alternatives[n]) + 1
	}
	for ; ; n = (n + 1) / 2 {
		parts := slices.Clone(alternatives[:n])
		for i, part := range parts {
			if n > 1 && strings.Contains(part, "(?i)") {
				parts[i] = grouped(part)
			}
		}
		middle := strings.Join(parts, "|")
		if before+after != "" {
			middle = grouped(middle)
		}
		if pattern := before + middle + after; n == 1 || valid.Regexp("", pattern) == nil {
			return append([]string{pattern}, joinedRest(before, after, alternatives[n:], n)...)
		}
	}
}

// joinedRest joins a long list in pieces, so that the cost stays linear.
func joinedRest(before, after string, alternatives []string, piece int) (all []string) {
	for chunk := range slices.Chunk(alternatives, piece) {
		all = append(all, joined(before, after, chunk)...)
	}
	return all
}

// grouped makes an expression safe to concatenate.
func grouped(pattern string) string {
	if strings.HasPrefix(pattern, "(?i)") {
		return "(?i:" + pattern[len("(?i)"):] + ")"
	}
	if hasAlternatives(pattern) || strings.Contains(pattern, "(?i)") {
		return "(?:" + pattern + ")"
	}
	return pattern
}

// hasAlternatives reports whether an expression has a `|` outside parentheses.
func hasAlternatives(pattern string) bool {
	depth, class := 0, false
	for i := 0; i < len(pattern); i++ {
		switch c := pattern[i]; {
		case c == '\\':
			i++
		case c == '[' || c == ']':
			class = c == '['
		case class:
		case c == '(':
			depth++
		case c == ')':
			depth--
		case c == '|' && depth == 0:
			return true
		}
	}
	return false
}

func (t *text) machine(accept bool) (overlap.Machine, bool) {
	if t.program == nil && t.size() <= maxCompared && t.size() > 0 {
		parts := quoted(t.exact)
		for _, prefix := range quoted(t.prefixes) {
			parts = append(parts, prefix+".*")
		}
		t.program = overlap.Compile("(?:" + strings.Join(append(parts, t.patterns...), ")|(?:") + ")")
	}
	return overlap.Machine{Program: t.program, Accept: accept}, t.program != nil
}

// possible reports whether a string can be in all sets of `in` and in none of `out`. In doubt it is true.
func (c *converter) possible(in, out []*text) bool {
	c.spend(1)
	if slices.ContainsFunc(in, func(t *text) bool { return t.size() == 0 || slices.ContainsFunc(out, t.equal) }) {
		return false
	}
	var candidates *text
	literal := true
	for _, t := range in {
		if t.finite() && (candidates == nil || t.size() < candidates.size()) {
			candidates = t
		}
	}
	for _, t := range slices.Concat(in, out) {
		literal = literal && len(t.patterns) == 0
	}
	fits := func(s string) bool {
		for _, t := range slices.Concat(in, out) {
			c.spend(1 + len(t.prefixes)/16 + len(t.patterns))
		}
		return !slices.ContainsFunc(in, func(t *text) bool { return !t.has(s) }) && !slices.ContainsFunc(out, func(t *text) bool { return t.has(s) })
	}
	switch {
	case candidates != nil:
		return slices.ContainsFunc(candidates.exact, fits)
	case literal && len(in) > 0: // if any string fits, one of these does
		return slices.ContainsFunc(in, func(t *text) bool {
			return slices.ContainsFunc(t.exact, fits) || slices.ContainsFunc(t.prefixes, func(p string) bool { return c.exhausted() || fits(p+"\x01") })
		})
	}
	var machines []overlap.Machine
	for i, t := range slices.Concat(in, out) {
		if m, ok := t.machine(i < len(in)); ok {
			machines = append(machines, m)
		}
	}
	exists, decided := overlap.Search(machines, unicode.MaxRune, func(_, discovered, work int) bool {
		c.spend(work)
		return discovered <= maxStates
	})
	return exists || !decided
}

func (c *converter) includes(outer, inner *text) bool {
	return !c.possible([]*text{inner}, []*text{outer})
}

// intersect returns the strings that are in both sets, or nil if no readable expression describes them.
func (c *converter) intersect(a, b *text) *text {
	switch {
	case !c.possible([]*text{a, b}, nil):
		return &text{}
	case c.includes(b, a):
		return a
	case c.includes(a, b):
		return b
	}
	if b.finite() && (!a.finite() || b.size() < a.size()) || len(a.patterns) > 0 && !b.finite() && len(b.patterns) == 0 {
		a, b = b, a
	}
	both := &text{exact: slices.DeleteFunc(slices.Clone(a.exact), func(s string) bool { return !b.has(s) })}
	c.spend(a.size())
	for _, prefix := range a.prefixes {
		below := c.moved(b, prefix, prefix)
		if below == nil || c.exhausted() {
			return nil
		}
		both.add(below)
	}
	for _, pattern := range a.patterns {
		own := &text{patterns: []string{pattern}}
		for _, other := range b.expressions() {
			found := c.combined(own, &text{patterns: []string{other}})
			if found == nil || c.exhausted() {
				return nil
			}
			both.add(found)
		}
	}
	return both
}

// combined intersects two expressions. It tries the obvious candidates and proves that one is right.
func (c *converter) combined(a, b *text) *text {
	if !c.possible([]*text{a, b}, nil) {
		return &text{}
	}
	follows := func(first, second *text) string {
		return grouped(strings.TrimSuffix(first.patterns[0], ".*")) + grouped(second.patterns[0])
	}
	for _, patterns := range [][]string{a.patterns, b.patterns, {follows(a, b)}, {follows(b, a)}, {follows(a, b), follows(b, a)}} {
		candidate := &text{patterns: patterns}
		if _, ok := candidate.machine(true); ok && c.includes(a, candidate) && c.includes(b, candidate) && !c.possible([]*text{a, b}, []*text{candidate}) {
			return candidate
		}
	}
	return nil
}

// moved returns the strings that start with from and are in t once from is replaced with to. It
// returns nil if it finds no expression for them.
func (c *converter) moved(t *text, from, to string) *text {
	below := &text{prefixes: []string{to}}
	if c.includes(t, below) {
		return &text{prefixes: []string{from}}
	}
	c.spend(t.size())
	replace := func(all []string) (replaced []string) {
		for _, s := range all {
			if rest, ok := strings.CutPrefix(s, to); ok {
				replaced = append(replaced, from+rest)
			}
		}
		return replaced
	}
	result := &text{exact: replace(t.exact), prefixes: replace(t.prefixes)}
	for _, pattern := range t.patterns {
		own := &text{patterns: []string{pattern}}
		if !c.possible([]*text{own, below}, nil) {
			continue
		}
		rest, ok := remainder(pattern, to)
		if !ok {
			return nil
		}
		result.patterns = append(result.patterns, regexp.QuoteMeta(from)+grouped(rest))
	}
	return result
}
