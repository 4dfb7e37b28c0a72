package registry

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"regexp"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

// SetMark is the end of the change message of a version that `apply --set` wrote. It travels with the record, so a
// region that has lost the members of a set finds them again among the records that its peers return.
type SetMark struct {
	// Path is TENANT/NAMESPACE/NAME. It is empty if the message has no mark.
	Path string
	// Region is the SetRegion of the region that has the set. Any client can write a Path, but servers store a Region
	// only for a caller who may delete the record.
	Region string
}

// setMark matches any number of regions, so that none is left in the text to count as that of a new mark.
var setMark = regexp.MustCompile(`(?:\[region ([0-9a-f]{16})\]\s*)*\[set ([a-z0-9-]+/[a-z0-9-]+/[a-z0-9-]+)\]$`)

// SetRegion abbreviates the ID of a region for a SetMark.
func SetRegion(id [16]byte) string { return hex.EncodeToString(id[:8]) }

// CutSetMark splits a change message into its text and its mark.
func CutSetMark(message string) (text string, mark SetMark) {
	if !strings.HasSuffix(message, "]") {
		return message, mark
	}
	m := setMark.FindStringSubmatch(message)
	if m == nil {
		return message, mark
	}
	return strings.TrimRight(strings.TrimSuffix(message, m[0]), " "), SetMark{Path: m[2], Region: m[1]}
}

// AppendTo returns a change message that ends with the mark.
func (m SetMark) AppendTo(text string) string {
	if m.Path == "" {
		return text
	}
	if m.Region != "" {
		text += " [region " + m.Region + "]"
	}
	return strings.TrimSpace(text + " [set " + m.Path + "]")
}

// IsOn reports whether the last write of a record had this mark.
func (m SetMark) IsOn(rec *record.Record) bool {
	if rec.Key.Kind == record.KindInstance {
		return rec.Attributes.LockIndex == m.digest()
	}
	_, mark := CutSetMark(rec.Attributes.Writer.Message)
	return mark == m
}

// digest stands for the mark in an instance, which has no change message. It is stored as the LockIndex, which peers of all releases
// return, and which has no other meaning until the instance is drained.
func (m SetMark) digest() uint64 {
	sum := sha256.Sum256([]byte(m.AppendTo("")))
	return binary.BigEndian.Uint64(sum[:])
}

// StoresSetMark reports whether an item is an instance that records its set. One for the `to` of a route belongs to that route.
func (x Item) StoresSetMark() bool {
	in, ok := x.Message.(*pb.Instance)
	return ok && in.GetMetadata()[RouteMark] == ""
}
