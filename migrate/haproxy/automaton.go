package haproxy

import (
	"regexp/syntax"
	"slices"
	"unicode"

	"supercluster/migrate/conversion"
)

// maxStates bounds the states that one comparison of expressions visits.
const maxStates = 500

// machine is a compiled expression that a text must match, or must not match.
type machine struct {
	program *syntax.Prog
	accept  bool
}

// someText reports whether some text satisfies all machines, and how much work the answer took. If
// the answer is too expensive, it is true.
func someText(machines []machine) (exists bool, work int) {
	letters, ok := alphabet(machines)
	if !ok {
		return true, 0
	}
	start := make([][]uint32, len(machines))
	for i, m := range machines {
		start[i] = []uint32{uint32(m.program.Start)}
	}
	queue, seen := [][][]uint32{start}, map[string]bool{}
	for n := 0; n < len(queue); n++ {
		var context syntax.EmptyOp
		if n == 0 {
			context = syntax.EmptyBeginText | syntax.EmptyBeginLine
		}
		accepted, waiting := true, make([][]uint32, len(machines))
		for i, m := range machines {
			_, matched := conversion.Follow(m.program, queue[n][i], context|syntax.EmptyEndText|syntax.EmptyEndLine)
			accepted = accepted && matched == m.accept
			waiting[i], _ = conversion.Follow(m.program, queue[n][i], context)
			work += 1 + len(waiting[i])*len(letters)/16
		}
		if accepted || len(queue) > maxStates {
			return true, work
		}
		for _, letter := range letters {
			if next, key := advance(machines, waiting, letter); next != nil && !seen[key] {
				seen[key], queue = true, append(queue, next)
			}
		}
	}
	return false, work
}

// advance returns the state after a letter and its key, or nil if a machine can no longer accept.
func advance(machines []machine, waiting [][]uint32, letter rune) ([][]uint32, string) {
	var next [][]uint32
	var key []byte
	for i, m := range machines {
		targets := conversion.Advance(m.program, waiting[i], letter, nil)
		if m.accept && len(targets) == 0 {
			return nil, ""
		}
		next, key = append(next, targets), conversion.AppendState(key, targets)
	}
	return next, string(key)
}

// alphabet returns one letter of each range that the machines do not tell apart. It leaves out
// control characters, which requests cannot contain, and fails for word boundaries.
func alphabet(machines []machine) ([]rune, bool) {
	letters := []rune{' '}
	for _, m := range machines {
		for _, inst := range m.program.Inst {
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
	return slices.DeleteFunc(slices.Compact(letters), func(r rune) bool { return r < ' ' || r > unicode.MaxRune }), true
}
