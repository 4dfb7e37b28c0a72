package engines

import (
	"crypto/tls"
	"path/filepath"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

// authority is a CA with certificate files of a server and a client.
type authority struct {
	*testca.Authority
	own tls.Certificate // the server's
	dir string
}

func newAuthority(t testing.TB) *authority {
	t.Helper()
	a := &authority{testca.New(), tls.Certificate{}, t.TempDir()}
	a.own = a.Issue(testca.Names("127.0.0.1"))
	testca.Write(filepath.Join(a.dir, "ca"), a.Certificate)
	testca.Write(filepath.Join(a.dir, "client"), a.Issue(testca.Names("edge-1")))
	return a
}

// server returns the transport of a server that requires client certificates.
func (a *authority) server() grpc.ServerOption {
	return grpc.Creds(credentials.NewTLS(&tls.Config{
		Certificates: []tls.Certificate{a.own}, ClientCAs: a.Pool(), ClientAuth: tls.RequireAndVerifyClientCert,
	}))
}

func (a *authority) client() *resources.TLS {
	return &resources.TLS{CA: filepath.Join(a.dir, "ca.pem"), Cert: filepath.Join(a.dir, "client.pem"), Key: filepath.Join(a.dir, "client.key")}
}

func TestTLS_BootstrapsOfBothClients(t *testing.T) {
	r := newRegistry(t)
	r.Register(t, "greeter", testxds.GRPCBackend(t))
	r.Register(t, "web", runBackend(t, "one").Port)
	r.Route(t, "shop", "shop.example", "/", "web")
	a := newAuthority(t)
	s := startWith(t, testConfig(t, r), a.server())

	t.Run("gRPC", func(t *testing.T) {
		c := testxds.GRPCClientWith(t, "greeter", resources.GRPCBootstrapOptions{
			ID: "my-client", Servers: []string{s.address}, Region: "dc1", TLS: a.client(),
		})
		if _, err := testxds.Call(c); err != nil {
			t.Fatal(err)
		}
	})
	t.Run("Envoy", func(t *testing.T) {
		envoyBinary(t)
		o := envoyOptions(t, s.address)
		o.TLS = a.client()
		e := runEnvoyWith(t, o)
		wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("shop.example", "/"); return code == 200 })
	})
}

// An instance with a failing check gets no requests, even if it is the only one, since the plan decides and not
// Envoy.
func TestEnvoy_FollowsHealth(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	one := runBackend(t, "one")
	r.Register(t, "web", one.Port, func(in *pb.Instance) {
		in.Checks = []*pb.Check{{Type: pb.CheckType_CHECK_TYPE_TCP}}
	})
	r.Route(t, "shop", "shop.example", "/", "web")
	s := start(t, r)
	e := runEnvoy(t, s.address)
	answers := func(code int) func() bool {
		return func() bool { got, _ := e.get("shop.example", "/"); return got == code }
	}
	wait.For(t, patience, "503 before the first check", answers(503))
	if one.Hits.Load() != 0 {
		t.Error("an instance that was never checked got a request")
	}
	for _, step := range []struct {
		health pb.Health
		closed bool
		code   int
	}{
		{pb.Health_HEALTH_PASSING, true, 200},
		{pb.Health_HEALTH_CRITICAL, true, 503},
		{pb.Health_HEALTH_CRITICAL, false, 200},
		{pb.Health_HEALTH_CRITICAL, true, 503},
		{pb.Health_HEALTH_WARNING, true, 200},
	} {
		r.Judge(t, "web", step.closed, step.health)
		wait.For(t, patience, step.health.String(), answers(step.code))
	}
}
