package wire

import (
	"context"
	"time"

	"supercluster/internal/base/fault"
)

// regionState is what this node knows of its region.
type regionState struct {
	id   [16]byte
	seen func(node string) bool
}

// SetRegion sets the id of the region, and seen, which reports at once whether this node's state has seen a node. From then on a peer with
// another id is refused, and one without an id that the region has seen.
func (w *Wire) SetRegion(id [16]byte, seen func(node string) bool) {
	w.region.Store(&regionState{id, seen})
}

func (w *Wire) regionID() [16]byte {
	if r := w.region.Load(); r != nil {
		return r.id
	}
	return [16]byte{}
}

// lostDisk refuses a node that does not send the region's id although the region has seen it: it knew the id then. It began on an empty
// folder after another node that had lost its disk too had answered that it is new, and must not vote here again.
func (w *Wire) lostDisk(node string, id [16]byte) *fault.Error {
	r := w.region.Load()
	if id != [16]byte{} || r == nil || r.seen == nil || !r.seen(node) {
		return nil
	}
	return fault.New(fault.Denied, "node %q was a member of region %q before and lost its state: its disk was lost", node, w.cfg.Region).
		WithHint("stop node %s and recover its data directory", node)
}

// Join connects this node to the others, and serves theirs. Until then it only answers probes: a node that may never begin must not
// count as alive.
func (w *Wire) Join() { w.join() }

// joinWait is how long a connection to a node that has not joined waits for it. The nodes of a new region begin within moments of each
// other, and Dragonboat does not dial a member again for a second after a refusal.
const joinWait = time.Second

// awaitJoin waits for this node to join, at most for joinWait, and reports whether it has.
func (w *Wire) awaitJoin(ctx context.Context) bool {
	timer := time.NewTimer(joinWait)
	defer timer.Stop()
	select {
	case <-w.joined:
		return true
	case <-timer.C:
	case <-ctx.Done():
	}
	return false
}
