package flags

import (
	"slices"
	"strings"
)

type condition struct {
	attribute attribute
	// mustExist and mustNotExist are the operator `exists`.
	mustExist, mustNotExist bool
	operators               []operator
}

func (c *condition) matches(ctx Context) bool {
	v := c.attribute.find(ctx)
	if v.kind == kindAbsent {
		return !c.mustExist && len(c.operators) == 0
	}
	if c.mustNotExist {
		return false
	}
	for i := range c.operators {
		if op := &c.operators[i]; v.satisfies(op) == op.negated {
			return false
		}
	}
	return true
}

type opcode uint8

const (
	opIn opcode = iota
	opStartsWith
	opEndsWith
	opContains
	opAtLeast
	opLessThan
	opVersionAtLeast
	opVersionLessThan
)

// operator is one test of a condition, with the operand that its code uses.
type operator struct {
	code opcode
	// negated turns `in` into `not_in`. It applies to a list as a whole, not to each item.
	negated bool
	set     *set
	texts   []string
	number  float64
	version version
}

// test applies the operator to a single value. It is false for lists, objects and null.
func (op *operator) test(v *value) bool {
	switch op.code {
	case opIn:
		return op.set.has(v)
	case opStartsWith:
		return v.kind == kindString && slices.ContainsFunc(op.texts, func(s string) bool { return strings.HasPrefix(v.text, s) })
	case opEndsWith:
		return v.kind == kindString && slices.ContainsFunc(op.texts, func(s string) bool { return strings.HasSuffix(v.text, s) })
	case opContains:
		return v.kind == kindString && slices.ContainsFunc(op.texts, func(s string) bool { return strings.Contains(v.text, s) })
	case opAtLeast:
		return v.kind == kindNumber && v.number >= op.number
	case opLessThan:
		return v.kind == kindNumber && v.number < op.number
	default:
		got, ok := parseVersion(v.text)
		return ok && (got.compare(op.version) < 0) == (op.code == opVersionLessThan)
	}
}

// set holds the values of `in` or `not_in`, by type.
type set struct {
	texts             map[string]bool
	numbers           map[float64]bool
	hasTrue, hasFalse bool
}

func (s *set) has(v *value) bool {
	switch v.kind {
	case kindString:
		return s.texts[v.text]
	case kindNumber:
		return s.numbers[v.number]
	case kindBool:
		return v.boolean && s.hasTrue || !v.boolean && s.hasFalse
	default:
		return false
	}
}
