package engines

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/wait"
	"supercluster/xds/figures"
	"supercluster/xds/resources"
)

// One gateway serves hosts of several namespaces and tenants, whose services have the same names. What one of them writes changes nothing for
// the others.
func TestEnvoy_GatewayOfManyTenants(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Tenants(t)
	in := func(tenant, namespace string) func(*pb.Instance) {
		return func(i *pb.Instance) { i.Tenant, i.Namespace = tenant, namespace }
	}
	for _, at := range [][2]string{{"default", "default"}, {"default", "blog"}, {"acme", "default"}, {"beta", "default"}} {
		r.Register(t, "web", runBackend(t, at[0]+"/"+at[1]).Port, in(at[0], at[1]))
		r.Routing(t, "all", &pb.Route{Tenant: at[0], Namespace: at[1], Hosts: []string{"*"}, Service: "web"})
	}
	r.Routing(t, "theft", &pb.Route{
		Tenant: "beta", Hosts: []string{"acme.example", "other.example", "*.example"}, Service: "web", Prefix: "/",
	})
	port := freePort(t)
	acme := &pb.ServedHosts{Tenant: "acme", Hosts: []string{"acme.example", "*.acme.example"}}
	beta := &pb.ServedHosts{Tenant: "beta", Hosts: []string{"beta.example", "beta.acme.example"}}
	blog := &pb.ServedHosts{Namespace: "blog", Hosts: []string{"blog.example"}}
	r.Serve(t, port, acme, beta, blog)
	s := start(t, r)
	e := runEnvoyWith(t, resources.EnvoyBootstrapOptions{ID: "edge-1", Servers: []string{s.address}, Region: "dc1", Gateway: "edge"})
	e.listen = fmt.Sprintf("127.0.0.1:%d", port)
	answers := func(host, path, want string) {
		t.Helper()
		last := ""
		wait.For(t, patience, host+path+" answers "+want, func() bool {
			code, body := e.get(host, path)
			last = fmt.Sprint(code, " ", body)
			return last == want
		})
	}
	owned := func() {
		t.Helper()
		for host, by := range map[string]string{
			"acme.example": "acme/default", "shop.acme.example": "acme/default", "beta.acme.example": "beta/default", "beta.example": "beta/default",
			"blog.example": "default/blog", "other.example": "default/default",
		} {
			answers(host, "/", "200 "+by+" /")
		}
	}
	owned()

	// Policies and routes of one tenant, and those for the gateway.
	until := timestamppb.New(time.Now().Add(time.Hour))
	r.Policy(t, &pb.Resource{Value: &pb.Resource_Fault{Fault: &pb.Fault{
		Name: "drill", Tenant: "acme", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_TENANT}, Status: 418, Until: until, Locked: []string{"status"},
	}}})
	answers("acme.example", "/", "418 fault filter abort")
	answers("beta.example", "/", "200 beta/default /")
	r.Policy(t, &pb.Resource{Value: &pb.Resource_Fault{Fault: &pb.Fault{
		Name: "edge", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_GATEWAY, Name: "edge"}, Status: 429, Until: until, Locked: []string{"status"},
	}}})
	r.Policy(t, &pb.Resource{Value: &pb.Resource_Fault{Fault: &pb.Fault{
		Name: "web", Tenant: "beta", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: "web"}, Status: 500, Until: until,
	}}})
	for _, host := range []string{"acme.example", "beta.example", "blog.example", "other.example"} {
		answers(host, "/", "429 fault filter abort")
	}
	for name, tenant := range map[string]string{"drill": "acme", "edge": "", "web": "beta"} {
		r.Forget(t, "fault", tenant, name)
	}
	owned()

	// Tokens by the keys of a tenant's own service.
	id := newIssuer(t, "https://id.acme.example")
	keys := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, id.keys()) }))
	t.Cleanup(keys.Close)
	r.Register(t, "id", keys.Listener.Addr().(*net.TCPAddr).Port, in("acme", "default"))
	r.Policy(t, &pb.Resource{Value: &pb.Resource_Access{Access: &pb.Access{
		Name: "users", Tenant: "acme", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_NAMESPACE}, Jwt: &pb.Jwt{Issuer: id.name, Keys: &pb.KeyService{Service: "id"}},
	}}})
	answers("acme.example", "/", byEngine(t, "401 Jwt is missing", "401 credentials are missing\n"))
	wait.For(t, patience, "a token of the tenant", func() bool {
		res, _ := e.exchangeAt("acme.example", "GET", "/", "", id.token(t, nil))
		return res.StatusCode == 200
	})
	r.Forget(t, "access", "acme", "users")
	owned()

	// A service that comes later, and one that goes.
	r.Routing(t, "new", &pb.Route{
		Tenant: "acme", Hosts: []string{"acme.example"}, Prefix: "/new", Backends: []*pb.Backend{{Service: "new", Weight: proto.Uint32(1)}},
	})
	answers("acme.example", "/new", "503 ")
	r.Register(t, "new", runBackend(t, "new").Port, in("acme", "default"))
	answers("acme.example", "/new", "200 new /new")
	r.Forget(t, "route", "beta", "all")
	r.Forget(t, "route", "beta", "theft")
	answers("beta.example", "/", "404 ")

	// Requests count for the tenant whose service and route has them.
	for by, name := range map[pb.TrafficBy]string{pb.TrafficBy_TRAFFIC_BY_SERVICE: "web", pb.TrafficBy_TRAFFIC_BY_ROUTE: "all"} {
		wait.For(t, patience, "figures of the tenant's "+name, func() bool {
			e.get("acme.example", "/")
			return slices.ContainsFunc(figures.Merge(s.Traffic(by)), func(x *pb.Traffic) bool {
				return x.GetTenant() == "acme" && x.GetNamespace() == "default" && x.GetName() == name && x.GetRequestsPerSecond() > 10
			})
		})
	}

	// A host moves to another tenant.
	acme.Hosts, blog.Hosts = []string{"*.acme.example"}, []string{"blog.example", "acme.example"}
	r.Serve(t, port, acme, blog)
	answers("acme.example", "/", "200 default/blog /")
	answers("beta.example", "/", "200 default/default /")
	requireNoNacks(t, s)
}
