package valid

import (
	"regexp/syntax"
	"strings"

	"supercluster/internal/base/fault"
)

// maxExpression is the maximum size of a regular expression, in compiled instructions. Proxies
// evaluate the expression for every request.
const maxExpression = 1_000

// Regexp checks a regular expression in RE2 syntax, which both Envoy and Go use. The empty string
// is valid.
func Regexp(field, s string) error {
	if s == "" {
		return nil
	}
	if err := Line(field, s, MaxPath); err != nil {
		return err
	}
	parsed, err := syntax.Parse(s, syntax.Perl)
	if err != nil {
		wrong := fault.Field(field, "%s is not a valid regular expression (RE2): %s", Quote(s), strings.TrimPrefix(err.Error(), "error parsing regexp: "))
		if strings.Contains(s, "(?=") || strings.Contains(s, "(?!") || strings.Contains(s, "(?<") {
			return wrong.WithHint("RE2 does not support lookahead or lookbehind; use two routes, with the more specific route first")
		}
		return wrong
	}
	if n := instructions(parsed); n > maxExpression {
		return fault.Field(field, "%s is too large: %d instructions, the limit is %d", Quote(s), n, maxExpression)
	}
	return nil
}

// RegexpSize estimates the number of instructions that a proxy compiles a regular expression to. It
// returns 0 for an invalid expression.
func RegexpSize(s string) int {
	parsed, err := syntax.Parse(s, syntax.Perl)
	if err != nil {
		return 0
	}
	return instructions(parsed)
}

// instructions counts the instructions of the compiled expression. Proxies match bytes, so
// non-ASCII characters need more instructions.
func instructions(parsed *syntax.Regexp) int {
	const anyRune = 12 // instructions that match any UTF-8 character
	prog, err := syntax.Compile(parsed.Simplify())
	if err != nil {
		return maxExpression + 1
	}
	n := 0
	for _, i := range prog.Inst {
		switch i.Op {
		case syntax.InstRuneAny, syntax.InstRuneAnyNotNL:
			n += anyRune
		case syntax.InstRune:
			if r := i.Rune; len(r) > 0 && r[len(r)-1] >= 0x80 {
				n += anyRune
			} else {
				n += max(1, len(r)/2)
			}
		default:
			n++
		}
	}
	return n
}
