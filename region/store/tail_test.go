package store

import (
	"testing"

	"supercluster/region/record"
)

// The allocator rounds sizes up, so an entry takes more memory than its length.
func TestTail_LimitsAllocatedMemory(t *testing.T) {
	const length, capacity, fitting = 8200, 9472, 100
	var tail Tail
	tail.Limit(fitting * (capacity + tailOverhead))
	for i := range uint64(2 * fitting) {
		tail.add(record.Applied{Index: i + 1, Entry: make([]byte, length, capacity)}, 0, nil, nil)
	}
	if len(tail.entries) != fitting {
		t.Errorf("the tail has %d entries, want %d", len(tail.entries), fitting)
	}
}
