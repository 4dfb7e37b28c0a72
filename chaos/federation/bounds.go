package federation

import (
	"fmt"
	"time"

	"supercluster/chaos/tally"
)

// The bounds of the catch-up are multiples of what the same run has measured.
const (
	// resumeChecks bounds the time until the first key arrives, in checks of an equal region. A check
	// takes one round trip. Resuming takes four, after the next attempt to connect, which can be 0.4 s away.
	resumeChecks = 16
	// The other keys may take transferWrites times as long as writing them, and rampChecks checks,
	// during which the congestion window grows.
	transferWrites = 2
	rampChecks     = 2
	// slowerPuts bounds the latency of local puts, relative to those in dc1 while its keys were written.
	slowerPuts = 2
	// slowerTail does the same for the p99, which rests on fewer samples than the p90.
	slowerTail = 3
)

// baseline is what the machine does without a backlog.
type baseline struct {
	check  time.Duration // verifying a region that is equal to its sources
	writes time.Duration // writing the keys
	puts   puts          // in dc1, during the writes
}

// catchUp is how one region has caught up. The times count from the end of the partition.
type catchUp struct {
	first, last  time.Duration // until these keys had arrived
	idle, during puts
	err          error
}

func (r *runner) judgeCatchUp(region string, b baseline, c catchUp) {
	r.Check(c.err == nil, "%s has all keys %v after healing: %.1f times the time of the writes%s",
		region, round(c.last), c.last.Seconds()/b.writes.Seconds(), tally.Because(c.err))
	r.Check(c.first <= resumeChecks*b.check, "%s: the first key arrives after %v (at most %d checks of %v)", region, round(c.first), resumeChecks, round(b.check))
	limit := transferWrites*b.writes + rampChecks*b.check
	r.Check(c.last-c.first <= limit, "%s: the others take %v (at most %v: %d times the writes, and %d checks)",
		region, round(c.last-c.first), round(limit), transferWrites, rampChecks)
}

func (r *runner) judgePuts(region string, b baseline, c catchUp) {
	r.Check(c.during.p90 <= slowerPuts*b.puts.p90, "%s: local puts meanwhile %v, before %v: the p90 is %.1f times that during the writes (at most %d)",
		region, c.during, c.idle, c.during.p90.Seconds()/b.puts.p90.Seconds(), slowerPuts)
	r.Check(c.during.p99 <= slowerTail*b.puts.p99, "%s: their p99 is %.1f times that during the writes (at most %d)",
		region, c.during.p99.Seconds()/b.puts.p99.Seconds(), slowerTail)
}

func (p puts) String() string {
	return fmt.Sprintf("p90 %v, p99 %v (%d)", round(p.p90), round(p.p99), p.n)
}

func round(d time.Duration) time.Duration { return d.Round(100 * time.Microsecond) }
