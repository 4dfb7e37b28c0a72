package local

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"supercluster/agent/consul/checks"
	"supercluster/api/consul/agentapi"
	"supercluster/api/consul/wire"
	"supercluster/internal/base/fault"
)

const (
	// minDeregisterAfter is Consul's lower limit for DeregisterCriticalServiceAfter.
	minDeregisterAfter = time.Minute
	// savePeriod is how often changed statuses are saved, and failed removals are retried.
	savePeriod = 2 * time.Second
	// maxAliasChain is the longest chain of alias checks that follows a change at once.
	maxAliasChain = 8
)

// result is the last result of a check.
type result struct {
	Status, Output string
	// Expires is when the result is too old. A TTL check then becomes critical, and this is zero.
	Expires time.Time
}

// run is the state of one definition of a check.
type run struct {
	check Check
	result
	criticalSince time.Time
	// initial is set while the status is that of the definition.
	initial bool
	// start is the runner until Run starts it. stop ends it.
	start checks.Runner
	stop  context.CancelFunc
}

// adopt makes the runs match the definitions. runners has the checks that are new or have changed.
func (s *State) adopt(runners map[string]checks.Runner) {
	for id, old := range s.runs {
		if _, replaced := runners[id]; (replaced || s.defined.Checks[id].Definition == nil) && old.stop != nil {
			old.stop()
		}
	}
	maps.DeleteFunc(s.runs, func(id string, _ *run) bool { return s.defined.Checks[id].Definition == nil })
	now := time.Now()
	for id, c := range s.defined.Checks {
		runner, changed := runners[id]
		if !changed && !c.Maintenance {
			continue
		}
		r := &run{check: c, start: runner, criticalSince: now, initial: true}
		r.result = result{Status: cmp.Or(c.Definition.Status, wire.Critical), Expires: now.Add(lifetime(c.Definition))}
		if old := s.runs[id]; old != nil {
			r.resume(old, now)
		} else if c.Definition.TTL > 0 && r.Status != wire.Critical {
			s.unsaved = true // or a crash would start its TTL again
		}
		s.runs[id] = r
		s.inherit(r)
	}
	s.followAliases()
}

// resume continues with the result of an earlier definition of the check, or with a saved one. A saved
// failure does not expire, or the initial status of the definition could replace it.
func (r *run) resume(old *run, now time.Time) {
	saved, hasTTL := old.check.Definition == nil, r.check.Definition.TTL > 0
	if saved && old.Status != wire.Critical && !now.Before(old.Expires) {
		if hasTTL {
			r.result, r.initial = result{Status: wire.Critical, Output: expiry(old.Output)}, false
		}
		return
	}
	r.Status, r.Output, r.initial = old.Status, old.Output, old.initial
	if saved && hasTTL && old.Expires.Before(r.Expires) {
		r.Expires = old.Expires
	}
}

// TakeOver gives TTL checks without a result the status that they have in the catalog, for one TTL.
// Their heartbeats may still go to the agent that this one replaces.
func (s *State) TakeOver(catalog []*wire.Check) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inherited, s.tookOver = map[string]*wire.Check{}, time.Now()
	for _, c := range catalog {
		s.inherited[c.CheckID] = c
	}
	for _, r := range s.runs {
		s.inherit(r)
	}
	s.followAliases()
	s.publish()
}

// inherit applies TakeOver to one check. The caller holds mu.
func (s *State) inherit(r *run) {
	d := r.check.Definition
	c, expires := s.inherited[d.ID], s.tookOver.Add(time.Duration(d.TTL))
	delete(s.inherited, d.ID)
	if c != nil && r.initial && c.ServiceID == d.ServiceID && time.Now().Before(expires) {
		s.set(r, c.Status, c.Output)
		r.Expires = expires
	}
}

// lifetime returns how long a result of a check is valid.
func lifetime(d *wire.CheckDefinition) time.Duration {
	return cmp.Or(time.Duration(d.TTL), 2*time.Duration(d.Interval))
}

// UpdateTTL renews a TTL check, and reports whether its status has changed.
func (s *State) UpdateTTL(id, status, output string) (changed bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.runs[id]
	switch {
	case r == nil:
		return false, noCheck(id)
	case r.check.Definition.TTL <= 0:
		return false, fault.New(fault.Invalid, "CheckID %q does not have associated TTL", id)
	}
	changed, s.unsaved = r.Status != status, true
	s.record(r, status, output)
	s.wakeUp()
	return changed, nil
}

// record stores a result. The caller holds mu.
func (s *State) record(r *run, status, output string) {
	if s.set(r, status, output) {
		s.followAliases()
		s.publish()
	}
}

// set reports whether the result differs from the previous one.
func (s *State) set(r *run, status, output string) (changed bool) {
	d, now := r.check.Definition, time.Now()
	output = strings.ToValidUTF8(output[:min(len(output), checks.OutputLimit(d))], "")
	if status != r.Status {
		s.cfg.Log.Info("a check has changed", "check", d.ID, "status", status)
		r.criticalSince, s.unsaved = now, true
	}
	changed = status != r.Status || output != r.Output
	r.result, r.initial = result{status, strings.Clone(output), now.Add(lifetime(d))}, false
	return changed
}

// followAliases updates the alias checks of this node. The caller holds mu.
func (s *State) followAliases() {
	var aliases []*run
	for _, r := range s.runs {
		if checks.IsLocalAlias(r.check.Definition, s.cfg.Node) {
			aliases = append(aliases, r)
		}
	}
	for round, changed := 0, len(aliases) > 0; changed && round < maxAliasChain; round++ {
		byService := map[string][]*wire.Check{}
		for _, id := range slices.Sorted(maps.Keys(s.runs)) {
			c := s.describe(s.runs[id].check, s.runs[id])
			byService[c.ServiceID] = append(byService[c.ServiceID], c)
		}
		changed = false
		for _, r := range aliases {
			d := r.check.Definition
			exists := d.AliasService == "" || s.defined.Services[d.AliasService].Service != nil
			followed := slices.DeleteFunc(slices.Concat(byService[""], byService[d.AliasService]), func(c *wire.Check) bool {
				return c.CheckID == d.ID || c.Type == "alias" && c.ServiceID == "" && d.ServiceID == "" // a cycle would stay critical
			})
			status, output := checks.Alias(d, s.cfg.Node, exists, followed)
			changed = s.set(r, status, output) || changed
		}
	}
}

// Run runs the checks, expires TTL checks, and removes services that stay critical, until ctx ends.
func (s *State) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer s.saveResults(true, s.cfg.NodeTTL)
	defer running.Wait()
	timer, save := time.NewTimer(0), time.NewTicker(savePeriod)
	defer timer.Stop()
	defer save.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-save.C:
			s.saveResults(false, s.cfg.NodeTTL)
			continue
		case <-s.wake:
		case <-timer.C:
		}
		next, remove := s.step(ctx, &running)
		timer.Reset(next)
		for _, id := range remove {
			s.removeCritical(id)
		}
	}
}

// step starts new checks and expires TTL checks. It returns the time until its next deadline, and the
// services that have been critical for too long.
func (s *State) step(ctx context.Context, running *sync.WaitGroup) (next time.Duration, remove []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next = time.Hour
	due := func(deadline time.Time) bool {
		left := time.Until(deadline)
		if left > 0 {
			next = min(next, left)
		}
		return left <= 0
	}
	for _, r := range s.runs {
		d := r.check.Definition
		if r.start != nil {
			s.launch(ctx, r, running)
		}
		if d.TTL > 0 && !r.Expires.IsZero() && due(r.Expires) {
			s.record(r, wire.Critical, expiry(r.Output))
			r.Expires = time.Time{}
		}
		after := time.Duration(d.DeregisterCriticalServiceAfter)
		if after > 0 && d.ServiceID != "" && r.Status == wire.Critical && due(r.criticalSince.Add(max(after, minDeregisterAfter))) {
			remove, next = append(remove, d.ServiceID), min(next, savePeriod)
		}
	}
	return next, remove
}

func expiry(lastOutput string) string {
	const expired = "TTL expired"
	if lastOutput == "" || strings.HasPrefix(lastOutput, expired) {
		return expired
	}
	return expired + " (last output before timeout follows): " + lastOutput
}

func (s *State) launch(ctx context.Context, r *run, running *sync.WaitGroup) {
	runner := r.start
	ctx, r.stop = context.WithCancel(ctx)
	r.start = nil
	running.Go(func() {
		runner(ctx, func(status, output string) {
			s.mu.Lock()
			defer s.mu.Unlock()
			if ctx.Err() == nil {
				s.record(r, status, output)
			}
		})
	})
}

func (s *State) removeCritical(id string) {
	err := s.update(func(next definitions) error {
		if next.Services[id].Service == nil {
			return noService(id)
		}
		delete(next.Services, id)
		if sidecar := next.Services[id+agentapi.SidecarSuffix].Service; sidecar != nil && sidecar.Proxy.DestinationServiceID == id {
			delete(next.Services, sidecar.ID)
		}
		return nil
	})
	if err == nil {
		s.cfg.Log.Info("deregistered a service that stayed critical", "service", id)
	} else if !fault.Is(err, fault.NotFound) {
		s.cfg.Log.Error("cannot deregister a service that stayed critical", "service", id, "error", err)
	}
}
