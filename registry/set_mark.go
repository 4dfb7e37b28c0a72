package registry

import (
	"encoding/hex"
	"regexp"
	"strings"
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
