package link

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"supercluster/federation/link/protocol"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testlog"
	"supercluster/test/testutil/wait"
)

// testLink is a link of the region west to the region east.
type testLink struct {
	*network
	link *Link
	far  *Endpoint
	stop func()
}

func startLink(t *testing.T, change func(sim *network, server *Config, cfg *LinkConfig)) *testLink {
	t.Helper()
	k := &testLink{network: newNetwork(t, 40*time.Millisecond)}
	server := k.config(east, time.Hour)
	near, _ := k.add(k.config(west, time.Hour))
	cfg := LinkConfig{
		Region: east, Addresses: func() []string { return []string{"1.0.0.2:9000"} },
		Handler: func(ctx context.Context, _ *Conn) error { <-ctx.Done(); return ctx.Err() },
	}
	change(k.network, &server, &cfg)
	k.far, _ = k.add(server)
	l, err := near.NewLink(cfg)
	if err != nil {
		t.Fatal(err)
	}
	k.link = l
	end := k.run()
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if err := l.Run(ctx); err != nil {
			t.Errorf("Run: %v", err)
		}
	})
	k.stop = func() { cancel(); running.Wait(); end() }
	return k
}

// waitFor waits, in virtual time, for a state, and returns how long that took.
func (k *testLink) waitFor(s State, within time.Duration) time.Duration {
	k.t.Helper()
	began := time.Now()
	if !wait.Until(within, 10*time.Millisecond, func() bool { return k.link.Status().State == s }) {
		k.t.Fatalf("not %s within %v: %+v", s, within, k.link.Status())
	}
	return time.Since(began)
}

func TestLink_BlackHole(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		k := startLink(t, func(*network, *Config, *LinkConfig) {})
		defer k.stop()
		k.waitFor(Up, time.Second)
		if s := k.link.Status(); s.Peer.Region != east || s.Address != "1.0.0.2:9000" || s.Stats.Connections != 1 || s.Stats.RTT < 40*time.Millisecond {
			t.Errorf("status %+v", s)
		}
		k.router.set(func(r *router) { r.black = true })
		took := k.waitFor(Connecting, 13*time.Second)
		t.Logf("a black hole was noticed after %v", took)
		time.Sleep(time.Minute)
		if s := k.link.Status(); s.Attempts < 30 || s.Attempts > 60 || !fault.Is(s.Err, fault.Unavailable) || s.Address != "" {
			t.Errorf("after a minute in the dark: %+v", s)
		}
		k.router.set(func(r *router) { r.black = false })
		k.waitFor(Up, 3*time.Second)
		if s := k.link.Status(); s.Attempts != 0 || s.Err == nil {
			t.Errorf("after healing: %+v", s)
		}
	})
}

// A link returns soon after a partition without help from probes, and backs off if the peer stays away.
func TestLink_ReturnsAfterAPartition(t *testing.T) {
	for away := 20 * time.Second; away < 30*time.Second; away += 2300 * time.Millisecond {
		bubble.Test(t, func(t *testing.T) {
			k := startLink(t, func(*network, *Config, *LinkConfig) {})
			defer k.stop()
			k.waitFor(Up, time.Second)
			k.router.set(func(r *router) { r.black = true })
			time.Sleep(away)
			k.router.set(func(r *router) { r.black = false })
			k.waitFor(Up, 700*time.Millisecond)
		})
	}
	const full = 5 * time.Second
	lost, pace := time.Now(), dialPace{handshake: 600 * time.Millisecond}
	pace.disconnected(lost)
	for _, c := range []struct{ after, want time.Duration }{
		{0, full}, {full, 1200 * time.Millisecond}, {patientEvery, full}, {patientEvery + full, 1200 * time.Millisecond}, {eagerFor, full}, {eagerFor + full, full},
	} {
		now := lost.Add(c.after)
		if got := pace.timeout(now, full); got != c.want || pace.skipsPause(now.Add(-got), now) != (c.after < eagerFor) || pace.skipsPause(now, now) {
			t.Errorf("after %v: the timeout is %v, want %v, or the pause is wrong", c.after, got, c.want)
		}
	}
}

// attempts returns at which times a link asks for addresses if there are none.
func attempts(t *testing.T, jitter func() float64) []time.Duration {
	var at []time.Duration
	bubble.Test(t, func(t *testing.T) {
		began := time.Now()
		k := startLink(t, func(_ *network, _ *Config, cfg *LinkConfig) {
			cfg.Addresses = func() []string { at = append(at, time.Since(began)); return nil }
			cfg.Jitter = jitter
		})
		time.Sleep(30 * time.Second)
		k.stop()
	})
	return at
}

func TestLink_Backoff(t *testing.T) {
	least := attempts(t, func() float64 { return 0 })
	most := attempts(t, func() float64 { return 1 })
	for i, want := range []time.Duration{0, 125, 375, 875, 1875, 3875, 6375, 8875} {
		if got := least[i] - least[0]; got != want*time.Millisecond {
			t.Errorf("shortest, attempt %d after %v, not %v", i, got, want*time.Millisecond)
		}
		if got := most[i] - most[0]; got != 2*want*time.Millisecond {
			t.Errorf("longest, attempt %d after %v, not %v", i, got, 2*want*time.Millisecond)
		}
	}
	a, b := attempts(t, nil), attempts(t, nil)
	if a[3]-a[0] == b[3]-b[0] {
		t.Errorf("two links dial in step: %v", a[:4])
	}
}

func TestLink_Stall(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var stuck atomic.Bool
		var used atomic.Int64
		stuck.Store(true)
		var k *testLink
		handler := func(ctx context.Context, _ *Conn) error {
			used.Add(1)
			for applied := uint64(0); ; applied++ {
				position := applied
				if stuck.Load() {
					position = 7
				}
				k.link.Progress("config", 1000, position)
				select {
				case <-ctx.Done():
					return nil
				case <-time.After(time.Second):
				}
			}
		}
		k = startLink(t, func(_ *network, _ *Config, cfg *LinkConfig) { cfg.Handler = handler })
		defer k.stop()
		k.waitFor(Up, time.Second)
		took := k.waitFor(Stalled, 17*time.Second)
		if took < 14*time.Second {
			t.Errorf("stalled after %v", took)
		}
		if s := k.link.Status(); s.Stalls != 1 || !strings.Contains(s.Err.Error(), "feed config has been stuck at 7 of 1000") {
			t.Errorf("status %+v", s)
		}
		time.Sleep(5 * time.Second) // connected again, but still stalled, since nothing advances
		if s := k.link.Status(); used.Load() != 2 || s.State != Stalled || s.Address == "" {
			t.Errorf("used %d times, status %+v", used.Load(), s)
		}
		stuck.Store(false)
		k.waitFor(Up, 20*time.Second)
		time.Sleep(time.Minute)
		if s := k.link.Status(); s.State != Up || s.Stalls != 1 {
			t.Errorf("while positions advance: %+v", s)
		}
	})
}

func TestLink_Silence(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		k := startLink(t, func(_ *network, _ *Config, cfg *LinkConfig) { cfg.Silence = 20 * time.Second })
		defer k.stop()
		k.waitFor(Up, time.Second)
		k.waitFor(Stalled, 22*time.Second)
	})
}

// A peer without a common version is reported as refused, with the reason, and dialed only every RefusedWait.
func TestLink_Refused(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		k := startLink(t, func(_ *network, server *Config, _ *LinkConfig) { server.versions = protocol.Versions{Min: 5, Max: 6} })
		defer k.stop()
		k.waitFor(Refused, 2*time.Second)
		time.Sleep(10 * time.Minute)
		s := k.link.Status()
		if s.State != Refused || s.Attempts < 15 || s.Attempts > 45 || !fault.Is(s.Err, fault.Unsupported) ||
			!strings.Contains(s.Err.Error(), "versions") || s.Since.After(time.Now().Add(-9*time.Minute)) {
			t.Errorf("after ten minutes: %+v", s)
		}
	})
}

func TestLink_WarnsOnlyOfALastingRejection(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var log testlog.Buffer
		k := startLink(t, func(sim *network, server *Config, _ *LinkConfig) {
			server.Server = tlsConfig(issue(sim.ca[east], server.Self, time.Hour), testca.New())
		})
		defer k.stop()
		k.link.mu.Lock()
		k.link.log = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		k.link.mu.Unlock()
		if k.waitFor(Refused, 2*time.Second); log.String() != "" {
			t.Errorf("the first attempt has logged: %s", &log)
		}
		wait.For(t, 10*time.Minute, "five attempts", func() bool { return k.link.Status().Attempts >= 5 })
		if log.Count("cannot connect to a region") != 1 {
			t.Errorf("want one warning: %s", &log)
		}
	})
}

func TestLink_Retry(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var address atomic.Pointer[string]
		wrong, right := "1.0.0.2", "1.0.0.2:9000"
		address.Store(&wrong)
		k := startLink(t, func(_ *network, _ *Config, cfg *LinkConfig) {
			cfg.Addresses = func() []string { return []string{*address.Load()} }
		})
		defer k.stop()
		k.waitFor(Refused, time.Second)
		address.Store(&right)
		k.link.Retry()
		k.waitFor(Up, time.Second)
	})
}

// After Redial, a link whose peer can be reached again is up within the round trips of one attempt, whatever it was doing.
func TestLink_Redial(t *testing.T) {
	for away := 20 * time.Second; away < 30*time.Second; away += 700 * time.Millisecond {
		bubble.Test(t, func(t *testing.T) {
			k := startLink(t, func(*network, *Config, *LinkConfig) {})
			defer k.stop()
			k.waitFor(Up, time.Second)
			k.router.set(func(r *router) { r.black = true })
			time.Sleep(away)
			k.router.set(func(r *router) { r.black = false })
			k.link.Redial()
			k.waitFor(Up, 400*time.Millisecond)
		})
	}
}

func TestLink_AddressesInTurn(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		k := startLink(t, func(_ *network, _ *Config, cfg *LinkConfig) {
			cfg.Addresses = func() []string { return []string{"1.0.0.77:9000", "no address", "1.0.0.2:9000"} }
		})
		defer k.stop()
		k.waitFor(Up, 7*time.Second) // the first address takes the whole dial timeout
		if s := k.link.Status(); s.Address != "1.0.0.2:9000" {
			t.Errorf("status %+v", s)
		}
		k.link.mu.Lock()
		c := k.link.conn
		k.link.mu.Unlock()
		c.Close(nil)
		synctest.Wait()
		k.waitFor(Up, time.Second) // the address that worked last is tried first
	})
}

// A server that stopped responding is tried last, so that its timeout does not delay the connection to another one.
func TestLink_SilentServerIsTriedLast(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		second := ""
		k := startLink(t, func(sim *network, server *Config, cfg *LinkConfig) {
			_, second = sim.add(*server)
			cfg.Addresses = func() []string { return []string{second, "1.0.0.3:9000"} }
		})
		defer k.stop()
		k.waitFor(Up, time.Second)
		if s := k.link.Status(); s.Address != second {
			t.Fatalf("status %+v", s)
		}
		k.router.set(func(r *router) { r.dead = second })
		k.waitFor(Connecting, 13*time.Second)
		k.waitFor(Up, time.Second)
		if s := k.link.Status(); s.Address != "1.0.0.3:9000" {
			t.Errorf("status %+v", s)
		}
	})
}

// receive opens a stream and receives until it ends, as an import stream does.
func receive(ctx context.Context, c *Conn) error {
	s, err := c.Open(ctx, ClassConfig)
	if err != nil {
		return err
	}
	if err := s.Send(ctx, Message{}); err != nil {
		return err
	}
	for {
		if _, err := s.Recv(ctx); err != nil {
			return err
		}
	}
}

// Steady traffic from a distant peer soon gets the connections that it needs, and keeps them for a while.
func TestLink_ExtraForSteadyTraffic(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const far = 300 * time.Millisecond // the round trip takes 170 ms: 20 ms at the near end and far/2 at the other
		begin := make(chan struct{})
		serve := func(ctx context.Context, c *Conn) error {
			s, err := c.Accept(ctx)
			if err != nil || c.Extra() {
				return err
			}
			<-begin
			for body := noise(1000); ctx.Err() == nil; time.Sleep(time.Second / 300) {
				if err := s.Send(ctx, Message{Body: body}); err != nil {
					return err
				}
			}
			return nil
		}
		k := startLink(t, func(sim *network, server *Config, cfg *LinkConfig) {
			sim.rtt = far
			server.Accept = serve
			cfg.Handler = receive
			cfg.Extra = func(ctx context.Context, _ *Conn) error { <-ctx.Done(); return nil }
		})
		defer k.stop()
		k.waitFor(Up, 5*time.Second)
		time.Sleep(5 * time.Second)
		if n := k.link.Status().Stats.Connections; n != minFarConnections {
			t.Errorf("%d connections before anything comes", n)
		}
		close(begin)
		began := time.Now()
		wait.Until(10*time.Second-time.Since(began), 10*time.Millisecond, func() bool { return k.link.Status().Stats.Connections >= 3 })
		if took := time.Since(began); took > 900*time.Millisecond {
			t.Errorf("three connections after %v", took)
		}
		time.Sleep(scaleHold / 2)
		if n := k.link.Status().Stats.Connections; n < 3 {
			t.Errorf("%d connections while the stream goes on", n)
		}
	})
}

func TestLink_StopWhileDialing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		k := startLink(t, func(sim *network, _ *Config, _ *LinkConfig) { sim.router.black = true })
		time.Sleep(time.Second)
		began := time.Now()
		if k.stop(); time.Since(began) > time.Second {
			t.Errorf("stopping took %v", time.Since(began))
		}
	})
}
