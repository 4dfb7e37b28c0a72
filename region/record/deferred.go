package record

import "encoding/binary"

// MaxDeferredBytes bounds an encoded DeferredCopy. Only a faulty peer sends a name of that size.
const MaxDeferredBytes = 4 << 10

// DeferredCopy identifies an imported record that has left its channel, but has not been hidden yet.
type DeferredCopy struct {
	// Tenant and Namespace are where this region shows it.
	Tenant, Namespace uint32
	Key               FeedKey
}

// AppendDeferredPrefix appends the prefix of the rows that mark the deferred copies of a channel.
// The result of AppendDeferredCopy completes the key of such a row.
func AppendDeferredPrefix(dst []byte, alias, channel uint32) []byte {
	return appendFeedPrefix(append(dst, SpaceRetained, retainedDeferred), alias, channel)
}

// AppendDeferredCopy appends the encoding of a deferred copy.
func AppendDeferredCopy(dst []byte, c *DeferredCopy) []byte {
	return AppendFeedKey(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(dst, c.Tenant), c.Namespace), &c.Key)
}

// DecodeDeferredCopy reads the result of AppendDeferredCopy.
func DecodeDeferredCopy(b []byte) (DeferredCopy, error) {
	if len(b) < 8 {
		return DeferredCopy{}, errCorrupt("not a deferred copy")
	}
	key, err := DecodeFeedKey(b[8:])
	return DeferredCopy{Tenant: binary.BigEndian.Uint32(b), Namespace: binary.BigEndian.Uint32(b[4:]), Key: key}, err
}

// usesDeferral reports whether an operation creates or hides deferred copies.
func (op *Op) usesDeferral() bool {
	return op.Import != nil && op.Import.Defer || op.Replace != nil && op.Replace.Defer || op.Backfill != nil && len(op.Backfill.Hide) > 0
}

// appendDefer appends nothing for false, so that earlier releases can read the operation.
func appendDefer(dst []byte, set bool) []byte {
	if set {
		return append(dst, 1)
	}
	return dst
}

func (c *cursor) deferFlag() bool { return len(c.b) > 0 && c.uint8() != 0 }
