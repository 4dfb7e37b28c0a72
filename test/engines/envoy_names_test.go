package engines

import (
	"net/http"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

// A service may have the name of the bootstrap's server cluster. Requests reach it by every form of its name, and a
// gRPC client finds it by its short name.
func TestService_NamedAsTheClusterOfServers(t *testing.T) {
	r := newRegistry(t)
	web, admin := runBackend(t, "service"), runBackend(t, "admin")
	r.Register(t, "supercluster", web.Port)
	r.Register(t, "supercluster-a", runBackend(t, "other").Port) // sorts between the two names
	r.Define(t, &pb.Service{Name: "supercluster", Ports: []*pb.Port{{Name: "admin", Port: uint32(admin.Port)}}})
	r.Route(t, "shop", "shop.example", "/", "supercluster")
	r.Route(t, "other", "other.example", "/", "supercluster-a")
	s := start(t, r)
	answers := func(t *testing.T, e *envoy, host, want string) {
		t.Helper()
		wait.For(t, patience, host+" answers "+want, func() bool {
			code, body := e.get(host, "/")
			return code == http.StatusOK && body == want+" /"
		})
	}
	t.Run("edge", func(t *testing.T) {
		e := runEnvoy(t, s.address)
		answers(t, e, "shop.example", "service")
		answers(t, e, "other.example", "other")
	})
	if !onEnvoy(t) {
		return
	}
	t.Run("sidecar", func(t *testing.T) {
		o := envoyOptions(t, s.address)
		o.Role = "sidecar"
		e := runEnvoyWith(t, o)
		answers(t, e, "supercluster", "service")
		answers(t, e, "supercluster.default", "service")
		answers(t, e, "supercluster.default.admin", "admin")
		r.Deregister(t, "supercluster", web.Port)
		wait.For(t, patience, "503 when it is gone", func() bool { code, _ := e.get("shop.example", "/"); return code == http.StatusServiceUnavailable })
		r.Register(t, "supercluster", web.Port)
		answers(t, e, "supercluster", "service")
	})
	t.Run("gRPC", func(t *testing.T) {
		r.Register(t, "supercluster", testxds.GRPCBackend(t))
		r.Deregister(t, "supercluster", web.Port)
		c := testxds.GRPCClientWith(t, "supercluster", resources.GRPCBootstrapOptions{ID: "c", Servers: []string{s.address}, Region: "dc1"})
		if _, err := testxds.Call(c); err != nil {
			t.Fatal(err)
		}
	})
}
