package link

import (
	"sync/atomic"
	"testing"
	"time"

	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/wait"
)

// If the current server does not respond and another one of its region does, the link switches long before the idle
// timeout. If the network is down, the connection is kept.
func TestLink_Failover(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		second := ""
		var quiet atomic.Bool
		k := startLink(t, func(sim *network, server *Config, cfg *LinkConfig) {
			_, second = sim.add(*server)
			cfg.Addresses, cfg.Quiet = func() []string { return []string{second, "1.0.0.3:9000"} }, quiet.Load
		})
		defer k.stop()
		k.waitFor(Up, time.Second)
		k.router.set(func(r *router) { r.black = true })
		quiet.Store(true)
		time.Sleep(7 * time.Second)
		k.router.set(func(r *router) { r.black = false })
		quiet.Store(false)
		time.Sleep(6 * time.Second)
		if s := k.link.Status(); s.State != Up || s.Address != second {
			t.Fatalf("a line that carried nothing for a while made it %+v", s)
		}
		k.router.set(func(r *router) { r.dead = second })
		quiet.Store(true)
		began := time.Now()
		if !wait.Until(3*time.Second, 10*time.Millisecond, func() bool { return k.link.Status().Address == "1.0.0.3:9000" }) {
			t.Fatalf("after %v: %+v", time.Since(began), k.link.Status())
		}
		quiet.Store(false)
		if s := k.link.Status(); s.State != Up {
			t.Errorf("status %+v", s)
		}
		time.Sleep(time.Minute)
		if s := k.link.Status(); s.State != Up || s.Address != "1.0.0.3:9000" {
			t.Errorf("a minute later: %+v", s)
		}
	})
}

// The link switches to the preferred server without a time in which it has no connection. It stays at the current one while
// it has a backlog, and if the preferred server cannot be reached or is not one of the peer's addresses.
func TestLink_Prefer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		second := ""
		k := startLink(t, func(sim *network, server *Config, cfg *LinkConfig) {
			_, second = sim.add(*server)
			cfg.Addresses = func() []string { return []string{second, "1.0.0.3:9000"} }
		})
		defer k.stop()
		k.waitFor(Up, time.Second)
		stays := func(why, at string) {
			t.Helper()
			time.Sleep(5 * time.Second)
			if s := k.link.Status(); s.State != Up || s.Address != at {
				t.Fatalf("%s: %+v", why, s)
			}
		}
		k.link.Prefer("1.0.0.9:9000")
		stays("an address that is none of the peer", second)
		k.link.Backlog(true)
		k.link.Prefer("1.0.0.3:9000")
		stays("a backlog", second)
		k.link.Backlog(false)
		stays("the preferred server", "1.0.0.3:9000")
		k.link.Prefer("")
		stays("any server", "1.0.0.3:9000")
		k.router.set(func(r *router) { r.dead = second })
		k.link.Prefer(second)
		stays("a server that is not reached", "1.0.0.3:9000")
		k.router.set(func(r *router) { r.dead = "" })
		stays("a server that was not reached a moment ago", "1.0.0.3:9000")
		time.Sleep(preferredRetry)
		stays("a server that is reached again", second)
		if s := k.link.Status(); s.Err != nil {
			t.Errorf("a move is no failure: %v", s.Err)
		}
	})
}

// The servers of a lost region do not delay the switch to one elsewhere, and a backlog does not delay the return.
func TestLink_Spread(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const distant = "1.0.0.3:9000"
		own := ""
		var quiet atomic.Bool
		k := startLink(t, func(sim *network, server *Config, cfg *LinkConfig) {
			_, own = sim.add(*server)
			cfg.Addresses = func() []string { return []string{own, "1.0.0.8:9000", "1.0.0.9:9000", distant} }
			cfg.Quiet, cfg.Spread = quiet.Load, true
		})
		defer k.stop()
		k.waitFor(Up, time.Second)
		moves := func(to string) {
			t.Helper()
			if !wait.Until(2*time.Second, 10*time.Millisecond, func() bool { return k.link.Status().Address == to }) {
				t.Fatalf("the link has not moved to %s: %+v", to, k.link.Status())
			}
		}
		k.router.set(func(r *router) { r.dead = own })
		quiet.Store(true)
		moves(distant)
		quiet.Store(false)
		k.router.set(func(r *router) { r.dead = "" })
		k.link.Backlog(true)
		k.link.Prefer(own)
		moves(own)
	})
}
