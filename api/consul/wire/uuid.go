package wire

import (
	"crypto/rand"
	"fmt"
)

// NewUUID returns a random ID in the form of a UUID.
func NewUUID() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // does not fail
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}
