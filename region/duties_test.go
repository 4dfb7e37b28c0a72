package region

import (
	"testing"
	"time"

	"supercluster/region/record"
)

func TestHistory_Floor(t *testing.T) {
	start := time.Unix(0, 0)
	h := &history{}
	if h.floor(record.ShardData, start, 1<<20) != 0 {
		t.Error("a floor without a past")
	}
	for minute := range 180 {
		h.note(start.Add(time.Duration(minute)*time.Minute), record.Positions{Data: uint64(minute) * 10_000, System: uint64(minute)})
	}
	now := start.Add(179 * time.Minute)
	if len(h.marks) > 62 {
		t.Errorf("%d marks are kept", len(h.marks))
	}
	tests := []struct {
		name    string
		shard   uint32
		current uint64
		want    uint64
	}{
		{"an hour old", record.ShardData, 1_790_000, 119 * 10_000},
		{"an hour old, but among the newest revisions", record.ShardData, 1_200_000, 1_100_000},
		{"few revisions", record.ShardSystem, 179, 0},
	}
	for _, tt := range tests {
		if got := h.floor(tt.shard, now, tt.current); got != tt.want {
			t.Errorf("%s: %d, want %d", tt.name, got, tt.want)
		}
	}
	young := &history{}
	young.note(start, record.Positions{Data: 1 << 20})
	if got := young.floor(record.ShardData, start.Add(keepTime-time.Second), 1<<21); got != 0 {
		t.Errorf("a process younger than the time that is kept compacts to %d", got)
	}
}
