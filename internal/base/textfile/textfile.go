// Package textfile converts the contents of text files to UTF-8. Only a byte-order mark selects another encoding.
// It is not for values that are stored byte for byte, such as secrets. The package is pure and safe for concurrent use.
package textfile

import (
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode removes a leading byte-order mark, and converts the text if the mark is that of UTF-16. Invalid UTF-16 becomes
// U+FFFD. Invalid UTF-8 is kept: syntax.Text reports it with its line.
func Decode[T string | []byte](file T) T {
	text, _, _ := transform.Bytes(decoder(), []byte(file)) // neither decoder fails on a whole file
	return T(text)
}

// NewReader is Decode for a stream.
func NewReader(file io.Reader) io.Reader { return transform.NewReader(file, decoder()) }

func decoder() transform.Transformer { return unicode.BOMOverride(transform.Nop) }
