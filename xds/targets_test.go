package xds

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/structpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/test/testutil/testxds"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// connectCaller connects a gRPC client with a new bootstrap, or with one that lacks resources.MetadataNames.
func (b *bench) connectCaller(namespace string, isNew bool) *driver {
	n := testxds.Node(ir.RoleGRPC)
	n.Metadata.Fields[resources.MetadataNamespace] = structpb.NewStringValue(namespace)
	if isNew {
		n.Metadata.Fields[resources.MetadataNames] = structpb.NewStringValue(resources.NamesOfSidecar)
	}
	return b.connectNode(n, false)
}

// leadsTo subscribes to a target again, and returns the clusters of its routes. It is empty if the client would wait.
func (d *driver) leadsTo(t *testing.T, target string) string {
	t.Helper()
	fetch := func(typ resources.Type, name string) (m proto.Message) {
		d.settle()
		d.want(typ, name, "nothing")
		d.want(typ, "nothing")
		d.settle()
		d.want(typ, name)
		for a := d.next(); a != nil; a = d.next() {
			d.ack(a.typ)
			if a.typ == typ {
				m = a.bodies[name]
			}
		}
		return m
	}
	listener, ok := fetch(lds, target).(*listenerv3.Listener)
	if !ok {
		return ""
	}
	manager := &hcmv3.HttpConnectionManager{}
	if err := listener.GetApiListener().GetApiListener().UnmarshalTo(manager); err != nil {
		t.Fatal(err)
	}
	if inline := manager.GetRouteConfig(); inline != nil {
		return clustersOf(inline)
	}
	routes, _ := fetch(rds, manager.GetRds().GetRouteConfigName()).(*routev3.RouteConfiguration)
	return clustersOf(routes)
}

func clustersOf(routes *routev3.RouteConfiguration) string {
	var all []string
	for _, host := range routes.GetVirtualHosts() {
		for _, r := range host.GetRoutes() {
			all = append(all, r.GetRoute().GetCluster())
		}
	}
	return strings.Join(all, " ")
}

// update publishes, and returns the clusters in the routes that the client receives.
func (d *driver) update() (clusters string) {
	d.publish()
	for a := d.next(); a != nil; a = d.next() {
		d.ack(a.typ)
		if a.typ == rds {
			clusters = clustersOf(a.bodies[a.names[0]].(*routev3.RouteConfiguration))
		}
	}
	return clusters
}

func TestTargets_OlderBootstrapsKeepTheirMeaning(t *testing.T) {
	r, b := twoNamespaces(t)
	r.Register(t, "db", 3)
	r.Routing(t, "all", &pb.Route{Namespace: "other", Hosts: []string{"*"}, Service: "vault"})
	b.publish()
	for _, tt := range []struct {
		isNew                 bool
		target, want, warning string
	}{
		{false, "db", "db", "xds:///db is ambiguous"},
		{false, "db.other", "db.other", ""},
		{false, "web", "web", ""},
		{false, "db:80", "", ""},
		{true, "db", "db.other", ""},
		{true, "DB.default:80", "db", ""},
		{true, "web", "web", "xds:///web leads to namespace default"},
		{true, "shop.example", "vault.other", ""},
		{true, "later", "", ""}, // the host `*` does not take the names of services
		{true, "later.other.svc.cluster.local", "", ""},
		{true, "db:http", "", ""},
	} {
		d := b.connectCaller("other", tt.isNew)
		got, warning := d.leadsTo(t, tt.target), strings.Join(d.s.targetWarnings(r.View()), "")
		if got != tt.want || !strings.HasPrefix(warning, tt.warning) || tt.warning == "" && warning != "" {
			t.Errorf("%+v: leads to %q, with the warning %q", tt, got, warning)
		}
		d.disconnect()
	}
	ks := b.pub.tenants["default"].kinds[grpcClients]
	for name := range ks.tenant.tables[rds].entries {
		if _, _, isTarget := resources.ParseGRPCTargetName(name); isTarget || len(ks.targets) > 0 {
			t.Errorf("%s and %d targets remain without clients", name, len(ks.targets))
		}
	}
}

func TestTargets_RedirectsApplyToEveryBootstrap(t *testing.T) {
	r, b := twoNamespaces(t)
	r.Routing(t, "moved", &pb.Route{Hosts: []string{"web"}, Prefix: "/a.Moved/", Redirect: &pb.Redirect{Host: "b.example"}})
	b.publish()
	// The first cluster stands in for the calls that the redirect fails.
	for isNew, want := range map[bool]string{false: "web web", true: resources.GRPCStandIn + " web"} {
		d := b.connectCaller("default", isNew)
		if got := d.leadsTo(t, "web"); got != want {
			t.Errorf("new bootstrap %t: leads to %q, want %q", isNew, got, want)
		}
		d.disconnect()
	}
}

func TestTargets_NoSpellingAvoidsARefusal(t *testing.T) {
	r, b := twoNamespaces(t)
	r.Resource(t, `service {name: "web" ports {name: "admin" port: 7001}}`)
	r.Register(t, "db", 3)
	refuse := func(name, namespace, host string) {
		r.Routing(t, name, &pb.Route{Namespace: namespace, Hosts: []string{host}, Prefix: "/a.Admin/", Answer: &pb.Answer{Status: 403}})
	}
	refuse("short", "default", "web")
	refuse("long", "default", "db.default")
	refuse("foreign", "default", "db.other")
	b.publish()
	for _, tt := range [][3]string{
		{"default", "web:7001", "web.default.admin"},
		{"other", "web:7001", "web.default.admin"},
		{"default", "web.default.svc.cluster.local:7001", "web.default.admin"},
		{"other", "web.default.svc:7001", "web.default.admin"},
		{"other", "db.default", "db"},
		{"default", "db.other", "db.other"},
	} {
		d := b.connectCaller(tt[0], true)
		if got, want := d.leadsTo(t, tt[1]), resources.GRPCStandIn+" "+tt[2]; got != want {
			t.Errorf("%v: leads to %q, want %q", tt, got, want)
		}
		d.disconnect()
	}
}

func TestLibraries_GetWhatTheyNeed(t *testing.T) {
	r, b := twoNamespaces(t)
	r.Resource(t, `service {name: "idle"}`)
	r.Resource(t, `route {name: "quick" hosts: "web" service: "web" timeouts {total {seconds: 1}}}`)
	b.publish()
	for agent, want := range map[string]struct{ endpoints, timeout int }{
		"gRPC Go": {0, 1}, "gRPC Java": {1, 1}, "gRPC C-core linux Python": {0, 3},
	} {
		n := testxds.Node(ir.RoleGRPC)
		n.UserAgentName = agent
		d := b.connectNode(n, false)
		d.want(rds, "web")
		d.want(eds, "idle", "gone")
		var endpoints, timeout int
		for a := d.next(); a != nil; a = d.next() {
			for _, body := range a.bodies {
				switch m := body.(type) {
				case *endpointv3.ClusterLoadAssignment:
					endpoints += len(m.GetEndpoints())
				case *routev3.RouteConfiguration:
					timeout = int(m.GetVirtualHosts()[0].GetRoutes()[0].GetRoute().GetMaxStreamDuration().GetMaxStreamDuration().GetSeconds())
				}
			}
		}
		if endpoints != 2*want.endpoints || timeout != want.timeout {
			t.Errorf("%s gets %d endpoints for two empty clusters, and a timeout of %d s", agent, endpoints, timeout)
		}
	}
}

func TestTargets_OtherNamespacesAreHidden(t *testing.T) {
	_, b := twoNamespaces(t)
	b.connectCaller("other", true).leadsTo(t, "db")
	narrow, wide := testxds.ProxyToken("default"), testxds.ProxyToken("default", "other")
	for p, visible := range map[*access.Principal]bool{&narrow: false, &wide: true} {
		key := resources.GRPCTargetName("other", "db")
		got := slices.Concat(
			b.connectCaller("default", true).withToken(p).received(lds, "db.other:80"),
			b.connectCaller("default", false).withToken(p).received(lds, key),
			b.connectCaller("default", true).withToken(p).received(rds, key, resources.GRPCTargetName("default", "db.other:80")))
		if visible && len(got) != 3 || !visible && len(got) > 0 {
			t.Errorf("with permission %t, the client gets %v", visible, got)
		}
	}
	growing := narrow
	d := b.connectCaller("default", true).withToken(&growing)
	before := d.received(lds, "db.other:80")
	growing = wide
	if after := d.received(lds); len(before) > 0 || len(after) != 1 {
		t.Errorf("the client gets %v before its binding is widened, and %v afterwards", before, after)
	}
	own := testxds.ProxyToken("other")
	if got := b.connectCaller("other", true).withToken(&own).received(cds, resources.GRPCStandIn); len(got) != 1 {
		t.Errorf("the client gets %v instead of the cluster for refused calls", got)
	}
}

func TestTargets_FollowChanges(t *testing.T) {
	r, b := twoNamespaces(t)
	d := b.connectCaller("default", true)
	expect := func(want string) {
		t.Helper()
		if got := d.update(); got != want {
			t.Errorf("the routes lead to %q, want %q", got, want)
		}
	}
	d.leadsTo(t, "web:7001")
	r.Define(t, &pb.Service{Name: "web", Ports: []*pb.Port{{Name: "admin", Port: 7000}}})
	expect("")
	r.Define(t, &pb.Service{Name: "web", Ports: []*pb.Port{{Name: "admin", Port: 7001}}})
	expect("web.default.admin")
	r.Resource(t, `frontend {name: "web" addresses: "10.96.0.1" ports {port: 7001}}`)
	expect("web")

	r.Register(t, "api", 3)
	r.Route(t, "alias", "alias", "/", "api")
	b.publish()
	d.leadsTo(t, "alias")
	if got := b.applied([]*driver{d}, "route alias"); got != "1/1" {
		t.Errorf("the route is applied by %s", got)
	}
	changed := &pb.Resource{Value: &pb.Resource_Route{Route: &pb.Route{Name: "alias", Hosts: []string{"alias"}, Service: "web"}}}
	if got := b.previewed([]*driver{d}, changed); got != "1 grpc: service alias" {
		t.Errorf("the preview is %q", got)
	}
	r.DeleteRoute(t, "alias")
	expect(resources.GRPCStandIn)

	d.leadsTo(t, "api")
	r.Deregister(t, "api", 3)
	expect("") // calls that wait for the cluster continue when it returns
}

// A client that comes from another server keeps a target that this one cannot resolve yet.
func TestTargets_SurviveAMove(t *testing.T) {
	r, b := twoNamespaces(t)
	d := b.connectCaller("default", true)
	d.names[lds] = []string{"later"}
	d.sotw(&discoveryv3.DiscoveryRequest{TypeUrl: lds.URL(), ResourceNames: d.names[lds], VersionInfo: "1"})
	if got := d.received(lds); !slices.Equal(got, d.names[lds]) {
		t.Errorf("the listeners are %v", got)
	}
	d.received(rds, resources.GRPCTargetName(registry.DefaultNamespace, "later"))
	r.Register(t, "later", 3)
	if got := d.update(); got != "later" {
		t.Errorf("the routes lead to %q", got)
	}
}

// routesNamed returns the route configuration in the last listener that the client receives for a target, or "".
func (d *driver) routesNamed(t *testing.T, target string) string {
	t.Helper()
	manager := &hcmv3.HttpConnectionManager{}
	for a := d.next(); a != nil; a = d.next() {
		d.ack(a.typ)
		if listener, ok := a.bodies[target].(*listenerv3.Listener); ok {
			if err := listener.GetApiListener().GetApiListener().UnmarshalTo(manager); err != nil {
				t.Fatal(err)
			}
		}
	}
	return manager.GetRds().GetRouteConfigName()
}

func TestTargets_StayInTheirNamespace(t *testing.T) {
	r, b := twoNamespaces(t)
	inOther := func(in *pb.Instance) { in.Namespace = "other" }
	r.Register(t, "web", 3, inOther)
	b.publish()
	own, token := resources.GRPCTargetName("other", "web"), testxds.ProxyToken("other")
	expect := func(who string, d *driver, want string) {
		t.Helper()
		if got := d.routesNamed(t, "web"); got != want {
			t.Errorf("%s gets the routes %q, want %q", who, got, want)
		}
	}
	running, narrow := b.connectCaller("other", true), b.connectCaller("other", true).withToken(&token)
	running.leadsTo(t, "web")
	narrow.leadsTo(t, "web")
	op, err := registry.DeregisterOp(r.View(), registry.ServiceOf("", "other", "web").Instance("3"), registry.Write{})
	r.Write(t, op, err)
	b.publish()
	expect("a running client", running, own)
	expect("a client without access to default", narrow, own)
	if got := running.s.targetWarnings(r.View()); len(got) > 0 {
		t.Errorf("a client that stays has the warnings %q", got)
	}
	fresh := b.connectCaller("other", true)
	if got := fresh.leadsTo(t, "web"); got != "web" {
		t.Errorf("a new client calls %q", got)
	}

	resume := func(server *bench, routes string) *driver {
		d := server.connectCaller("other", true)
		d.resumes = true
		d.want(lds, "web")
		d.nothing()
		if routes != "" {
			d.want(rds, routes)
		}
		return d
	}
	second := newBench(t, r)
	moved := resume(second, own)
	expect("a client from another server", moved, own)
	expect("a client that had fallen back", resume(second, "web"), "web")
	without := resume(second, "")
	second.now = second.now.Add(second.limits.Gate)
	expect("a client without routes", without, "web")

	r.Deregister(t, "web", 1)
	third := newBench(t, r)
	expect("a client that had fallen back to a missing service", resume(third, "web"), "web")
	expect("a client of two missing services", resume(third, own), own)

	r.Register(t, "web", 3, inOther)
	if got := moved.update(); got != "web.other" {
		t.Errorf("after the service has returned, the routes lead to %q", got)
	}
}

func TestTargets_AreBounded(t *testing.T) {
	_, b := twoNamespaces(t)
	req := &discoveryv3.DiscoveryRequest{TypeUrl: lds.URL()}
	for n := range maxTargets + 1 {
		req.ResourceNames = append(req.ResourceNames, fmt.Sprint("web:", n))
	}
	if err := b.connectCaller("default", true).trySotW(req); err == nil {
		t.Error("the request is accepted")
	}
}

func TestTargets_BackoffSuitsTheLibrary(t *testing.T) {
	for kind, want := range map[clientKind][2]time.Duration{
		goClients: {time.Millisecond, time.Second}, coreClients: {2 * time.Millisecond, time.Second},
		grpcClients: {time.Millisecond, 999 * time.Millisecond},
	} {
		for n, backoff := range []time.Duration{time.Millisecond, time.Second} {
			retry := &pb.Retry{On: []pb.RetryOn{pb.RetryOn_RETRY_ON_UNAVAILABLE}, Backoff: durationpb.New(backoff)}
			c, m := ir.Cluster{Name: "web", Policies: ir.Policies{Resilience: &pb.Resilience{Retry: retry}}}, &routev3.RouteConfiguration{}
			r, err := resources.GRPCRoutes(c, kind.calls([]ir.Route{ir.ToCluster(c)}))
			if err != nil || proto.Unmarshal(r.Message, m) != nil {
				t.Fatal(err)
			}
			policy := m.GetVirtualHosts()[0].GetRoutes()[0].GetRoute().GetRetryPolicy()
			if got := policy.GetRetryBackOff().GetBaseInterval().AsDuration(); got != want[n] {
				t.Errorf("kind %d receives %v for %v", kind, got, backoff)
			}
		}
	}
}
