package keyspace

import (
	"context"
	"log/slog"
	"math"
	"slices"
	"sync"
	"time"

	"supercluster/api/core"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
)

// This file has the background work of a node whose region hosts a group.

const (
	groupEvery   = time.Second
	groupTimeout = 5 * time.Second
	groupActor   = "group"
	// keptSights bounds sights.
	keptSights = 1024
	// sightGap is by how many revisions the group may advance before a region without writes needs a new one.
	sightGap = 10_000
)

// Run relates the region's revisions to those of the group, and gives the group the region's quotas, until ctx ends.
func (k *Keys) Run(ctx context.Context, log *slog.Logger) error {
	if k.cfg.Group == nil || k.cfg.Region == nil {
		return nil
	}
	for lifecycle.Sleep(ctx, groupEvery) {
		if err := k.tendGroup(ctx); err != nil && ctx.Err() == nil {
			log.Debug("cannot update the group's quotas or this region's revision; retrying", "error", err)
		}
	}
	return nil
}

func (k *Keys) tendGroup(ctx context.Context) error {
	spaces := k.GroupSpaces()
	if len(spaces) == 0 {
		return nil
	}
	here := k.Revision()
	lags := k.sights.note(here, spaces[0].keys.Revision())
	ctx, cancel := context.WithTimeout(ctx, groupTimeout)
	defer cancel()
	if lags {
		advance := &record.Advance{Revision: here + 1, Writer: record.Writer{Actor: groupActor}}
		if _, err := k.cfg.Region.Propose(ctx, record.Op{Type: record.OpAdvance, Advance: advance}); err != nil {
			return err
		}
	}
	if r, ok := k.cfg.Region.(interface {
		Leads() (bool, <-chan struct{})
	}); ok {
		if leads, _ := r.Leads(); !leads {
			return nil
		}
	}
	for _, s := range slices.CompactFunc(spaces, func(a, b Space) bool { return a.name.Tenant == b.name.Tenant }) {
		if err := s.shareQuota(ctx); err != nil {
			return err
		}
	}
	return nil
}

// GroupSpaces returns the namespaces that this node serves from the group, by tenant. They have no caller.
func (k *Keys) GroupSpaces() (spaces []Space) {
	v := k.cfg.Core.Reads.Current()
	if k.cfg.Group == nil || !v.PeersWithGroup() {
		return nil
	}
	for tenant := range v.Tenants() {
		for namespace := range v.Namespaces(tenant.GetName()) {
			if s := k.Space(nil, tenant.GetName(), namespace.GetName()); s.keys != k {
				spaces = append(spaces, s)
			}
		}
	}
	return spaces
}

// SeenInGroup translates the seen revision of a request ID from this region to the group.
func (k *Keys) SeenInGroup(seen uint64) uint64 { return k.sights.inGroup(seen) }

// sights translates the seen revision of a request ID, which clients read from the region, into one of the group.
type sights struct {
	mu   sync.Mutex
	list []sight
	// earlier is the group's revision at the previous note.
	earlier uint64
}

// sight says that the group had reached a revision before the region reached one.
type sight struct{ region, group uint64 }

// note records the current revisions. It reports whether the region's is too old for new request IDs: the group
// rejects those that may be older than the ones that it has forgotten.
func (s *sights) note(region, group uint64) (lags bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.list) == 0 || group < s.earlier { // the group is new, or was restored
		s.list, s.earlier = nil, group
	}
	if n := len(s.list); n == 0 || s.list[n-1].region < region {
		s.list = append(s.list[max(n+1-keptSights, 0):], sight{region, s.earlier})
	}
	s.earlier = group
	return group > s.list[len(s.list)-1].group+sightGap
}

func (s *sights) inGroup(seen uint64) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if seen == math.MaxUint64 || len(s.list) == 0 && seen != core.SeenLongAgo { // a node that has just started must accept new writes
		return math.MaxUint64
	}
	for _, at := range slices.Backward(s.list) {
		if at.region <= seen && seen != core.SeenLongAgo {
			return at.group
		}
	}
	return core.SeenLongAgo
}
