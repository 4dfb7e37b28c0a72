package link

import (
	"context"
	"net"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/bubble"
)

// hostAt returns a resolver that returns the same addresses for each host name.
func hostAt(ips ...string) func(context.Context, string) ([]net.IPAddr, error) {
	return func(context.Context, string) ([]net.IPAddr, error) {
		all := make([]net.IPAddr, len(ips))
		for i, ip := range ips {
			all[i].IP = net.ParseIP(ip)
		}
		return all, nil
	}
}

// The first address of a host belongs to a server that does not answer.
func TestDial_SilentAddressFirst(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		sim := newNetwork(t, 40*time.Millisecond)
		cfg := sim.config(west, time.Hour)
		cfg.lookup = hostAt("1.0.0.9", "1.0.0.2", "1.0.0.8")
		from, _ := sim.add(cfg)
		sim.add(sim.config(east, time.Hour))
		defer sim.run()()
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second) // the timeout of a link
		defer cancel()
		c, err := from.Dial(ctx, east, "servers.east:9000")
		if err != nil {
			t.Fatal(err)
		}
		if at := c.Peer().Address.String(); at != "1.0.0.2:9000" {
			t.Errorf("connected to %s", at)
		}
		c.Close(nil)
		// A refusal is reported rather than the timeouts before and after it.
		if _, err := from.Dial(within(t, 7*time.Second), north, "servers.north:9000"); !permanent(err) {
			t.Errorf("another region answers at the second address: %v", err)
		}
	})
}

// The first address of a host is IPv6, which an IPv4 socket cannot reach.
func TestDial_OtherFamilyFirst(t *testing.T) {
	sim := newNetwork(t, 0)
	add := func(cfg Config) *Endpoint {
		socket, err := net.ListenPacket("udp4", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		e, err := New(cfg, socket)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(runEndpoint(t, e))
		return e
	}
	to := add(sim.config(east, time.Hour))
	cfg := sim.config(west, time.Hour)
	cfg.lookup = hostAt("::1", "127.0.0.1")
	_, port, _ := net.SplitHostPort(to.Addr().String())
	c, err := add(cfg).Dial(within(t, 5*time.Second), east, net.JoinHostPort("servers.east", port))
	if err != nil {
		t.Fatalf("%v, kind %v", err, fault.KindOf(err))
	}
	c.Close(nil)
}
