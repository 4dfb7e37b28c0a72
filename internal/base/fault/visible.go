package fault

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Visible gives a text in one line that only prints: what moves a terminal, colours it or turns the order of letters is escaped.
func Visible(s string) string {
	if utf8.ValidString(s) && !strings.ContainsFunc(s, hidden) {
		return s
	}
	var b strings.Builder
	for len(s) > 0 {
		r, n := utf8.DecodeRuneInString(s)
		switch {
		case r == utf8.RuneError && n == 1:
			fmt.Fprintf(&b, `\x%02x`, s[0])
		case hidden(r):
			quoted := strconv.QuoteRuneToASCII(r)
			b.WriteString(quoted[1 : len(quoted)-1])
		default:
			b.WriteString(s[:n])
		}
		s = s[n:]
	}
	return b.String()
}

// VisibleJSON is Visible for JSON, whose strings may hold some of that as it is: U+007F to U+009F above all. It means the same as before.
func VisibleJSON(text []byte) []byte {
	bare := func(r rune) bool { return r >= 0x7f && hidden(r) }
	if !bytes.ContainsFunc(text, bare) {
		return text
	}
	out := make([]byte, 0, len(text)+16)
	for len(text) > 0 {
		r, n := utf8.DecodeRune(text)
		if bare(r) {
			out = fmt.Appendf(out, `\u%04x`, r)
		} else {
			out = append(out, text[:n]...)
		}
		text = text[n:]
	}
	return out
}

func hidden(r rune) bool {
	return unicode.IsControl(r) || unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

// List makes one error of several problems, each of which is shown in a line of its own.
func List(kind Kind, problems []string) *Error {
	lines := make([]string, 0, len(problems))
	for _, p := range problems {
		lines = append(lines, Visible(p))
	}
	e := New(kind, "%s", strings.Join(lines, "\n"))
	e.list = true
	return e
}

// Lines gives a text of the error for people: a line for each problem of a list, otherwise one.
func (e *Error) Lines(text string) []string {
	lines := []string{text}
	if e.list {
		lines = strings.Split(text, "\n")
	}
	for i, line := range lines {
		lines[i] = Visible(line)
	}
	return lines
}
