// Package pattern derives the regular expressions that proxies evaluate from those that users write,
// and from IP networks. The results are in RE2's syntax. They are for paths, hosts and addresses, which
// are ASCII when a proxy matches them. The package keeps no state and is safe for concurrent use.
package pattern

import (
	"regexp"
	"regexp/syntax"
	"strings"
	"unicode"
)

// nothing matches no text. Unlike an empty character class, it does not depend on whether Envoy
// matches bytes or UTF-8.
const nothing = `\b\B`

func noMatch() syntax.Regexp {
	return syntax.Regexp{Op: syntax.OpConcat, Sub: []*syntax.Regexp{{Op: syntax.OpWordBoundary}, {Op: syntax.OpNoWordBoundary}}}
}

// Path returns an expression for an entire request target whose path matches regex, whatever its query is.
func Path(regex string) string { return beforeSuffix(regex, '?', syntax.Perl) }

// Host returns an expression for an entire Host header whose name matches regex, whatever its port and
// letter case are.
func Host(regex string) string {
	names := beforeSuffix(regex, ':', syntax.Perl|syntax.FoldCase)
	// The colons of an IPv6 address do not start a port. An expression that accepts dissimilar
	// addresses is meant for all of them.
	if re, err := regexp.Compile("^(?:" + regex + ")$"); err == nil && re.MatchString("[::1]") && re.MatchString("[2001:db8::a]") {
		return names + `|\[\C*`
	}
	return names
}

// beforeSuffix returns an expression for a text that matches regex, optionally followed by a separator
// and any bytes. No wildcard of regex reaches into that suffix.
func beforeSuffix(regex string, separator rune, flags syntax.Flags) string {
	// The marker stands for the suffix, whose `\C` Go cannot represent. A literal like it cannot remain
	// in an expression that is restricted to ASCII.
	const marker = '\U0010FFFD'
	re, err := syntax.Parse(regex, flags)
	if err != nil {
		return nothing
	}
	walk(re, func(re *syntax.Regexp) {
		toASCII(re, separator)
		switch {
		case re.Op == syntax.OpEndText || re.Op == syntax.OpEndLine:
			*re = syntax.Regexp{Op: syntax.OpLiteral, Rune: []rune{marker}}
		case re.Op == syntax.OpLiteral && separator == '?' && strings.ContainsRune(string(re.Rune), separator):
			*re = noMatch()
		}
	})
	suffix := `(?:\` + string(separator) + `\C*)?`
	return "(?:" + strings.ReplaceAll(re.String(), `\x{10fffd}`, "(?:"+suffix+`\z)`) + ")" + suffix
}

// MaxCompact is the largest size of a result of Compact that Envoy evaluates in a format string,
// where it accepts 100 instructions. The rest is a margin for the code around it.
const MaxCompact = 85

// Compact returns an expression that matches the same paths as regex and compiles to fewer
// instructions, and an upper estimate of their number.
func Compact(regex string) (compact string, size int) {
	re, err := syntax.Parse(regex, syntax.Perl)
	if err != nil {
		return nothing, 0
	}
	walk(re, func(re *syntax.Regexp) { toASCII(re, -1) })
	prog, err := syntax.Compile(re.Simplify())
	if err != nil {
		return nothing, 0
	}
	for _, i := range prog.Inst {
		switch {
		case i.Op == syntax.InstRune && len(i.Rune) == 1 && strings.ContainsRune("KSks", i.Rune[0]):
			size += 5 // they also fold to characters outside ASCII
		case i.Op == syntax.InstRune:
			size += max(1, len(i.Rune)/2)
		default:
			size++
		}
	}
	return re.String(), size
}

// walk visits the parts of an expression, and then the expression.
func walk(re *syntax.Regexp, visit func(*syntax.Regexp)) {
	for _, sub := range re.Sub {
		walk(sub, visit)
	}
	visit(re)
}

// toASCII restricts a literal or a set of characters to ASCII, and removes one character from a set.
func toASCII(re *syntax.Regexp, without rune) {
	switch re.Op {
	case syntax.OpLiteral:
		if strings.ContainsFunc(string(re.Rune), func(c rune) bool { return c > unicode.MaxASCII }) {
			*re = noMatch()
		}
		return
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		re.Op, re.Rune = syntax.OpCharClass, []rune{0, unicode.MaxASCII}
	case syntax.OpCharClass:
	default:
		return
	}
	var kept []rune
	keep := func(low, high rune) {
		if low <= high {
			kept = append(kept, low, high)
		}
	}
	for n := 0; n < len(re.Rune); n += 2 {
		low, high := re.Rune[n], min(re.Rune[n+1], unicode.MaxASCII)
		keep(low, min(high, without-1))
		keep(max(low, without+1), high)
	}
	if re.Rune = kept; len(kept) == 0 {
		*re = noMatch()
	}
}
