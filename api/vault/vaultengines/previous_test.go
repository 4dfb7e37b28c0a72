package vaultengines

import (
	"testing"

	"supercluster/region/record"
)

func TestKey_LeaveGap(t *testing.T) {
	restore := record.Restore{Time: 1893456007}
	for _, versions := range []int{0, 3} {
		k := &Key{}
		for range versions {
			k.Created = append(k.Created, 1)
		}
		next := k.leaveGap(restore, -1)
		if next < versions+1000 || next != len(k.Created)+1 || len(k.Versions()) != versions {
			t.Errorf("%d versions are followed by %d, with %d entries", versions, next, len(k.Created))
		}
	}
	full := &Key{Created: make([]int64, maxKeyVersions-1)}
	if next := full.leaveGap(restore, -1); next != -1 || len(full.Created) != maxKeyVersions-1 {
		t.Errorf("a key without room continues at %d", next)
	}
}
