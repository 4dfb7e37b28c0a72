package canary

import (
	"cmp"
	"math"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
)

// counts are answers below 400, from 400 to 499, and from 500 on.
type counts struct{ succeeded, refused, failed uint64 }

func countsOf(m *pb.AnswerCounts) counts {
	return counts{m.GetSucceeded(), m.GetRefused(), m.GetFailed()}
}

func (c counts) message() *pb.AnswerCounts {
	return &pb.AnswerCounts{Succeeded: c.succeeded, Refused: c.refused, Failed: c.failed}
}

func (c counts) plus(o counts) counts {
	return counts{c.succeeded + o.succeeded, c.refused + o.refused, c.failed + o.failed}
}

func (c counts) errors() uint64 { return c.refused + c.failed }

func (c counts) total() uint64 { return c.succeeded + c.errors() }

// percent is the share of errors; 0 without answers.
func (c counts) percent() float64 { return 100 * float64(c.errors()) / float64(max(1, c.total())) }

// minEvidence is the number of errors, or of answers of a baseline, below which nothing is concluded.
const minEvidence = 5

// outage reports whether at least half of the requests failed that were not refused.
func (c counts) outage() bool { return c.failed >= minEvidence && c.failed >= c.succeeded }

// chance returns by how many percentage points the share of errors in these answers may miss a true share by chance: three standard errors.
// No answers stand for exactly no errors.
func (c counts) chance(percent float64) float64 {
	if c.total() == 0 {
		return 0
	}
	return 3 * math.Sqrt(percent*(100-percent)/float64(c.total()))
}

// Window is what was observed of one step so far. The zero value begins one. It is not stored: a new leader watches the step anew.
type Window struct {
	opened time.Time // reports that came earlier do not count
	outage time.Time // when one was seen last; reports that began earlier do not count
	// suspect is since when the canaries are worse, deserted since when none is connected; zero: that is not so.
	suspect, deserted time.Time

	candidate, stable counts
	// proven counts the successes in reports that cover only time with the candidate.
	proven uint64
	// whole: there was such a report, and candidate has no others.
	whole bool

	applied map[uint64]time.Time // since when each canary has the candidate
	counted map[reportKey]bool   // the reports of the last sample
}

type reportKey struct {
	proxy uint64
	stamp int64
}

// proxy is a connected proxy that the policy concerns. Several with the same key count as one.
type proxy struct {
	key                      uint64
	id, rejection            string
	canary, applied, onTrial bool
	recovering               bool
	latest                   counts // of its last report
}

// control reports whether the proxy has stable versions only, so that canaries can be compared with it.
func (p *proxy) control() bool { return !p.canary && !p.onTrial && !p.recovering }

// fleet is the proxies of a sample.
type fleet struct {
	all, canaries []*proxy // by key
	byKey         map[uint64]*proxy
	// latest adds up the last reports of the controls.
	latest counts
	// interval is the time within which all of them report.
	interval time.Duration
}

func fleetOf(r *registry.RolloutView, s *pb.RolloutSample) *fleet {
	f := &fleet{byKey: map[uint64]*proxy{}, interval: minInterval}
	for _, m := range s.GetProxies() {
		p := f.byKey[m.GetKey()]
		if p == nil {
			p = &proxy{key: m.GetKey(), id: m.GetId(), canary: r.HasCanary(m.GetKey())}
			f.byKey[p.key], f.all = p, append(f.all, p)
		}
		p.recovering = p.recovering || m.GetRecovering()
		p.applied, p.onTrial, p.rejection = p.applied || m.GetApplied(), p.onTrial || m.GetOnTrial(), cmp.Or(p.rejection, m.GetRejection())
	}
	for _, m := range s.GetReports() {
		if p := f.byKey[m.GetKey()]; p != nil {
			p.latest = p.latest.plus(countsOf(m.GetAnswers()))
			f.interval = min(max(f.interval, m.GetPeriod().AsDuration().Round(time.Second)), maxInterval)
		}
	}
	slices.SortFunc(f.all, func(a, b *proxy) int { return cmp.Compare(a.key, b.key) })
	for _, p := range f.all {
		if p.canary {
			f.canaries = append(f.canaries, p)
		} else if p.control() {
			f.latest = f.latest.plus(p.latest)
		}
	}
	return f
}

// with returns the window after a sample. Each report counts once, although several samples have it.
func (w Window) with(f *fleet, reports []*pb.RolloutSample_Report, now time.Time) Window {
	before := w
	w.opened = cmp.Or(w.opened, now)
	w.applied, w.counted = map[uint64]time.Time{}, map[reportKey]bool{}
	for _, p := range f.canaries {
		// A later change of the same resources is in flight for a moment, and the proxy has the candidate meanwhile.
		if since, had := before.applied[p.key]; p.applied || had && p.onTrial {
			w.applied[p.key] = cmp.Or(since, now)
		}
	}
	for _, m := range reports {
		key, p, answers := reportKey{m.GetKey(), m.GetStamp()}, f.byKey[m.GetKey()], countsOf(m.GetAnswers())
		came := now.Add(-m.GetAge().AsDuration())
		began := came.Add(-m.GetPeriod().AsDuration())
		if w.counted[key] = true; p == nil || before.counted[key] || came.Before(w.opened) || began.Before(w.outage) {
			continue
		}
		if since, has := w.applied[p.key]; has {
			w.addCanary(answers, !began.Before(since))
		} else if p.control() {
			w.stable = w.stable.plus(answers)
		}
	}
	return w
}

// addCanary counts the report of a canary. One that began before the candidate may have the errors of a version that was just rolled back. It
// raises a suspicion early, and the first whole report replaces it.
func (w *Window) addCanary(answers counts, whole bool) {
	if whole && !w.whole {
		w.candidate, w.whole = counts{}, true
	}
	if whole == w.whole {
		w.candidate = w.candidate.plus(answers)
	}
	if whole {
		w.proven += answers.succeeded
	}
}

// held returns since when a condition holds; zero if it does not.
func held(holds bool, since, now time.Time) time.Time {
	if !holds {
		return time.Time{}
	}
	return cmp.Or(since, now)
}
