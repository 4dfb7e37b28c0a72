package nginx

import (
	"regexp/syntax"
	"slices"
	"strings"

	"supercluster/migrate/internal/overlap"
)

// An answer is the result of a test that cannot always be decided.
type answer int

const (
	no answer = iota
	yes
	undecided
)

func answerOf(b bool) answer {
	if b {
		return yes
	}
	return no
}

// maxStates bounds the search for one answer.
const maxStates = 2000

// possible reports whether some value matches all patterns of one list and none of another. It
// ignores the field unless.
func (c *converter) possible(all, none []*pattern) answer {
	for _, p := range all {
		if slices.Contains(none, p) || slices.ContainsFunc(all, func(q *pattern) bool {
			return !strings.HasPrefix(p.lead, q.lead) && !strings.HasPrefix(q.lead, p.lead)
		}) {
			return no
		}
		if slices.ContainsFunc(none, func(q *pattern) bool { return q.prefix && strings.HasPrefix(p.lead, q.lead) }) {
			return no
		}
	}
	c.spend(4 * (len(all) + len(none)))
	var key strings.Builder
	var machines []overlap.Machine
	for i, p := range slices.Concat(all, none) {
		if i == len(all) {
			key.WriteByte(1)
		}
		key.WriteString(p.whole + "\x00")
		machines = append(machines, overlap.Machine{Program: p.program(), Accept: i < len(all)})
	}
	got, known := c.overlaps[key.String()]
	if !known {
		got = c.search(machines)
		c.overlaps[key.String()] = got
	}
	return got
}

// program returns the automaton of a pattern, or nil if it has assertions that search cannot follow.
func (p *pattern) program() *syntax.Prog {
	if p.prog == nil && !strings.Contains(p.whole, `\b`) && !strings.Contains(p.whole, `\B`) {
		p.prog = overlap.Compile(p.whole)
	}
	return p.prog
}

// search looks for a text of printable ASCII characters that satisfies all machines.
func (c *converter) search(machines []overlap.Machine) answer {
	exists, decided := overlap.Search(machines, '~', func(visited, _, _ int) bool { return visited <= maxStates && c.spend(30*len(machines)) })
	if !decided {
		return undecided
	}
	return answerOf(exists)
}

// sameAs reports whether a pattern is known to match exactly the values that all of some others match.
func (c *converter) sameAs(p *pattern, others ...*pattern) bool {
	for _, other := range others {
		if c.possible([]*pattern{p}, []*pattern{other}) != no {
			return false
		}
	}
	return c.possible(others, []*pattern{p}) == no
}

// intersection returns one pattern for the values that match two, or nil.
func (c *converter) intersection(a, b *pattern) *pattern {
	candidates := []*pattern{b, a}
	for _, pair := range [][2]*pattern{{a, b}, {b, a}} {
		if joined := c.joined(pair[0].lead, pair[1]); pair[0].prefix && joined != nil {
			candidates = append(candidates, joined)
		}
	}
	for _, p := range candidates {
		if c.sameAs(p, a, b) {
			return p
		}
	}
	return nil
}

// joined returns the pattern for a text followed by a value of p, or nil.
func (c *converter) joined(text string, p *pattern) *pattern {
	body := p.whole
	if strings.HasPrefix(body, "(?i)") {
		body = "(?i:" + body[len("(?i)"):] + ")"
	}
	head, err := c.literal(text, true, true)
	if err != nil {
		return nil
	}
	if text == "" {
		return p
	}
	joined, _ := c.compile("^"+head.whole+body+"$", false, false) // nil if it is too large
	return joined
}
