package registry

import (
	"regexp/syntax"
	"strings"

	"supercluster/internal/fault"
)

// maxExpression bounds a regular expression, in instructions of its compiled form. Proxies try it for each request.
const maxExpression = 1_000

// expression checks a regular expression; the empty one is none. Proxies read the syntax of RE2, and so does Go.
func expression(field, s string) error {
	if s == "" {
		return nil
	}
	if err := line(field, s, maxPath); err != nil {
		return err
	}
	parsed, err := syntax.Parse(s, syntax.Perl)
	if err != nil {
		wrong := fault.Field(field, "%s is not a valid regular expression (RE2): %s", shown(s), strings.TrimPrefix(err.Error(), "error parsing regexp: "))
		if strings.Contains(s, "(?=") || strings.Contains(s, "(?!") || strings.Contains(s, "(?<") {
			return wrong.WithHint("RE2 does not support lookahead or lookbehind; use two routes, with the more specific route first")
		}
		return wrong
	}
	if n := instructions(parsed); n > maxExpression {
		return fault.Field(field, "%s is too large: %d instructions, the limit is %d", shown(s), n, maxExpression)
	}
	return nil
}

// ExpressionSize is about how many instructions a proxy makes of a regular expression; 0: it is none.
func ExpressionSize(s string) int {
	parsed, err := syntax.Parse(s, syntax.Perl)
	if err != nil {
		return 0
	}
	return instructions(parsed)
}

// instructions counts those of the compiled form. Proxies compare bytes: what is not ASCII takes more.
func instructions(parsed *syntax.Regexp) int {
	const anyRune = 12 // the forms of a character in UTF-8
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
