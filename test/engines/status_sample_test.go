package engines

import (
	"testing"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

// The status of a rollout names the proxies of its own tenant, but not those of another tenant's gateway.
func TestSample_HidesProxiesOfOtherTenants(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Tenants(t)
	r.Serve(t, freePort(t), &pb.ServedHosts{Tenant: "acme", Hosts: []string{"acme.example"}})
	want := map[string]string{"default": "edge-1", "acme": "a proxy of a shared gateway"}
	for tenant := range want {
		r.Register(t, "web", 9001, func(i *pb.Instance) { i.Tenant = tenant })
		r.Routing(t, "all", &pb.Route{Tenant: tenant, Hosts: []string{"*"}, Service: "web"})
		r.Policy(t, registry.ResourceOf(record.KindResilience, &pb.Resilience{
			Tenant: tenant, Name: "web", Target: testxds.ServiceWeb(), Timeouts: &pb.Timeouts{Total: durationpb.New(3e9)},
			Rollout: &pb.Rollout{},
		}))
	}
	s := start(t, r)
	runEnvoyWith(t, resources.EnvoyBootstrapOptions{ID: "edge-1", Servers: []string{s.address}, Region: "dc1", Gateway: "edge"})
	rollouts := r.View().RunningRollouts()
	if len(rollouts) != len(want) {
		t.Fatalf("%d rollouts run", len(rollouts))
	}
	for _, rollout := range rollouts {
		var proxies []*pb.RolloutSample_Proxy
		wait.For(t, patience, "the proxy is in the sample", func() bool {
			sample, _ := s.Sample(rollout.Key())
			proxies = sample.GetProxies()
			return len(proxies) == 1
		})
		if tenant := rollout.Policy().Tenant; proxies[0].GetId() != want[tenant] {
			t.Errorf("tenant %s sees the proxy as %q, want %q", tenant, proxies[0].GetId(), want[tenant])
		}
	}
}
