package nginx

import (
	"regexp/syntax"
	"slices"
	"strings"

	"supercluster/migrate/conversion"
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
	var programs []*syntax.Prog
	for i, p := range slices.Concat(all, none) {
		if i == len(all) {
			key.WriteByte(1)
		}
		key.WriteString(p.whole + "\x00")
		programs = append(programs, p.program())
	}
	got, known := c.overlaps[key.String()]
	if !known {
		got = c.search(programs, len(all))
		c.overlaps[key.String()] = got
	}
	return got
}

// program returns the automaton of a pattern, or nil if it has assertions that search cannot follow.
func (p *pattern) program() *syntax.Prog {
	if p.prog == nil && !strings.Contains(p.whole, `\b`) && !strings.Contains(p.whole, `\B`) {
		if tree, err := syntax.Parse(p.whole, syntax.Perl); err == nil {
			p.prog, _ = syntax.Compile(tree.Simplify()) // it has compiled before
		}
	}
	return p.prog
}

// search runs the programs side by side on all printable texts, and looks for one that exactly the first
// few of them accept.
func (c *converter) search(programs []*syntax.Prog, accepting int) answer {
	if slices.Contains(programs, nil) {
		return undecided
	}
	start := make([][]uint32, len(programs))
	for i, p := range programs {
		start[i] = []uint32{uint32(p.Start)}
	}
	queue, seen := [][][]uint32{start}, map[string]bool{}
	next := make([][]uint32, len(programs))
	var key []byte
	for n := 0; n < len(queue); n++ {
		if n > maxStates || !c.spend(30*len(programs)) {
			return undecided
		}
		context, found := syntax.EmptyOp(0), true
		if n == 0 {
			context = syntax.EmptyBeginText | syntax.EmptyBeginLine
		}
		ready := make([][]uint32, len(programs))
		for i, p := range programs {
			ready[i], _ = conversion.Follow(p, queue[n][i], context)
			_, matched := conversion.Follow(p, queue[n][i], context|syntax.EmptyEndText|syntax.EmptyEndLine)
			found = found && matched == (i < accepting)
		}
		if found {
			return yes
		}
		for r := ' '; r <= '~'; r++ {
			alive := true
			key = key[:0]
			for i := 0; i < len(programs) && alive; i++ {
				next[i] = conversion.Advance(programs[i], ready[i], r, next[i])
				alive = len(next[i]) > 0 || i >= accepting
				key = conversion.AppendState(key, next[i])
			}
			if alive && !seen[string(key)] {
				seen[string(key)] = true
				queue, next = append(queue, next), make([][]uint32, len(programs))
			}
		}
	}
	return no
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
