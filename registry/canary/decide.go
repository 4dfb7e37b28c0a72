package canary

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/policy"
)

const (
	// minInterval and maxInterval bound the time between the reports of a proxy. A longer period means that one was lost.
	minInterval, maxInterval = 5 * time.Second, 20 * time.Second
	// desertedAfter is how long all canaries may be disconnected. No others take their place: the candidate may be what ended them.
	desertedAfter = 2 * time.Minute
	// maxNamed bounds the canaries that are named.
	maxNamed = 20
)

// Observation is what all nodes know of the proxies at one moment.
type Observation struct {
	Now    time.Time
	Sample *pb.RolloutSample
	// Silent are nodes that are alive and did not answer.
	Silent []string
}

// Decision is what follows from an observation.
type Decision struct {
	// Next is the record of the next step, or of the end; nil: the step goes on.
	Next *pb.RolloutRecord
	// Waiting says why the step cannot pass; empty if only time is missing.
	Waiting  string
	Progress *pb.RolloutProgress
}

// Decide adds an observation to the window of a running rollout, and judges its step.
func Decide(r *registry.RolloutView, w Window, o Observation) (Window, Decision) {
	s := step{rollout: r, plan: r.Plan(), fleet: fleetOf(r, o.Sample), Observation: o}
	if s.fleet.latest.outage() {
		w = Window{outage: o.Now, applied: w.applied, deserted: w.deserted}
	}
	s.Window = w.with(s.fleet, o.Sample.GetReports(), o.Now)
	s.suspect = held(s.looksWorse(), s.suspect, o.Now)
	s.deserted = held(len(r.Record.GetCanaries()) > 0 && len(s.fleet.canaries) == 0 && len(o.Silent) == 0, s.deserted, o.Now)
	return s.Window, s.decide()
}

// step is one step of a rollout at one moment.
type step struct {
	rollout *registry.RolloutView
	plan    policy.RolloutPlan
	fleet   *fleet
	Observation
	Window
}

func (s *step) decide() Decision {
	d := Decision{Progress: s.progress(s.fleet.canaries)}
	end := func(state pb.RolloutState, reason string) {
		d.Next = s.rollout.Ended(state, reason)
		d.Next.Progress = d.Progress
	}
	done, overdue := int(s.rollout.Record.GetStep()), s.Now.Sub(s.opened)-s.plan.Wait
	switch failure, obstacle, lack := s.failure(), s.obstacle(), s.lack(); {
	case failure != "":
		end(pb.RolloutState_ROLLOUT_STATE_ROLLED_BACK, failure)
	case obstacle != "":
		d.Waiting = obstacle
	case done == 0 && s.baselineComes():
	case done == 0:
		d.Next = s.next()
	case lack != "" && overdue >= s.grace():
		d.Waiting = lack
	case lack != "" || overdue < 0:
	case done < len(s.plan.Steps):
		d.Next = s.next()
	default:
		end(pb.RolloutState_ROLLOUT_STATE_PROMOTED, "all steps passed")
	}
	return d
}

// confirmAfter is how long canaries must look worse before they count as worse. Each proxy reports at its own moment, so a canary may be
// the first to report a failure that all have.
func (s *step) confirmAfter() time.Duration { return s.fleet.interval + time.Second }

// grace is how long after `wait` a step may lack data before it is said to be waiting: two reports.
func (s *step) grace() time.Duration { return 2*s.fleet.interval + time.Second }

// baseline returns the answers with the stable version: those of this step, or if they are too few the last that were enough.
func (s *step) baseline() counts {
	switch {
	case s.rollout.Record.GetStep() == 0:
		return s.fleet.latest
	case !s.frozen():
		return s.stable
	default:
		return countsOf(s.rollout.Record.GetProgress().GetOldVersion())
	}
}

// baselineComes reports whether there is no baseline yet, and former canaries will report one within seconds.
func (s *step) baselineComes() bool {
	return s.fleet.latest.total() < minEvidence && slices.ContainsFunc(s.fleet.all, func(p *proxy) bool { return p.recovering })
}

// frozen reports whether the baseline is that of an earlier step, and so does not become more exact.
func (s *step) frozen() bool { return s.stable.total() < minEvidence }

// excess returns by how many percentage points the canaries have more errors than they may. A frozen baseline counts with the most that
// chance allows: otherwise a step could stay undecided for ever.
func (s *step) excess() float64 {
	old := s.baseline()
	allowed := old.percent() + s.plan.MaxErrors
	if s.frozen() {
		allowed += old.chance(old.percent())
	}
	return s.candidate.percent() - allowed
}

// looksWorse reports whether the excess is beyond chance (a z-test), and the controls do not have as many errors by now.
func (s *step) looksWorse() bool {
	chance := s.candidate.chance(s.candidate.percent())
	if !s.frozen() {
		pooled := s.candidate.plus(s.stable).percent()
		chance = math.Hypot(s.candidate.chance(pooled), s.stable.chance(pooled))
	}
	return s.candidate.errors() >= minEvidence && s.excess() > chance && s.candidate.percent() > s.fleet.latest.percent()+s.plan.MaxErrors
}

// failure says why the candidate has to be rolled back; empty: it does not.
func (s *step) failure() string {
	for _, p := range s.fleet.canaries {
		if p.rejection != "" {
			return p.id + " rejects " + p.rejection
		}
	}
	switch {
	case s.whole && !s.suspect.IsZero() && s.Now.Sub(s.suspect) >= s.confirmAfter():
		return s.comparison()
	case !s.deserted.IsZero() && s.Now.Sub(s.deserted) >= desertedAfter:
		return fmt.Sprintf("all proxies with the new version have been disconnected for %s, or the policy no longer applies to them", desertedAfter)
	default:
		return ""
	}
}

// obstacle says why nothing can be judged now; empty: there is none.
func (s *step) obstacle() string {
	switch {
	case len(s.Silent) > 0:
		return "these nodes are not responding: " + strings.Join(s.Silent, ", ")
	case s.fleet.latest.outage():
		return fmt.Sprintf("outage in progress: %d of the last %d requests failed with the old version", s.fleet.latest.failed, s.fleet.latest.total())
	case !s.deserted.IsZero():
		return "no proxy with the new version is connected"
	case len(s.fleet.all) == 0 && s.plan.MinRequests > 0:
		return "the policy does not apply to any connected Envoy"
	default:
		return ""
	}
}

// lack says what the step lacks to pass, apart from time; empty: nothing.
func (s *step) lack() string {
	for _, p := range s.fleet.canaries {
		if _, has := s.applied[p.key]; !has {
			return p.id + " has not acknowledged the new version"
		}
	}
	switch {
	case s.proven < s.plan.MinRequests:
		return fmt.Sprintf("%d requests succeeded with the new version, but min_requests is %d", s.proven, s.plan.MinRequests)
	case s.excess() > 0:
		return s.comparison() + "; the difference may be due to chance, so more requests are needed"
	default:
		return ""
	}
}

func (s *step) comparison() string {
	return fmt.Sprintf("%.1f%% of %d responses were errors with the new version (%d 4xx, %d 5xx), compared with %.1f%% of %d with the old version; max_errors is %g",
		s.candidate.percent(), s.candidate.total(), s.candidate.refused, s.candidate.failed, s.baseline().percent(), s.baseline().total(), s.plan.MaxErrors)
}

// next returns the record of the next step. Its share is rounded down, to one proxy at least. All rollouts take proxies in the same order,
// so several at once put few proxies at risk.
func (s *step) next() *pb.RolloutRecord {
	next := proto.CloneOf(s.rollout.Record)
	order := slices.Clone(s.fleet.all)
	slices.SortStableFunc(order, func(a, b *proxy) int { return cmp.Compare(a.rank(), b.rank()) })
	share := len(order) * int(s.plan.Steps[next.GetStep()]) / 100
	chosen := order[:min(len(order), max(1, share, len(s.fleet.canaries)))]
	for _, p := range chosen[len(s.fleet.canaries):] {
		next.Canaries = append(next.Canaries, p.key)
	}
	slices.Sort(next.Canaries)
	next.Step++
	next.Progress = s.progress(chosen)
	next.Progress.NewVersion = nil
	return next
}

// rank orders proxies by how well they can show what the candidate does.
func (p *proxy) rank() int {
	switch {
	case p.canary:
		return 0
	case p.rejection != "":
		return 3
	case p.latest.succeeded == 0:
		return 2
	default:
		return 1
	}
}

func (s *step) progress(canaries []*proxy) *pb.RolloutProgress {
	out := &pb.RolloutProgress{
		Proxies: uint32(len(s.fleet.all)), Canaries: uint32(len(canaries)), NewVersion: s.candidate.message(), OldVersion: s.baseline().message(),
	}
	for _, p := range canaries[:min(len(canaries), maxNamed)] {
		out.CanaryIds = append(out.CanaryIds, p.id)
	}
	slices.Sort(out.CanaryIds)
	return out
}
