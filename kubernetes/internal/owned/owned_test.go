package owned

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protojson"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fixture is an owner with its own namespace in a real region.
type fixture struct {
	*Set
	t     *testing.T
	conn  grpc.ClientConnInterface
	user  pb.ResourceServiceClient
	peer  grpc.ClientConnInterface
	clock time.Time
	// before runs before each call, and can make it fail.
	before func(request any) error

	mu     sync.Mutex
	writes []string
}

func newFixture(t *testing.T, conn, peer grpc.ClientConnInterface, owner, namespace string) *fixture {
	f := &fixture{t: t, conn: conn, peer: peer, user: pb.NewResourceServiceClient(conn), clock: time.Now()}
	f.Set = New(Config{
		Conn: f, Owner: owner, Tenant: "default", Namespace: namespace, Now: func() time.Time { return f.clock },
		Kinds: append(registry.TrafficKinds(), record.KindRoute, record.KindGateway, record.KindCertificate, record.KindConfig),
	})
	return f
}

// Invoke replaces the Set's deadlines, which a stalled machine could miss.
func (f *fixture) Invoke(_ context.Context, method string, request, reply any, opts ...grpc.CallOption) error {
	if f.before != nil {
		if err := f.before(request); err != nil {
			return err
		}
	}
	if w, ok := request.(interface{ GetOptions() *pb.WriteOptions }); ok && w.GetOptions() != nil {
		f.mu.Lock()
		f.writes = append(f.writes, describe(method, request))
		f.mu.Unlock()
	}
	ctx, cancel := context.WithTimeout(f.t.Context(), time.Minute)
	defer cancel()
	return f.conn.Invoke(ctx, method, request, reply, opts...)
}

func describe(method string, request any) string {
	switch r := request.(type) {
	case *pb.PutResourceRequest:
		ref, _ := registry.ResourceRef(r.GetResource())
		return "put " + ref.Name
	case *pb.DeleteResourceRequest:
		return "delete " + r.GetName()
	case *pb.ApplyResourcesRequest:
		return fmt.Sprint("apply ", len(r.GetDocuments()))
	}
	return path.Base(method)
}

func (f *fixture) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	return f.conn.NewStream(ctx, desc, method, opts...)
}

func (f *fixture) must(_ any, err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) restart() { f.Set = New(f.config) }

func (f *fixture) document(kind, name, fields string) Document {
	f.t.Helper()
	r := &pb.Resource{}
	f.must(nil, protojson.Unmarshal(fmt.Appendf(nil, `{%q: {"tenant": "default", "namespace": %q, "name": %q, %s}}`, kind, f.config.Namespace, name, fields), r))
	return Document{Resource: r}
}

func (f *fixture) route(name, service string) Document {
	return f.document("route", name, fmt.Sprintf(`"hosts": ["%s.example"], "service": %q`, name, service))
}

func (f *fixture) policy(name, route, more string) Document {
	return f.document("fault", name, fmt.Sprintf(`"target": {"kind": "TARGET_KIND_ROUTE", "name": %q}, "until": "2100-01-01T00:00:00Z", %s`, route, more))
}

// sync checks the states of the documents, and the writes unless those are "any".
func (f *fixture) sync(states, writes string, documents ...Document) Report {
	f.t.Helper()
	f.writes = nil
	report, err := f.Sync(f.t.Context(), documents)
	f.must(nil, err)
	var got []string
	for _, r := range report.Results {
		got = append(got, string(r.State))
	}
	if made := strings.Join(f.writes, ", "); strings.Join(slices.Compact(got), " ") != states || writes != "any" && made != writes {
		f.t.Fatalf("results %+v with writes %q, want %s with %q", report.Results, made, states, writes)
	}
	return report
}

// settled checks that nothing is written now, after the next refresh, or after a restart.
func (f *fixture) settled(states string, documents ...Document) {
	f.t.Helper()
	f.sync(states, "", documents...)
	f.clock = f.clock.Add(Interval)
	f.sync(states, "", documents...)
	f.restart()
	f.sync(states, "", documents...)
}

func (f *fixture) put(d Document) {
	f.t.Helper()
	f.must(f.user.PutResource(f.t.Context(), &pb.PutResourceRequest{Resource: d.Resource}))
}

func (f *fixture) remove(kind, name string) {
	f.t.Helper()
	f.must(f.user.DeleteResource(f.t.Context(), &pb.DeleteResourceRequest{Kind: kind, Namespace: f.config.Namespace, Name: name}))
}

func (f *fixture) stored(kind, name string) *pb.Resource {
	f.t.Helper()
	response, err := f.user.GetResource(f.t.Context(), &pb.GetResourceRequest{Kind: kind, Namespace: f.config.Namespace, Name: name})
	f.must(nil, ignore(fault.NotFound, err))
	return response.GetResource()
}

func (f *fixture) expectService(route, want string) {
	f.t.Helper()
	if got := f.stored("route", route).GetRoute().GetService(); got != want {
		f.t.Fatalf("route %s leads to %q, want %q", route, got, want)
	}
}

func TestSync(t *testing.T) {
	var conns [2]*client.Client
	offset, err := procs.FreeDevOffset(len(conns))
	if err != nil {
		t.Fatal(err)
	}
	dev, err := procs.GroupFor(t).Start("dev", need.Server(t), "dev", "--regions=2", fmt.Sprint("--port-offset=", offset))
	if err != nil {
		t.Fatal(err)
	}
	wait.For(t, 2*time.Minute, "the regions", func() bool { return strings.Contains(dev.Output(), "ready in") })
	for i := range conns {
		if conns[i], err = client.New(client.Config{Servers: []string{fmt.Sprint("127.0.0.1:", 8502+offset+10*i)}}); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conns[i].Close() })
	}
	for name, test := range map[string]func(*fixture){
		"lifecycle": testLifecycle, "ownership": testOwnership, "races": testRaces, "transaction": testTransaction, "rejection": testRejection,
		"failures": testFailures, "certificates": testCertificates, "rollout": testRollout, "federation": testFederation, "many": testMany,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newFixture(t, conns[0], conns[1], "dc1/test", name))
		})
	}
}

func testLifecycle(f *fixture) {
	gateway := f.document("gateway", "g", `"proxies": ["*"], "listeners": [{"name": "http", "port": 8080}]`)
	all := []Document{f.document("config", "c", `"value": "eA=="`), f.policy("p", "r", `"status": 503`), gateway, f.route("r", "one")}
	f.sync("Written", "put c, put p, put g, put r", all...)
	f.settled("Written", all...)
	all[3] = f.route("r", "two")
	f.sync("Written", "put r", all...)

	f.put(f.route("r", "edited"))
	f.remove("fault", "p")
	f.restart()
	f.sync("Written", "any", all...)
	f.expectService("r", "two")
	f.settled("Written", all...)

	f.put(f.route("r", "edited"))
	f.restart()
	if report := f.sync("", "delete r, delete g, delete c, delete p"); !report.Empty {
		f.t.Errorf("report %+v", report)
	}
}

func testOwnership(f *fixture) {
	f.sync("Written", "any", f.route("recreated", "one"))
	f.remove("route", "recreated")
	f.put(f.route("recreated", "user"))
	f.put(f.route("users", "one"))
	f.put(f.route("users", "user"))
	f.sync("NotOurs Written", "any", f.route("recreated", "two"), f.route("new", "two")) // it has not noticed yet
	f.restart()
	f.settled("NotOurs Written", f.route("recreated", "two"), f.route("users", "user"), f.route("new", "two"))
	other := newFixture(f.t, f.conn, nil, "dc1/test2", f.config.Namespace)
	other.sync("NotOurs", "", f.route("new", "two"))
	other.sync("", "")
	f.sync("", "delete new")
	f.expectService("recreated", "user")

	healed := &pb.WriteOptions{Message: "recovered from a peer [owner dc1/test]"}
	f.must(f.user.PutResource(f.t.Context(), &pb.PutResourceRequest{Resource: f.route("healed", "one").Resource, Options: healed}))
	f.restart()
	f.sync("", "delete healed")
}

// testRaces has a user take names after the Set has read them.
func testRaces(f *fixture) {
	f.sync("Written", "any", f.route("a", "one"), f.route("b", "one"), f.route("c", "one"), f.route("d", "one"))
	for _, name := range []string{"b", "d"} {
		f.remove("route", name)
	}
	for _, name := range []string{"b", "d", "e"} {
		f.put(f.route(name, "user"))
	}
	f.sync("Written NotOurs", "any", f.route("a", "two"), f.route("c", "two"), f.route("b", "two"), f.route("e", "two"))
	for _, name := range []string{"b", "d", "e"} {
		f.expectService(name, "user")
	}
	f.expectService("a", "two")
}

func testTransaction(f *fixture) {
	f.sync("Written", "any", f.policy("old", "a", `"status": 503`), f.route("a", "one"), f.route("gone", "one"))
	all := []Document{f.policy("renamed", "a", `"status": 500`), f.route("a", "two"), f.route("b", "two")}
	f.before = func(request any) error {
		if _, ok := request.(*pb.ApplyResourcesRequest); ok {
			return fault.New(fault.Unavailable, "crash")
		}
		return nil
	}
	f.sync("Unreachable", "any", all...)
	f.expectService("a", "one")
	f.expectService("b", "")
	if f.stored("fault", "old").GetFault().GetTarget().GetName() != "a" {
		f.t.Fatal("the route has lost its policy")
	}
	f.before = nil
	f.restart()
	report := f.sync("Written", "any", all...)
	if r := report.Results; r[0].Revision != r[1].Revision || r[1].Revision != r[2].Revision || f.stored("fault", "old") != nil {
		f.t.Errorf("results %+v", r)
	}
	f.settled("Written", all...)
	all[0] = f.policy("again", "a", `"status": 500`)
	f.sync("Written", "put again, apply 2, delete renamed", all...)
}

func testRejection(f *fixture) {
	valid := f.policy("p", "a", `"status": 503`)
	f.sync("Written", "any", valid, f.policy("q", "z", `"status": 503`), f.route("a", "one"))
	report := f.sync("Rejected Held", "", f.policy("p", "a", `"status": 200`), f.route("a", "two"), f.route("b", "two"))
	if !strings.Contains(report.Results[0].Message, "400") || report.Leftover == nil {
		f.t.Errorf("report %+v", report)
	}
	second := f.policy("second", "a", `"status": 500`)
	f.sync("Written Rejected Held", "any", valid, second, f.route("a", "two"))
	f.sync("Written Rejected Held", "", valid, second, f.route("a", "two"))
	f.expectService("a", "one")
	f.sync("Written", "any", second, f.route("a", "two"))
	f.sync("Written Rejected Held", "put p", second, f.route("a", "two"), valid, f.route("b", "two"))
	second.Keep = true
	f.settled("Kept", second, Document{Resource: f.route("a", "ignored").Resource, Keep: true})

	outside := f.route("x", "one")
	outside.GetRoute().Namespace = "default"
	f.sync("Rejected", "any", outside)
}

func testFailures(f *fixture) {
	all := []Document{f.policy("p", "a", `"status": 503`), f.route("a", "one")}
	f.sync("Written", "any", all...)
	f.before = func(request any) error {
		if _, ok := request.(*pb.CheckResourcesRequest); ok {
			return fault.New(fault.Busy, "too many calls")
		}
		return nil
	}
	f.sync("Unreachable", "", f.policy("p", "a", `"status": 500`), f.route("a", "two"))
	f.restart()
	f.before = func(request any) error {
		if r, ok := request.(*pb.ListResourcesRequest); ok && r.GetKind() == "route" {
			return fault.New(fault.Unavailable, "no leader")
		}
		return nil
	}
	if report, err := f.Sync(f.t.Context(), nil); err == nil {
		f.t.Fatalf("an incomplete list gave %+v", report)
	}
	f.before = func(request any) error {
		if r, ok := request.(*pb.DeleteResourceRequest); ok && r.GetKind() == "route" {
			return fault.New(fault.Unavailable, "the home is down")
		}
		return nil
	}
	if report := f.sync("", ""); report.Leftover == nil || report.Empty || report.Next > retryInterval {
		f.t.Errorf("report %+v", report)
	}
	f.before = nil
	f.sync("", "delete a, delete p")
}

func (f *fixture) certificate() Document {
	public, private, err := ed25519.GenerateKey(nil)
	f.must(nil, err)
	template := &x509.Certificate{DNSNames: []string{"shop.example"}, NotAfter: time.Now().Add(time.Hour)}
	chain, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	f.must(nil, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	f.must(nil, err)
	return f.document("certificate", "tls", fmt.Sprintf(`"chain": %q, "key": %q`,
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: chain}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
}

func testCertificates(f *fixture) {
	for range 2 {
		d := f.certificate()
		f.sync("Written", "put tls", d)
		f.settled("Written", d)
	}
	// No gateway serves the host, so the region places no order.
	acme := f.document("certificate", "acme", `"acme": {"hosts": ["shop.example"], "accept_terms": true, "directory": "https://127.0.0.1:1/",
		"external_account": {"key_id": "k", "secret": "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY"}}`)
	for _, version := range []string{"1", "2"} {
		acme.Secrets = version
		wait.For(f.t, time.Minute, "the write", func() bool { // the region also writes the status
			f.clock = f.clock.Add(Interval)
			report, err := f.Sync(f.t.Context(), []Document{acme})
			return err == nil && report.Changed && report.Results[0].State == Written
		})
		f.settled("Written", acme)
	}
	for range maxMarkAge {
		f.put(acme)
	}
	f.restart()
	if !f.sync("Written", "any", acme).Changed {
		f.t.Error("the mark was not renewed")
	}
}

func testRollout(f *fixture) {
	staged := f.policy("p", "a", `"status": 503, "rollout": {}`)
	f.sync("RollingOut", "put p", staged)
	f.settled("RollingOut", staged)
	newFixture(f.t, f.conn, nil, "other", f.config.Namespace).sync("NotOurs", "", f.policy("p", "a", `"status": 500`))
	control := func(action pb.RolloutAction) {
		f.must(f.rollouts.ControlRollout(f.t.Context(), &pb.ControlRolloutRequest{Kind: "fault", Namespace: f.config.Namespace, Name: "p", Action: action}))
		f.clock = f.clock.Add(retryInterval)
	}
	control(pb.RolloutAction_ROLLOUT_ACTION_PROMOTE)
	f.sync("Written", "put p", staged)
	f.settled("Written", staged)

	next := f.policy("p", "a", `"status": 500, "rollout": {}`)
	f.sync("RollingOut", "put p", f.policy("p", "a", `"status": 502, "rollout": {}`))
	f.clock = f.clock.Add(retryInterval)
	f.sync("RollingOut", "any", next)
	control(pb.RolloutAction_ROLLOUT_ACTION_STOP)
	f.settled("Rejected", next)
	f.sync("Written", "put p", staged)
	f.sync("RollingOut", "put p", f.policy("p", "a", `"status": 501, "rollout": {}`))
	f.sync("RollingOut", "any", f.policy("first", "b", `"status": 500, "rollout": {}`))
	f.sync("", "delete first")
}

func testFederation(home *fixture) {
	t, namespace := home.t, home.config.Namespace
	away := newFixture(t, home.peer, nil, "dc2/test", namespace)
	for _, f := range []*fixture{home, away} {
		f.put(Document{Resource: registry.ResourceOf(record.KindNamespace, &pb.Namespace{Name: namespace})})
		f.put(Document{Resource: registry.ResourceOf(record.KindPlacement, &pb.Placement{Namespace: namespace, Home: "dc1"})})
	}
	ours := []Document{away.policy("p", "away", `"status": 503`), away.route("away", "one")}
	wait.For(t, time.Minute, "the forwarded writes", func() bool {
		away.clock = away.clock.Add(Interval)
		report, err := away.Sync(t.Context(), ours)
		return err == nil && report.Results[1].State == Written
	})
	home.sync("Written NotOurs", "put home", home.route("home", "one"), home.route("away", "two"))
	away.sync("Written NotOurs", "any", append(ours, away.route("home", "two"))...)
	ours = []Document{away.policy("p", "away", `"status": 500`), away.route("away", "two")}
	away.sync("Written", "apply 2", ours...)
	// The fixture's clock skips the interval in which the local copy catches up.
	wait.For(t, time.Minute, "the copy", func() bool { return away.stored("route", "away").GetRoute().GetService() == "two" })
	away.settled("Written", ours...)

	home.put(home.route("away", "edited"))
	wait.For(t, time.Minute, "the import", func() bool { return away.stored("route", "away").GetRoute().GetService() == "edited" })
	away.restart()
	away.sync("Written", "put away", ours...)
	away.sync("", "delete away, delete p")
	home.expectService("home", "one")
}

func testMany(f *fixture) {
	for _, service := range []string{"one", "two"} {
		var all []Document
		for i := range 1000 {
			all = append(all, f.route(fmt.Sprint("r", i), service))
		}
		start := time.Now()
		f.sync("Written", "any", all...)
		f.t.Logf("%d writes in %v", len(f.writes), time.Since(start))
		if service == "two" && len(f.writes) > 4 {
			f.t.Errorf("%d writes for one change", len(f.writes))
		}
		f.settled("Written", all...)
		all[7] = f.route("r7", "seven")
		f.sync("Written", "put r7", all...)
	}
}
