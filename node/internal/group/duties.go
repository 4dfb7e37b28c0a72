package group

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"supercluster/federation/adoption"
	"supercluster/federation/peering"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

const (
	dutyEvery = 100 * time.Millisecond
	// holdEvery is how often the holds of a surviving namespace are renewed, for regions that have joined or were rebuilt.
	holdEvery = 5 * time.Second
	// stepWithin bounds one attempt to continue a change.
	stepWithin = 30 * time.Second
)

// lead continues the changes of the setting until this replica's leadership ends. Each namespace has its own goroutine, so
// that one which waits for a region delays no other.
func (r *replica) lead(ctx context.Context) {
	r.awaitRaised(ctx)
	var all sync.WaitGroup
	defer all.Wait()
	all.Go(func() { r.followMembers(ctx) })
	started := map[registry.NamespaceKey]bool{}
	for lifecycle.Sleep(ctx, dutyEvery) {
		for ns := range r.current().namespaces {
			if !started[ns] {
				started[ns] = true
				all.Go(func() { r.keep(ctx, ns) })
			}
		}
	}
}

func (r *replica) keep(ctx context.Context, ns registry.NamespaceKey) {
	var held time.Time
	for lifecycle.Sleep(ctx, dutyEvery) {
		s := r.current().namespaces[ns]
		if s.State == stateOff || s.State == stateSurviving && time.Since(held) < holdEvery {
			continue
		}
		attempt, cancel := context.WithTimeout(ctx, stepWithin)
		if err := r.step(attempt, ns); err != nil && ctx.Err() == nil {
			r.host.cfg.Log.Debug("cannot continue with a namespace; retrying", "tenant", ns.Tenant, "namespace", ns.Namespace, "error", err)
		}
		cancel()
		held = time.Now()
	}
}

// change is one attempt to bring a namespace to its setting.
type change struct {
	*replica
	setting
	space adoption.Space
	name  registry.NamespaceKey
}

func (r *replica) step(ctx context.Context, ns registry.NamespaceKey) error {
	all, err := r.fresh(ctx)
	if err != nil {
		return err
	}
	c := change{replica: r, setting: all.namespaces[ns], name: ns}
	before, exists := c.setting, false
	if c.space.Tenant, c.space.Namespace, exists = r.views.View().NamespaceIDs(ns.Tenant, ns.Namespace); !exists {
		return fault.New(fault.NotFound, "the group does not have the namespace")
	}
	switch c.State {
	case stateEnabling:
		err = c.enable(ctx)
	case stateDisabling:
		err = c.disable(ctx)
	case stateSurviving:
		if _, err = c.holdEverywhere(ctx); !final(err) {
			err = nil // the status reports a region that is away
		}
	}
	c.Waiting = ""
	if err != nil {
		c.Waiting = err.Error()
	}
	if c.State == before.State && c.Waiting == before.Waiting {
		return err
	}
	return r.update(ctx, ns, c.setting, before.State == stateEnabling && c.State == stateSurviving)
}

// enable makes the group the only store that accepts the namespace's writes.
func (c *change) enable(ctx context.Context) error {
	revision, err := c.holdEverywhere(ctx)
	if err == nil {
		err = c.move(ctx, idOf(c.doc.GetId()))
	}
	if final(err) && !slices.ContainsFunc(c.homes(), func(h peering.Home) bool { return h.Here }) {
		c.State, c.Failure = stateOff, err.Error()
		return nil
	}
	if err == nil && !c.hasAll() { // a prefix was placed or moved just before the holds
		err = fault.New(fault.Busy, "a prefix of the namespace has not moved to the group yet")
	}
	if err == nil {
		err = c.open(ctx, revision)
	}
	if err == nil {
		c.State = stateSurviving
	}
	return err
}

// final reports whether repeating a step is unlikely to help.
func final(err error) bool { return fault.Is(err, fault.Conflict) || fault.Is(err, fault.Unsupported) }

func (c *change) homes() []peering.Home {
	return c.federation.Homes().Homes(c.space.Tenant, c.space.Namespace, "")
}

// hasAll reports whether the store has the group as the home of all names, and none of them is moving away.
func (c *change) hasAll() bool {
	prefixes, err := prefixesOf(c.replica, c.space)
	return err == nil && !slices.ContainsFunc(prefixes, func(prefix string) bool {
		home, err := c.federation.Homes().FreshHome(c.space.Tenant, c.space.Namespace, prefix)
		return err != nil || !home.Here || home.State.Has(record.PlacementHeld)
	})
}

// holdEverywhere has all regions of the tenant hold the namespace, and returns their highest revision.
func (c *change) holdEverywhere(ctx context.Context) (revision uint64, err error) {
	members := membersOf(c.federation, c.space.Tenant)
	for _, id := range c.members().GetMembers() {
		if !slices.Contains(members, idOf(id)) {
			err = fault.New(fault.Busy, "the group has not been introduced to region %s", c.host.name(id))
		}
	}
	for _, id := range members {
		answer, failed := ask(ctx, c.federation, id, c.space.Tenant, question{Tenant: c.name.Tenant, Namespace: c.name.Namespace, Epoch: c.ID})
		if failed = answer.explain(failed, c.federation.Homes().Name(id)); final(failed) && !final(err) {
			err = failed
		}
		revision, err = max(revision, answer.Revision), cmp.Or(err, failed)
	}
	return revision, err
}

// explain returns the error of a region's report, or of the question for it.
func (a report) explain(err error, region string) error {
	switch {
	case fault.Is(err, fault.Unsupported):
		return fault.New(fault.Unsupported, "region %s runs an older release, or has not finished its upgrade to feature level %d",
			region, record.LevelSurvival).WithHint("upgrade all regions that share the tenant")
	case fault.Is(err, fault.Busy):
		return err
	case err != nil:
		return fault.New(fault.Unavailable, "region %s does not respond: %v", region, err)
	case a.Obstacle != "":
		return fault.New(fault.Conflict, "in region %s, %s", region, a.Obstacle)
	}
	return nil
}

// move gives all placements of the namespace to a region or to the group.
func (c *change) move(ctx context.Context, to [16]byte) error {
	prefixes, err := prefixesOf(c.replica, c.space)
	for i := 0; err == nil && i < len(prefixes); i++ {
		order := adoption.MoveOrder{Space: c.space, Prefix: prefixes[i], To: to, Principal: c.Principal}
		progress, failed := c.federation.Adopter().Move(ctx, order)
		if err = failed; err == nil && !progress.GetDone() {
			err = fault.New(fault.Busy, "%s", progress.GetWaiting())
		}
	}
	return err
}

func prefixesOf(r *replica, in adoption.Space) (prefixes []string, err error) {
	err = read(r.store, func(rows state.Reader) error {
		federated, _, err := state.ReadFederated(rows, in.Tenant, in.Namespace)
		for _, p := range federated.Placements {
			prefixes = append(prefixes, strings.Clone(p.Prefix))
		}
		return err
	})
	if err == nil && len(prefixes) == 0 {
		err = fault.New(fault.Busy, "the group has not received the placements of the namespace")
	}
	return prefixes, err
}

// open lets the group accept keys. Its revision first passes those of all regions, so that fencing tokens keep increasing, and
// watches from an earlier store end as compacted.
func (c *change) open(ctx context.Context, revision uint64) error {
	epoch, err := holdOf(c.store, c.space.Tenant, c.space.Namespace)
	if err != nil || epoch >= c.ID {
		return cmp.Or(err, error(errChanged))
	}
	return overtake(ctx, c.store, record.Hold{Tenant: c.space.Tenant, Namespace: c.space.Namespace, Epoch: epoch}, revision, c.Principal)
}

// disable gives the namespace back to a region. The regions then release their holds by themselves.
func (c *change) disable(ctx context.Context) error {
	if obstacle := checkRollouts(c.views.View(), c.name); obstacle != nil && c.hasAll() { // it was started after the check
		return c.giveUp(ctx, obstacle)
	}
	err := placeHold(ctx, c.store, record.Hold{Tenant: c.space.Tenant, Namespace: c.space.Namespace, Epoch: c.ID}, c.Principal)
	if fault.Is(err, fault.Conflict) { // a key was written after the check
		c.State, c.Failure = stateSurviving, err.Error()
		return nil
	}
	if err == nil && slices.ContainsFunc(c.homes(), func(h peering.Home) bool { return h.Here || h.Region == idOf(c.Home) }) {
		err = c.move(ctx, idOf(c.Home))
	}
	if err == nil {
		c.State = stateOff
	}
	return err
}

// giveUp ends an attempt to disable the setting before anything has moved. Keys would otherwise wait for the obstacle.
func (c *change) giveUp(ctx context.Context, obstacle error) error {
	epoch, err := holdOf(c.store, c.space.Tenant, c.space.Namespace)
	if err == nil && epoch == c.ID {
		hold := &record.Hold{Tenant: c.space.Tenant, Namespace: c.space.Namespace, Epoch: epoch, Release: true, Writer: writer(c.Principal)}
		_, err = c.store.Propose(ctx, record.Op{Type: record.OpHold, Hold: hold})
	}
	if err == nil { // enabling may have been cancelled before its last step
		c.State, c.Home, c.Failure = stateEnabling, cmp.Or(c.current().preferred, c.Home), obstacle.Error()
	}
	return err
}
