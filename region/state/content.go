package state

import (
	"bytes"
	"crypto/sha256"

	"supercluster/region/record"
)

// Content returns the hash of the region's content: everything that a restore brings back unchanged and that servers
// do not change just by starting and running. It is equal for a backup and for every node of the restored region
// until the next write. It leaves out the log position and proposers, the clock, alarms, fence and incarnation, the position of
// each channel, the records that nodes write about themselves when they start, the history id, and the history of
// the system shard, which mentions them.
func Content(r Reader) (sum [32]byte, err error) {
	return ContentBefore(r, record.Restore{})
}

// ContentBefore is Content, but disregards the raise of the revision after a restore for as long as that is the latest commit.
func ContentBefore(r Reader, restore record.Restore) (sum [32]byte, err error) {
	at, err := PositionsOf(r)
	if err != nil {
		return sum, err
	}
	h := NewContentHasher()
	if restore.Time != 0 && at.Data == restore.Raised {
		h.skipped = restore.Raised - restore.Backup
		h.leave(record.AppendTransactionKey(nil, record.ShardData, at.Data), record.AppendTransactionKey(nil, record.ShardData, at.Data+1))
	}
	err = scan(r, nil, replicated(), h.Add)
	return h.Sum(), err
}

// HistoryKey is the key of the record with the id of the region's history, which a restore renews.
func HistoryKey() record.Key {
	return record.Key{Shard: record.ShardSystem, Kind: record.KindSetting, Scope: record.ScopeRegion, Name: "history"}
}

// ContentHasher computes the content hash of a state whose rows are added one by one.
type ContentHasher struct {
	rows   *Hasher
	masked []byte
	// skipped is subtracted from the data revision.
	skipped uint64
	// left are the key ranges [from, to) that are left out
	left [][2][]byte
}

// NewContentHasher starts a hash.
func NewContentHasher() *ContentHasher {
	c := &ContentHasher{rows: &Hasher{h: sha256.New()}}
	from, to := record.RangeBounds(record.Range{Shard: record.ShardSystem, Kind: record.KindNode, Scope: record.ScopeRegion})
	c.leave(from, to)
	history := record.AppendVersionPrefix(nil, HistoryKey())
	c.leave(history, record.PrefixSuccessor(bytes.Clone(history)))
	c.leave(record.AppendTransactionKey(nil, record.ShardSystem, 0), record.AppendTransactionKey(nil, record.ShardSystem+1, 0))
	c.leave(record.AppendCountersKey(nil, 0, 0), record.AppendCountersKey(nil, 1, 0)) // the counters without a tenant, for system records
	for _, space := range []record.Space{
		record.SpaceWindows, record.SpaceAlarms, record.SpaceHolds,
		record.SpaceFeedLog, record.SpaceExported, record.SpaceCursors, record.SpaceResync,
	} {
		c.leave([]byte{space}, []byte{space + 1})
	}
	c.leave(record.FederationKey(), append(record.FederationKey(), 0))
	return c
}

func (c *ContentHasher) leave(from, to []byte) { c.left = append(c.left, [2][]byte{from, to}) }

// Add adds the next row, in key order.
func (c *ContentHasher) Add(key, value []byte) error {
	for _, r := range c.left {
		if bytes.Compare(key, r[0]) >= 0 && bytes.Compare(key, r[1]) < 0 {
			return nil
		}
	}
	if bytes.Equal(key, record.HeadKey()) {
		head, err := record.DecodeHead(value)
		if err != nil {
			return err
		}
		c.masked = record.AppendHead(c.masked[:0], &record.Head{
			Positions: record.Positions{Data: head.Positions.Data - c.skipped}, Compacted: record.Positions{Data: head.Compacted.Data},
			NextTenant: head.NextTenant, NextNamespace: head.NextNamespace,
		})
		value = c.masked
	}
	return c.rows.Add(key, value)
}

// Sum returns the hash of the rows so far.
func (c *ContentHasher) Sum() [32]byte { return c.rows.Sum() }
