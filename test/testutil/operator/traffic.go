package operator

import (
	"maps"
	"slices"
	"time"
)

// RecoveryTime is how long requests may fail after an instance has changed.
const RecoveryTime = 15 * time.Second

// outage is a fault of a region's servers.
type outage struct {
	Action
	since time.Time
}

// traffic judges what clients receive. A fault of servers or links alone excuses no failed request.
type traffic struct {
	model   *model
	outages map[string]outage
	cuts    []Action
	// failing has the regions whose instance fails, and changed the time at which each instance last changed.
	failing map[string]bool
	changed map[string]time.Time
	// blind has the time since which the clients of a region cannot learn of the health of another, or of their own.
	blind map[pair]time.Time
	// excused has the time until which the requests of each region's clients may fail.
	excused map[string]time.Time
	// copied has the denies that more than one region has shown.
	copied map[string]bool
	// due has, by region and deny, the time from which the region's clients must enforce it.
	due map[placeIn]time.Time
	// refused has the clients and the denies that they have enforced.
	refused map[[2]string]bool
}

func newTraffic(m *model) *traffic {
	return &traffic{
		model: m, outages: map[string]outage{}, failing: map[string]bool{}, changed: map[string]time.Time{}, blind: map[pair]time.Time{},
		excused: map[string]time.Time{}, copied: map[string]bool{}, due: map[placeIn]time.Time{}, refused: map[[2]string]bool{},
	}
}

// down reports whether the servers of a region have a fault.
func (t *traffic) down(region string) bool {
	_, found := t.outages[region]
	return found
}

func (t *traffic) sound(region string) bool { return !t.down(region) && !t.model.recovering[region] }

func (t *traffic) linked(x, y string) bool {
	return t.sound(x) && t.sound(y) && (x == y || !slices.ContainsFunc(t.cuts, func(a Action) bool { return a.Separates(x, y) }))
}

// source returns the region that should configure the clients of a region.
func (t *traffic) source(region string) string {
	if at := slices.IndexFunc(t.model.regions, t.sound); at >= 0 && !t.sound(region) {
		return t.model.regions[at]
	}
	return region
}

// mustAdopt reports whether a takeover must succeed, because the lost region has been unable to commit for long enough.
func (t *traffic) mustAdopt(a Action, now time.Time) bool {
	o, found := t.outages[a.Peer]
	if !found || o.OnlyLeader || o.Verb == FillDisk || now.Sub(o.since) < RecoveryTime { // a full disk may still take small entries
		return false
	}
	return !slices.ContainsFunc(t.model.regions, func(region string) bool { return region != a.Peer && !t.linked(a.Region, region) })
}

// apply records an action that was applied.
func (t *traffic) apply(a Action, now time.Time) {
	switch a.Verb {
	case LoseMajority, Stop, StallDisk, FillDisk:
		t.outages[a.Region] = outage{a, now}
	case Recover:
		delete(t.outages, a.Region)
	case Partition, CutOneWay:
		t.cuts = append(t.cuts, a)
	case Reconnect:
		t.cuts = nil
	case FailInstance, MendInstance:
		if fails := a.Verb == FailInstance; fails != t.failing[a.Region] {
			t.failing[a.Region], t.changed[a.Region] = fails, now
			for _, region := range t.model.regions {
				t.excused[region] = now.Add(RecoveryTime)
			}
		}
	default:
	}
	t.advance(now)
}

// advance updates what the clients of each region can know, and what they must enforce.
func (t *traffic) advance(now time.Time) {
	for _, region := range t.model.regions {
		if !t.canServe(region, now) {
			t.excused[region] = now.Add(RecoveryTime)
		}
		source := t.source(region)
		shows := func(name string) bool { return t.sound(source) && t.model.states[source].Records[name] == Denied }
		maps.DeleteFunc(t.due, func(p placeIn, _ time.Time) bool { return p.region == region && !shows(p.name) })
		for _, v := range t.model.versions {
			if p := (placeIn{region, v.Name}); shows(v.Name) && t.due[p].IsZero() {
				t.due[p] = now.Add(RecoveryTime)
			}
			t.copied[v.Name] = t.copied[v.Name] || shows(v.Name) && source != v.writer
		}
	}
}

// canServe reports whether the clients of a region can tell which instance works. They can if a working one has current
// health, or if all frozen health is still true. A region that returns with wrong health needs time to check it again.
func (t *traffic) canServe(region string, now time.Time) bool {
	var works, current, misleading, returned bool
	for _, owner := range t.model.regions {
		p := pair{region, owner}
		sees := slices.ContainsFunc(t.model.regions, func(relay string) bool {
			return t.linked(t.source(region), relay) && t.linked(relay, owner)
		})
		if !sees && t.blind[p].IsZero() {
			t.blind[p] = now
		}
		wrong := !t.blind[p].IsZero() && t.blind[p].Sub(t.changed[owner]) < settleTime
		if sees {
			delete(t.blind, p)
		}
		works, current = works || !t.failing[owner], current || sees && !t.failing[owner]
		misleading, returned = misleading || wrong, returned || wrong && sees
	}
	return !returned && (current || works && !misleading)
}

// check judges the responses since the last check.
func (t *traffic) check(responses []Response, now time.Time) *Failure {
	t.advance(now)
	for _, r := range responses {
		guard, due, sent := [2]string{r.Client, r.Guard}, t.due[placeIn{r.Region, r.Guard}], r.Sent.Format(time.StampMilli)
		switch {
		case r.Guard == "":
			if r.Err != nil && r.Sent.After(t.excused[r.Region]) {
				return violated(ServesRequests, "a request of %s failed at %s: %v", r.Client, sent, r.Err)
			}
		case r.Refused:
			t.refused[guard] = true
		case r.Forwarded && t.refused[guard] && t.copied[r.Guard]:
			return violated(EnforcesDenies, "%s refused the requests for %s, and forwarded one at %s", r.Client, r.Guard, sent)
		case r.Forwarded && !due.IsZero() && r.Sent.After(due):
			return violated(EnforcesDenies, "%s still forwarded a request for %s at %s", r.Client, r.Guard, sent)
		}
	}
	return nil
}
