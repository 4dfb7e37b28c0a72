package dns

import (
	"net/netip"
	"testing"
	"time"

	"supercluster/internal/security/sourcelimit"
	"supercluster/test/testutil/bubble"
)

func TestLimiter(t *testing.T) { bubble.Test(t, testLimiter) }

func testLimiter(t *testing.T) {
	l, start := newLimiter(100), time.Now()
	one, two := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	allowed := func(a netip.Addr, from, to time.Duration) (n int) {
		for now := from; now < to; now += time.Millisecond {
			time.Sleep(now - time.Since(start))
			if l.Allow(sourcelimit.Compact(a)) {
				n++
			}
		}
		return n
	}
	// A burst of one second's queries is allowed; after that, the rate applies.
	if n := allowed(one, 0, 100*time.Millisecond); n != 100 {
		t.Errorf("burst: %d of 100 queries allowed", n)
	}
	if n := allowed(one, 100*time.Millisecond, 2100*time.Millisecond); n < 195 || n > 215 {
		t.Errorf("2 s at ten times the rate: %d queries allowed, want about 210", n)
	}
	if n := allowed(two, 2100*time.Millisecond, 2150*time.Millisecond); n != 50 {
		t.Errorf("another source: %d of 50 queries allowed", n)
	}
	if n := allowed(one, time.Minute, time.Minute+50*time.Millisecond); n != 50 {
		t.Errorf("after a rest: %d of 50 queries allowed", n)
	}
}

func TestLimiter_Off(t *testing.T) {
	l := newLimiter(-1)
	for range 100000 {
		if !l.Allow(sourcelimit.Compact(netip.MustParseAddr("192.0.2.1"))) {
			t.Fatal("a query was refused without a limit")
		}
	}
}
