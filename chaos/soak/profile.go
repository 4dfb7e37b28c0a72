package soak

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strings"
)

// The functions by which the text of a profile shows what a server may hold for good reasons.
const (
	// connectionLoop runs once for each QUIC connection.
	connectionLoop = "github.com/quic-go/quic-go.(*Conn).run+"
	// databaseAllocator allocates Pebble's memtables and cached blocks. With cgo they are not on the heap, and it is in no profile.
	databaseAllocator = "github.com/cockroachdb/pebble/v2/internal/manual.New+"
)

// tailAllocators allocate the log entries that a node keeps for incremental backups, and the list of them.
var tailAllocators = regexp.MustCompile(`bytes\.Clone\+.*\n.*region/store\.\(\*Store\)\.apply\+|region/store\.\(\*Tail\)\.add\+`)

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

// readHeap estimates the live heap and its parts from the text of a heap profile. Unlike the runtime's own figure, this excludes what was
// allocated during the collection, which on a busy machine is tens of megabytes.
func (u *usage) readHeap(profile string) error {
	u.Heap, u.Database, u.Tail = 0, 0, 0
	header, stacks, _ := strings.Cut(profile, "\n")
	_, period, _ := strings.Cut(header, " @ ")
	var twiceTheRate float64
	if _, err := fmt.Sscanf(period, "heap/%f", &twiceTheRate); err != nil {
		return fmt.Errorf("read the heap profile: %w", err)
	}
	for stack := range strings.SplitSeq(stacks, "\n\n") {
		var objects, bytes float64
		if _, err := fmt.Sscanf(stack, "%f: %f", &objects, &bytes); err != nil || objects == 0 {
			continue // the statistics at the end, or objects that have been freed
		}
		// The text has the samples only, so each is divided by the probability of being sampled.
		size := int64(bytes / -math.Expm1(-2*bytes/objects/twiceTheRate))
		u.Heap += size
		if strings.Contains(stack, databaseAllocator) {
			u.Database += size
		} else if tailAllocators.MatchString(stack) {
			u.Tail += size
		}
	}
	if u.Heap == 0 {
		return errors.New("the heap profile has no samples")
	}
	return nil
}
