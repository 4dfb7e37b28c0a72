package state

import (
	"bytes"
	"strings"

	"supercluster/region/record"
)

// stagedSuffix ends the name of version 0, in which a rotation keeps a value until it becomes a version. That destroys nothing.
const stagedSuffix = "\x000000000000000000"

// erases reports whether the deletion of a record also removes its values from the history, under rules.erasesSecrets. These
// records hold the data keys of secret versions. The metadata of a replica, whose name has no version, stays: a restored region
// reads its history to learn that a secret was withdrawn.
func erases(k record.Key) bool {
	return k.Kind == record.KindSecretValue || k.Kind == record.KindSecretReplica && strings.Contains(k.Name, "\x00")
}

// erase empties the values of all rows that a record has had since its last deletion. The rows stay, because transaction rows
// refer to them. There is more than one if the record was encrypted again.
func (m *machine) erase(k record.Key) error {
	from := record.AppendVersionPrefix(nil, k)
	it, err := m.kv.Scan(from, record.PrefixSuccessor(bytes.Clone(from)), false)
	if err != nil {
		return err
	}
	var keys, rows [][]byte
	var freed uint64
	for it.Next() {
		if revisionOf(it.Key()) == m.plan.revision {
			continue
		}
		rec := record.Record{Key: k, ModifyRevision: revisionOf(it.Key())}
		ordinal, err := record.DecodeVersion(it.Value(), &rec)
		if err != nil {
			_ = it.Close() // keep the first error
			return err
		}
		if rec.Deleted {
			break
		}
		rec.Value = nil
		if !strings.HasSuffix(k.Name, stagedSuffix) {
			m.out.Erased = max(m.out.Erased, rec.ModifyRevision)
		}
		row := record.AppendVersion(nil, &rec, ordinal)
		keys, rows, freed = append(keys, bytes.Clone(it.Key())), append(rows, row), freed+uint64(len(it.Value())-len(row))
	}
	if err := it.Close(); err != nil {
		return err
	}
	for i := range keys {
		if err := m.kv.Set(keys[i], rows[i]); err != nil {
			return err
		}
	}
	return m.charge(k, delta{history: -freed})
}
