package timeline

import (
	"bytes"
	"testing"

	"supercluster/region/record"
)

func TestFrameEncoder_ReusesItsMemory(t *testing.T) {
	var reused frameEncoder
	for _, size := range []int{100, 10, 200, 0} {
		changes := []change{{events: []record.Event{{Record: record.Record{Value: bytes.Repeat([]byte{byte(size)}, size)}}}}}
		want, _ := new(frameEncoder).encode(mark{}, changes)
		if got, err := reused.encode(mark{}, changes); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("got %x, %v; want %x", got, err, want)
		}
		if n := testing.AllocsPerRun(10, func() { _, _ = reused.encode(mark{}, changes) }); n > 0 {
			t.Errorf("a frame of %d bytes takes %v allocations", size, n)
		}
	}
}
