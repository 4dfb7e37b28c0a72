package sharedaccess

import (
	"context"
	"errors"
	"maps"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/registry/rbac"
)

const (
	scanEvery = 200 * time.Millisecond
	// rescanEvery is how often the leader scans although nothing has changed.
	rescanEvery = 5 * time.Second
	// groupWorkers is the number of entries that a group keeps in flight.
	groupWorkers = 64
	// Shared tokens wait for the group for up to awaitAfterStart, or for awaitAfterFence if the region has lost data.
	awaitAfterStart = 10 * time.Second
	awaitAfterFence = time.Minute
)

// scanner compares all items with the group: on the leader after each change, and on every server after a start or a restore.
type scanner struct {
	*Sender
	// policy, changed and surviving are what the last complete scan saw.
	policy    *rbac.Policy
	changed   uint64
	surviving map[uint32]bool
	// due is when the next one is needed anyway, and steady since when this server has led with the same surviving tenants.
	due, steady time.Time
	fencedAt    int64
	failing     bool
}

// FollowGroup keeps this region and the group in step until ctx ends.
func (s *Sender) FollowGroup(ctx context.Context) error {
	c := &scanner{Sender: s}
	s.began.Store(time.Now().UnixNano())
	for pause := time.Duration(0); lifecycle.Sleep(ctx, pause); {
		pause = scanEvery
		if !nearGroup(s.cfg.Views.View()) {
			s.began.Store(-1)
			continue
		}
		began := time.Now()
		err := c.tick(ctx)
		if err == nil { // a scan of many items must not occupy a core
			pause += min(4*time.Since(began), rescanEvery)
		}
		if lasting(err) && !c.failing && ctx.Err() == nil {
			s.cfg.Log.Warn("cannot exchange shared access with the group; retrying", "error", err)
		}
		c.failing = lasting(err)
		if err != nil {
			c.policy, c.steady = nil, time.Time{}
		}
	}
	return nil
}

func (c *scanner) tick(ctx context.Context) error {
	fence, err := c.federation()
	if err != nil {
		return err
	}
	if c.fencedAt != fence.FencedAt {
		c.checked.Store(false)
	}
	c.fencedAt = fence.FencedAt
	leads, _ := c.cfg.Region.Leads()
	if !leads {
		c.policy, c.steady = nil, time.Time{}
	}
	if caughtUp := c.hasCaughtUp(fence); !leads && caughtUp {
		return nil
	} else if !caughtUp {
		c.policy = nil
	}
	if err := c.scanIfChanged(ctx); err != nil {
		return err
	}
	if fence.Fence == record.FenceNone {
		c.caughtUp.Store(&fence.FencedAt)
	}
	if fence.Fence == record.FenceNone || len(c.surviving) > 0 { // a healing region may not know its namespaces yet
		c.checked.Store(true)
	}
	return nil
}

// AwaitGroup delays a request with a shared token while this server may lack a revocation that the group has. It reports whether
// it has waited, in which case the token must be checked again.
func (s *Sender) AwaitGroup(ctx context.Context, tenant string) (waited bool, err error) {
	if !s.mayBeBehind(tenant) {
		return false, nil
	}
	ctx, cancel := withinGroupTime(ctx)
	defer cancel()
	for s.mayBeBehind(tenant) {
		if !lifecycle.Sleep(ctx, poll) {
			return true, fault.New(fault.Unavailable, "this region is asking the group whether the token is still valid").
				WithHint("try again in a few seconds")
		}
	}
	return true, nil
}

func (s *Sender) mayBeBehind(tenant string) bool {
	view := s.cfg.Views.View()
	if s.checked.Load() || !nearGroup(view) && !s.cfg.Group.MayBeMember() {
		return false
	}
	// Data from before the loss may not show that the namespace survives.
	if fence, err := s.federation(); err != nil || justFenced(fence) {
		return true
	}
	id, _ := view.Policy().TenantID(tenant)
	began := s.began.Load()
	return (began == 0 || time.Since(time.Unix(0, began)) < awaitAfterStart) &&
		(s.tenantState(view, id).survives || view.Policy().HasVersions())
}

func justFenced(fence record.Federation) bool {
	return time.Since(time.Unix(0, fence.FencedAt)).Abs() < awaitAfterFence
}

// hasCaughtUp reports whether this server has compared all items since it started, and since the region was last fenced.
func (s *Sender) hasCaughtUp(fence record.Federation) bool {
	at := s.caughtUp.Load()
	return at != nil && *at == fence.FencedAt
}

func (c *scanner) scanIfChanged(ctx context.Context) error {
	view, surviving, changed := c.cfg.Views.View(), map[uint32]bool{}, record.Record{}
	for t := range view.Tenants() {
		if c.tenantState(view, t.GetId()).survives {
			surviving[t.GetId()] = true
		}
	}
	store, err := c.cfg.Group.AccessStore()
	if err == nil {
		err = state.Read(store, func(rows state.Reader) (err error) {
			changed, err = get(rows, groupKey(changedName))
			return err
		})
	} else if fault.Is(err, fault.NotHome) {
		err = nil
	}
	same := maps.Equal(surviving, c.surviving)
	if err != nil || same && view.Policy().SameRules(c.policy) && changed.ModifyRevision == c.changed && time.Now().Before(c.due) {
		return err
	}
	why, began := inScan, time.Now()
	if same && !c.steady.IsZero() && time.Since(c.steady) > quietFor {
		why = inQuietScan
	}
	if err := c.scan(ctx, store, why); err != nil {
		return err
	}
	if !same || c.steady.IsZero() {
		c.steady = time.Now()
	}
	c.due = time.Now().Add(rescanEvery + min(5*time.Since(began), time.Minute))
	c.policy, c.changed, c.surviving = view.Policy(), changed.ModifyRevision, surviving
	return nil
}

// scan exchanges the items that are not in step. store is nil if this region is no member of a group.
func (c *scanner) scan(ctx context.Context, store GroupStore, why occasion) error {
	bounded, cancel := context.WithTimeout(ctx, groupWithin)
	defer cancel()
	view, err := c.currentView(bounded)
	if err == nil && store != nil {
		_, err = store.Linearize(bounded)
	}
	if err != nil {
		return err
	}
	items, err := listItems(view, store)
	err = errors.Join(err, c.listFormer(bounded, view, items))
	tenants := map[uint32]tenantState{}
	// Bindings go first, because a role is deleted only if none uses it.
	for _, roles := range []bool{false, true} {
		var g errgroup.Group
		g.SetLimit(groupWorkers)
		for h := range items {
			if (h.Item.Type == rbac.ItemRole) != roles {
				continue
			}
			if _, ok := tenants[h.Item.Tenant]; !ok {
				tenants[h.Item.Tenant] = c.tenantState(view, h.Item.Tenant)
			}
			x := &exchange{Sender: c.Sender, Homed: h, occasion: why, view: view, tenant: tenants[h.Item.Tenant]}
			g.Go(func() (err error) {
				ctx, cancel := context.WithTimeout(ctx, groupWithin)
				defer cancel()
				if x.load(ctx, false) != nil || x.next() != nil {
					_, err = c.exchange(ctx, h, why)
				}
				return err
			})
		}
		err = errors.Join(err, g.Wait())
	}
	bounded, cancel = context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	return errors.Join(err, c.derive(bounded))
}

// listItems lists the items that this region shares, and those of which it or the group has a version.
func listItems(view *registry.View, store GroupStore) (map[rbac.Homed]bool, error) {
	p, items := view.Policy(), map[rbac.Homed]bool{}
	for h := range p.Versioned() {
		items[h] = true
	}
	if store == nil {
		return items, nil
	}
	for _, item := range p.SharedItems(time.Now()) {
		items[rbac.Homed{Item: item, Home: record.ScopeRegion}] = true
	}
	for t := range view.Tenants() {
		for item := range p.Adopted(t.GetId()) {
			items[rbac.Homed{Item: item, Home: record.ScopeRegion}] = true
		}
	}
	all := record.Range{Kind: record.KindSetting, Scope: record.ScopeRegion, From: groupPrefix, To: record.PrefixEnd(groupPrefix)}
	return items, state.Read(store, func(rows state.Reader) error {
		return state.EachRecord(rows, all, 0, func(r *record.Record) bool {
			if h, ok := homedIn(view, strings.Clone(r.Key.Name)); ok {
				items[h] = true
			}
			return true
		})
	})
}
