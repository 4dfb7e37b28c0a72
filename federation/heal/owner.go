package heal

import (
	"supercluster/region/record"
	"supercluster/registry"
)

// markOf returns the mark of a controller or of a set in the change message of an item, or nothing.
func markOf(item record.FeedItem) string {
	entry, _ := record.DecodeFeedEntry(item.Entry) // a deletion has none
	message := entry.Attributes.Writer.Message
	if _, set := registry.CutSetMark(message); set.Path != "" {
		return set.AppendTo("")
	}
	return registry.OwnerMark(message)
}
