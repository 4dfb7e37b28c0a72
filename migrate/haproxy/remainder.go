package haproxy

import (
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"
)

// remainder returns an expression for the texts that match pattern when they follow prefix.
func remainder(pattern, prefix string) (string, bool) {
	r, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil || strings.Contains(pattern, `\b`) || strings.Contains(pattern, `\B`) {
		return "", false
	}
	r = r.Simplify()
	unchanged := r.String()
	for i, letter := range prefix {
		if r = derive(r, letter, i == 0); len(r.String()) > maxPattern {
			return "", false
		}
	}
	if r.String() == unchanged {
		return pattern, !hasOp(r, syntax.OpBeginText)
	}
	// Requests contain no line breaks, so the flags for them only make the expression hard to read.
	return strings.NewReplacer("(?-s:.)", ".", "(?-m:$)", "$", "(?-ms:", "(?:", "(?-s:", "(?:").Replace(r.String()), !hasOp(r, syntax.OpBeginText)
}

func hasOp(r *syntax.Regexp, op syntax.Op) bool {
	return r.Op == op || slices.ContainsFunc(r.Sub, func(sub *syntax.Regexp) bool { return hasOp(sub, op) })
}

// derive returns the Brzozowski derivative of a simplified expression.
func derive(r *syntax.Regexp, letter rune, atStart bool) *syntax.Regexp {
	nothing, empty := &syntax.Regexp{Op: syntax.OpNoMatch}, &syntax.Regexp{Op: syntax.OpEmptyMatch}
	switch r.Op {
	case syntax.OpLiteral:
		if first := r.Rune[0]; first != letter && (r.Flags&syntax.FoldCase == 0 || unicode.ToLower(first) != unicode.ToLower(letter)) {
			return nothing
		}
		if len(r.Rune) == 1 {
			return empty
		}
		return &syntax.Regexp{Op: syntax.OpLiteral, Flags: r.Flags, Rune: r.Rune[1:]}
	case syntax.OpCharClass:
		for i := 0; i < len(r.Rune); i += 2 {
			if r.Rune[i] <= letter && letter <= r.Rune[i+1] {
				return empty
			}
		}
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return empty
	case syntax.OpCapture, syntax.OpQuest:
		return derive(r.Sub[0], letter, atStart)
	case syntax.OpStar, syntax.OpPlus:
		return sequence(derive(r.Sub[0], letter, atStart), &syntax.Regexp{Op: syntax.OpStar, Sub: r.Sub})
	case syntax.OpAlternate, syntax.OpConcat:
		var choices []*syntax.Regexp
		for i, sub := range r.Sub {
			if r.Op == syntax.OpAlternate {
				choices = append(choices, derive(sub, letter, atStart))
				continue
			}
			choices = append(choices, sequence(derive(sub, letter, atStart), r.Sub[i+1:]...))
			if !skippable(sub, atStart) {
				break
			}
		}
		return choice(choices)
	}
	return nothing
}

// skippable reports whether an expression matches the empty text before a letter.
func skippable(r *syntax.Regexp, atStart bool) bool {
	switch r.Op {
	case syntax.OpEmptyMatch, syntax.OpStar, syntax.OpQuest:
		return true
	case syntax.OpBeginText, syntax.OpBeginLine:
		return atStart
	case syntax.OpConcat:
		return !slices.ContainsFunc(r.Sub, func(sub *syntax.Regexp) bool { return !skippable(sub, atStart) })
	}
	return slices.ContainsFunc(r.Sub, func(sub *syntax.Regexp) bool { return skippable(sub, atStart) })
}

func sequence(first *syntax.Regexp, rest ...*syntax.Regexp) *syntax.Regexp {
	parts := []*syntax.Regexp{first}
	switch first.Op {
	case syntax.OpNoMatch:
		return first
	case syntax.OpEmptyMatch:
		parts = nil
	case syntax.OpConcat:
		parts = first.Sub
	}
	switch parts = slices.Concat(parts, rest); len(parts) {
	case 0:
		return first
	case 1:
		return parts[0]
	}
	return &syntax.Regexp{Op: syntax.OpConcat, Sub: parts}
}

func choice(all []*syntax.Regexp) *syntax.Regexp {
	var distinct []*syntax.Regexp
	for _, r := range all {
		parts := []*syntax.Regexp{r}
		if r.Op == syntax.OpAlternate {
			parts = r.Sub
		}
		for _, part := range parts {
			if part.Op != syntax.OpNoMatch && !slices.ContainsFunc(distinct, part.Equal) {
				distinct = append(distinct, part)
			}
		}
	}
	switch len(distinct) {
	case 0:
		return &syntax.Regexp{Op: syntax.OpNoMatch}
	case 1:
		return distinct[0]
	}
	return &syntax.Regexp{Op: syntax.OpAlternate, Sub: distinct}
}
