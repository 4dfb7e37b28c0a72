// Package syntax reads JSON and YAML as every tool writes them, and says on which line a text is wrong. It owns what the libraries refuse or
// misplace; what a document means is its caller's. All functions are pure and may be called concurrently.
package syntax

import (
	"bytes"
	"fmt"
	"unicode/utf8"

	"supercluster/internal/base/textfile"
)

// Error is what is wrong with a text, and on which line, from 1.
type Error struct {
	Line int
	// Column counts characters from 1. It is 0 if unknown.
	Column int
	Text   string
	// Hint says how to fix it, if Text is the message of a parser.
	Hint string
	flaw flaw
}

// flaw identifies the causes that YAML would read as a part of a value. It is 0 for the others.
type flaw int

const (
	oddCharacter flaw = iota + 1
	commentInJSON
)

func (e *Error) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Advice()) }

// Advice returns the text and the hint.
func (e *Error) Advice() string {
	if e.Hint == "" {
		return e.Text
	}
	return e.Text + " (" + e.Hint + ")"
}

func fail(line int, format string, args ...any) error {
	return &Error{Line: max(line, 1), Text: fmt.Sprintf(format, args...)}
}

// Mark is the byte-order mark that Windows programs put before UTF-8.
const Mark = "\ufeff"

// Text returns the contents of a file as UTF-8 without a byte-order mark. It fails if they are not text.
func Text(file []byte) ([]byte, error) {
	text := textfile.Decode(file)
	if at := bytes.IndexByte(text, 0); at >= 0 {
		return nil, fail(lineOf(text, at), "the file is binary, compressed, UTF-32, or UTF-16 without a byte-order mark: save it as UTF-8")
	}
	if !utf8.Valid(text) || !utf8.Valid(file) && len(file)%2 == 1 { // the latter is UTF-16 that ends in half a character
		return nil, fail(lineOf(text, bytes.IndexRune(text, utf8.RuneError)), "the text is not valid UTF-8: save it as UTF-8")
	}
	return text, nil
}

// lineOf gives the line, from 1, of an offset.
func lineOf(b []byte, offset int) int {
	return 1 + bytes.Count(b[:min(offset, len(b))], []byte("\n"))
}
