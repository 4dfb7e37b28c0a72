package gateways

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/kubernetes/internal/owned"
	"supercluster/migrate/kubernetes/gatewayapi"
)

const (
	// patience is how long a pass waits for the writes of a namespace before it leaves them to the background.
	patience = 500 * time.Millisecond
	// stallNotice is how long translations can fail, as they do at each start, before users are told.
	stallNotice = 3 * time.Second
	// headStart is how long the documents of a route wait for its status.
	headStart = 10 * time.Millisecond
	// linger is how long a backend stays registered after its last route, which proxies may still have.
	linger = 30 * time.Second
	// handover is how long proxies get to apply the routes that no longer have a target.
	handover = 3 * time.Second
	// surveyInterval is the time between searches for documents in namespaces without a gateway.
	surveyInterval = 10 * time.Minute
)

// passes is the state of the loop that translates and writes.
type passes struct {
	*Controller
	latest     *translation
	memory     gatewayapi.Memory
	writers    map[string]*writer
	rejections map[ref]rejection
	// cleanups limits the concurrent jobs of namespaces without a gateway.
	cleanups chan struct{}
	// unusedSince has the registered backends. The time is zero while the region's routes may use one.
	unusedSince map[gatewayapi.Backend]time.Time
	// retiredAt is the same for the targets.
	retiredAt map[gatewayapi.Target]time.Time
	// settledAt is when the region first had all documents.
	settledAt time.Time
	// stalledAt is when translations began to fail, or zero.
	stalledAt time.Time
}

// outcome is a translation and the progress of its writes. It is never modified.
type outcome struct {
	*translation
	// behind has the namespaces with a gateway whose documents are not all written.
	behind map[string]lag
}

func newPasses(c *Controller) *passes {
	return &passes{
		Controller: c, writers: map[string]*writer{}, rejections: map[ref]rejection{}, cleanups: make(chan struct{}, 4),
		unusedSince: map[gatewayapi.Backend]time.Time{}, retiredAt: map[gatewayapi.Target]time.Time{},
	}
}

// survey finds the namespaces in which an earlier controller may have left documents.
func (c *Controller) survey(ctx context.Context) (time.Duration, error) {
	if !c.Registry.Ready() {
		return time.Second, nil
	}
	names, err := owned.Namespaces(ctx, c.Region, c.Proxy.Tenant)
	if err == nil {
		c.namespaces.Store(&names)
		c.wakePass.send()
	}
	return surveyInterval, err
}

// run is one pass.
func (p *passes) run(ctx context.Context) (time.Duration, error) {
	p.collect()
	for _, r := range p.rejections {
		if time.Now().After(r.until) {
			p.dirty.Store(true)
		}
	}
	if p.dirty.Swap(false) || p.latest == nil {
		var err error
		if p.latest, err = p.translateAll(ctx); err != nil {
			return 100 * time.Millisecond, p.stalled(err)
		}
		if p.stalledAt = (time.Time{}); p.stall.Swap(nil) != nil {
			p.wakeStatus.send()
		}
		p.publishFleets()
	}
	p.write(ctx, p.Registry.Require(p.needs(), !p.settledAt.IsZero() && time.Since(p.settledAt) >= linger))
	if p.collect() {
		return 0, nil
	}
	p.publishOutcome()
	pause := idle
	for _, w := range p.writers {
		if w.job == nil {
			pause = min(pause, time.Until(w.next))
		}
	}
	for _, since := range p.retiredAt {
		if !since.IsZero() {
			pause = min(pause, handover-time.Since(since))
		}
	}
	return pause, nil
}

// stalled reports the failure of a translation in events and returns it, unless it may be brief.
func (p *passes) stalled(err error) error {
	if p.stalledAt.IsZero() {
		p.stalledAt = time.Now()
	}
	if time.Since(p.stalledAt) < stallNotice {
		return nil
	}
	p.stall.Store(new("No change is applied to any gateway or route: " + fault.TextOf(err)))
	p.wakeStatus.send()
	return err
}

func (p *passes) publishFleets() {
	var fleets []fleet
	for _, g := range p.latest.Gateways {
		fleets = append(fleets, fleetOf(g, p.latest.objects[g.From]))
	}
	// A Gateway keeps its proxies and its address while it has no valid listener, such as during the renewal of a Secret.
	for r, status := range p.latest.Statuses {
		if r.Kind == "Gateway" && len(status.Gateways) == 0 {
			fleets = append(fleets, fleetOf(&gatewayapi.Gateway{From: r, Namespace: r.Namespace, Frozen: true}, p.latest.objects[r]))
		}
	}
	slices.SortFunc(fleets, func(a, b fleet) int { return cmp.Compare(a.owner.UID, b.owner.UID) })
	if old := p.fleets.Swap(&fleets); old == nil || !reflect.DeepEqual(*old, fleets) {
		p.wakeDeploy.send()
	}
}

func (p *passes) needs() map[string]Needs {
	all := map[string]Needs{}
	for _, b := range p.latest.Backends {
		p.unusedSince[b] = time.Time{}
	}
	for b, since := range p.unusedSince {
		if !since.IsZero() && time.Since(since) >= linger {
			delete(p.unusedSince, b)
			continue
		}
		if all[b.Namespace].Backends == nil {
			all[b.Namespace] = Needs{Backends: map[gatewayapi.Backend]bool{}}
		}
		all[b.Namespace].Backends[b] = true
	}
	p.addTargets(all)
	for _, f := range *p.fleets.Load() {
		n := all[f.Namespace]
		// A ServiceAccount that someone else has created under the name must not receive the gateway's keys.
		if n.Proxies = true; p.part(&f, accountKind) != nil {
			n.Accounts = append(n.Accounts, fleetName(f.From))
			slices.Sort(n.Accounts)
		}
		all[f.Namespace] = n
		if p.part(&f, accountKind) != nil && !f.envoy() {
			p.latest.addVerifier(all, &f)
		}
	}
	return all
}

// addTargets adds the targets of the latest routes, and those of earlier routes that proxies may still have.
func (p *passes) addTargets(all map[string]Needs) {
	latest := map[gatewayapi.Target]bool{}
	for _, t := range p.latest.Targets {
		latest[t], p.retiredAt[t] = true, time.Time{}
	}
	for t, since := range p.retiredAt {
		if !since.IsZero() && time.Since(since) >= handover {
			delete(p.retiredAt, t)
			continue
		}
		n := all[t.Namespace]
		if n.Targets == nil {
			n.Targets = map[gatewayapi.Target]bool{}
		}
		n.Targets[t] = latest[t]
		all[t.Namespace] = n
	}
}

// markUnused gives the keys that are no longer used the current time, unless they have one.
func markUnused[K comparable](since map[K]time.Time, used []K) {
	now := time.Now()
	for key, at := range since {
		if at.IsZero() {
			since[key] = now
		}
	}
	for _, key := range used {
		since[key] = time.Time{}
	}
}

// addVerifier lets the proxies of a fleet read the consumers that they need.
func (t *translation) addVerifier(all map[string]Needs, f *fleet) {
	if t.verifying[f.Namespace] || slices.Contains(f.ConsumerNamespaces, f.Namespace) {
		n := all[f.Namespace]
		n.Verifiers = append(n.Verifiers, fleetName(f.From))
		all[f.Namespace] = n
	}
	for _, namespace := range f.ConsumerNamespaces {
		if namespace != f.Namespace {
			n := all[namespace]
			n.Visitors = append(n.Visitors, f.Namespace+"/"+fleetName(f.From))
			slices.Sort(n.Visitors)
			all[namespace] = n
		}
	}
}

// write starts a job for each namespace that needs one, and waits for those that are likely to be quick.
func (p *passes) write(ctx context.Context, pending map[string]<-chan struct{}) {
	if names := p.namespaces.Swap(nil); names != nil {
		for _, namespace := range *names {
			p.addWriter(namespace)
		}
	}
	for namespace := range p.latest.documents {
		p.addWriter(namespace)
	}
	p.reportFresh()
	var awaited []*job
	for namespace, w := range p.writers {
		_, hasGateway := p.latest.documents[namespace]
		if w.job == nil && (!w.current(p.latest) || time.Now().After(w.next)) {
			p.start(ctx, w, pending)
			if hasGateway && !w.current(p.latest) && (w.lag.failure == "" || w.lag.isolated) {
				awaited = append(awaited, w.job)
			}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for _, j := range awaited {
		select {
		case <-j.done:
		case <-ctx.Done():
		}
	}
}

// reportFresh gives the statuses of changed routes a head start, since they would compete with the writes for the CPU.
func (p *passes) reportFresh() {
	if o := p.outcome.Load(); len(p.latest.fresh) == 0 || o != nil && o.translation == p.latest {
		return
	}
	p.publishOutcome()
	select {
	case <-p.latest.reported:
	case <-time.After(headStart):
	}
}

// collect takes the results of the jobs that have ended, and reports whether they call for another translation.
func (p *passes) collect() (again bool) {
	for namespace, w := range p.writers {
		if w.job == nil {
			continue
		}
		select {
		case <-w.job.done:
		default:
			continue
		}
		if p.finish(w) {
			again = true
			p.dirty.Store(true)
		}
		if _, hasGateway := w.last.documents[namespace]; w.last.empty && !hasGateway {
			delete(p.writers, namespace)
		}
	}
	return again
}

func (p *passes) publishOutcome() {
	o, settled := &outcome{p.latest, map[string]lag{}}, true
	for namespace, w := range p.writers {
		current := w.current(p.latest)
		if current && w.lag.failure == "" {
			continue
		}
		behind := w.lag
		if !current && behind.isolated {
			behind = lag{}
		} else if !current {
			behind.objects = nil
		}
		o.behind[namespace], settled = behind, false
	}
	if settled {
		markUnused(p.unusedSince, p.latest.Backends)
		markUnused(p.retiredAt, p.latest.Targets)
		if p.settledAt.IsZero() {
			p.settledAt = time.Now()
		}
	}
	if old := p.outcome.Swap(o); old == nil || old.translation != o.translation || !reflect.DeepEqual(old.behind, o.behind) {
		p.wakeStatus.send()
		p.wakeDelivery.send()
	}
}
