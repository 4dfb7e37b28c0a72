package heal

import (
	"bytes"
	"context"
	"maps"
	"slices"

	"supercluster/federation/feed"
	"supercluster/federation/local"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

const (
	// maxLoss bounds the records that are held in memory until the digest of their copy is verified.
	// A larger loss takes several rounds.
	maxLoss = 256 << 20
	// The bounds of one transaction.
	txnRecords = 256
	txnBytes   = 256 << 10
)

// loss is the difference between a channel of this region and a peer's copy of it.
type loss struct {
	h       *healing
	channel *record.Channel
	head    record.FeedHead
	fork    fork
	// selector is the channel's selector in the document that the peer has.
	selector record.Selector
	// items are the records that need a write. One without an entry is missing in the copy. For a
	// control channel, they are all records.
	items   []record.FeedItem
	bytes   int
	spaces  map[space]*localSpace
	unknown unknownRecords
	kept    []string
	guessed int // the number of verdicts that no revision supports
}

func newLoss(h *healing, c *record.Channel, from *source) *loss {
	l := &loss{h: h, channel: c, head: from.head, selector: c.Selector, unknown: unknownRecords{}}
	if from.document != nil {
		l.selector = from.document.Selector
	}
	return l
}

// add compares one chunk with the records here.
func (l *loss) add(chunk *feed.Chunk) error {
	if l.channel.Class == record.ClassControl {
		for _, item := range chunk.Items {
			if !l.hold(item) {
				return fault.New(fault.TooLarge, "the copy exceeds %d bytes", maxLoss)
			}
		}
		return nil
	}
	return l.h.f.here.Read(func(r state.Reader) error {
		theirs := make(map[string]bool, len(chunk.Items))
		for _, item := range chunk.Items {
			theirs[string(item.Key)] = true
			if err := l.compare(r, item); err != nil {
				return err
			}
		}
		for from := chunk.From; ; {
			mine, next, err := state.FeedContent(r, state.AliasSelf, l.channel.ID, from, feed.MaxBatchBytes)
			for i := 0; err == nil && i < len(mine); i++ {
				if len(chunk.To) > 0 && bytes.Compare(mine[i].Key, chunk.To) >= 0 {
					return nil
				}
				if !theirs[string(mine[i].Key)] {
					err = l.compare(r, record.FeedItem{Key: mine[i].Key})
				}
			}
			if from = next; err != nil || next == nil {
				return err
			}
		}
	})
}

func (l *loss) compare(r state.Reader, item record.FeedItem) error {
	m, err := l.merge(r, item)
	if m.guessed {
		l.guessed++
	}
	switch {
	case m.kept:
		l.kept = append(l.kept, m.key.Name)
	case m.unplaced:
		l.unknown.note(&m.key)
	}
	if len(m.ops) > 0 {
		l.hold(item)
	}
	return err
}

// hold keeps an item for bringBack, and reports whether there was room.
func (l *loss) hold(item record.FeedItem) bool {
	if l.bytes += len(item.Key) + len(item.Entry); l.bytes > maxLoss {
		return false
	}
	l.items = append(l.items, record.FeedItem{Key: bytes.Clone(item.Key), Entry: bytes.Clone(item.Entry)})
	return true
}

// bringBack writes the lost records. Clients register meanwhile, so each transaction is planned just
// before it is proposed, and again if one of its records has changed.
func (l *loss) bringBack(ctx context.Context) error {
	h := l.h
	l.orderItems()
	for len(l.items) > 0 {
		txn, taken, restored, err := l.nextTxn()
		var result record.Result
		if err == nil {
			result, err = h.f.here.Propose(ctx, record.Op{Type: record.OpHeal, Txn: txn})
		}
		if err != nil {
			h.found.Unrecovered += uint64(len(l.items))
			return err
		}
		if result.Txn == nil || result.Txn.Succeeded {
			l.items, h.Report.Restored = l.items[taken:], h.Report.Restored+restored
		}
	}
	if l.bytes > maxLoss {
		return errMore
	}
	if len(l.unknown) > 0 {
		l.unknown.block(h)
		return errBlocked
	}
	h.noteKept(l.kept)
	return nil
}

// orderItems moves the changes that admit more requests to the end, so that proxies never receive a
// route before its policies. Within both parts, it groups the items by owner, so that they share transactions.
func (l *loss) orderItems() {
	first, last := map[string][]record.FeedItem{}, map[string][]record.FeedItem{}
	for _, item := range l.items {
		k, _ := record.DecodeFeedKey(item.Key) // merge has decoded it before
		part, mark := first, markOf(item)
		if k.Kind.Row().Effect.Admits(item.Entry != nil) {
			part = last
		}
		part[mark] = append(part[mark], item)
	}
	l.items = l.items[:0]
	for _, part := range []map[string][]record.FeedItem{first, last} {
		for _, mark := range slices.Sorted(maps.Keys(part)) {
			l.items = append(l.items, part[mark]...)
		}
	}
}

// nextTxn plans the writes for the first items that have the same owner. A transaction has only one change message.
func (l *loss) nextTxn() (txn *record.Txn, taken int, restored uint64, err error) {
	mark := markOf(l.items[0])
	txn = &record.Txn{Shard: record.ShardData, Writer: local.WithMark(l.h.writer(), mark)}
	err = l.h.f.here.Read(func(r state.Reader) error {
		if row, _, err := state.ReadFederation(r); err != nil {
			return err
		} else if row.Fence != record.FenceHealing {
			return fault.New(fault.Conflict, "the healing has ended")
		}
		for size := 0; taken < min(len(l.items), txnRecords) && size < txnBytes && markOf(l.items[taken]) == mark; taken++ {
			m, err := l.merge(r, l.items[taken])
			if err != nil {
				return err
			}
			for i := range m.ops {
				size += len(m.ops[i].Value) + 2*len(m.ops[i].Key.Name)
			}
			if len(m.ops) > 0 {
				txn.Compare, txn.Then = append(txn.Compare, m.unchanged), append(txn.Then, m.ops...)
			}
			if len(m.ops) > 0 && !m.kept {
				restored++
			}
		}
		return nil
	})
	return txn, taken, restored, err
}
