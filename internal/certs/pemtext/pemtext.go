// Package pemtext repairs PEM text as editors, shells and YAML leave it.
//
// The parsers of Go and Envoy skip a block that is not laid out exactly, so a byte order mark or a
// missing newline between two files silently removes a certificate from a chain. This package
// makes every block readable or reports why it is not. It does not interpret the blocks, and its
// errors never quote their contents, which may be a private key. It has no state.
package pemtext

import (
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"unicode"
)

const (
	dashes = "-----"
	begin  = dashes + "BEGIN "
	end    = dashes + "END "
	// maxLabel limits the type of a block, in bytes.
	maxLabel = 64
)

var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// Repair returns text in which encoding/pem and OpenSSL find every block. Text that they already
// read correctly is returned unchanged, and so is text without a block. Blocks that are commented
// out with # are ignored. An error completes a sentence whose subject is the file or field.
func Repair(text string) (string, error) {
	if strings.HasPrefix(text, "\x30\x82") || strings.HasPrefix(text, "\x30\x81") {
		return "", errors.New("is binary (DER or PKCS #12); convert it to PEM with openssl")
	}
	var repaired strings.Builder
	// Any block with something other than the standard layout makes the text unclean.
	clean := strings.Count(text, "\r") == strings.Count(text, "\r\n")
	for rest, n, lineStart := lineEnds.Replace(text), 1, true; ; {
		before, _, found := strings.Cut(rest, begin)
		if !found {
			break
		}
		rest = rest[len(before):]
		newline := strings.LastIndexByte(before, '\n')
		indent := before[newline+1:]
		if strings.HasPrefix(strings.TrimFunc(indent, invisible), "#") {
			_, rest, _ = strings.Cut(rest, "\n")
			lineStart = true
			continue
		}
		if strings.TrimFunc(indent, invisible) != "" {
			return "", fmt.Errorf("has other text before the BEGIN marker of block %d; start the block on a new line", n)
		}
		block, size, err := readBlock(rest)
		if err != nil {
			return "", fmt.Errorf("has a damaged PEM block: block %d %w", n, err)
		}
		clean = clean && indent == "" && (lineStart || newline >= 0) && rest[:size]+"\n" == block && (len(rest) == size || rest[size] == '\n')
		repaired.WriteString(block)
		rest, n, lineStart = rest[size:], n+1, false
	}
	if clean || repaired.Len() == 0 {
		return text, nil
	}
	return repaired.String(), nil
}

// readBlock reads the block at the start of text. It returns the block in the standard layout and
// the number of bytes that it occupies in text.
func readBlock(text string) (block string, size int, err error) {
	label, rest, _ := strings.Cut(text[len(begin):], dashes)
	if len(label) > maxLabel || strings.ContainsAny(label, "\n") {
		return "", 0, errors.New("has an incomplete BEGIN line")
	}
	body, after, found := strings.Cut(rest, end+label+dashes)
	if !found || strings.Contains(body, begin) {
		return "", 0, errors.New("has no matching END line; the text may be truncated")
	}
	size = len(text) - len(after)
	if strings.Contains(body, "Proc-Type:") { // encrypted in the old format: callers report that
		return text[:size] + "\n", size, nil
	}
	if strings.Contains(body, `\n`) {
		return "", 0, errors.New(`contains \n instead of line breaks`)
	}
	data, err := base64.StdEncoding.DecodeString(strings.Join(strings.FieldsFunc(body, invisible), ""))
	if err != nil {
		return "", 0, errors.New("is not valid base64; a character is missing or invalid")
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: label, Bytes: data})), size, nil
}

// invisible reports whether r is white space, a byte order mark or a zero-width space.
func invisible(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' || r == '\u200b' }
