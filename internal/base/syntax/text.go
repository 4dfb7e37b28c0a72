// Package syntax reads JSON and YAML as every tool writes them, and says on which line a text is wrong. It owns what the libraries refuse or
// misplace; what a document means is its caller's. All functions are pure and may be called concurrently.
package syntax

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"unicode/utf16"
	"unicode/utf8"
)

// Error is what is wrong with a text, and on which line, from 1.
type Error struct {
	Line int
	// Column counts characters from 1. It is 0 if unknown.
	Column int
	Text   string
	// Hint says how to fix it, if Text is the message of a parser.
	Hint string
}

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

// IsUTF16 reports whether a text is UTF-16, with a byte-order mark or, when it begins with ASCII, without.
func IsUTF16(b []byte) bool {
	return marked16(b) || len(b) >= 2 && (b[0] == 0) != (b[1] == 0)
}

func marked16(b []byte) bool {
	return bytes.HasPrefix(b, []byte{0xff, 0xfe}) || bytes.HasPrefix(b, []byte{0xfe, 0xff})
}

// Text gives what a file holds as UTF-8 without a byte-order mark.
func Text(b []byte) ([]byte, error) {
	switch {
	case bytes.HasPrefix(b, []byte("\x1f\x8b")), bytes.HasPrefix(b, []byte("PK\x03\x04")):
		return nil, fail(1, "the file is compressed or is an office document: it must be plain text")
	case bytes.HasPrefix(b, []byte("\xff\xfe\x00\x00")), bytes.HasPrefix(b, []byte("\x00\x00\xfe\xff")):
		return nil, fail(1, "the text is UTF-32: save it as UTF-8")
	case marked16(b) && len(b)%2 == 0:
		b = utf8Of(b)
	case IsUTF16(b):
		return nil, fail(1, "the text is UTF-16: save it as UTF-8")
	}
	b = bytes.TrimPrefix(b, []byte(Mark))
	for at := 0; at < len(b); {
		r, n := utf8.DecodeRune(b[at:])
		if r == utf8.RuneError && n == 1 {
			return nil, fail(lineOf(b, at), "the text is not valid UTF-8: save it as UTF-8")
		}
		at += n
	}
	return b, nil
}

// utf8Of converts UTF-16 that begins with a byte-order mark.
func utf8Of(b []byte) []byte {
	var order binary.ByteOrder = binary.BigEndian
	if b[0] == 0xff {
		order = binary.LittleEndian
	}
	units := make([]uint16, 0, len(b)/2)
	for at := 2; at < len(b); at += 2 {
		units = append(units, order.Uint16(b[at:]))
	}
	return []byte(string(utf16.Decode(units)))
}

// lineOf gives the line, from 1, of an offset.
func lineOf(b []byte, offset int) int {
	return 1 + bytes.Count(b[:min(offset, len(b))], []byte("\n"))
}
