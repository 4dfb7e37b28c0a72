package engines

import (
	"fmt"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/consulname"
	"supercluster/test/testutil/wait"
	"supercluster/xds/ir"
)

func atLocalhost(in *pb.Instance) { in.Address = "localhost" }

func (r *registryOf) maintenance(t failer, service, id string, enable bool) {
	t.Helper()
	change := registry.MaintenanceEdit{Key: registry.ServiceOf("", "", service).Instance(id), Enable: enable}
	op, err := registry.EditOp(r.View(), registry.Edit{Maintenance: []registry.MaintenanceEdit{change}}, registry.Write{})
	r.Write(t, op, err)
}

// Envoy rejects a host name in EDS, and with it all endpoints of the service.
func TestEnvoy_ResolvesHostNames(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	ip, named, far := runBackend(t, "ip"), runBackend(t, "named"), runBackend(t, "far")
	r.Register(t, "web", ip.Port)
	r.Route(t, "shop", "shop.example", "/", "web")
	s := start(t, r)
	e := runEnvoy(t, s.address)
	// answers waits until 12 requests in a row are divided like this.
	answers := func(what string, want map[string]int) {
		t.Helper()
		wait.For(t, patience, what, func() bool {
			got := map[string]int{}
			for range 12 {
				_, body := e.get("shop.example", "/")
				got[body]++
			}
			return fmt.Sprint(got) == fmt.Sprint(want)
		})
	}
	answers("the IP address", map[string]int{"ip /": 12})

	p := e.press("shop.example", 2)
	for range 3 {
		r.Register(t, "web", ip.Port, atLocalhost, func(in *pb.Instance) { in.Port = uint32(named.Port) })
		wait.For(t, patience, "the host name in its place", func() bool { _, body := e.get("shop.example", "/"); return body == "named /" })
		r.Register(t, "web", ip.Port)
		wait.For(t, patience, "the IP address again", func() bool { _, body := e.get("shop.example", "/"); return body == "ip /" })
	}
	p.Stop()
	if p.Failed.Load() > 0 {
		t.Errorf("%d of %d requests failed; the first: %s", p.Failed.Load(), p.Sent.Load(), p.First)
	}

	r.Imported(t, "web", far.Port)
	r.Register(t, "web", named.Port, atLocalhost, func(in *pb.Instance) { in.Weight, in.Node = 300, "n" })
	answers("both kinds by weight, and no other region", map[string]int{"ip /": 3, "named /": 9})
	r.maintenance(t, "web", fmt.Sprint(ip.Port), true)
	answers("the host name alone", map[string]int{"named /": 12})

	r.Register(t, consulname.NodeService, 0, func(in *pb.Instance) { in.Id, in.ConsulNode = "n", &pb.ConsulNode{Name: "n"} })
	r.maintenance(t, consulname.NodeService, "n", true)
	answers("the other region", map[string]int{"far /": 12})
	r.Unimported("web", far.Port)
	wait.For(t, patience, "no last known instance", func() bool { code, _ := e.get("shop.example", "/"); return code == 503 })

	r.maintenance(t, consulname.NodeService, "n", false)
	r.Register(t, "web", far.Port, atLocalhost, func(in *pb.Instance) { in.Zone = "a" })
	r.Resilient(t, "web", &pb.Resilience{Balance: &pb.Balance{ZoneAware: proto.Bool(true)}})
	answers("the zone of the proxy", map[string]int{"far /": 12})

	for _, proxy := range s.Proxies() {
		for _, pt := range proxy.GetTypes() {
			if pt.GetNacks() != 0 {
				t.Errorf("%s: %s", pt.GetType(), pt.GetNack())
			}
		}
	}
	mesh := ir.New("default", "dc1")
	mesh.Step(r.View(), nil, registry.Changes{All: true})
	if names := mesh.ClusterNames(); !slices.Equal(names, []string{"web"}) {
		t.Errorf("clusters %q, want none for the catalog nodes", names)
	}
}
