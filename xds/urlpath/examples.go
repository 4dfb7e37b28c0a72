package urlpath

import (
	"regexp/syntax"
	"strings"
)

// A warning about the paths of a route names a request for which it is true. The functions here
// find such requests among a bounded number of candidates.

// maxExamples bounds the strings that are generated for each part of an expression.
const maxExamples = 24

// Examples returns strings that a regular expression probably matches.
func Examples(expression string) []string {
	re, err := syntax.Parse(expression, syntax.Perl)
	if err != nil || expression == "" {
		return nil
	}
	return examplesOf(re.Simplify())
}

func examplesOf(re *syntax.Regexp) (all []string) {
	switch re.Op {
	case syntax.OpLiteral:
		if re.Flags&syntax.FoldCase != 0 {
			return []string{strings.ToLower(string(re.Rune))}
		}
		return []string{string(re.Rune)}
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return []string{"a"}
	case syntax.OpCharClass:
		return []string{memberOf(re.Rune)}
	case syntax.OpCapture, syntax.OpPlus:
		return examplesOf(re.Sub[0])
	case syntax.OpStar, syntax.OpQuest:
		all = append(examplesOf(re.Sub[0]), "")
	case syntax.OpAlternate:
		for _, sub := range re.Sub {
			all = append(all, examplesOf(sub)...)
		}
	case syntax.OpConcat:
		all = []string{""}
		for _, sub := range re.Sub {
			all = product(all, examplesOf(sub))
		}
	default:
		return []string{""}
	}
	return all[:min(len(all), maxExamples)]
}

func product(starts, ends []string) (all []string) {
	for _, end := range ends {
		for _, start := range starts[:min(len(starts), maxExamples-len(all))] {
			all = append(all, start+end)
		}
	}
	return all
}

// memberOf returns a character of a class, which is a list of ranges.
func memberOf(class []rune) string {
	for _, c := range "a1A-_." {
		for n := 0; n < len(class); n += 2 {
			if class[n] <= c && c <= class[n+1] {
				return string(c)
			}
		}
	}
	return string(class[:min(len(class), 1)])
}

// MatchesSomePath reports whether an expression can match a text that has no `?` and, if rooted is
// set, starts with a slash. It assumes that all anchors hold, so false is certain.
func MatchesSomePath(expression string, rooted bool) bool {
	re, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return true
	}
	prog, err := syntax.Compile(re.Simplify())
	if err != nil {
		return true
	}
	type state struct {
		at    uint32
		first bool // the slash is still to come
	}
	seen := map[state]bool{}
	var reaches func(s state) bool
	reaches = func(s state) bool {
		if seen[s] {
			return false
		}
		seen[s] = true
		switch i := &prog.Inst[s.at]; i.Op {
		case syntax.InstMatch, syntax.InstFail:
			return i.Op == syntax.InstMatch && !s.first
		case syntax.InstAlt, syntax.InstAltMatch:
			return reaches(state{i.Out, s.first}) || reaches(state{i.Arg, s.first})
		case syntax.InstRune, syntax.InstRune1, syntax.InstRuneAny, syntax.InstRuneAnyNotNL:
			return string(i.Rune) != "?" && (!s.first || i.MatchRune('/')) && reaches(state{i.Out, false})
		default:
			return reaches(state{i.Out, s.first})
		}
	}
	return reaches(state{uint32(prog.Start), rooted})
}

// AnchoredText returns the literal text that follows `^` at the start of an expression, and whether
// that is the whole expression.
func AnchoredText(expression string) (text string, whole bool) {
	re, err := syntax.Parse(expression, syntax.Perl)
	if err != nil || re.Op != syntax.OpConcat || re.Sub[0].Op != syntax.OpBeginText {
		return "", false
	}
	if next := re.Sub[1]; next.Op == syntax.OpLiteral && next.Flags&syntax.FoldCase == 0 {
		return string(next.Rune), len(re.Sub) == 2
	}
	return "", false
}
