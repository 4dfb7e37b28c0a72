package link

import (
	"context"
	"slices"
	"sync"
	"time"

	"supercluster/internal/base/lifecycle"
)

// scaleExtras opens and closes extra connections, as many as the scaler wants, until ctx ends.
func (l *Link) scaleExtras(ctx context.Context, address string) {
	var users sync.WaitGroup
	defer users.Wait()
	defer l.limitExtras(0)
	s := scaler{window: l.end.cfg.Limits.StreamWindow}
	last := l.sample()
	lastStep, bulk := last, 1
	tick := time.NewTicker(sampleEvery)
	defer tick.Stop()
	for lifecycle.Await(ctx, tick.C) {
		l.dropClosed()
		now := l.sample()
		took := now.at.Sub(last.at)
		if took < sampleEvery/2 {
			continue // the last dial took longer than a tick, so this one comes too early to measure a rate
		}
		need := s.steady(now.at, increase(now.WireIn, last.WireIn)/took.Seconds(), now.RTT)
		last = now
		if took := now.at.Sub(lastStep.at); took > scaleEvery-sampleEvery/2 {
			moved := max(increase(now.WireIn, lastStep.WireIn), increase(now.WireOut, lastStep.WireOut))
			lastStep = now
			bulk = s.step(now.at, l.hasBacklog(), moved/took.Seconds(), now.RTT)
		}
		want := max(need, bulk)
		l.limitExtras(want - 1)
		l.addExtras(ctx, address, want-now.Connections, &users)
	}
}

// sample is the link's counters at a point in time.
type sample struct {
	Stats
	at time.Time
}

func (l *Link) sample() sample { return sample{l.Status().Stats, time.Now()} }

// hasBacklog reports whether the link has a backlog, as Backlog was told.
func (l *Link) hasBacklog() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.backlog
}

// increase returns how much a counter grew. The sum over connections shrinks when one ends; that counts as 0.
func increase(now, before uint64) float64 { return float64(now - min(now, before)) }

// addExtras dials n more connections concurrently. The next step makes up for those that fail.
func (l *Link) addExtras(ctx context.Context, address string, n int, users *sync.WaitGroup) {
	dialing, cancel := context.WithTimeout(ctx, l.cfg.DialTimeout)
	defer cancel()
	var dials sync.WaitGroup
	for range n {
		dials.Go(func() { l.addExtra(ctx, dialing, address, users) })
	}
	dials.Wait()
}

// addExtra dials one more connection and runs LinkConfig.Extra on it until ctx ends.
func (l *Link) addExtra(ctx, dialing context.Context, address string, users *sync.WaitGroup) {
	c, err := l.end.dial(dialing, l.cfg.Region, address, true)
	if err != nil {
		l.log.Debug("cannot open an extra connection to a region", "error", err)
		return
	}
	using, cancel := context.WithCancel(ctx)
	c.endExtra = cancel
	l.mu.Lock()
	l.extras = append(l.extras, c)
	l.mu.Unlock()
	users.Go(func() {
		defer cancel()
		stop := context.AfterFunc(c.raw.Context(), cancel)
		defer stop()
		c.Close(l.cfg.Extra(using, c))
	})
}

// drainTime is how long LinkConfig.Extra may take to finish what it is sending or receiving, after its context ended.
const drainTime = 3 * time.Second

// limitExtras closes all but n extra connections, the newest first. It ends the context of LinkConfig.Extra, which returns
// when it has finished; after drainTime the connection is closed regardless.
func (l *Link) limitExtras(n int) {
	l.mu.Lock()
	var surplus []*Conn
	if len(l.extras) > n {
		surplus = slices.Clone(l.extras[n:])
		l.extras = l.extras[:n]
	}
	l.mu.Unlock()
	for _, c := range surplus {
		c.endExtra()
		late := time.AfterFunc(drainTime, func() { c.Close(nil) })
		context.AfterFunc(c.raw.Context(), func() { late.Stop() })
	}
}

// dropClosed removes extra connections that have ended.
func (l *Link) dropClosed() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.extras = slices.DeleteFunc(l.extras, func(c *Conn) bool { return c.Err() != nil })
}
