package upstream

import (
	"context"
	"net"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/plan"
	"supercluster/test/testutil/bubble"
	"supercluster/xds/ir"
)

func TestDNS_AvoidsFailingAddresses(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := start(t)
		f.lookup = func(context.Context, dnsConfig, string) ([]netip.Addr, error) {
			return []netip.Addr{netip.MustParseAddr("127.0.0.3"), netip.IPv6Loopback(), netip.MustParseAddr("127.0.0.2")}, nil
		}
		for failing, want := range map[string]string{
			"":                        "127.0.0.2:80 127.0.0.3:80",
			"127.0.0.2":               "127.0.0.3:80",
			"127.0.0.2,127.0.0.3":     "[::1]:80",
			"127.0.0.2,127.0.0.3,::1": "127.0.0.2:80 127.0.0.3:80",
		} {
			ep := named("web.test")
			ep.Failing = failing
			c := f.put(ir.Cluster{Resolved: planOf([]plan.Endpoint{ep})}, "")
			synctest.Wait()
			var got []string
			for _, e := range c.endpoints {
				got = append(got, e.Address())
			}
			equal(t, "endpoints without "+failing, strings.Join(got, " "), want)
		}
		f.Remove("web")
	})
}

func TestDNS_FallsBackToIPv6(t *testing.T) {
	l, err := net.Listen("tcp6", "[::1]:0")
	if err != nil {
		t.Skip("SKIP: this machine has no IPv6")
	}
	defer func() { _ = l.Close() }()
	m := member{port: l.Addr().(*net.TCPAddr).AddrPort().Port()}
	chosen, fallback := m.choose([]netip.Addr{netip.MustParseAddr("127.0.0.1"), netip.IPv6Loopback()})
	to := target{network: "tcp", address: netip.AddrPortFrom(chosen[0], m.port).String(), fallback: fallback, transport: &transport{}}
	conn, err := start(t).put(ir.Cluster{}, "").dial(t.Context(), &to, nil)
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.Conn.Close()
}

func TestDNS_SavedAddressesOutlastARestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		dir, m := t.TempDir(), ir.Cluster{Resolved: planOf([]plan.Endpoint{named("web.test")})}
		for _, run := range []struct{ answer, want string }{
			{"127.0.0.2", "127.0.0.2:80"}, {"", "127.0.0.2:80"}, {"127.0.0.3", "127.0.0.3:80"}, {"", "127.0.0.3:80"},
		} {
			f := start(t)
			f.RememberAddresses(dir)
			f.lookup = func(ctx context.Context, _ dnsConfig, _ string) ([]netip.Addr, error) {
				if run.answer == "" {
					<-ctx.Done()
					return nil, ctx.Err()
				}
				return []netip.Addr{netip.MustParseAddr(run.answer)}, nil
			}
			c := f.put(m, "")
			time.Sleep(savedPatience + 2*stallInterval)
			equal(t, "warm", f.Warm("web"), true)
			equal(t, "endpoint", c.Pick(nil).Address(), run.want)
			f.Remove("web")
		}
	})
}

func TestCluster_ReplacedEndpointsKeepTLS(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f, secure := start(t), ir.Cluster{TLS: &pb.BackendTLS{InsecureSkipVerify: true}}
		hasTLS := func(c *Cluster) bool { return c.Pick(nil).pool.Load().target.transport.tls != nil }
		f.put(secure, "", undialed(1000, 1))
		equal(t, "TLS before the assignment", hasTLS(f.put(ir.Cluster{}, "")), true)
		equal(t, "TLS after the assignment", hasTLS(f.put(ir.Cluster{}, "", undialed(2000, 1))), false)
		equal(t, "TLS once it is configured", hasTLS(f.put(secure, "")), true)
		c := f.put(ir.Cluster{}, "")
		time.Sleep(2 * formerTLSTime)
		equal(t, "TLS if no assignment follows", hasTLS(c), false)
	})
}
