package operator

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Rule is a guarantee that the checker asserts.
type Rule string

// The rules.
const (
	KeepsRecords     Rule = "the last copy of a record is never dropped automatically"
	KeepsProtections Rule = "no federation command silently weakens a policy"
	KeepsWithdrawals Rule = "what was withdrawn stays withdrawn"
	ShowsWrites      Rule = "an acknowledged write is visible to its session"
	HasOneHome       Rule = "no planned move leaves two writable homes"
	KeepsLastChanges Rule = "after a takeover, the last change of a record is in the new home or listed as superseded"
	ServesRequests   Rule = "while a healthy, reachable instance exists, requests succeed again within 15 s"
	EnforcesDenies   Rule = "a deny that has reached a surviving region reaches all clients, and never opens"
	AllowsTakeover   Rule = "a region that cannot commit can be taken over"
	ServesData       Rule = "after each step, every API returns the data that was acknowledged"
	KeepsSetting     Rule = "the members and the setting of a surviving namespace change only when a command names the change"
	RefusesMovedData Rule = "a former member does not serve an empty store"
	KeepsLastReplica Rule = "a replica with writes that the others have lost is kept and reported"
	Converges        Rule = "the regions converge"
	Runs             Rule = "the regions start and respond"
)

// Failure is a violation of a rule.
type Failure struct {
	Rule   Rule
	Detail string
	// Steps is the number of actions of the plan that were started.
	Steps int
	// Commands is the transcript of the run.
	Commands []string
}

func (f *Failure) String() string {
	return fmt.Sprintf("violated: %s\n%s\n\n%s", f.Rule, f.Detail, strings.Join(f.Commands, "\n"))
}

func violated(rule Rule, format string, args ...any) *Failure {
	return &Failure{Rule: rule, Detail: fmt.Sprintf(format, args...)}
}

// check compares new states with what the regions have shown before.
func (m *model) check(states map[string]*State) *Failure {
	m.states = states
	writable := map[string][]string{}
	for _, region := range m.regions {
		if s := states[region]; !s.Fenced && len(s.Homes) > 0 {
			delete(m.recovering, region)
		}
		if f := m.checkRecords(region); f != nil {
			return f
		}
		for _, prefix := range states[region].Writable {
			writable[prefix] = append(writable[prefix], region)
		}
	}
	m.settle()
	return cmp.Or(m.checkWritable(writable), m.checkWithdrawals())
}

// afterPause notes which regions have had the time to learn of a removal, and checks that a lasting
// fence is explained.
func (m *model) afterPause(pause time.Duration, before map[string]*State) *Failure {
	for _, region := range m.regions {
		s := m.states[region]
		if pause >= LongWait && before[region].Fenced && s.Fenced && len(s.Problems) == 0 {
			return violated(KeepsRecords, "%s stays fenced without reporting a problem", region)
		}
		for p, witnesses := range m.removals {
			if pause >= settleTime && !before[p.region].Fenced && !m.recovering[p.region] && region != p.peer && s.follows(p.region) {
				witnesses[region] = true
			}
		}
	}
	return nil
}

// checkEffects checks that the converged regions show each acknowledged action that was not lost.
func (m *model) checkEffects() *Failure {
	s := m.states[m.regions[1]]
	for _, v := range m.versions {
		if v.acknowledged && !v.forfeited && m.find(Record{v.Name, s.Records[v.Name]}, v.id-1) == nil {
			return violated(KeepsRecords, "the regions agree on %q for %s, but action %d wrote %q", s.Records[v.Name], v.Name, v.id, v.Value)
		}
	}
	for service, owner := range m.owners {
		if !slices.Contains(s.Registered, service) {
			return violated(KeepsRecords, "the instance of %s that was registered in %s is gone", service, owner)
		}
	}
	if m.withdrawalDue && s.HasSecret {
		return violated(KeepsWithdrawals, "%s still has a copy of the withdrawn secret", m.regions[1])
	}
	return nil
}

// checkRecords checks that a region has only moved on to later versions.
func (m *model) checkRecords(region string) *Failure {
	s, held := m.states[region], m.held[region]
	for _, name := range slices.Sorted(maps.Keys(held)) {
		was, now := held[name], Record{name, s.Records[name]}
		switch later := m.find(now, was.id); {
		case now == was.Record:
		case now.Value == "" && was.Value != Denied && (m.hidden[[2]string{region, name}] || m.mayHide(region, prefixOf(name))):
			// The version stays held, so it must be back when the regions have converged.
			m.hidden[[2]string{region, name}] = true
		case later != nil && (now.Value != "" || !was.forfeited):
			held[name] = later
		case was.Value == Denied: // no action deletes or discards an intention
			return violated(KeepsProtections, "%s denied the calls from web to %s, and now allows them", region, name)
		case !was.forfeited:
			return violated(KeepsRecords, "%s went back from %q to %q for %s, although no operator accepted a loss", region, was.Value, now.Value, name)
		case !m.accountedFor(was):
			return violated(KeepsRecords, "%s dropped the last copy of %s = %s, and no region lists it as superseded", region, name, was.Value)
		default:
			delete(held, name)
		}
	}
	for name, value := range s.Records {
		delete(m.hidden, [2]string{region, name})
		v := m.find(Record{name, value}, 0)
		if v == nil {
			return violated(ShowsWrites, "%s shows %s = %s, which was rejected or never written", region, name, value)
		}
		if !m.recovering[region] {
			held[name] = v
		}
	}
	return nil
}

// mayHide reports whether a region may hide the records of a prefix, because there was a removal
// between it and their home, or the region that has adopted them from that home.
func (m *model) mayHide(region, prefix string) bool {
	return slices.ContainsFunc(append([]string{m.states[region].Homes[prefix]}, m.adopters[prefix]...), func(home string) bool {
		return m.parted[pair{region, home}] || m.parted[pair{home, region}]
	})
}

// accountedFor reports whether a version was deleted, or it or a later one can still be read.
func (m *model) accountedFor(v *version) bool {
	return slices.ContainsFunc(m.versions, func(w *version) bool {
		return w.Name == v.Name && w.id >= v.id && (w.Value == "" || m.anyRegion(func(_ string, s *State) bool {
			return s.Records[w.Name] == w.Value || slices.Contains(s.Superseded, w.Record)
		}))
	})
}

func (m *model) checkWithdrawals() *Failure {
	for p := range m.removals {
		if !m.recovering[p.region] && m.states[p.region].hasPeer(p.peer) {
			return violated(KeepsWithdrawals, "%s has removed %s, which is its peer again without an invitation", p.region, p.peer)
		}
	}
	for _, v := range m.versions {
		for peer := range v.secretFrom {
			if v.Value != "" && m.states[peer].Records[v.Name] == v.Value {
				return violated(KeepsWithdrawals, "%s shows %s = %s, which %s wrote after it had removed that peer", peer, v.Name, v.Value, v.writer)
			}
		}
	}
	receiver := m.regions[1]
	if m.secretGone && m.states[receiver].HasSecret {
		return violated(KeepsWithdrawals, "%s has a copy of the withdrawn secret again", receiver)
	}
	m.secretGone = m.secretGone || m.withdrawn && m.hadSecret && !m.states[receiver].HasSecret
	m.hadSecret = m.states[receiver].HasSecret
	return nil
}

// checkReading checks a read with the token of a version. After the regions have converged, a read
// has nothing to wait for, and can fail only if its write may be lost.
func (m *model) checkReading(region string, v *version, r Reading, converged bool) *Failure {
	switch {
	case r.Err == nil && m.find(Record{v.Name, r.Value}, v.id-1) == nil:
		return violated(ShowsWrites, "%s returns %q for %s with the token of action %d, which wrote %q in %s", region, r.Value, v.Name, v.id, v.Value, v.writer)
	case converged && r.TimedOut:
		return violated(ShowsWrites, "%s neither shows the write of action %d to %s, nor says that it is lost: %v", region, v.id, v.Name, r.Err)
	case converged && r.Err != nil && !v.forfeited && !v.unproven:
		return violated(ShowsWrites, "%s rejects the token of action %d, whose write to %s was not lost: %v", region, v.id, v.Name, r.Err)
	}
	return nil
}

// divergence describes a difference between the regions. It is empty if they have converged.
func (m *model) divergence() string {
	first := m.states[m.regions[0]]
	for _, region := range m.regions {
		s := m.states[region]
		switch {
		case s.Fenced:
			return region + " is fenced"
		case m.anyRegion(func(peer string, _ *State) bool { return peer != region && !s.follows(peer) }):
			return region + " lacks a current copy of another region"
		case len(s.Homes) != len(Placements()) || !maps.Equal(s.Homes, first.Homes):
			return "the homes differ"
		case !maps.Equal(s.Records, first.Records):
			return "the records differ"
		case !slices.Equal(s.Registered, first.Registered):
			return "the instances differ"
		}
	}
	return ""
}
