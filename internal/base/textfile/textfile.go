// Package textfile converts the contents of text files to UTF-8. Only a byte-order mark selects another encoding.
// The package is pure and safe for concurrent use.
package textfile

import (
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode removes a leading byte-order mark, and converts the text if the mark is that of UTF-16. Invalid UTF-16 becomes
// U+FFFD. Invalid UTF-8 is kept: syntax.Text reports it with its line.
func Decode(file []byte) []byte {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), file) // neither decoder fails on a whole file
	return text
}
