package cli

import (
	"fmt"
	"regexp"
	"strings"

	"supercluster/internal/base/fault"
)

// lines formats a message for a terminal. The format may end lines and whole contents, given as bytes, too; names and other strings may not.
func lines(format string, args ...any) string {
	shown := make([]any, 0, len(args))
	for _, arg := range args {
		if s, ok := arg.(string); ok {
			arg = strings.ReplaceAll(s, "\n", `\n`)
		}
		shown = append(shown, arg)
	}
	return VisibleLines(fmt.Sprintf(format, shown...))
}

// VisibleLines escapes control characters except for tabs and newlines.
func VisibleLines(text string) string {
	var b strings.Builder
	for i, line := range strings.Split(text, "\n") {
		if i > 0 {
			b.WriteByte('\n')
		}
		for j, part := range strings.Split(line, "\t") {
			if j > 0 {
				b.WriteByte('\t')
			}
			b.WriteString(fault.Visible(part))
		}
	}
	return b.String()
}

var plainWord = regexp.MustCompile(`^[\w./:@=+-]+$`)

// ShellWord quotes text for a command that users copy.
func ShellWord(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
