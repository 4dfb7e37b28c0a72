package conversion

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// token matches the next part of an expression: an escape, a class, the start of a group, a count or a character.
var token = regexp.MustCompile(`(?s)^(?:\\[xpP]\{\w+\}|\\x[[:xdigit:]]{2}|\\.|\[\^?\]?(?:\[:\w+:\]|\\.|[^\]\\])*\]|\(\?P?[<']\w+[>']|\(\?<?[=!>]|\(\?[a-zA-Z-]*[:)]|\{\d+,?\d*\}|.)`)

// Tokens splits a regular expression into its parts.
func Tokens(source string) []string {
	var all []string
	for source != "" {
		size := 1
		if c := source[0]; c == '\\' || c == '[' || c == '(' || c == '{' || c >= utf8.RuneSelf {
			size = max(1, len(token.FindString(source)))
		}
		all, source = append(all, source[:size]), source[size:]
	}
	return all
}

// Bytes returns the bytes that a token matches in PCRE, which reads a pattern byte by byte. It is
// empty for a token that is neither a character nor a class.
func Bytes(token string) (members []byte) {
	if len(token) == 1 && !strings.Contains(`.$^*+?()|[\`, token) {
		return []byte(token)
	}
	if token != "." && token[0] != '[' && token[0] != '\\' {
		return nil
	}
	var latin strings.Builder
	for _, c := range []byte(token) {
		latin.WriteRune(rune(c))
	}
	re, err := regexp.Compile("^(?s:" + latin.String() + ")$")
	for c := 0; err == nil && c < 256; c++ {
		if re.MatchString(string(rune(c))) {
			members = append(members, byte(c))
		}
	}
	return members
}
