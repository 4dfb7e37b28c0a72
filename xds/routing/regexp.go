package routing

import (
	"regexp"
	"strings"
)

// Compile compiles an expression in the syntax of RE2, which Envoy uses.
func Compile(regex string) (*regexp.Regexp, error) { return regexp.Compile(fromRE2(regex)) }

// Whole returns an expression for the texts that regex matches entirely.
func Whole(regex string) string { return `^(?:` + fromRE2(regex) + `)$` }

// fromRE2 replaces `\C`, which Go lacks, and `\Q`, which need not be closed. Go's `.` also matches invalid UTF-8.
func fromRE2(regex string) string {
	var b strings.Builder
	for {
		at := strings.IndexByte(regex, '\\')
		if at < 0 || at == len(regex)-1 {
			return b.String() + regex
		}
		b.WriteString(regex[:at])
		escape := regex[at : at+2]
		switch regex = regex[at+2:]; escape {
		case `\C`:
			escape = `(?s:.)`
		case `\Q`:
			escape, regex, _ = strings.Cut(regex, `\E`)
			escape = regexp.QuoteMeta(escape)
		}
		b.WriteString(escape)
	}
}
