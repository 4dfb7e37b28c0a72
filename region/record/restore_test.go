package record_test

import (
	"math"
	"testing"

	"supercluster/region/record"
)

func TestRestore_NextVersion(t *testing.T) {
	const day, year2030 = 86400, 1893456000
	first, second := record.Restore{Time: year2030}, record.Restore{Time: year2030 + 60}
	skipped := first.NextVersion(3, year2030-day)
	if skipped < 1000 || skipped > math.MaxInt32 {
		t.Errorf("version 3 is followed by %d", skipped)
	}
	if again := second.NextVersion(3, year2030-day); again <= skipped+50 {
		t.Errorf("a second restore of the backup gives %d after %d", again, skipped)
	}
	if later := second.NextVersion(skipped, year2030+1); later < skipped+1000 {
		t.Errorf("a restore of a later backup gives %d after %d", later, skipped)
	}
	if next := first.NextVersion(skipped, year2030); next != skipped+1 {
		t.Errorf("a version from after the restore is followed by %d", next)
	}
	if created, again := first.NextVersion(0, year2030+day), second.NextVersion(0, year2030+day); created < 1000 || again <= created+50 {
		t.Errorf("a new secret begins at %d, and at %d after a second restore", created, again)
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
