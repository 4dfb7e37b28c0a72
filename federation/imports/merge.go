package imports

import "supercluster/federation/feed"

// mergeable returns how many messages at the front can be merged: batches with records that together have at most limit bytes; at least 1.
func mergeable(messages []*feed.Message, limit int) int {
	n, size := 0, 0
	for ; n < len(messages); n++ {
		b := messages[n].Batch
		if b == nil || len(b.Records) == 0 || len(b.Document) > 0 {
			break
		}
		if size += messages[n].Size(); n > 0 && size > limit {
			break
		}
	}
	return max(n, 1)
}

// merge makes one batch of several. The last head closes all of them.
func merge(messages []*feed.Message) *feed.Message {
	if len(messages) == 1 {
		return messages[0]
	}
	last := *messages[len(messages)-1]
	batch := *last.Batch
	batch.Records = nil
	for _, m := range messages {
		batch.Records = append(batch.Records, m.Batch.Records...)
		if m.Batch.Stamp != 0 {
			batch.Stamp, batch.AgeNanos = m.Batch.Stamp, m.Batch.AgeNanos
		}
	}
	last.Batch = &batch
	return &last
}
