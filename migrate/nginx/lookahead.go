package nginx

import (
	"maps"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"

	"supercluster/migrate/conversion"
)

// groupEnd returns the index of the token that closes the group at all[start], or -1.
func groupEnd(all []string, start int) int {
	depth := 0
	for i := start; i < len(all); i++ {
		if opensGroup(all[i]) {
			depth++
		} else if all[i] == ")" {
			if depth--; depth == 0 {
				return i
			}
		}
	}
	return -1
}

// withoutLookahead translates the two common uses of a negative lookahead, which RE2 lacks. After a
// literal start, as in `^/(?!api)`, it becomes a second expression for the excluded values. At the
// end, as in `/\.(?!well-known)`, it is spelled out. Other expressions are returned unchanged.
func withoutLookahead(source string) (included, excluded string) {
	if !strings.Contains(source, "(?!") {
		return source, ""
	}
	all := conversion.Tokens(source)
	start := slices.Index(all, "(?!")
	if start < 0 || scan(source, false).alternates {
		return source, ""
	}
	end := groupEnd(all, start)
	if end < 0 {
		return source, ""
	}
	before, inner, after := strings.Join(all[:start], ""), strings.Join(all[start+1:end], ""), strings.Join(all[end+1:], "")
	if strings.IndexAny(after, "*+?{") == 0 {
		return source, ""
	}
	if rest, ok := strings.CutPrefix(before, "^"); ok {
		// Groups in the lookahead count too, so they must not shift those after it.
		shifts := len(scan(inner, false).names) > 1 && len(scan(after, false).names) > 1
		if _, isLiteral := literalText(rest); isLiteral && !shifts {
			return before + after, before + "(?:" + inner + ")"
		}
	}
	if _, err := syntax.Parse(before, syntax.Perl); err != nil || after != "" && after != ".*" && after != ".*$" {
		return source, ""
	}
	words := literalWords(inner)
	if words == nil {
		return source, ""
	}
	return before + noneOf(words), ""
}

// literalWords returns the alternatives of an expression if all of them are fixed texts.
func literalWords(source string) (words []string) {
	for alternative := range strings.SplitSeq(source, "|") {
		word, ok := literalText(alternative)
		if !ok || word == "" {
			return nil
		}
		words = append(words, word)
	}
	return words
}

// withoutFinalLookaheads spells out the negative lookaheads that end an alternative of the whole expression, however
// deep in groups, as in `^(bot|app/2(?!0))`. Nothing follows them, so they can consume what they examine.
func withoutFinalLookaheads(source string) string {
	if !strings.Contains(source, "(?!") {
		return source
	}
	var b strings.Builder
	all := conversion.Tokens(source)
	for i := 0; i < len(all); i++ {
		if all[i] != "(?!" {
			b.WriteString(all[i])
			continue
		}
		end := groupEnd(all, i)
		if end < 0 || !endsMatch(all[end+1:]) {
			return source
		}
		words := literalWords(strings.Join(all[i+1:end], ""))
		if words == nil {
			return source
		}
		b.WriteString(noneOf(words))
		i = end
	}
	return b.String()
}

// endsMatch reports whether the tokens after a position only close groups and list other alternatives.
func endsMatch(rest []string) bool {
	for len(rest) > 0 {
		switch rest[0] {
		case ")":
			rest = rest[1:]
		case "|":
			end := groupEnd(append([]string{"("}, rest...), 0)
			if end < 0 {
				return true
			}
			rest = rest[end:]
		default:
			return false
		}
	}
	return true
}

// literalText returns the only text that an expression matches.
func literalText(source string) (string, bool) {
	re, err := syntax.Parse(source, syntax.Perl)
	if err != nil {
		return "", false
	}
	return string(re.Rune), re.Op == syntax.OpEmptyMatch || re.Op == syntax.OpLiteral && re.Flags&syntax.FoldCase == 0
}

// noneOf returns an expression for the start of a text that does not start with any of the words.
func noneOf(words []string) string {
	rests := map[rune][]string{}
	for _, word := range words {
		letters := []rune(word)
		rests[letters[0]] = append(rests[letters[0]], string(letters[1:]))
	}
	var class, branches strings.Builder
	for _, first := range slices.Sorted(maps.Keys(rests)) {
		quoted := strings.ReplaceAll(regexp.QuoteMeta(string(first)), "-", `\-`)
		class.WriteString(quoted)
		if !slices.Contains(rests[first], "") {
			branches.WriteString("|" + quoted + noneOf(rests[first]))
		}
	}
	return "(?:$|[^" + class.String() + "]" + branches.String() + ")"
}

// widen returns an RE2 expression that matches at least what an expression of PCRE does, or "".
func widen(source string) string {
	var b strings.Builder
	all := conversion.Tokens(source)
	for i := 0; i < len(all); i++ {
		switch t := all[i]; {
		case t == "(?!" || t == "(?=" || t == "(?<!" || t == "(?<=":
			start := i
			if i = groupEnd(all, i); i < 0 {
				return ""
			}
			before, isAnchored := strings.CutPrefix(b.String(), "^")
			_, isLiteral := literalText(before)
			if i+1 < len(all) && strings.ContainsAny(all[i+1][:1], "*+?{") {
				b.WriteString("(?:)") // for the repetition to apply to
			} else if t == "(?=" && isAnchored && isLiteral && !scan(source, false).alternates {
				// Every match starts with the text of the lookahead.
				return b.String() + "(?:" + widen(strings.Join(all[start+1:i], "")) + ")"
			}
		case t == "(?>":
			b.WriteString("(?:")
		case len(t) == 2 && t[0] == '\\' && t[1] >= '1' && t[1] <= '9':
			b.WriteString("(?:.*)")
		case t == "+" && i > 0 && (all[i-1] == "*" || all[i-1] == "+" || all[i-1] == "?"): // possessive
		default:
			b.WriteString(t)
		}
	}
	return b.String()
}
