package operator

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"supercluster/internal/base/retry"
)

// runner is one run of a plan. After the first failure, its methods do nothing.
type runner struct {
	*model
	traffic  *traffic
	driver   Driver
	commands []string
	failure  *Failure
}

// Run applies a plan and repairs the federation. It returns the first violation, or nil.
func Run(p Plan, d Driver) *Failure {
	r, steps := &runner{model: newModel(p.Regions), driver: d}, 0
	r.traffic = newTraffic(r.model)
	r.log("# %s are peers with linked tenants; the prefixes and their homes are %q", strings.Join(p.Regions, ", "), Placements())
	r.states = r.observe()
	for ; steps < len(p.Actions) && r.failure == nil; steps++ {
		if a, ok := r.resolve(p.Actions[steps]); ok {
			r.step(a)
		}
	}
	r.repair()
	if r.failure == nil {
		return nil
	}
	for _, region := range p.Regions {
		r.log("# state of %s: %s", region, strings.ReplaceAll(fmt.Sprintf("%+v", *r.states[region]), UnknownAge.String(), "unknown"))
	}
	r.failure.Steps, r.failure.Commands = steps, r.commands
	return r.failure
}

func (r *runner) log(format string, args ...any) {
	r.commands = append(r.commands, fmt.Sprintf(format, args...))
}

func (r *runner) fail(f *Failure) {
	if r.failure == nil {
		r.failure = f
	}
}

// resolve sends a write to the home that its region names, and reports whether an action applies.
func (r *runner) resolve(a Action) (Action, bool) {
	if a.Verb == Write || a.Verb == Delete || a.Verb == Deny {
		a.Region = r.states[a.Region].Homes[prefixOf(a.Name)]
	}
	if r.traffic.down(a.Region) || r.traffic.down(a.Peer) && a.Verb != TakeOver {
		return a, a.Verb >= Recover
	}
	switch a.Verb {
	case Recover:
		return a, false
	case Write, Delete, Deny:
		return a, r.states[a.Region] != nil && r.states[a.Region].Homes[prefixOf(a.Name)] == a.Region
	case Restore:
		_, saved := r.backups[a.BackupDir()]
		return a, saved
	case Rebuild: // two empty regions that join would form a new federation
		return a, !r.anyRegion(func(region string, s *State) bool { return region != a.Region && len(s.Homes) == 0 })
	case Backup, Join: // an empty region that invites would found a new federation
		return a, len(r.states[a.Region].Homes) > 0
	case Unfence:
		return a, r.states[a.Region].Fenced
	default:
		return a, true
	}
}

// step applies an action and checks the rules.
func (r *runner) step(a Action) {
	if r.failure != nil {
		return
	}
	mustAdopt := a.Verb == TakeOver && r.traffic.mustAdopt(a, time.Now())
	if a.Verb != Wait {
		r.do(a)
	}
	if r.failure != nil {
		return
	}
	if a.Pause > 0 {
		r.log("sleep %g", a.Pause.Seconds())
	}
	// Checks during the pause catch violations that the regions correct by themselves.
	before, backoff := r.states, retry.Backoff{First: 400 * time.Millisecond, Max: 4 * time.Second}
	for left, interval := a.Pause, backoff.Next(); r.failure == nil; interval = backoff.Next() {
		r.driver.Sleep(min(left, interval))
		if states := r.observe(); r.failure == nil {
			r.fail(r.check(states))
			r.fail(r.traffic.check(r.driver.Responses(r.deniedServices()), time.Now()))
		}
		if left -= interval; left <= 0 {
			r.fail(r.afterPause(a.Pause, before))
			break
		}
	}
	if mustAdopt && slices.Contains(slices.Collect(maps.Values(r.states[a.Region].Homes)), a.Peer) {
		r.fail(violated(AllowsTakeover, "%s is still a home in %s", a.Peer, a.Region))
	}
	r.readSessions(false)
}

func (r *runner) do(a Action) {
	r.log("%s", a)
	result, err := r.driver.Do(a)
	if err != nil {
		r.fail(violated(Runs, "%v", err))
		return
	}
	if result.Err == nil || result.Uncertain || a.Verb == Retire { // a retirement can fail after some of its steps
		r.apply(a, result)
		r.traffic.apply(a, time.Now())
	}
	r.fail(r.checkWritable(result.Writable))
	if result.Err != nil {
		r.log("#   failed: %s", strings.Join(strings.Fields(result.Err.Error()), " "))
		if a.Verb == Register {
			r.fail(violated(KeepsRecords, "%s does not accept a registration: %v", a.Region, result.Err))
		}
	}
}

func (r *runner) observe() map[string]*State {
	states := map[string]*State{}
	for _, region := range r.regions {
		if r.traffic.down(region) { // it keeps its last state
			last := *r.states[region]
			last.Writable = nil
			states[region] = &last
			continue
		}
		s, err := r.driver.Observe(region, r.deniedServices())
		if err != nil {
			r.fail(violated(Runs, "cannot read the state of %s: %v", region, err))
		}
		states[region] = &s
	}
	return states
}

// readSessions reads each name in each region with the token of its last acknowledged write.
func (r *runner) readSessions(converged bool) {
	wait, done := time.Duration(0), map[string]bool{}
	if converged {
		wait = settleTime
	}
	for _, v := range slices.Backward(r.versions) {
		if v.token == "" || done[v.Name] || r.failure != nil {
			continue
		}
		done[v.Name] = true
		for _, region := range r.regions {
			if !r.traffic.down(region) {
				r.fail(r.checkReading(region, v, r.driver.Read(region, v.Name, v.token, wait), converged))
			}
		}
	}
}
