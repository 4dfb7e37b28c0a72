//go:build integration

package link

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/test/testutil/bubble"
)

// A backlog on a lossy path is fetched over extra connections, which are closed afterwards.
func TestLink_Extra(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var extras atomic.Int64
		serve := func(ctx context.Context, c *Conn) error {
			if c.Extra() {
				extras.Add(1)
			}
			s, err := c.Accept(ctx)
			if err != nil {
				return err
			}
			body := noise(64 << 10)
			for {
				if err := s.Send(ctx, Message{Body: body}); err != nil {
					return err
				}
			}
		}
		k := startLink(t, func(sim *network, server *Config, cfg *LinkConfig) {
			sim.router.every = 100 // regular losses: random ones even out over minutes, but a link decides every 2 s
			server.Accept = serve
			cfg.Handler, cfg.Extra = receive, receive
		})
		defer k.stop()
		k.waitFor(Up, 5*time.Second)
		time.Sleep(5 * time.Second)
		if n := k.link.Status().Stats.Connections; n != 1 {
			t.Errorf("%d connections without a backlog", n)
		}
		const long = 20 * time.Second
		moved := func() uint64 {
			before := k.link.Status().Stats.PayloadIn
			time.Sleep(long)
			return k.link.Status().Stats.PayloadIn - before
		}
		alone := moved()
		k.link.Backlog(true)
		time.Sleep(14 * time.Second)
		n := k.link.Status().Stats.Connections
		many := moved()
		t.Logf("1 %% loss, RTT 40 ms: %d bytes in %v over one connection, %d over %d", alone, long, many, n)
		if n < 3 || n > maxConnections || int(extras.Load()) < n-1 || many < alone*2 {
			t.Errorf("%d connections, %d extra accepted, %d and %d bytes", n, extras.Load(), alone, many)
		}
		k.link.Backlog(false)
		time.Sleep(3 * time.Second)
		if n := k.link.Status().Stats.Connections; n != 1 {
			t.Errorf("%d connections after the backlog", n)
		}
	})
}
