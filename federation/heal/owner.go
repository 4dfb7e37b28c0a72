package heal

import (
	"regexp"

	"supercluster/region/record"
)

// ownerMark matches the end of a change message with which a controller claims a record. See kubernetes/internal/owned.
var ownerMark = regexp.MustCompile(`\[owner [^\]]+\]$`)

// markOf returns the owner's mark in the change message of an item, or nothing.
func markOf(item record.FeedItem) string {
	entry, _ := record.DecodeFeedEntry(item.Entry) // a deletion has none
	return ownerMark.FindString(entry.Attributes.Writer.Message)
}

// withMark appends an owner's mark to the message of a writer.
func withMark(w record.Writer, mark string) record.Writer {
	if mark != "" {
		w.Message += " " + mark
	}
	return w
}
