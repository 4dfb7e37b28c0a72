package heal

import (
	"supercluster/region/record"
	"supercluster/registry"
)

// markOf returns the owner's mark in the change message of an item, or nothing.
func markOf(item record.FeedItem) string {
	entry, _ := record.DecodeFeedEntry(item.Entry) // a deletion has none
	return registry.OwnerMark(entry.Attributes.Writer.Message)
}

// withMark appends an owner's mark to the message of a writer.
func withMark(w record.Writer, mark string) record.Writer {
	if mark != "" {
		w.Message += " " + mark
	}
	return w
}
