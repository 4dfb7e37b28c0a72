//go:build integration

package region

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/backup"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/test/testutil/wait"
)

func TestReplay(t *testing.T) {
	c := newCluster(t, "a")
	m := c.start("a", true)
	c.ready("a")
	m.Tail().Limit(1 << 20)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	header := func(file []byte) backup.Header {
		h, err := backup.ReadHeader(bytes.NewReader(file))
		check(err)
		return h
	}
	full := m.backup(t)
	base := header(full)
	early, between := m.put(t, "early", "x"), time.Now()
	var entries []record.Applied
	wait.For(t, time.Minute, "writes that share an entry", func() bool {
		ends := make(chan error, 16)
		for i := range cap(ends) {
			op := putOp(fmt.Sprint(len(entries), "/", i), "x")
			if i%3 == 0 { // deletes nothing, so it makes no revision
				op.Txn.Then[0] = record.TxnOp{Type: record.TxnDelete, Key: key("none")}
			}
			go func() {
				_, err := m.Propose(within(t, time.Minute), op)
				ends <- err
			}()
		}
		for range cap(ends) {
			check(<-ends)
		}
		entries, _ = m.Tail().After(m.Tail().Point(base.AppliedIndex))
		return slices.ContainsFunc(entries, func(e record.Applied) bool { return len(e.Cuts) > 2 })
	})
	last := m.backup(t)
	end := header(last)
	entries, _ = m.Tail().After(m.Tail().Point(base.AppliedIndex))
	entries = slices.DeleteFunc(entries, func(e record.Applied) bool { return e.Index > end.AppliedIndex })
	changes := func(after uint64, entries []record.Applied) []byte {
		var file bytes.Buffer
		h := end
		h.After, h.AppliedIndex = after, entries[len(entries)-1].Index
		check(backup.WriteChanges(&file, &h, entries))
		return file.Bytes()
	}
	merge := func(moment backup.Moment, full, changes []byte) (BackupContent, error) {
		var out bytes.Buffer
		r := Replay{Files: []BackupFile{{"full", opening(full)}, {"changes", opening(changes)}}, Moment: moment, Progress: func(string) {}}
		if err := r.Merge(t.Context(), t.TempDir(), &out); err != nil {
			return BackupContent{}, err
		}
		return (&RestoreConfig{Open: opening(out.Bytes())}).readThrough()
	}
	all := changes(base.AppliedIndex, entries)

	want, err := verifyBytes(t, last)
	check(err)
	if got, err := merge(backup.Moment{}, full, all); err != nil || got.Trailer != want.Trailer {
		t.Errorf("the replayed state is not that of the region: %v", err)
	}
	if got, err := merge(backup.Moment{Time: between}, full, all); err != nil || got.Header.Revision != early {
		t.Errorf("by time: revision %d, want %d: %v", got.Header.Revision, early, err)
	}
	for revision := end.Revision - 11; revision <= end.Revision; revision++ {
		if got, err := merge(backup.Moment{Revision: revision}, full, all); err != nil || got.Header.Revision != revision {
			t.Errorf("revision %d, want %d: %v", got.Header.Revision, revision, err)
		}
	}

	flipped := bytes.Clone(all)
	flipped[len(all)-100] ^= 1
	newerEntry, err := record.AppendEntry(nil, &record.Entry{Level: record.FeatureLevel + 1})
	check(err)
	var newerFull bytes.Buffer
	newer := base
	newer.FeatureLevel = record.FeatureLevel + 1
	_, err = writeBackup(&newerFull, &newer, state.NewMemory())
	check(err)
	for _, c := range []struct {
		full, changes []byte
		kind          fault.Kind
		text          string
	}{
		{full, flipped, fault.Corrupt, "checksum"},
		{full, all[:len(all)-1], fault.Corrupt, "is truncated"},
		{full, changes(entries[0].Index, entries[1:]), fault.Corrupt, "does not continue"},
		{full, changes(base.AppliedIndex, entries[len(entries)-1:]), fault.Corrupt, "produced revisions"},
		{full, changes(base.AppliedIndex, []record.Applied{{Index: end.AppliedIndex, Entry: newerEntry}}), fault.Unsupported, "newer version"},
		{newerFull.Bytes(), all, fault.Unsupported, "use the version that created the backup"},
		{all, all, fault.Invalid, "not a full backup"},
	} {
		if _, err := merge(backup.Moment{}, c.full, c.changes); !fault.Is(err, c.kind) || !strings.Contains(err.Error(), c.text) {
			t.Errorf("want %q: %v", c.text, err)
		}
	}
}
