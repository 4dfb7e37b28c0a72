package testxds

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/secrets/envelope"
)

func (r *Registry) Consumers(t TB, all ...*pb.Consumer) {
	t.Helper()
	for _, c := range all {
		r.Policy(t, &pb.Resource{Value: &pb.Resource_Consumer{Consumer: c}})
	}
}

// GuardRoutes gives each policy a route /NAME to the service web.
func (r *Registry) GuardRoutes(t *testing.T, policies map[string]*pb.Access) {
	t.Helper()
	for name, m := range policies {
		r.Routing(t, name, &pb.Route{Tenant: m.GetTenant(), Prefix: "/" + name, Service: "web"})
		m.Name, m.Target = name, &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: name}
		r.Policy(t, &pb.Resource{Value: &pb.Resource_Access{Access: m}})
	}
}

// Certificate writes a certificate as the API does, encrypted with a key.
func (r *Registry) Certificate(t *testing.T, secrets *envelope.Key, name string, c tls.Certificate) {
	t.Helper()
	der, err := x509.MarshalPKCS8PrivateKey(c.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	in := &pb.Resource{Value: &pb.Resource_Certificate{Certificate: &pb.TLSCertificate{
		Name: name, Chain: PEMOf(c), Key: string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})),
	}}}
	op, _, err := registry.PutResourceOp(r.View(), in, registry.Condition{}, registry.Write{
		Secrets: secrets, NewID: RandomID, Writer: record.Writer{Time: time.Now().UnixNano()},
	})
	r.Write(t, op, err)
}

// Attach writes the policy of a kind for a target.
func (r *Registry) Attach(t *testing.T, kind pb.TargetKind, name string, policy proto.Message) {
	t.Helper()
	own, target := fmt.Sprintf("p%d-%s0", kind, name), &pb.Target{Kind: kind, Name: name}
	switch p := policy.(type) {
	case *pb.Transform:
		p.Name, p.Target = own, target
		r.Policy(t, &pb.Resource{Value: &pb.Resource_Transform{Transform: p}})
	case *pb.Resilience:
		p.Name, p.Target = own, target
		r.Policy(t, &pb.Resource{Value: &pb.Resource_Resilience{Resilience: p}})
	case *pb.Access:
		p.Name, p.Target = own, target
		r.Policy(t, &pb.Resource{Value: &pb.Resource_Access{Access: p}})
	}
}

// Policy writes a traffic policy, in place of its pending version if it has one.
func (r *Registry) Policy(t TB, in *pb.Resource) {
	t.Helper()
	var c registry.Condition
	ref, _ := registry.ResourceRef(in) // PutResourceOp reports the error
	if rollout, ok := r.View().Rollout(ref); ok && rollout.Running() {
		c.ExpectRevision = rollout.Revision()
	}
	op, _, err := registry.PutResourceOp(r.View(), in, c, registry.Write{})
	r.Write(t, op, err)
}

func (r *Registry) Gateway(t TB, listeners ...*pb.GatewayListener) {
	t.Helper()
	r.Policy(t, &pb.Resource{Value: &pb.Resource_Gateway{Gateway: &pb.Gateway{Name: "edge", Proxies: []string{"*"}, Listeners: listeners}}})
}

// Tenants makes the tenants acme and beta, and the namespace blog of the first one.
func (r *Registry) Tenants(t TB) {
	t.Helper()
	r.AddNamespace(t, 1, "blog", 2)
	for id, name := range map[uint32]string{2: "acme", 3: "beta"} {
		r.AddTenant(t, name, id)
		r.AddNamespace(t, id, "default", 1)
	}
}

// Forget deletes a record of the namespace default.
func (r *Registry) Forget(t TB, kind, tenant, name string) {
	t.Helper()
	op, err := registry.DeleteResourceOp(r.View(), registry.RefTo(record.KindNamed(kind), tenant, "", name), 0, registry.Write{})
	r.Write(t, op, err)
}

// Serve writes a gateway that also serves hosts of others.
func (r *Registry) Serve(t TB, port int, serves ...*pb.ServedHosts) {
	t.Helper()
	r.Policy(t, &pb.Resource{Value: &pb.Resource_Gateway{Gateway: &pb.Gateway{
		Name: "edge", Proxies: []string{"*"}, Serves: serves, Listeners: []*pb.GatewayListener{{Name: "web", Address: "127.0.0.1", Port: uint32(port)}},
	}}})
}

// Decide writes the state and the canaries of the running rollouts of a kind.
func (r *Registry) Decide(t TB, kind record.Kind, state pb.RolloutState, canaries ...uint64) {
	for _, rollout := range r.View().RunningRollouts() {
		if rollout.Policy().Kind != kind {
			continue
		}
		next := rollout.Ended(state, "")
		next.Canaries = canaries
		op, err := registry.UpdateRolloutOp(r.View(), rollout, next, registry.Write{})
		r.Write(t, op, err)
	}
}

// Resource writes a resource that is given in the text format, and returns it.
func (r *Registry) Resource(t TB, format string, args ...any) *pb.Resource {
	t.Helper()
	in := &pb.Resource{}
	text := strings.ReplaceAll(fmt.Sprintf(format, args...), "kind: ", "kind: TARGET_KIND_")
	if err := prototext.Unmarshal([]byte(text), in); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	r.Policy(t, in)
	return in
}

// Peers writes the records of regions dc2, dc3, ... with the aliases 2, 3, ...
func (r *Registry) Peers(t TB, n int) {
	t.Helper()
	for alias := 2; alias < 2+n; alias++ {
		r.Put(t, registry.RegionRecordKey([16]byte{byte(alias)}), uint32(alias), &pb.Region{Name: fmt.Sprintf("dc%d", alias)})
	}
}

// ImportedFrom writes an instance of the region with an alias.
func (r *Registry) ImportedFrom(t TB, alias uint32, service string, port int, edit ...func(*pb.Instance)) {
	t.Helper()
	k := ForeignKey(service, port)
	k.Scope = alias
	in := &pb.Instance{Address: "127.0.0.1", Port: uint32(port)}
	for _, e := range edit {
		e(in)
	}
	r.Put(t, k, 0, in)
}

// CheckedFrom writes the check of such an instance with its status.
func (r *Registry) CheckedFrom(t TB, alias uint32, service string, port int, h pb.Health) {
	t.Helper()
	k := ForeignKey(service, port)
	k.Scope, k.Kind, k.Name = alias, record.KindCheck, registry.CheckName(service, fmt.Sprint(port), "tcp")
	r.Put(t, k, 0, &pb.Check{Type: pb.CheckType_CHECK_TYPE_TCP})
	k.Kind = record.KindCheckStatus
	r.Put(t, k, 0, &pb.CheckStatus{Health: h})
}

// Resilient writes a policy for the service of its name.
func (r *Registry) Resilient(t TB, name string, p *pb.Resilience) {
	t.Helper()
	p.Name, p.Target = name, &pb.Target{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: name}
	r.Policy(t, &pb.Resource{Value: &pb.Resource_Resilience{Resilience: p}})
}

// Routing writes a route of host shop.example.
func (r *Registry) Routing(t TB, name string, route *pb.Route) {
	t.Helper()
	route.Name = name
	if len(route.GetHosts()) == 0 {
		route.Hosts = []string{"shop.example"}
	}
	op, _, err := registry.PutRouteOp(r.View(), route, 0, registry.Write{})
	r.Write(t, op, err)
}

// Telemetry writes a policy as it is stored, since the files of tests are not below /var/log.
func (r *Registry) Telemetry(t TB, m *pb.Telemetry) {
	t.Helper()
	r.Put(t, record.Key{Shard: record.ShardData, Tenant: 1, Namespace: 1, Kind: record.KindTelemetry, Name: m.GetName()}, 0, m)
}

// Judge sets whether a service is fail-closed, and the status of its instances' first checks.
func (r *Registry) Judge(t testing.TB, service string, closed bool, health pb.Health) {
	t.Helper()
	op, _, err := registry.PutServiceOp(r.View(), &pb.Service{Name: service, FailClosed: closed}, 0, registry.Write{})
	r.Write(t, op, err)
	for in := range r.View().Instances("default", "default", registry.Filter{Service: service}) {
		op, err := registry.CheckStatusOp(in, &pb.CheckStatus{CheckId: in.Checks[0].GetId(), Health: health}, registry.Write{})
		r.Write(t, op, err)
	}
}
