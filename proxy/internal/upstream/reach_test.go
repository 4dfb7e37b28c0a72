package upstream

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"supercluster/registry/plan"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/wait"
	"supercluster/xds/ir"
)

// refusing returns endpoints at which nothing listens.
func refusing(t *testing.T, n int) (all []plan.Endpoint) {
	for range n {
		l := listen(t)
		defer func() { _ = l.Close() }()
		all = append(all, at(l)...)
	}
	return all
}

func connects(t *testing.T, e *Endpoint) bool {
	conn, err := e.Dial(t.Context(), nil)
	if err != nil {
		e.Failed(err)
		return false
	}
	return conn.Close() == nil
}

func shareOf(c *Cluster, e *Endpoint, picks int) (n int) {
	times(picks, func() {
		if c.Pick(nil) == e {
			n++
		}
	})
	return n
}

func TestDown_ThreeAttemptsFindTheLastEndpoint(t *testing.T) {
	for _, name := range []string{"ROUND_ROBIN", "LEAST_REQUEST", "RANDOM", "RING_HASH", "MAGLEV"} {
		c := start(t).put(ir.Cluster{}, policy(name), append(serve(listen(t), echo), refusing(t, 20)...))
		times(30, func() {
			choice := &Choice{Reselect: 5}
			for range 2 {
				e := c.Pick(choice)
				if connects(t, e) {
					return
				}
				choice.Tried = append(choice.Tried, e)
			}
			c.Scout(t.Context(), choice)
			equal(t, name+": the last attempt connects", connects(t, c.Pick(choice)), true)
		})
	}
}

func TestDown_EndsOnlyWithAConnection(t *testing.T) {
	for _, backups := range []bool{false, true} {
		f := start(t)
		c := f.put(ir.Cluster{Backups: backups}, "", append(refusing(t, 1), serve(listen(t), echo)...))
		dead := c.endpoints[0]
		times(5, func() { connects(t, dead) })
		c.mu.Lock()
		dead.outlier.ejectedAt -= time.Hour
		c.mu.Unlock()
		c.sweep(t.Context())
		equal(t, "usable after the time of its ejection", dead.Usable(), false)
		equal(t, "its requests", shareOf(c, dead, 10), 0)

		l := must(net.Listen("tcp", dead.address))
		t.Cleanup(func() { _ = l.Close() })
		serve(l, echo)
		wait.For(t, patience, "its return", func() bool { return shareOf(c, dead, 10) == 5 })
	}
}

func TestDown_LeavesPoliciesAndTheLastEndpointsAlone(t *testing.T) {
	for resilience, want := range map[string]int{
		"": 0, `"breaker": {"failures": 3}`: 5, `"outliers": {"failures": 3}`: 5, `"outliers": {"ignoreResponses": true}`: 5,
	} {
		c := start(t).put(ir.Cluster{}, resilience, refusing(t, 2))
		connects(t, c.endpoints[0])
		equal(t, "requests after one failure with "+resilience, shareOf(c, c.endpoints[0], 10), want)
		connects(t, c.endpoints[1])
		equal(t, "requests if both are down with "+resilience, shareOf(c, c.endpoints[0], 10), 5)
	}
}

func TestStall(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := start(t).put(ir.Cluster{}, "", undialed(1000, 2))
		hung, other := c.endpoints[0], c.endpoints[1]
		hung.Begin()
		hung.Responded(http.StatusSwitchingProtocols, false)
		hung.Abandoned(time.Millisecond)
		pass(time.Minute)
		equal(t, "requests beside a quiet stream", shareOf(c, hung, 10), 5)

		hung.Begin()
		pass(stallTime + stallInterval)
		equal(t, "requests while one waits", shareOf(c, hung, 10), 0)
		equal(t, "early state", c.backends()[0].State, Healthy)
		times(3, other.Begin)
		other.Responded(http.StatusOK, false)
		equal(t, "requests if the other has more", shareOf(c, hung, 100) > 0, true)
		times(3, func() { other.End(false) })
		pass(reportTime)
		equal(t, "state", c.backends()[0].State, Stalled)
		equal(t, "trials", shareOf(c, hung, 10), 1)

		hung.Abandoned(time.Minute)
		hung.End(true)
		pass(stallInterval)
		equal(t, "requests after the client has left", shareOf(c, hung, 10), 0)
		hung.Responded(http.StatusOK, false)
		equal(t, "requests after a response", shareOf(c, hung, 10), 5)
		equal(t, "last state", c.backends()[0].State, Healthy)
	})
}

func TestBackends_ListTheFailingAddressOfAName(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := start(t)
		f.lookup = func(context.Context, dnsConfig, string) ([]netip.Addr, error) {
			return []netip.Addr{netip.MustParseAddr("127.0.0.2"), netip.MustParseAddr("127.0.0.3"), netip.IPv6Loopback()}, nil
		}
		ep := named("web.test")
		ep.Failing = "127.0.0.3,::1"
		c := f.put(ir.Cluster{Resolved: planOf([]plan.Endpoint{ep})}, "")
		synctest.Wait()
		var got []string
		for _, b := range c.backends() {
			got = append(got, b.Address+" "+b.State)
		}
		if want := []string{"127.0.0.2:80 healthy", "127.0.0.3:80 failing"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		f.Remove("web")
	})
}
