package acme

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/acmespec"
	"supercluster/secrets/envelope"
	"supercluster/test/testutil/memregion"
	"supercluster/test/testutil/testacme"
	"supercluster/test/testutil/wait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m, testacme.Leak()) }

const patience = 30 * time.Second

var (
	home = registry.NamespaceOf("", "")
	edge = registry.GatewayKey{NamespaceKey: home, Name: "edge"}
)

// rig is a region in memory with a CA, and an HTTP server in place of the proxy of a gateway.
type rig struct {
	*testing.T
	*memregion.Region
	ca    *testacme.CA
	write registry.Write
	// absent and behind describe the proxy, and asked counts the questions about it.
	absent, behind atomic.Bool
	asked          atomic.Int64
	stop           func()
}

// together runs subtests concurrently. They mostly wait, so the limit of t.Parallel would only cost time.
func together[C any](t *testing.T, cases map[string]C, run func(*rig, C)) {
	t.Parallel()
	var running sync.WaitGroup
	for name, c := range cases {
		running.Go(func() { t.Run(name, func(t *testing.T) { run(newRig(t), c) }) })
	}
	running.Wait()
}

func newRig(t *testing.T) *rig {
	r := &rig{T: t, Region: memregion.NewWith(t, memregion.Config{Level: record.FeatureLevel}), stop: func() {}}
	key, err := envelope.Parse(envelope.NewKey(randomID))
	r.must(err)
	r.write = registry.Write{Secrets: key, NewID: randomID}
	op, _, err := registry.CreateTenantOp(&pb.Tenant{Name: "guest"}, [16]byte{2}, r.write)
	r.Must(op, err)
	r.gateway()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		host, _, _ := strings.Cut(req.Host, ":")
		for _, c := range registry.ChallengesFor(r.View(), edge)[host] {
			if acmespec.Path(c) == req.URL.Path && !r.behind.Load() {
				_, _ = io.WriteString(w, acmespec.Response(c))
				return
			}
		}
		http.NotFound(w, req)
	}))
	t.Cleanup(proxy.Close)
	r.ca = testacme.Start(t, proxy.Listener.Addr().(*net.TCPAddr).Port, strings.Contains(t.Name(), "external_account"))
	t.Cleanup(func() { r.stop() })
	return r
}

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rig) Proxies(context.Context, registry.GatewayKey) (connected, current int, err error) {
	switch r.asked.Add(1); {
	case r.absent.Load():
		return 0, 0, nil
	case r.behind.Load():
		return 1, 0, nil
	}
	return 1, 1, nil
}

func (r *rig) Commit(ctx context.Context, op record.Op) (bool, error) {
	res, err := r.Propose(ctx, op)
	return err == nil && res.Txn.Succeeded, err
}

func (r *rig) try(resource *pb.Resource) error {
	for {
		op, _, err := registry.PutResourceOp(r.View(), resource, registry.Condition{}, r.write)
		if err != nil {
			return err
		}
		if done, err := r.Commit(r.Context(), op); done || err != nil {
			return err
		}
	}
}

func (r *rig) gateway(serves ...*pb.ServedHosts) {
	r.must(r.try(registry.ResourceOf(record.KindGateway, &pb.Gateway{
		Name: edge.Name, Proxies: []string{"*"}, Listeners: []*pb.GatewayListener{{Name: "http", Port: 80}}, Serves: serves,
	})))
}

// document returns a certificate for NAME.example from the test's CA.
func (r *rig) document(name string) *pb.TLSCertificate {
	return &pb.TLSCertificate{Name: name, Acme: &pb.ACME{Hosts: []string{name + ".example"}, AcceptTerms: true, Directory: r.ca.URL, Ca: r.ca.PEM}}
}

func (r *rig) apply(m *pb.TLSCertificate) *pb.TLSCertificate {
	r.Helper()
	r.must(r.try(registry.ResourceOf(record.KindCertificate, m)))
	return r.stored(m)
}

func (r *rig) stored(m *pb.TLSCertificate) *pb.TLSCertificate {
	c, _ := r.View().Certificate(registry.NamespaceOf(m.GetTenant(), ""), m.GetName())
	return c.Message
}

// lead replaces the leader with one that has only the records.
func (r *rig) lead() {
	r.stop()
	ctx, cancel := context.WithCancel(r.Context())
	var running sync.WaitGroup
	runner := New(Config{Region: r, Key: r.write.Secrets, Log: slog.New(slog.NewTextHandler(r.Output(), nil))})
	running.Go(func() { runner.Lead(ctx) })
	r.stop = func() { cancel(); running.Wait() }
}

func (r *rig) await(m *pb.TLSCertificate, holds func(*pb.TLSCertificate) bool) (found *pb.TLSCertificate) {
	r.Helper()
	if !wait.WithBackoff(patience, func() bool { found = r.stored(m); return holds(found) }) {
		r.Fatalf("the status is still %v", found.GetStatus())
	}
	return found
}

// issued waits for another chain than that of m.
func (r *rig) issued(m *pb.TLSCertificate) *pb.TLSCertificate {
	r.Helper()
	return r.await(m, func(now *pb.TLSCertificate) bool { return now.GetChain() != m.GetChain() })
}

func (r *rig) issue(m *pb.TLSCertificate) *pb.TLSCertificate {
	r.Helper()
	m = r.apply(m)
	r.lead()
	return r.issued(m)
}

func (r *rig) reports(m *pb.TLSCertificate, text string) *pb.TLSCertificate {
	r.Helper()
	return r.await(m, func(now *pb.TLSCertificate) bool { return strings.Contains(now.GetStatus().GetLastError(), text) })
}

func (r *rig) reaches(endpoint string) {
	r.Helper()
	wait.For(r, patience, "a request for "+endpoint, func() bool { return r.ca.Requests(endpoint) > 0 })
}

func (r *rig) requested(endpoint string, want int) {
	r.Helper()
	if got := r.ca.Requests(endpoint); got != want {
		r.Errorf("the CA has received %d requests for %s, want %d", got, endpoint, want)
	}
}
