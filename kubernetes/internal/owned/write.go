package owned

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// outcome is the effect of the calls for one item.
type outcome struct {
	// entry replaces the Set's unless it is nil.
	entry *entry
	// header is that of a write.
	header *pb.WriteHeader
	// stale is set if the Set's entry was out of date.
	stale bool
	// rollout is set instead of a write, if the document is in one.
	rollout *pb.RolloutStatus
	// notOurs explains whose rollout has the name.
	notOurs string
	err     error
}

func temporary(err error) bool {
	return client.Temporary(err) || slices.Contains([]fault.Kind{fault.Canceled, fault.NotHome, fault.Sealed, fault.Unauthenticated}, fault.KindOf(err))
}

// each runs a call for all items concurrently, and then updates the entries. The calls must not modify the Set.
// After a home has failed to respond, the remaining calls to it fail immediately.
func (p *pass) each(ctx context.Context, items []*item, call func(context.Context, *item) outcome) []outcome {
	var (
		outcomes = make([]outcome, len(items))
		slots    = make(chan struct{}, concurrency)
		running  sync.WaitGroup
		mu       sync.Mutex
	)
	for i, x := range items {
		slots <- struct{}{}
		home := p.homeOf(x)
		mu.Lock()
		down := p.down[home]
		mu.Unlock()
		running.Go(func() {
			defer func() { <-slots }()
			if down != nil {
				outcomes[i].err = skipped{down}
				return
			}
			ctx, cancel := context.WithTimeout(ctx, homeTimeout)
			defer cancel()
			if outcomes[i] = call(ctx, x); temporary(outcomes[i].err) {
				mu.Lock()
				defer mu.Unlock()
				p.down[home] = outcomes[i].err
			}
		})
	}
	running.Wait()
	for i, x := range items {
		p.note(x, outcomes[i])
	}
	return outcomes
}

// skipped is the error of a call that was not made.
type skipped struct{ error }

func (s skipped) Unwrap() error { return s.error }

func (p *pass) homeOf(x *item) string {
	if !hasHome(x.kind) {
		return "."
	}
	return cmp.Or(p.entries[x.key], &entry{}).home
}

func (p *pass) note(x *item, o outcome) {
	p.changed, p.again = p.changed || o.header != nil, p.again || o.stale
	if o.err != nil && temporary(o.err) {
		p.readAt = time.Time{} // a write may have been applied
	}
	if o.entry == nil {
		return
	}
	p.entries[x.key] = o.entry
	if o.header.GetForwarded() {
		o.entry.fromHomeAt = p.config.Now()
		if home := o.header.GetRegion(); o.entry.isOurs() && !exposes(x.kind) && o.header.GetRevision() > p.sessions[home].GetRevision() {
			p.sessions[home] = o.header
		}
	}
}

// fail gives an item the result of an error, and pauses it.
func (p *pass) fail(x *item, err error) {
	state, pause := Rejected, Interval
	if temporary(err) {
		state, pause = Unreachable, 2*retryInterval // the pass in between reaches the other homes
	}
	p.decide(x, state, fault.TextOf(err))
	if _, is := errors.AsType[skipped](err); !is { // its home may be another one
		p.pause(x, pause)
	}
}

func (p *pass) pause(x *item, d time.Duration) {
	p.failures[x.key] = failure{x.Result, x.Document, p.config.Now().Add(d)}
}

// waves divides items into runs that can be written concurrently. Two policies for one target are kept apart,
// so that the region sees their conflict.
func waves(items []*item) (all [][]*item) {
	targets := map[slot]bool{}
	for i, x := range items {
		at, _ := slotOf(x)
		if i == 0 || x.kind != items[i-1].kind || at.kind != 0 && targets[at] {
			all = append(all, nil)
			clear(targets)
		}
		all[len(all)-1], targets[at] = append(all[len(all)-1], x), true
	}
	return all
}

// writeSeparately makes one conditional write for each item.
func (p *pass) writeSeparately(ctx context.Context, items []*item) {
	for _, wave := range waves(items) {
		wave = slices.DeleteFunc(wave, func(x *item) bool { return !p.waits(x) })
		if !p.mayExpose(ctx, wave) {
			continue
		}
		for i, o := range p.each(ctx, wave, p.put) {
			p.settle(wave[i], o)
		}
	}
}

func (p *pass) settle(x *item, o outcome) {
	switch state := o.rollout.GetState(); {
	case o.err != nil:
		p.fail(x, o.err)
	case o.stale:
		if p.compare(x); x.State == "" {
			p.decide(x, Unreachable, "someone else is changing the record")
		}
	case o.notOurs != "":
		p.decide(x, NotOurs, o.notOurs)
		p.pause(x, Interval)
	case state == pb.RolloutState_ROLLOUT_STATE_ROLLED_BACK || state == pb.RolloutState_ROLLOUT_STATE_STOPPED:
		p.fail(x, fault.New(fault.Conflict, "the rollout has ended: %s", o.rollout.GetReason()).
			WithHint("change the policy, or run supercluster rollout retry %s %s", x.kind.Name(), x.name))
	case o.rollout != nil:
		p.decide(x, RollingOut, fmt.Sprintf("see supercluster rollout status %s %s", x.kind.Name(), x.name))
		p.pause(x, retryInterval)
	default:
		p.decide(x, Written, "")
		delete(p.failures, x.key)
	}
}

// put writes an item unless its record has changed.
func (p *pass) put(ctx context.Context, x *item) outcome {
	old := *cmp.Or(p.entries[x.key], &entry{})
	if registry.IsTrafficKind(x.kind) && (!old.exists() || registry.WantsRollout(x.Resource)) {
		if o, done := p.followRollout(ctx, x, old); done {
			return o
		}
	}
	var response *pb.PutResourceResponse
	err := p.overPending(ctx, x, old.revision, func(expect uint64) (err error) {
		response, err = p.resources.PutResource(ctx, &pb.PutResourceRequest{
			Resource: registry.Replacement(x.Resource), ExpectRevision: expect, CreateOnly: expect == 0, Options: p.options(x.Secrets),
		})
		return err
	})
	switch {
	case err != nil:
		return p.explain(ctx, x, old.revision, err)
	case response.GetRollingOut():
		old.rolling = true
		return outcome{entry: &old, header: response.GetHeader(), rollout: &pb.RolloutStatus{}}
	default:
		return p.written(x, response.GetHeader())
	}
}

// followRollout reports whether a rollout takes the place of the write. A new policy has no record during its rollout.
func (p *pass) followRollout(ctx context.Context, x *item, old entry) (o outcome, done bool) {
	r, err := p.unfinishedRollout(ctx, x.key)
	switch owner, _ := markOf(r.GetCandidate()); {
	case err != nil:
		return outcome{err: err}, true
	case r == nil && old.rolling:
		return p.afterRollout(ctx, x), true
	case r == nil:
		return o, false
	case owner != p.config.Owner && !old.exists():
		return outcome{notOurs: notOurs(x.key, owner)}, true
	}
	old.rolling = true
	return outcome{entry: &old, rollout: r}, Equivalent(x.kind, r.GetCandidate(), x.Resource)
}

func (p *pass) written(x *item, header *pb.WriteHeader) outcome {
	return outcome{header: header, entry: &entry{
		revision: header.GetRevision(), home: header.GetRegion(), owner: p.config.Owner, secrets: x.Secrets, stored: x.Resource, matches: x.Resource,
	}}
}

// explain finds out whether a write failed because the record is no longer at a revision.
func (p *pass) explain(ctx context.Context, x *item, revision uint64, err error) outcome {
	if fault.Is(err, fault.Exists) || fault.Is(err, fault.Conflict) || fault.Is(err, fault.NotFound) {
		if o := p.verify(ctx, x, revision); o.stale || o.err != nil {
			return o
		}
	}
	return outcome{err: err}
}

func (p *pass) verify(ctx context.Context, x *item, revision uint64) outcome {
	now, err := p.fetch(ctx, x.key)
	if err != nil || now.revision == revision {
		return outcome{err: err}
	}
	return outcome{entry: now, stale: true}
}

// mayExpose waits until this region has the policies that were forwarded, if the items include a route or gateway.
// Those may have another home, and would otherwise take effect first.
func (p *pass) mayExpose(ctx context.Context, items []*item) bool {
	if !slices.ContainsFunc(items, func(x *item) bool { return exposes(x.kind) }) {
		return true
	}
	for region, s := range p.sessions {
		ctx, cancel := context.WithTimeout(ctx, homeTimeout)
		_, err := p.resources.ListResources(ctx, &pb.ListResourcesRequest{
			Kind: record.KindRoute.Name(), Tenant: p.config.Tenant, Namespace: p.config.Namespace, PageSize: 1, Read: &pb.ReadOptions{Session: s.GetSessionToken()},
		})
		if cancel(); temporary(err) { // any other error says that this region will never import them
			for _, x := range items {
				p.fail(x, err)
			}
			return false
		}
		delete(p.sessions, region)
	}
	return true
}
