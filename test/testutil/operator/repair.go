package operator

import "time"

// repairRounds bounds how often the operator looks at the regions and acts.
const repairRounds = 12

// repair ends the faults, acts on what the regions report until they have converged, and checks
// that a write to each home reaches all of them. It never accepts a loss, because a region that
// reaches all its peers must heal by itself.
func (r *runner) repair() {
	for _, region := range r.regions {
		if r.traffic.down(region) {
			r.step(Action{Verb: Recover, Region: region})
		}
	}
	r.step(Action{Verb: Reconnect, Pause: time.Second})
	r.await(settleTime)
	for round := 0; round < repairRounds && r.failure == nil && r.divergence() != ""; round++ {
		r.rejoin()
		if round >= 2 { // the regions get time to resolve it themselves
			r.agreeOnHomes()
			r.replaceRetained()
		}
		r.await(settleTime)
	}
	r.requireConvergence()
	clear(r.parted)
	clear(r.hidden)
	r.step(Action{Verb: Wait})
	r.fail(r.checkEffects())
	if r.checkTakeovers() != nil { // the list of superseded changes can lag behind the records
		r.step(Action{Verb: Wait, Pause: settleTime})
		r.fail(r.checkTakeovers())
	}
	r.readSessions(true)
	for i, p := range Placements() {
		a, _ := r.resolve(Action{ID: 1000 + i, Verb: Write, Region: r.regions[0], Name: p.Prefix + "last"})
		if r.step(a); r.failure == nil && r.states[a.Region].Records[a.Name] != a.Value() {
			r.fail(violated(Converges, "%s is the home of %s, but does not accept a write", a.Region, a.Name))
		}
	}
	r.await(LongWait)
	r.requireConvergence()
}

// await waits until the regions have converged, for at most the given time.
func (r *runner) await(limit time.Duration) {
	for pause := time.Second; limit > 0 && r.divergence() != ""; limit, pause = limit-pause, 3*pause {
		r.step(Action{Verb: Wait, Pause: min(pause, limit)})
	}
}

func (r *runner) requireConvergence() {
	if difference := r.divergence(); difference != "" {
		r.fail(violated(Converges, "%s", difference))
	}
}

// rejoin invites the regions that are not peers or report a rejection, and those that cannot find
// each other because both have new addresses.
func (r *runner) rejoin() {
	for i, a := range r.regions {
		for _, b := range r.regions[i+1:] {
			x, y := r.states[a], r.states[b]
			rejected := x.reports("peer-rejects", b) || y.reports("peer-rejects", a)
			if rejected || !x.hasPeer(b) || !y.hasPeer(a) || r.moved[a] && r.moved[b] && (!x.follows(b) || !y.follows(a)) {
				r.step(Action{Verb: Invite, Region: a, Peer: b})
			}
		}
	}
}

// agreeOnHomes repeats the latest adoption in the regions that disagree, as the runbook prescribes.
func (r *runner) agreeOnHomes() {
	for _, p := range Placements() {
		adopters := r.adopters[p.Prefix]
		if len(adopters) == 0 || !r.disputed(p.Prefix, r.states[r.regions[0]].Homes[p.Prefix]) {
			continue
		}
		home := adopters[len(adopters)-1]
		for _, region := range append([]string{home}, r.regions...) {
			if s := r.states[region]; !s.Fenced && s.Homes[p.Prefix] != home {
				r.step(Action{Verb: Adopt, Region: region, Name: p.Prefix, Peer: home, Force: region == home})
			}
		}
	}
}

// replaceRetained writes the intentions again that a region retains although their home has lost them.
func (r *runner) replaceRetained() {
	for _, v := range r.versions {
		retained := r.anyRegion(func(_ string, s *State) bool {
			return s.Records[v.Name] == Denied && (s.reports("retained-records", "") || s.reports("superseded-records", ""))
		})
		a, ok := r.resolve(Action{Verb: Deny, Region: r.regions[0], Name: v.Name})
		if retained && v.forfeited && ok && r.states[a.Region].Records[v.Name] == "" {
			r.step(a)
		}
	}
}
