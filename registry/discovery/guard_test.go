//go:build integration

package discovery

import (
	"net/netip"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/discoveryspec"
)

func TestGuard_OverTime(t *testing.T) {
	type step struct {
		second, loss int
		holds        bool
	}
	for name, c := range map[string]struct {
		hold  time.Duration
		steps []step
	}{
		"half is allowed":             {0, []step{{0, 50, false}, {59, 1, true}, {9999, 0, true}}},
		"old losses do not count":     {0, []step{{0, 50, false}, {61, 25, false}, {62, 1, true}}},
		"a hold can expire":           {time.Hour, []step{{0, 90, true}, {3599, 0, true}, {3600, 0, false}, {3601, 1, false}}},
		"a refill gets time":          {0, []step{{0, 100, true}, {10, -60, true}, {60, -10, true}, {119, 0, true}, {120, 0, false}}},
		"a complete refill is enough": {0, []step{{0, 100, true}, {1, -98, true}, {3, 0, false}}},
	} {
		start, present := time.Unix(1e9, 0), 100
		g := newGuard(guardMemo{}, start)
		g.Guard = discoveryspec.GuardOf(nil)
		g.Hold = c.hold
		for _, s := range c.steps {
			now := start.Add(time.Duration(s.second) * time.Second)
			present -= s.loss
			g.count("web", s.loss, now)
			if g.decide(now, present, 1); g.holding() != s.holds {
				t.Errorf("%s: at second %d, holding is %v", name, s.second, g.holding())
			}
		}
	}
}

// The filter is asked directly, so that nothing connects to these addresses.
func TestAddressFilter(t *testing.T) {
	consul, dns := &pb.Discovery{Consul: &pb.ConsulDiscovery{}}, &pb.Discovery{Dns: &pb.DNSDiscovery{}}
	cfg := &Config{IsServer: func(to netip.AddrPort) bool { return to.Port() == 8502 }}
	for _, c := range []struct {
		spec                 *pb.Discovery
		address              string
		tenantBound, allowed bool
	}{
		{consul, "127.0.0.1:8500", false, true},
		{consul, "127.0.0.1:8500", true, false},
		{dns, "[::ffff:127.0.0.1]:53", true, false},
		{consul, "10.0.0.1:8500", true, true},
		{consul, "169.254.1.1:80", false, false},
		{consul, "10.0.0.1:8502", false, false},
		{dns, "10.0.0.1:8502", false, true},
		{consul, "consul.sock", false, false},
	} {
		err := (&access{cfg: cfg, spec: c.spec, tenantBound: c.tenantBound}).permit(c.address)
		if (err == nil) != c.allowed || err != nil && !fault.Is(err, fault.Denied) {
			t.Errorf("%s, tenant-bound %v: %v", c.address, c.tenantBound, err)
		}
	}
}
