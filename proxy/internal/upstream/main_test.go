package upstream

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	"go.uber.org/goleak"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/certs"
	"supercluster/proxy/internal/stats"
	"supercluster/registry/plan"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const patience = 10 * time.Second

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func ok(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T comparable](t testing.TB, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

// pass advances the clock of a synctest bubble.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// fixture is a running set whose cluster "web" gets the messages that the server generates.
type fixture struct {
	*Set
	t testing.TB
}

func start(t testing.TB) fixture {
	s := NewSet(certs.NewStore(), stats.New(0), slog.New(slog.DiscardHandler))
	s.lookup = func(context.Context, dnsConfig, string) ([]netip.Addr, error) { return nil, errors.New("no DNS") }
	ended := make(chan error)
	go func() { ended <- s.Run(t.Context()) }()
	t.Cleanup(func() { ok(t, <-ended) })
	return fixture{s, t}
}

func decode[M proto.Message](r *resources.Resource, m M) M {
	return must(m, proto.Unmarshal(r.Message, m))
}

// clusterOf takes the fields of a resilience policy as JSON.
func clusterOf(c ir.Cluster, resilience string) *clusterv3.Cluster {
	p := &pb.Resilience{}
	c.Name, c.Service.Name, c.Policies.Resilience = "web", "web", must(p, protojson.Unmarshal([]byte("{"+resilience+"}"), p))
	return decode(must(resources.EnvoyCluster(c)), &clusterv3.Cluster{})
}

func policy(name string) string { return `"balance": {"policy": "BALANCE_POLICY_` + name + `"}` }

// planOf makes a locality of adjacent endpoints with the same zone.
func planOf(tiers ...[]plan.Endpoint) *ir.Endpoints {
	e := &ir.Endpoints{Name: "web", Checked: true}
	for p, all := range tiers {
		var ls []plan.Locality
		for n, one := range all {
			if n == 0 || one.Zone != all[n-1].Zone {
				ls = append(ls, plan.Locality{Region: "r" + strconv.Itoa(p), Zone: one.Zone})
			}
			ls[len(ls)-1].Endpoints = append(ls[len(ls)-1].Endpoints, one)
		}
		e.Tiers = append(e.Tiers, plan.Tier{Localities: ls})
	}
	return e
}

func assignmentOf(tiers ...[]plan.Endpoint) *endpointv3.ClusterLoadAssignment {
	return decode(must(resources.EnvoyEndpoints(planOf(tiers...))), &endpointv3.ClusterLoadAssignment{})
}

func (f fixture) put(c ir.Cluster, resilience string, tiers ...[]plan.Endpoint) *Cluster {
	f.t.Helper()
	ok(f.t, f.Put(clusterOf(c, resilience)))
	if len(tiers) > 0 {
		ok(f.t, f.PutEndpoints(assignmentOf(tiers...)))
	}
	return f.Get("web")
}

// undialed returns endpoints for tests that make no connections.
func undialed(port, n int) (all []plan.Endpoint) {
	for i := range n {
		all = append(all, plan.Endpoint{Addr: netip.MustParseAddrPort("127.0.0.1:" + strconv.Itoa(port+i)), Weight: 100})
	}
	return all
}

func at(l net.Listener) []plan.Endpoint {
	if l.Addr().Network() == "unix" {
		return []plan.Endpoint{{Socket: l.Addr().String()}}
	}
	return []plan.Endpoint{{Addr: netip.MustParseAddrPort(l.Addr().String())}}
}

func listen(t testing.TB) net.Listener {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// serve handles each connection of l. goleak notices those that the set leaves open.
func serve(l net.Listener, handle func(net.Conn)) []plan.Endpoint {
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go func() {
				handle(c)
				_ = c.Close()
			}()
		}
	}()
	return at(l)
}

func echo(c net.Conn) { _, _ = io.Copy(struct{ io.Writer }{c}, c) }

func ping(c net.Conn) error {
	_, err := c.Write([]byte("x"))
	if err == nil {
		_, err = c.Read(make([]byte, 1))
	}
	return err
}

// serveHTTP serves HTTP/1 and HTTP/2, the latter with at most two streams.
func serveHTTP(t testing.TB, h http.HandlerFunc) []plan.Endpoint {
	s := &http.Server{Handler: h, Protocols: &http.Protocols{}, HTTP2: &http.HTTP2Config{MaxConcurrentStreams: 2}}
	s.Protocols.SetHTTP1(true)
	s.Protocols.SetUnencryptedHTTP2(true)
	l := listen(t)
	go func() { _ = s.Serve(l) }()
	return at(l)
}

func times(n int, f func()) {
	for range n {
		f()
	}
}
