package record_test

import (
	"math"
	"testing"

	"supercluster/region/record"
)

func TestRestore_NextVersion(t *testing.T) {
	const day, year2030, writes = 86400, 1893456000, 1000
	at := func(seconds int64) record.Restore {
		return record.Restore{Time: seconds, Raised: uint64(seconds) * 1e6}
	}
	first, second := at(year2030), at(year2030+5)
	for _, version := range []uint64{0, 3} {
		skipped, again := first.NextVersion(version, year2030-day), second.NextVersion(version, year2030-day)
		if skipped < 1e6 || skipped > math.MaxInt32/100 {
			t.Errorf("version %d is followed by %d", version, skipped)
		}
		if max(skipped, again)-min(skipped, again) < writes {
			t.Errorf("a second restore of the backup gives %d after %d", again, skipped)
		}
		if later := second.NextVersion(skipped, year2030+1); later < skipped+1e6 {
			t.Errorf("a restore of a later backup gives %d after %d", later, skipped)
		}
		if next := first.NextVersion(skipped, year2030); next != skipped+1 {
			t.Errorf("a version from after the restore is followed by %d", next)
		}
	}
	if created := first.NextVersion(0, year2030+day); created < 1e6 {
		t.Errorf("a new secret begins at %d", created)
	}
	if created := (record.Restore{}).NextVersion(0, 0); created != 1 {
		t.Errorf("without a restore, a new secret begins at %d", created)
	}
	if next := (record.Restore{}).NextVersion(3, 0); next != 4 {
		t.Errorf("without a restore, version 3 is followed by %d", next)
	}
}

func TestHead_Restored(t *testing.T) {
	want := record.Head{Level: record.LevelSafeDefaults, Restored: 1 << 50}
	if got, err := record.DecodeHead(record.AppendHead(nil, &want)); err != nil || got.Restored != want.Restored {
		t.Errorf("got %+v: %v", got, err)
	}
}
