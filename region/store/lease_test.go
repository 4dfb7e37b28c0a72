package store

import (
	"slices"
	"testing"

	"supercluster/region/record"
)

// A point-in-time restore can stop after each expiry of an entry, and skips those that made no revision.
func TestTail_CutsAfterRevocations(t *testing.T) {
	var tail Tail
	tail.Limit(1 << 20)
	revoke, grant := record.Op{Revoke: &record.Revoke{}}, record.Op{Grant: &record.Grant{}}
	tail.add(record.Applied{Index: 1}, 7, []record.Op{revoke, revoke, grant, revoke}, []record.Result{{Revision: 7}, {Revision: 8}, {Revision: 8}, {Revision: 9}})
	if got := tail.entries[0].Cuts; !slices.Equal(got, []uint16{2, 4}) {
		t.Errorf("the cuts are %v", got)
	}
}

func TestBatch_CountsValuesThatAreNotInTheEntry(t *testing.T) {
	var b batch
	b.add([]record.Commit{{Events: []record.Event{{Record: record.Record{Value: make([]byte, 1<<20)}}}}}, 50)
	if b.bytes < 1<<20 {
		t.Errorf("a value of 1 MiB counts as %d bytes", b.bytes)
	}
}
