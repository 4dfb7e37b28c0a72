package check

import (
	"maps"
	"slices"
	"time"

	"supercluster/chaos/history"
)

// leaseLife is what clients know about one lease. All times are on the clock of the history.
type leaseLife struct {
	// promised is the latest time to which an acknowledged grant or keep-alive has extended the lease.
	promised int64
	// revoked is when a revocation was first sent, and ended when the lease was first seen to be gone.
	revoked, ended int64
}

// leases checks that no lease ends before its TTL has passed since an acknowledged call was sent. The end
// is seen later than it happens, so the check needs no tolerance.
func (all keyLives) leases() Result {
	r := Result{Name: "leases"}
	for _, h := range all {
		lives := h.leaseLives()
		for _, id := range slices.Sorted(maps.Keys(lives)) {
			l := lives[id]
			if l.ended >= l.revoked {
				continue
			}
			if r.Examined++; l.ended < l.promised {
				r.violated("%s: lease %x was gone at %v, but was promised until %v", h.name, id, time.Duration(l.ended), time.Duration(l.promised))
			}
		}
	}
	return r.decide()
}

func (h *keyHistory) leaseLives() map[uint64]*leaseLife {
	lives, byKey := map[uint64]*leaseLife{}, map[string]*leaseLife{}
	for _, line := range h.calls {
		c := line.Lease
		if lives[c.ID] == nil {
			lives[c.ID] = &leaseLife{revoked: history.Never, ended: history.Never}
		}
		switch l := lives[c.ID]; {
		case c.Gone:
			l.ended = min(l.ended, line.At)
		case c.Call == history.LeaseRevoke:
			l.revoked = min(l.revoked, c.Sent)
		case c.Call == history.LeasePut:
			byKey[c.Key] = l // only the end of the lease deletes it
		case c.Outcome == history.OK && (c.Call == history.LeaseGrant || c.Call == history.LeaseKeep):
			l.promised = max(l.promised, c.Sent+c.TTL)
		}
	}
	for _, line := range h.messages {
		for _, c := range line.Watch.Changes {
			if l := byKey[c.Key]; l != nil && c.Deleted {
				l.ended = min(l.ended, line.At)
			}
		}
	}
	return lives
}
