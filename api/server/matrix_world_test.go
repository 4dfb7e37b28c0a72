//go:build integration

package server

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"supercluster/api/authn"
	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/secrets"
	"supercluster/federation/adoption"
	"supercluster/federation/local"
	"supercluster/federation/peering"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
	"supercluster/limits"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
	"supercluster/secrets/store"
	"supercluster/xds"
)

// The tenants of the matrix. Each one's records contain its marker. ghost does not exist, and its
// name is as long as that of rival.
const (
	shop, shopMarker   = "shop", "pearl"
	rival, rivalMarker = "rival", "topaz"
	ghost              = "ghost"
)

// world is a server with two tenants, real tokens and bindings, xDS and global limits.
type world struct {
	*harness
	// tokens has the secret of each caller. The caller "nobody" has none.
	tokens map[string]string
}

func newWorld(t *testing.T) *world {
	t.Helper()
	h := &harness{region: newFakeRegion(t)}
	h.views = &fakeViews{r: h.region}
	tokens := &authn.Tokens{Policy: func() *rbac.Policy { return h.views.View().Policy() }}
	nobody := func(context.Context) (access.Principal, error) { return access.Principal{}, nil }
	log := runAuditLog(t, t.TempDir(), 64<<20)
	var err error
	h.Server, err = New(Config{
		Region: auditedRegion{h.region, log}, Views: h.views, Audit: Audit{Log: log}, Principal: tokens.Or(nobody), RegionName: "dc1", Node: "n1",
		Proxies: bothTenants{}, Rollouts: bothTenants{}, Heartbeats: unknownSecond{},
		Federation: placedTenants{&fakeFederation{node: "n1"}}, Survival: noChange{},
		Adopter: adoption.New(adoption.Config{
			Here: &local.Region{Store: h.region}, Peers: peering.New(peering.Config{Here: &local.Region{Store: h.region}}),
			Silence: func([16]byte) (time.Duration, bool) { return 0, true }, Rejects: func([16]byte) bool { return false },
			Ask: func(context.Context, [16]byte, rpc.Method, []byte) ([]byte, error) {
				return nil, fault.New(fault.Unavailable, "this region cannot call its peers")
			},
		}),
		SecretParts: secrets.Parts{Store: store.New(h.region, h.views, &clearKeys{})},
		Metrics:     http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprint(w, shopMarker, rivalMarker) }),
		Limits:      Limits{Limits: core.Limits{OpenRate: 1e6}}, ServerOptions: xds.ServerOptions(), Codec: xds.Codec(),
	})
	if err != nil {
		t.Fatal(err)
	}
	w := &world{harness: h, tokens: map[string]string{"nobody": ""}}
	w.populate(t)
	w.serveProxies(t)
	h.serve(t)
	return w
}

// noChange accepts each setting of survival.
type noChange struct{}

func (noChange) Set(context.Context, *pb.SetSurvivalRequest, string) (*pb.SetSurvivalResponse, error) {
	return &pb.SetSurvivalResponse{}, nil
}

func (noChange) Release(context.Context, *pb.ReleaseNamespaceRequest, string) (*pb.ReleaseNamespaceResponse, error) {
	return &pb.ReleaseNamespaceResponse{}, nil
}

func (noChange) DestroyKept(context.Context, *pb.DestroyKeptReplicaRequest, string) (*pb.DestroyKeptReplicaResponse, error) {
	return &pb.DestroyKeptReplicaResponse{}, nil
}

// serveProxies registers and runs the services that Envoy calls.
func (w *world) serveProxies(t *testing.T) {
	ads := xds.New(xds.Config{Views: w.views, Region: "dc1", Node: "n1", Limits: xds.Limits{NewStreams: 1e6}})
	counters, err := limits.New(limits.Config{Node: "n1", Nodes: singleNode{}, View: w.views.View, Caller: Caller})
	if err != nil {
		t.Fatal(err)
	}
	ads.Register(w.Server)
	counters.Register(w.Server)
	var running sync.WaitGroup
	running.Go(func() { _ = ads.Run(t.Context()) })
	running.Go(func() { _ = counters.Run(t.Context()) })
	t.Cleanup(running.Wait)
}

// tenantContents is written to both tenants, with $T and MARKER replaced.
var tenantContents = []string{
	`{"tenant":{"name":"$T","description":"MARKER"}}`,
	`{"namespace":{"tenant":"$T","name":"prod","description":"MARKER"}}`,
	`{"namespace":{"tenant":"$T","name":"MARKER"}}`,
	`{"service":{"tenant":"$T","name":"web"}}`,
	`{"service":{"tenant":"$T","name":"db"}}`,
	`{"service":{"tenant":"$T","name":"MARKER"}}`,
	`{"service":{"tenant":"$T","namespace":"prod","name":"db"}}`,
	`{"route":{"tenant":"$T","name":"web","hosts":["web.example","MARKER.example"],"service":"web"}}`,
	`{"route":{"tenant":"$T","name":"MARKER","hosts":["db.example"],"service":"MARKER"}}`,
	`{"config":{"tenant":"$T","name":"web/limits","value":"MQ=="}}`,
	`{"config":{"tenant":"$T","name":"web/MARKER","value":"MQ=="}}`,
	`{"config":{"tenant":"$T","name":"db/password","value":"MQ=="}}`,
	`{"flag":{"tenant":"$T","name":"web","variants":{"a":"MARKER"},"default_variant":"a"}}`,
	`{"flag":{"tenant":"$T","name":"MARKER","variants":{"a":1},"default_variant":"a"}}`,
	`{"secret":{"tenant":"$T","name":"MARKER"}}`,
	`{"consumer":{"tenant":"$T","name":"MARKER"}}`,
	`{"resilience":{"tenant":"$T","name":"web","target":{"kind":"TARGET_KIND_SERVICE","name":"web"},"timeouts":{"total":"3s"},"rollout":{}}}`,
	`{"resilience":{"tenant":"$T","name":"web-all","target":{"kind":"TARGET_KIND_TENANT"},"timeouts":{"total":"9s"}}}`,
	`{"role":{"tenant":"$T","name":"web","description":"MARKER","rules":[{"verbs":["*"],"kinds":["service","instance","route","config","resilience","secret"],"names":["web","web/*","web-*"]}]}}`,
}

// matrixCallers are the columns of the matrix.
var matrixCallers = []struct{ name, tenant, role, namespace string }{
	{name: "nobody"},
	{"rival", rival, "admin", ""},
	{"reader", shop, "reader", ""},
	{"prefix", shop, "web", ""},
	{"namespace", shop, "editor", "default"},
	{"publisher", shop, "publisher", ""},
	{"proxy", shop, "proxy", ""},
	{"service", shop, "service:web", "default"},
	{"admin", shop, "admin", ""},
	{"root", access.AllTenants, "admin", ""},
}

func (w *world) populate(t *testing.T) {
	t.Helper()
	if _, err := w.region.Propose(t.Context(), record.Op{Type: record.OpRaise, Raise: &record.Raise{Level: record.FeatureLevel}}); err != nil {
		t.Fatal(err)
	}
	for _, tenant := range [][2]string{{shop, shopMarker}, {rival, rivalMarker}} {
		fill := strings.NewReplacer("$T", tenant[0], "MARKER", tenant[1]).Replace
		for _, text := range tenantContents {
			w.write(t, fill(text))
		}
		instance := parsed(t, &pb.RegisterInstanceRequest{}, fill(`{"instance":{"tenant":"$T","service":"web","id":"MARKER","address":"192.0.2.1","port":80}}`))
		if _, err := handlers[pb.RegistryServiceServer](w.Server).RegisterInstance(devContext(t), instance); err != nil {
			t.Fatal(err)
		}
		events := parsed(t, &pb.ReportFirewallEventsRequest{}, fill(`{"events":[{"tenant":"$T","namespace":"default","host":"MARKER"}]}`))
		if _, err := handlers[pb.FirewallServiceServer](w.Server).ReportFirewallEvents(devContext(t), events); err != nil {
			t.Fatal(err)
		}
		secret := parsed(t, &pb.PutSecretRequest{}, fill(`{"tenant":"$T","name":"web/key","value":{"fields":{"key":"MARKER"}}}`))
		if _, err := handlers[pb.SecretServiceServer](w.Server).PutSecret(devContext(t), secret); err != nil {
			t.Fatal(err)
		}
		w.grant(t, tenant[1], tenant[0], "reader", "")
	}
	// The rival runs a gateway that also serves a host of the shop.
	w.write(t, `{"gateway":{"tenant":"rival","name":"topaz","proxies":["*"],"listeners":[{"name":"http","port":80}],"serves":[{"tenant":"shop","hosts":["web.example"]}]}}`)
	for _, c := range matrixCallers[1:] {
		w.grant(t, c.name, c.tenant, c.role, c.namespace)
	}
}

// write puts a resource with all permissions.
func (w *world) write(t *testing.T, resource string) {
	t.Helper()
	req := &pb.PutResourceRequest{Resource: parsed(t, &pb.Resource{}, resource)}
	if _, err := handlers[pb.ResourceServiceServer](w.Server).PutResource(devContext(t), req); err != nil {
		t.Fatalf("%s: %v", resource, err)
	}
}

// grant creates a token, and a binding of the same name that gives it a role.
func (w *world) grant(t *testing.T, name, tenant, role, namespace string) {
	t.Helper()
	created, err := handlers[pb.RBACServiceServer](w.Server).CreateToken(devContext(t), &pb.CreateTokenRequest{Tenant: tenant, Name: name})
	if err != nil {
		t.Fatal(err)
	}
	w.tokens[name] = created.GetSecret()
	if namespace != "" {
		namespace = fmt.Sprintf("%q", namespace)
	}
	field := "roles"
	if service, ok := strings.CutPrefix(role, access.ServicePrefix); ok {
		field, role = "services", service
	}
	w.write(t, fmt.Sprintf(`{"binding":{"tenant":%q,"name":%q,%q:[%q],"namespaces":[%s],"subjects":[{"token":%[2]q}]}}`, tenant, name, field, role, namespace))
}

// as returns a context whose gRPC calls carry the token of a caller.
func (w *world) as(ctx context.Context, caller string) context.Context {
	if w.tokens[caller] == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, authn.Authorization, "Bearer "+w.tokens[caller])
}

func parsed[M proto.Message](t *testing.T, m M, text string) M {
	t.Helper()
	if err := protojson.Unmarshal([]byte(text), m); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return m
}

// bothTenants reports a proxy of each tenant. The rival's proxy is a gateway that serves both.
type bothTenants struct{}

func (bothTenants) Proxies() []*pb.Proxy {
	return []*pb.Proxy{
		{Id: "edge", Node: "n1", Tenant: shop, Namespace: "default", Zone: shopMarker},
		{Id: "edge", Node: "n2", Tenant: rival, Namespace: "default", Zone: rivalMarker},
		{Id: rivalMarker, Node: "n1", Tenant: rival, Namespace: "default"},
	}
}

func (bothTenants) Traffic(pb.TrafficBy) []*pb.Traffic {
	return []*pb.Traffic{{Tenant: shop, Namespace: "default", Name: shopMarker}, {Tenant: rival, Namespace: "default", Name: rivalMarker}}
}

func (bothTenants) Applied(_ context.Context, all []*pb.TrafficStatus) error {
	for _, x := range all {
		x.Rejections = []*pb.TrafficRejection{{Proxy: rivalMarker, Node: "n1", Resource: rivalMarker, Reason: rivalMarker}}
		if x.GetTenant() == shop {
			x.Rejections = append(x.Rejections, &pb.TrafficRejection{Proxy: "edge", Node: "n1", Reason: "rejected by " + shopMarker})
		}
	}
	return nil
}

func (bothTenants) Preview(_ context.Context, tenant string, _ []*pb.Resource) ([]*pb.TrafficChange, error) {
	return []*pb.TrafficChange{
		{Tenant: tenant, Namespace: "default", Clients: 1},
		{Tenant: rival, Namespace: "default", Gateway: rivalMarker, Clients: 1},
	}, nil
}

func (bothTenants) TrafficHistory(*pb.GetTrafficHistoryRequest) *pb.GetTrafficHistoryResponse {
	return &pb.GetTrafficHistoryResponse{}
}

func (bothTenants) Status(_ context.Context, r *registry.RolloutView) *pb.RolloutStatus {
	return &pb.RolloutStatus{Name: r.Policy().Name}
}

// placedTenants has a placement in each tenant.
type placedTenants struct{ *fakeFederation }

func (placedTenants) Placements(func(uint32) string) ([]*pb.Placement, error) {
	return []*pb.Placement{
		{Tenant: shop, Namespace: "default", Prefix: shopMarker, Home: "dc1"},
		{Tenant: rival, Namespace: "default", Prefix: rivalMarker, Home: "dc1"},
	}, nil
}

type singleNode struct{ limits.Nodes }

func (singleNode) Connected() ([]string, bool) { return nil, true }
