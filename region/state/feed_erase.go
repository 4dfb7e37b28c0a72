package state

import (
	"bytes"
	"slices"

	"supercluster/region/record"
)

// A destroyed secret version must leave the logs of the channels too. Trimming a log would also remove the hashes by which a
// region notices that it runs on old data, and the deletions and request IDs that a takeover reads. So only the version is
// removed from its row. Such a row no longer matches its hash, and a receiver that lacks it gets a snapshot.

// erasedMark precedes the record of such a row. No feed record starts with it.
const erasedMark = 0

// replicaInfix is in the feed key of every secret replica: the end of the namespace, the kind and the place. Searching for it is
// cheaper than decoding each key.
var replicaInfix = record.AppendFeedKey(nil, &record.FeedKey{Kind: record.KindSecretReplica, Regional: true})[16:21]

// carriesVersion reports whether a feed key is that of a secret version.
func carriesVersion(key []byte) bool {
	if !bytes.Contains(key, replicaInfix) {
		return false
	}
	k, err := record.DecodeFeedKey(key)
	return err == nil && erases(record.Key{Kind: k.Kind, Name: k.Name})
}

// eraseLogged is called when a channel replaces or removes a record, with the sequence at which the record was last put. It
// removes a secret version from that row, so that a log only has the versions that its channel still has.
func (m *machine) eraseLogged(alias, channel uint32, s *record.FeedState, sequence uint64, key []byte) error {
	if !m.rules.erasesSecrets || !carriesVersion(key) {
		return nil
	}
	at := record.AppendFeedLogKey(nil, alias, channel, sequence)
	before, found, err := m.kv.Get(at)
	if err != nil || !found {
		return err
	}
	row, err := decodeLogEntry(sequence, before)
	if err != nil {
		return err
	}
	rec, err := record.DecodeFeedRecord(row.Record)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(rec.Changes, func(c record.FeedChange) bool { return len(c.Entry) > 0 && bytes.Equal(c.Key, key) })
	if i < 0 { // the version came with a snapshot
		return nil
	}
	rec.Changes[i].Entry = nil
	row.Record = record.AppendFeedRecord([]byte{erasedMark}, &rec)
	after := record.AppendFeedLogRow(nil, &row.FeedLogRow)
	if sequence > s.FloorSequence && sequence <= s.Position.Sequence {
		s.LogBytes -= min(s.LogBytes, uint64(len(before)-len(after)))
	}
	return m.kv.Set(at, after)
}

// decodeLogEntry decodes a copy of a row of a log.
func decodeLogEntry(sequence uint64, value []byte) (FeedLogEntry, error) {
	row, err := record.DecodeFeedLogRow(bytes.Clone(value))
	entry := FeedLogEntry{Sequence: sequence, FeedLogRow: row}
	entry.Record, entry.Erased = bytes.CutPrefix(row.Record, []byte{erasedMark})
	return entry, err
}
