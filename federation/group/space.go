package group

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lifecycle"
)

// neededAfter is how long the group must be silent before a replica with a low disk starts again. It exceeds an election.
const neededAfter = 10 * time.Second

// shortage is the state of a replica that has stopped because its disk is low. The group then treats it like a lost server.
type shortage struct {
	// enough is the free space at which the replica starts again. It is 0 unless the replica has stepped out.
	enough atomic.Uint64
	// needed is set if the group has stopped without the replica, which then runs and raises the disk alarm.
	needed atomic.Bool
}

func (s *shortage) stepsOut(enough uint64) bool {
	if s.needed.Load() {
		return false
	}
	s.enough.Store(enough)
	return true
}

// awaitSpace waits after a replica has stepped out, until its disk has space or the group needs it.
func (h *Host) awaitSpace(ctx context.Context, doc *pb.Region) {
	enough, began := h.space.enough.Swap(0), time.Now()
	h.space.needed.Store(false)
	for enough > 0 && lifecycle.Sleep(ctx, reviewEvery) && h.chosen().GetId() == doc.GetId() {
		if usage, err := vfs.Default.GetDiskUsage(h.cfg.Dir); err != nil || usage.AvailBytes >= enough {
			return
		}
		if silence, heard := h.cfg.Federation.Silence(idOf(doc.GetId())); time.Since(began) > neededAfter && (!heard || silence > neededAfter) {
			h.space.needed.Store(true)
			return
		}
	}
}
