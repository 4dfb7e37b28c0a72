package sourcelimit

import (
	"math/rand/v2"
	"net"
	"net/netip"
	"testing"
	"time"

	"golang.org/x/time/rate"

	"supercluster/test/testutil/bubble"
)

func TestSource(t *testing.T) {
	tests := []struct {
		a, b string
		same bool
	}{
		{"192.0.2.1", "::ffff:192.0.2.1", true},
		{"192.0.2.1", "192.0.2.2", false},
		{"2001:db8::1", "2001:db8::ffff:1", true},
		{"2001:db8::1", "2001:db8:0:1::1", false},
		{"fe80::1%eth0", "fe80::2%eth1", true},
	}
	for _, tt := range tests {
		a, b := netip.MustParseAddr(tt.a), netip.MustParseAddr(tt.b)
		remote := Remote(net.UDPAddrFromAddrPort(netip.AddrPortFrom(b, 53)))
		if got := [3]bool{Source(a) == Source(b), Source(a) == remote, Compact(a) == Compact(b)}; got != [3]bool{tt.same, tt.same, tt.same} {
			t.Errorf("%s and %s are one source for Source, Remote and Compact: %v, want %v", a, b, got, tt.same)
		}
	}
}

func TestLimiter_IsATokenBucket(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		random := rand.New(rand.NewPCG(1, 2))
		l, reference := New[string](16, 8, 5), rate.NewLimiter(8, 5)
		for i := range 5000 {
			if random.IntN(6) == 0 {
				time.Sleep(time.Duration(random.IntN(64)) * time.Second / 64)
			}
			if exhausted, got, want := l.Exhausted("a"), l.Allow("a"), reference.Allow(); got != want || exhausted == want {
				t.Fatalf("event %d: exhausted %v, allowed %v, want allowed %v", i, exhausted, got, want)
			}
		}
	})
}

func TestLimiter_ManySourcesShareTheBuckets(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l, allowed := New[int](10, 1, 3), 0
		for key := range 10_000 {
			if l.Allow(key) {
				allowed++
			}
		}
		if allowed != 30 {
			t.Errorf("10 buckets of 3 tokens allowed %d events", allowed)
		}
	})
}

func TestLimiter_DoesNotAllocate(t *testing.T) {
	l, a := New[[8]byte](16, 1, 50), netip.MustParseAddr("2001:db8::1")
	if n := testing.AllocsPerRun(100, func() { l.Allow(Compact(a)) }); n != 0 {
		t.Errorf("got %v allocations for each event", n)
	}
}
