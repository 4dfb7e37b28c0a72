package record

import (
	"encoding/binary"
	"slices"
)

// RequestHash binds a request ID to the request that first used it. The zero value is unknown, and matches every
// request. Any other value requires LevelSafeDefaults.
type RequestHash struct {
	// Content is a hash of the method and of the request without its secrets.
	Content uint64
	// Secrets is a keyed hash of the secrets, and Key identifies its key. Both are 0 if there are no secrets or no key.
	Key, Secrets uint64
}

// Known reports whether the hash describes a request.
func (h RequestHash) Known() bool { return h != RequestHash{} }

// Contradicts reports whether both hashes are known, and differ.
func (h RequestHash) Contradicts(other RequestHash) bool {
	return h.Known() && other.Known() && h != other
}

// maxRequestHashSize is the greatest encoded size of a RequestHash.
const maxRequestHashSize = 1 + 3*8

func appendRequestHash(dst []byte, h RequestHash) []byte {
	keyed := h.Key != 0 || h.Secrets != 0
	dst = binary.LittleEndian.AppendUint64(append(dst, flag(keyed, 1)), h.Content)
	if keyed {
		dst = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(dst, h.Key), h.Secrets)
	}
	return dst
}

func (c *cursor) requestHash() (h RequestHash) {
	next := func() uint64 {
		if b := c.take(8); b != nil {
			return binary.LittleEndian.Uint64(b)
		}
		return 0
	}
	keyed := c.uint8()
	h.Content = next()
	if keyed == 1 {
		h.Key, h.Secrets = next(), next()
	}
	if keyed > 1 || !h.Known() {
		c.fail()
	}
	return h
}

// HasRequestHashes reports whether an operation binds a request ID.
func (op *Op) HasRequestHashes() bool {
	return op.RequestHash.Known() ||
		op.Recall != nil && slices.ContainsFunc(op.Recall.Requests, func(r AppliedRequest) bool { return r.Hash.Known() })
}
