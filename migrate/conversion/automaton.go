package conversion

import (
	"encoding/binary"
	"regexp/syntax"
	"slices"
)

// The importers compare regular expressions by running their programs side by side. The state of a
// program is a list of its instructions.

// Follow returns the instructions that wait for a character once a program has taken all steps that
// read none, and whether it has matched. context lists the assertions that hold.
func Follow(p *syntax.Prog, from []uint32, context syntax.EmptyOp) (waiting []uint32, matched bool) {
	seen := make([]bool, len(p.Inst))
	for stack := slices.Clone(from); len(stack) > 0; {
		pc := stack[len(stack)-1]
		if stack = stack[:len(stack)-1]; seen[pc] {
			continue
		}
		seen[pc] = true
		switch inst := &p.Inst[pc]; inst.Op {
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

// Advance returns the sorted state of a program after a character. It reuses the memory of buffer.
func Advance(p *syntax.Prog, waiting []uint32, r rune, buffer []uint32) []uint32 {
	next := buffer[:0]
	for _, pc := range waiting {
		if inst := &p.Inst[pc]; inst.MatchRune(r) {
			next = append(next, inst.Out)
		}
	}
	slices.Sort(next)
	return slices.Compact(next)
}

// AppendState appends a state to the key that identifies the states of several programs.
func AppendState(key []byte, state []uint32) []byte {
	for _, pc := range state {
		key = binary.AppendUvarint(key, uint64(pc)+1)
	}
	return append(key, 0)
}
