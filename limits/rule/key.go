package rule

import (
	"crypto/sha256"
	"encoding/binary"
)

// NoValue stands for a part of a key that a request lacks.
const NoValue = "-"

// HeadersEntry replaces the entries of all headers of a key if the request lacks one of them.
const HeadersEntry = "header_match"

// AppendPart adds a name or a value to the parts of a key.
func AppendPart[T string | []byte](parts []byte, part T) []byte {
	return append(binary.AppendUvarint(parts, uint64(len(part))), part...)
}

// Hash identifies a counter by the parts of its key, of which the last is the text of the rule.
func Hash(parts []byte) [16]byte {
	sum := sha256.Sum256(parts)
	return [16]byte(sum[:16])
}
