// Package overlap decides whether some text matches one set of regular expressions and none of another.
// The importers use it to find rules that overlap or hide each other.
//
// The search can take exponential time, so the caller bounds it. The package has no state, and is safe
// for concurrent use.
package overlap

import (
	"regexp/syntax"
	"slices"
	"unicode"

	"supercluster/migrate/conversion"
)

// Machine is a compiled expression that a whole text must match, or must not match.
type Machine struct {
	Program *syntax.Prog
	Accept  bool
}

// Compile returns the program of an expression, or nil if the expression is invalid.
func Compile(expression string) *syntax.Prog {
	tree, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return nil
	}
	program, _ := syntax.Compile(tree.Simplify()) // never fails
	return program
}

// Budget reports whether a search may visit another state. It receives the numbers of states that
// were visited and discovered so far, and an estimate of the work for this one.
type Budget func(visited, discovered, work int) bool

// Search reports whether a text of characters from the space to last satisfies all machines. It is
// undecided if the budget ends, or if a program is nil or tests for word boundaries.
func Search(machines []Machine, last rune, budget Budget) (exists, decided bool) {
	start := make([][]uint32, len(machines))
	for i, m := range machines {
		if m.Program == nil {
			return false, false
		}
		start[i] = []uint32{uint32(m.Program.Start)}
	}
	letters, ok := alphabet(machines, last)
	if !ok {
		return false, false
	}
	queue, seen := [][][]uint32{start}, map[string]bool{}
	waiting, next := make([][]uint32, len(machines)), make([][]uint32, len(machines))
	var key []byte
	for n, context := 0, syntax.EmptyBeginText|syntax.EmptyBeginLine; n < len(queue); n, context = n+1, 0 {
		accepted, work := true, 0
		for i, m := range machines {
			_, matched := conversion.Follow(m.Program, queue[n][i], context|syntax.EmptyEndText|syntax.EmptyEndLine)
			accepted = accepted && matched == m.Accept
			waiting[i], _ = conversion.Follow(m.Program, queue[n][i], context)
			work += 1 + len(waiting[i])*len(letters)/16
		}
		if !budget(n, len(queue), work) {
			return false, false
		}
		if accepted {
			return true, true
		}
		for _, letter := range letters {
			alive := true
			key = key[:0]
			for i := 0; i < len(machines) && alive; i++ {
				next[i] = conversion.Advance(machines[i].Program, waiting[i], letter, next[i])
				alive = len(next[i]) > 0 || !machines[i].Accept
				key = conversion.AppendState(key, next[i])
			}
			if alive && !seen[string(key)] {
				seen[string(key)] = true
				queue, next = append(queue, next), make([][]uint32, len(machines))
			}
		}
	}
	return false, true
}

// alphabet returns one letter of each range that the machines do not tell apart. It leaves out
// control characters, which requests cannot contain, and fails for word boundaries.
func alphabet(machines []Machine, last rune) ([]rune, bool) {
	letters := []rune{' '}
	for _, m := range machines {
		for _, inst := range m.Program.Inst {
			if inst.Op == syntax.InstEmptyWidth && syntax.EmptyOp(inst.Arg)&(syntax.EmptyWordBoundary|syntax.EmptyNoWordBoundary) != 0 {
				return nil, false
			}
			if len(inst.Rune) == 1 {
				r := inst.Rune[0]
				letters = append(letters, r, r+1)
				if syntax.Flags(inst.Arg)&syntax.FoldCase != 0 {
					letters = append(letters, unicode.ToLower(r), unicode.ToLower(r)+1, unicode.ToUpper(r), unicode.ToUpper(r)+1)
				}
				continue
			}
			for i := 0; i+1 < len(inst.Rune); i += 2 {
				letters = append(letters, inst.Rune[i], inst.Rune[i+1]+1)
			}
		}
	}
	slices.Sort(letters)
	return slices.DeleteFunc(slices.Compact(letters), func(r rune) bool { return r < ' ' || r > last }), true
}
