package node

import (
	"testing"

	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"
)

// countingLog has every entry, all of one term.
type countingLog struct {
	raftio.ILogDB
	term  uint64
	reads int
}

func (l *countingLog) SaveRaftState([]pb.Update, uint64) error { return nil }

func (l *countingLog) IterateEntries(entries []pb.Entry, size, _, _, low, high, _ uint64) ([]pb.Entry, uint64, error) {
	l.reads++
	for index := low; index < high; index++ {
		entries, size = append(entries, pb.Entry{Index: index, Term: l.term}), size+1
	}
	return entries, size, nil
}

func TestTan_RepeatsAReadFromMemory(t *testing.T) {
	const maxSize = 64 << 20
	disk, log := &countingLog{term: 1}, newTanLog(nil)
	log.ILogDB = disk
	read := func(high uint64, wantEntries, wantReads int) {
		t.Helper()
		got, size, err := log.IterateEntries(nil, 0, 1, 1, 10, high, maxSize)
		if err != nil || len(got) != wantEntries || got[0].Term != disk.term || disk.reads != wantReads || (size > maxSize) != (uint64(10+len(got)) < high) {
			t.Fatalf("up to %d: %d entries of size %d after %d reads: %v", high, len(got), size, disk.reads, err)
		}
		clear(got) // the caller owns the slice
	}
	save := func(u pb.Update) {
		t.Helper()
		if err := log.SaveRaftState([]pb.Update{u}, 1); err != nil {
			t.Fatal(err)
		}
	}
	read(20, 10, 1)
	read(20, 10, 1)
	save(pb.Update{EntriesToSave: []pb.Entry{{Index: 20}}})
	read(21, 10, 1) // the size says that there are more
	read(15, 5, 2)

	disk.term = 2
	save(pb.Update{EntriesToSave: []pb.Entry{{Index: 14}}})
	read(20, 10, 3)
	disk.term = 3
	save(pb.Update{Snapshot: pb.Snapshot{Index: 9}})
	read(20, 10, 4)
}
