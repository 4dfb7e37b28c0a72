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
	all.Go(func() { r.rotateKeys(ctx) })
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
		if s.State == stateOff && s.Step == "" || s.State == stateSurviving && time.Since(held) < holdEvery {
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
		if c.Stored && !c.hasAll() { // the group may have been restored
			_, _ = c.holdEverywhere(ctx) // the next step reports a region that is away
		}
		err = c.disable(ctx)
	case stateOff:
		err = c.clear(ctx)
	case stateSurviving:
		if _, err = c.holdEverywhere(ctx); !final(err) {
			err = nil // the status reports a region that is away
		}
	}
	c.Waiting = ""
	if err != nil {
		c.Waiting = err.Error()
	}
	if c.setting == before {
		return err
	}
	return r.update(ctx, ns, c.setting, before.State == stateEnabling && c.State == stateSurviving)
}

// enable makes the group the only store that accepts the namespace's writes.
func (c *change) enable(ctx context.Context) error {
	if c.Stored {
		return c.open(ctx)
	}
	err := c.bringIn(ctx)
	if final(err) && !slices.ContainsFunc(c.homes(), func(h peering.Home) bool { return h.Here }) {
		c.State, c.Step, c.Failure = stateOff, stepClear, err.Error()
		return nil
	}
	return err
}

// bringIn takes the next step toward storing a namespace.
func (c *change) bringIn(ctx context.Context) error {
	switch c.Step {
	case "":
		return c.beginPass(ctx, stepCopy, c.ID-2)
	case stepCopy, stepFinish:
		return c.copying(c.Source)
	case stepCompare, stepMerge:
		return c.copying(c.due())
	case stepFailed:
		return fault.New(fault.Conflict, "%s", c.Copying)
	}
	if c.Step == stepCopied && c.due() != "" {
		return c.beginPass(ctx, stepCompare, c.ID-2)
	}
	revision, err := c.holdEverywhere(ctx)
	if err == nil && c.Step == stepCopied {
		if err = c.beginPass(ctx, stepFinish, c.ID-1); err == nil {
			c.Turn = 0
		}
		return err
	}
	if err == nil && c.due() != "" {
		return c.beginPass(ctx, stepMerge, c.ID)
	}
	if err == nil {
		err = c.move(ctx, idOf(c.doc.GetId()))
	}
	if err == nil && !c.hasAll() { // a prefix was placed or moved just before the holds
		err = fault.New(fault.Busy, "a prefix of the namespace has not moved to the group yet")
	}
	if err == nil { // fencing tokens keep increasing, and watches from an earlier store end as compacted
		err = overtake(ctx, c.store, c.hold(0), revision, c.Principal)
	}
	if err == nil {
		c.Stored, c.Step, c.Others, c.Turn = true, "", "", 0
	}
	return err
}

func (c *change) hold(epoch uint64) record.Hold {
	return record.Hold{Tenant: c.space.Tenant, Namespace: c.space.Namespace, Epoch: epoch}
}

// beginPass gives the group's hold a new epoch, which stops the writes of earlier passes.
func (c *change) beginPass(ctx context.Context, step string, epoch uint64) error {
	err := placeHold(ctx, c.store, c.hold(epoch), c.Principal)
	if err == nil {
		c.Step, c.Copying = step, ""
	}
	return err
}

func (c *change) copying(region string) error {
	return fault.New(fault.Busy, "region %s is copying the data%s", c.host.name(region), c.Copying)
}

// open lets the group serve a namespace whose data it has.
func (c *change) open(ctx context.Context) error {
	epoch, err := holdOf(c.store, c.space.Tenant, c.space.Namespace)
	if err == nil && epoch > c.ID {
		return errChanged
	}
	hold := c.hold(epoch)
	if err == nil && epoch != 0 {
		hold.Release, hold.Writer = true, writer(c.Principal)
		_, err = c.store.Propose(ctx, record.Op{Type: record.OpHold, Hold: &hold})
	}
	if err == nil {
		c.State, c.Step = stateSurviving, ""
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

// holdEverywhere has all regions of the tenant hold the namespace, and returns their highest revision. A restored group gives up
// a namespace that has returned to a region since its backup.
func (c *change) holdEverywhere(ctx context.Context) (revision uint64, err error) {
	members := membersOf(c.federation, c.space.Tenant)
	for _, id := range c.members().GetMembers() {
		if !slices.Contains(members, idOf(id)) {
			err = fault.New(fault.Busy, "the group has not been introduced to region %s", c.host.name(id))
		}
	}
	for _, id := range members {
		q := question{Tenant: c.name.Tenant, Namespace: c.name.Namespace, Epoch: c.ID, Stored: c.Stored}
		q.Source = idText(id) == c.Source || slices.Contains(strings.Fields(c.Others), idText(id))
		if home := c.federation.Homes().Home(c.space.Tenant, c.space.Namespace, ""); home.Here {
			q.Home = home.Epoch
		}
		answer, failed := ask(ctx, c.federation, id, c.space.Tenant, q)
		if answer.Returned {
			c.State, c.Home, c.Stored, c.Source, c.Step = stateDisabling, idText(id), false, idText(id), ""
			return 0, nil
		}
		if answer.Settles && !strings.Contains(c.Settling, idText(id)) {
			c.Settling = strings.TrimSpace(c.Settling + " " + idText(id))
		}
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
		return fault.New(fault.Unsupported, "region %s rejects the group: %s", region, fault.TextOf(err)).
			WithHint("finish the upgrade of all regions that share the tenant")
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
	err = state.Read(r.store, func(rows state.Reader) error {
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

// disable gives the namespace back to a region. The regions then release their holds by themselves.
func (c *change) disable(ctx context.Context) error {
	if c.Stored {
		err := c.giveBack(ctx)
		if final(err) { // requests would otherwise wait for the obstacle
			c.State, c.Home, c.Failure, err = stateEnabling, cmp.Or(c.current().preferred, c.Home), err.Error(), nil
		}
		return err
	}
	err := placeHold(ctx, c.store, c.hold(c.ID), c.Principal)
	if err == nil && slices.ContainsFunc(c.homes(), func(h peering.Home) bool { return h.Here || h.Region == idOf(c.Home) }) {
		err = c.move(ctx, idOf(c.Home))
	}
	if err == nil {
		c.State, c.Step = stateOff, stepClear
	}
	return err
}

// giveBack takes the next step of copying the data to the new home.
func (c *change) giveBack(ctx context.Context) error {
	if err := checkRollouts(c.views.View(), c.name); err != nil { // it was started after the check
		return err
	}
	switch c.Step {
	case "":
		c.Step = stepCopy
		if !slices.Contains(c.members().GetMembers(), c.Home) {
			c.Step = stepCopied
		}
	case stepCopy:
		return c.copying(c.Home)
	case stepCopied:
		if err := c.checkLeases(c.name); err != nil {
			return err
		}
		return c.beginPass(ctx, stepFinish, c.ID)
	case stepFinish:
		if slices.Contains(c.members().GetMembers(), c.Home) {
			return c.copying(c.Home)
		}
		c.Step = stepFinished
	case stepFinished:
		data, err := c.checkReturn(c.name, c.Home) // of the writes just before the hold
		if err != nil {
			return err
		}
		if err := c.checkProved(data, c.host.name(c.Home)); err != nil {
			return err
		}
		c.Stored, c.Returned, c.Return, c.Source, c.Step = false, true, c.ID, c.Home, ""
	case stepFailed:
		return fault.New(fault.Conflict, "%s", c.Copying)
	}
	return nil
}

// clear deletes the data that has moved to a region, or that a failed change has left.
func (c *change) clear(ctx context.Context) error {
	space, err := c.data.Open(c.name)
	if err != nil {
		return err
	}
	defer space.Close()
	if space.Hold > c.ID {
		return errChanged
	}
	if err = space.Clear(ctx, c.Principal); err == nil {
		c.Step = ""
	}
	return err
}
