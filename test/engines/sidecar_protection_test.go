package engines

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/intention"
	"supercluster/registry/workload"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
)

// serveTCP starts the service db, whose application is a greeter. It returns the address of the sidecar port.
func (m *meshRig) serveTCP(t *testing.T) string {
	app, _ := greeter(t)
	m.r.Define(t, &pb.Service{Name: "db", Protocol: pb.Protocol_PROTOCOL_TCP})
	return m.serve("db", app).listen
}

// `intention check` reports the result of Policy.Decide.
func TestSidecar_RandomIntentionsDecideConnections(t *testing.T) {
	m, random := newMeshRig(t), rand.New(rand.NewPCG(98, 1))
	address := m.serveTCP(t)
	var callers []*meshCaller
	for _, n := range []workload.Name{
		{},
		rigName("web"), rigName("api"), gatewayName("default"),
		{Tenant: "default", Namespace: "prod", Name: "web"},
		{Tenant: "acme", Namespace: "prod", Name: "web"},
	} {
		callers = append(callers, m.callerAs(t, address, n))
	}
	sources := []string{"*", "web", "web@dc1", "web@dc2", "default/*", "prod/*", "*@dc1", "gateway:edge", "acme/prod/web", "acme/prod/*"}
	outcomes := map[bool]int{}
	for round := range 12 {
		m.ForgetIntentions()
		m.setDefault(pb.IntentionAction(1 + random.IntN(3)))
		m.SetMode("db", pb.MutualTLS(1+random.IntN(2)))
		for n := range 5 {
			m.Intend("i"+strconv.Itoa(n), sources[random.IntN(len(sources))], "db", pb.IntentionAction(1+random.IntN(3)))
		}
		mark := workload.Name{Tenant: "other", Namespace: "marks", Name: "mark" + strconv.Itoa(round)}
		m.Intend("mark", "other/marks/"+mark.Name, "db", intention.Allow)
		wait.For(t, patience, "the last intention", m.callerAs(t, address, mark).greeted)
		policy := intention.For(m.r.View(), m.ca.Trust(), registry.ServiceOf("", "", "db")).ForConnections()
		for _, c := range callers {
			want := policy.Decide(c.id, nil).Allowed
			outcomes[want]++
			if want { // a caller that stalls before its handshake counts as plaintext
				wait.For(t, patience, fmt.Sprintf("round %d allows %q", round, c.id), c.greeted)
			} else if c.greeted() {
				t.Fatalf("round %d does not deny %q: %+v", round, c.id, policy)
			}
		}
	}
	if outcomes[true] < 15 || outcomes[false] < 15 {
		t.Errorf("the decisions were too uniform: %v", outcomes)
	}
}

// storeWithUnknownField stores an intention as a server of a later release could.
func (m *meshRig) storeWithUnknownField(in *pb.Intention) {
	resource := &pb.Resource{Value: &pb.Resource_Intention{Intention: in}}
	op, _, err := registry.PutResourceOp(m.r.View(), resource, registry.Condition{}, registry.Write{})
	if err != nil {
		m.t.Fatal(err)
	}
	stored := &pb.Intention{}
	for n, step := range op.Txn.Then {
		if proto.Unmarshal(step.Value, stored) == nil && stored.GetSource() == in.GetSource() {
			op.Txn.Then[n].Value = append(step.Value, 0xf8, 0x07, 1) // field 127
		}
	}
	m.r.Write(m.t, op, nil)
}

func TestSidecar_UnknownFieldsFailClosed(t *testing.T) {
	m := newMeshRig(t)
	web := m.callerAs(t, m.serve("db", rigApp(t)).listen, rigName("web"))
	admin := []*pb.HTTPRule{{Prefix: "/admin"}}
	m.Intend("web", "web", "db", intention.Deny, admin...)
	web.await(http.StatusForbidden, "GET /admin")
	web.expect(true, "GET /")
	m.storeWithUnknownField(&pb.Intention{Name: "web", Source: "web", Destination: "db", Action: intention.Deny, Http: admin})
	web.await(http.StatusForbidden, "GET /")

	m.setDefault(intention.Deny)
	m.Intend("web", "web", "db", intention.Allow)
	web.await(http.StatusOK, "GET /")
	m.storeWithUnknownField(&pb.Intention{Name: "web", Source: "web", Destination: "db", Action: intention.Allow})
	web.await(http.StatusForbidden, "GET /")
}

func TestSidecar_FollowsARotation(t *testing.T) {
	ca, next := testxds.NewScriptedCA(t, time.Hour), testxds.NewCA(t, testxds.TrustDomain, "dc1")
	m := newMeshRig(t, withAuthority(ca))
	db, web := m.serve("db", rigApp(t)), m.caller("web")
	web.awaitStatus("db", "/", http.StatusOK)
	load, old := web.press("db", 1), m.callerAs(t, db.listen, rigName("job"))
	old.expect(true, "GET /")
	leaf, err := next.Issue(t.Context(), rigName("job"))
	if err != nil {
		t.Fatal(err)
	}
	renewed := &meshCaller{t: t, address: db.listen, config: m.clientTLS(leaf, "db")}
	t.Cleanup(renewed.hangUp)
	if status := renewed.status("GET /"); status != 0 {
		t.Fatalf("a certificate of a root that is not published yet got status %d", status)
	}
	publish := func(authority string, d workload.Domain) {
		trust := &workload.Trust{Authority: authority, Domains: []workload.Domain{d}}
		ca.SetTrust(trust)
		wait.For(t, patience, "both sidecars have the roots", func() bool {
			held := m.HeldRoots()
			return len(held) == 2 && held[0].Trust == trust && held[1].Trust == trust
		})
	}
	both := ca.Domain
	both.Roots += next.Domain.Roots
	publish(ca.Trust().Authority, both)
	renewed.await(http.StatusOK, "GET /")

	next.SetTrust(&workload.Trust{Authority: "next", Domains: []workload.Domain{next.Domain}})
	ca.Signer.Store(next)
	load.Stop()
	publish("next", next.Domain)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(next.Domain.Roots))
	wait.For(t, patience, "the sidecar shows a certificate of the new root", func() bool {
		renewed.hangUp()
		if renewed.status("GET /") != http.StatusOK {
			return false
		}
		_, err := renewed.conn.(*tls.Conn).ConnectionState().PeerCertificates[0].Verify(x509.VerifyOptions{Roots: roots})
		return err == nil
	})
	old.expect(true, "GET /")
	if old.dials != 1 || load.Failed.Load() > 0 {
		t.Errorf("the rotation closed a connection, or failed %d requests: %s", load.Failed.Load(), load.First)
	}
	wait.For(t, patience, "the old root is rejected", func() bool { old.hangUp(); return old.status("GET /") == 0 })
	web.awaitStatus("db", "/", http.StatusOK)
}

func TestBuiltinSidecars_ADenyClosesOnlyItsCaller(t *testing.T) {
	m := newMeshRig(t)
	address := m.serveTCP(t)
	web, job, plain := m.callerAs(t, address, rigName("web")), m.callerAs(t, address, rigName("job")), m.callerAs(t, address, workload.Name{})
	for _, c := range []*meshCaller{web, job, plain} {
		wait.For(t, patience, "the greeting", c.greeted)
	}
	if !plain.exchange("", "plaintext\n") {
		t.Fatal("the first bytes of a plaintext caller did not arrive")
	}
	open := func(c *meshCaller) bool { return c.exchange("ping\n", "ping\n") }
	m.Intend("job", "job", "db", intention.Deny)
	wait.For(t, patience, "the denied connection ends", func() bool { return !open(job) })
	if !open(web) || !open(plain) {
		t.Fatal("the deny closed the connection of another caller")
	}
	m.SetMode("db", pb.MutualTLS_MUTUAL_TLS_STRICT)
	wait.For(t, patience, "the plaintext connection ends", func() bool { return !open(plain) })
	if !open(web) {
		t.Fatal("strict mode closed a connection with mutual TLS")
	}
	m.protectDB(`deny {clients: "127.0.0.1"}`)
	wait.For(t, patience, "the access policy ends the connection", func() bool { return !open(web) })
}

func TestBuiltinSidecars_ADenyEndsTheStreamsOfItsCaller(t *testing.T) {
	m := newMeshRig(t)
	db := m.serve("db", handler(t, showHeaders))
	web, job := m.callerAs(t, db.listen, rigName("web")), m.callerAs(t, db.listen, rigName("job"))
	for _, c := range []*meshCaller{web, job} {
		c.dial()
		_, _ = io.WriteString(c.conn, "GET / HTTP/1.1\r\nHost: db\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n")
		res, err := http.ReadResponse(c.reader, nil) //nolint:bodyclose // it has none
		if err != nil || res.StatusCode != http.StatusSwitchingProtocols {
			t.Fatalf("%v, %v", res, err)
		}
	}
	m.Intend("job", "job", "db", intention.Deny)
	wait.For(t, patience, "the denied stream ends", func() bool { return !job.exchange("ping\n", "ping\n") })
	if !web.exchange("ping\n", "ping\n") {
		t.Error("the deny ended the stream of another caller")
	}
}

// Some protocols start with a length whose first byte is that of a TLS handshake.
func TestBuiltinSidecars_PlaintextThatStartsLikeTLS(t *testing.T) {
	m := newMeshRig(t)
	plain := m.callerAs(t, m.serveTCP(t), workload.Name{})
	for _, text := range []string{"\x16\x01\x00\x00\n", "\x16\x03\x01\x00\x04text\n", "\n"} {
		plain.dial()
		if !plain.exchange(text, "hello\n") || !plain.exchange("", text) {
			t.Errorf("%q did not reach the application", text)
		}
	}
}

func TestBuiltinSidecars_RejectCertificatesThatCouldForgeAnIdentity(t *testing.T) {
	m := newMeshRig(t)
	db, id := m.serve("db", rigApp(t)), rigName("job").ID(testxds.TrustDomain)
	for uri, want := range map[string]int{
		id: http.StatusOK, id + ";URI=" + rigName("admin").ID(testxds.TrustDomain): 0, rigName("job").ID("elsewhere.test"): 0,
		"https://" + testxds.TrustDomain: 0, workload.Name{Tenant: "acme", Namespace: "default", Name: "job"}.ID(testxds.TrustDomain): 403,
	} {
		leaf, err := m.ca.Sign(uri, time.Now().Add(-time.Hour), time.Now().Add(time.Hour))
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := m.direct(db, m.clientTLS(leaf, "db")).get("db", "/"); got != want {
			t.Errorf("%s: status %d, want %d", uri, got, want)
		}
	}
}
