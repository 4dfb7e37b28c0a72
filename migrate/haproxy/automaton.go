package haproxy

import (
	"encoding/binary"
	"regexp/syntax"
	"slices"
	"unicode"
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
			_, matched := m.follow(queue[n][i], context|syntax.EmptyEndText|syntax.EmptyEndLine)
			accepted = accepted && matched == m.accept
			waiting[i], _ = m.follow(queue[n][i], context)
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
		var targets []uint32
		for _, pc := range waiting[i] {
			if inst := &m.program.Inst[pc]; inst.MatchRune(letter) {
				targets = append(targets, inst.Out)
			}
		}
		if m.accept && len(targets) == 0 {
			return nil, ""
		}
		slices.Sort(targets)
		next = append(next, slices.Compact(targets))
		for _, pc := range next[i] {
			key = binary.AppendUvarint(key, uint64(pc)+1)
		}
		key = append(key, 0)
	}
	return next, string(key)
}

// follow returns the instructions that wait for a letter, and whether the expression has matched.
func (m machine) follow(from []uint32, context syntax.EmptyOp) (waiting []uint32, matched bool) {
	seen := make([]bool, len(m.program.Inst))
	for stack := slices.Clone(from); len(stack) > 0; {
		pc := stack[len(stack)-1]
		if stack = stack[:len(stack)-1]; seen[pc] {
			continue
		}
		seen[pc] = true
		switch inst := &m.program.Inst[pc]; inst.Op {
		case syntax.InstAlt, syntax.InstAltMatch:
			stack = append(stack, inst.Out, inst.Arg)
		case syntax.InstCapture, syntax.InstNop:
			stack = append(stack, inst.Out)
		case syntax.InstEmptyWidth:
			if syntax.EmptyOp(inst.Arg)&^context == 0 {
				stack = append(stack, inst.Out)
			}
		case syntax.InstMatch:
			matched = true
		case syntax.InstFail:
		default:
			waiting = append(waiting, pc)
		}
	}
	return waiting, matched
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
