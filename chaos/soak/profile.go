package soak

import (
	"errors"
	"fmt"
	"math"
	"strings"
)

// The functions by which the text of a profile shows what a server may hold for good reasons.
const (
	// connectionLoop runs once for each QUIC connection.
	connectionLoop = "github.com/quic-go/quic-go.(*Conn).run+"
	// databaseAllocator allocates Pebble's memtables and cached blocks. With cgo they are not on the heap, and it is in no profile.
	databaseAllocator = "github.com/cockroachdb/pebble/v2/internal/manual.New+"
)

// countGoroutines returns the number of goroutines and of connections to other regions, from the text of a goroutine profile.
func countGoroutines(profile string) (goroutines, connections int64, err error) {
	header, stacks, _ := strings.Cut(profile, "\n")
	if _, err := fmt.Sscanf(header, "goroutine profile: total %d", &goroutines); err != nil {
		return 0, 0, fmt.Errorf("read the goroutine profile: %w", err)
	}
	for stack := range strings.SplitSeq(stacks, "\n\n") {
		if !strings.Contains(stack, connectionLoop) {
			continue
		}
		var n int64
		if _, err := fmt.Sscanf(stack, "%d @", &n); err != nil {
			return 0, 0, fmt.Errorf("read the goroutine profile: %w", err)
		}
		connections += n
	}
	return goroutines, connections, nil
}

// sumHeap estimates the live heap, and the part of it that is memtables and cached blocks, from the text of a heap profile. Unlike the
// runtime's own figure, this excludes what was allocated during the collection, which on a busy machine is tens of megabytes.
func sumHeap(profile string) (heap, database int64, err error) {
	header, stacks, _ := strings.Cut(profile, "\n")
	_, period, _ := strings.Cut(header, " @ ")
	var twiceTheRate float64
	if _, err := fmt.Sscanf(period, "heap/%f", &twiceTheRate); err != nil {
		return 0, 0, fmt.Errorf("read the heap profile: %w", err)
	}
	for stack := range strings.SplitSeq(stacks, "\n\n") {
		var objects, bytes float64
		if _, err := fmt.Sscanf(stack, "%f: %f", &objects, &bytes); err != nil || objects == 0 {
			continue // the statistics at the end, or objects that have been freed
		}
		// The text has the samples only, so each is divided by the probability of being sampled.
		size := int64(bytes / -math.Expm1(-2*bytes/objects/twiceTheRate))
		if heap += size; strings.Contains(stack, databaseAllocator) {
			database += size
		}
	}
	if heap == 0 {
		return 0, 0, errors.New("the heap profile has no samples")
	}
	return heap, database, nil
}
