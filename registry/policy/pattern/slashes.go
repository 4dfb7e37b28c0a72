package pattern

import (
	"regexp/syntax"
	"slices"
	"strings"
)

const (
	slashes = `(?:/|%2[Ff])+`
	// detour matches segments that lead back to the root, such as `/.` and `/x/..`.
	detour = `(?:` + slashes + `(?:[\w-]+` + slashes + `\.)?\.)*`
)

// AnySlashes approximates an expression for the paths that match another one once `%2F` is decoded
// and slashes are merged.
func AnySlashes(regex string) string {
	re, err := syntax.Parse(regex, syntax.Perl)
	if err != nil {
		return nothing
	}
	return detour + "(?:" + anySlashes(re).String() + ")"
}

func anySlashes(re *syntax.Regexp) *syntax.Regexp {
	var text string
	switch {
	case re.Op == syntax.OpLiteral && slices.Contains(re.Rune, '/'):
		text = strings.ReplaceAll(re.String(), "/", slashes)
	case inClass(re, '/') && !inClass(re, '%'):
		text = re.String() + "|" + slashes
	case inClass(re, '%') && !inClass(re, '/'):
		toASCII(re, '%')
		text = re.String() + `|%[^2]|%2[^Ff]`
	default:
		for n, sub := range re.Sub {
			re.Sub[n] = anySlashes(sub)
		}
		return re
	}
	if wider, err := syntax.Parse(text, syntax.Perl); err == nil {
		return wider
	}
	return re
}

// inClass reports whether an expression is a character class that contains a character.
func inClass(re *syntax.Regexp, c rune) bool {
	for n := 0; re.Op == syntax.OpCharClass && n < len(re.Rune); n += 2 {
		if re.Rune[n] <= c && c <= re.Rune[n+1] {
			return true
		}
	}
	return false
}
