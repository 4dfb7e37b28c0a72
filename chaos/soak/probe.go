package soak

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"supercluster/test/testutil/wait"
)

const (
	// requestTimeout is the time after which a request counts as failed, unless its probe has another limit.
	requestTimeout = 5 * time.Second
	// pollEvery is how often a probe looks for the effect of its write.
	pollEvery = 100 * time.Millisecond
	// streakToRecover is how many requests in a row must succeed after the faults.
	streakToRecover = 2
)

// errViolation marks a response that no fault excuses. One of them fails the run.
var errViolation = errors.New("a guarantee was violated")

// probe is a client that uses one feature again and again, one request at a time.
type probe struct {
	feature, where string
	every, timeout time.Duration
	// request sends request number n, and returns nil if the response is the expected one.
	request func(ctx context.Context, n int) error
	// slow marks a probe that takes longer than a short round. Only the first and the last quiet point wait for it.
	slow bool
	// gate is held during each request, so that locking it pauses the probe.
	gate sync.Mutex

	mu        sync.Mutex
	counts    counts
	succeeded []time.Time // when the latest requests began, if they succeeded in a row
	failing   time.Time   // when the first of the current run of failures began
	violation error       // the first error with errViolation
}

// add adds a probe that sends a request in every interval.
func (r *run) add(feature string, where any, every time.Duration, request func(ctx context.Context, n int) error) *probe {
	p := &probe{feature: feature, where: fmt.Sprint(where), every: every, timeout: requestTimeout, request: request}
	r.probes = append(r.probes, p)
	return p
}

func (p *probe) run(ctx context.Context) {
	interval := rand.N(p.every)
	for n := 1; wait.Sleep(ctx, interval) == nil; n++ {
		p.gate.Lock()
		began := time.Now()
		limited, cancel := context.WithTimeout(ctx, p.timeout)
		err := p.request(limited, n)
		cancel()
		p.gate.Unlock()
		if ctx.Err() == nil {
			p.record(began, time.Now(), err)
		}
		interval = p.every - time.Since(began)
	}
}

func (p *probe) record(began, ended time.Time, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.counts.Requests++
	if p.violation == nil && errors.Is(err, errViolation) {
		p.violation = fmt.Errorf("%s in %s: %w", p.feature, p.where, err)
	}
	if err != nil {
		if p.succeeded = nil; p.failing.IsZero() {
			p.failing = began
		}
		p.counts.LastError = fmt.Sprintf("%s at %s: %v", p.where, ended.Format(time.TimeOnly), err)
		p.counts.LongestOutageSeconds = max(p.counts.LongestOutageSeconds, ended.Sub(p.failing).Seconds())
		return
	}
	p.counts.Succeeded++
	p.failing = time.Time{}
	p.succeeded = append(p.succeeded[max(0, len(p.succeeded)+1-streakToRecover):], began)
}

func (p *probe) reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.counts = counts{}
}

func (p *probe) snapshot() counts {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.counts
}

// violations returns the first violation of each probe.
func (r *run) violations() (all error) {
	for _, p := range r.probes {
		p.mu.Lock()
		all = errors.Join(all, p.violation)
		p.mu.Unlock()
	}
	return all
}

// worksSince reports whether the latest requests all began after a time and succeeded.
func (p *probe) worksSince(since time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	need := streakToRecover
	if p.slow {
		need = 1
	}
	return len(p.succeeded) >= need && p.succeeded[len(p.succeeded)-need].After(since)
}

// recovered waits until each probe has worked, and puts those that do not into the report.
func (r *run) recovered(ctx context.Context, slowToo bool) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	since, said := time.Now(), time.Now()
	waiting := map[*probe]bool{}
	for _, p := range r.probes {
		waiting[p] = slowToo || !p.slow
	}
	return wait.Poll(ctx, wait.NoTimeout, pollEvery, func() error {
		r.report.NotRecovered = nil
		for _, p := range r.probes {
			if waiting[p] = waiting[p] && !p.worksSince(since); waiting[p] {
				r.report.NotRecovered = append(r.report.NotRecovered, fmt.Sprintf("%s in %s (last error: %s)", p.feature, p.where, p.snapshot().LastError))
			}
		}
		if len(r.report.NotRecovered) == 0 {
			return nil
		}
		if time.Since(said) > 30*time.Second {
			said = time.Now()
			r.say("still waiting for %d clients, such as %s", len(r.report.NotRecovered), r.report.NotRecovered[0])
		}
		return errors.New("some features do not work although no fault is in effect")
	})
}

// becomes waits until get returns want.
func becomes[T comparable](ctx context.Context, want T, get func() (T, error)) error {
	return wait.Poll(ctx, wait.NoTimeout, pollEvery, func() error {
		got, err := get()
		return expect(got, want, err)
	})
}
