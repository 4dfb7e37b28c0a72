package xds

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/types/known/structpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/test/testutil/testxds"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// twoNamespaces has the service web, and the services db and vault in the namespace other.
func twoNamespaces(t *testing.T) (*registryOf, *bench) {
	r := newRegistry(t)
	r.AddNamespace(t, 1, "other", 2)
	r.Register(t, "web", 1)
	for _, service := range []string{"db", "vault"} {
		r.Register(t, service, 2, func(in *pb.Instance) { in.Namespace = "other" })
	}
	return r, newBench(t, r)
}

func (d *driver) withToken(p *access.Principal) *driver {
	d.s.client.filter = &namespaceFilter{principal: func() access.Principal { return *p }}
	return d
}

// received subscribes to names, and returns those of the resources that arrive.
func (d *driver) received(t resources.Type, names ...string) (got []string) {
	switch {
	case len(names) == 0:
	case d.delta:
		d.send(t, add(names...))
	default:
		d.want(t, names...)
	}
	for a := d.next(); a != nil; a = d.next() {
		if d.ack(a.typ); a.typ == t {
			got = append(got, a.names...)
		}
	}
	return got
}

func TestTokens_OtherNamespacesAreHidden(t *testing.T) {
	r, b := twoNamespaces(t)
	neighbor := testxds.Node(ir.RoleSidecar)
	neighbor.Metadata.Fields[resources.MetadataNamespace] = structpb.NewStringValue("other")
	b.connectNode(neighbor, true) // its listener, routes and hosts are built
	for _, tt := range []struct {
		role ir.Role
		typ  resources.Type
		name string
	}{
		{ir.RoleSidecar, cds, "vault.other"},
		{ir.RoleSidecar, eds, "vault.other"},
		{ir.RoleSidecar, resources.Listener, resources.ListenerName(ir.RoleSidecar, "other", "127.0.0.1:10000", 0)},
		{ir.RoleSidecar, resources.Route, resources.RouteName(ir.RoleSidecar, "other")},
		{ir.RoleGRPC, resources.Listener, "vault.other"},
		{ir.RoleGRPC, resources.Route, "vault.other"},
	} {
		for _, delta := range []bool{false, true} {
			for _, bound := range [][]string{{"default"}, {"default", "other"}, nil} {
				p := testxds.ProxyToken(bound...)
				got := b.connect(tt.role, delta).withToken(&p).received(tt.typ, tt.name)
				if slices.Contains(got, tt.name) != (len(bound) != 1) {
					t.Errorf("%s bound to %v, delta %t, asks for %s %s and gets %v", tt.role, bound, delta, tt.typ, tt.name, got)
				}
			}
		}
	}
	// In state of the world, a removed cluster is sent once more while its removal waits.
	p := testxds.ProxyToken("default")
	d := b.connect(ir.RoleSidecar, false).withToken(&p)
	d.received(cds, "*", "vault.other")
	op, err := registry.DeregisterOp(r.View(), registry.ServiceOf("", "other", "vault").Instance("2"), registry.Write{})
	r.Write(t, op, err)
	r.Register(t, "api", 3)
	b.publish()
	if got := d.received(cds); !slices.Equal(got, []string{"api", "web"}) {
		t.Errorf("after a removal the client gets %v", got)
	}
}

func TestTokens_RoutesLeadToOtherNamespaces(t *testing.T) {
	r, b := twoNamespaces(t)
	op, _, err := registry.PutRouteOp(r.View(), &pb.Route{
		Name: "db", Hosts: []string{"db.example"}, Backends: []*pb.Backend{{Service: "db", Namespace: "other"}},
	}, 0, registry.Write{})
	r.Write(t, op, err)
	b.publish()
	p := testxds.ProxyToken("default", "other")
	d := b.connectEnvoy(ir.RoleEdge).withToken(&p)
	d.received(cds, "*")
	if got := d.received(eds, "db.other", "vault.other"); len(got) != 2 {
		t.Fatalf("got %v", got)
	}
	p = testxds.ProxyToken("default")
	r.DeleteRoute(t, "db") // the client still has the cluster
	for _, service := range []string{"db", "vault"} {
		r.Register(t, service, 3, func(in *pb.Instance) { in.Namespace = "other" })
	}
	b.publish()
	if got := d.received(eds); !slices.Equal(got, []string{"db.other"}) {
		t.Errorf("after the binding was narrowed, the client gets %v", got)
	}
	d.now = d.now.Add(clusterDrain)
	r.Register(t, "db", 4, func(in *pb.Instance) { in.Namespace = "other" })
	b.publish()
	if got := d.received(eds); len(got) != 0 {
		t.Errorf("after the cluster has drained, the client gets %v", got)
	}
}
