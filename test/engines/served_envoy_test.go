package engines

import (
	"fmt"
	"net/http"
	"slices"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
)

// Previews and rollouts of a tenant include the gateways of other tenants that serve it.
func TestEnvoy_ChangesOfAServedTenant(t *testing.T) {
	envoyBinary(t)
	r, port := newRegistry(t), freePort(t)
	r.Tenants(t)
	r.Register(t, "web", handler(t, func(http.ResponseWriter, *http.Request) {}), func(i *pb.Instance) { i.Tenant = "acme" })
	r.Routing(t, "web", &pb.Route{Tenant: "acme", Hosts: []string{"acme.example"}, Service: "web"})
	r.Serve(t, port, &pb.ServedHosts{Tenant: "acme", Hosts: []string{"acme.example"}})
	s := start(t, r)
	o := envoyOptions(t, s.address)
	o.Gateway, o.Listen = "edge", ""
	e := runEnvoyWith(t, o)
	e.listen = fmt.Sprint("127.0.0.1:", port)
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("acme.example", "/"); return code == http.StatusOK })

	in := testxds.ResilienceFor("web", testxds.ServiceWeb(), 100)
	in.GetResilience().Tenant, in.GetResilience().Rollout = "acme", &pb.Rollout{}
	changes, err := s.Preview(t.Context(), "acme", []*pb.Resource{in})
	if err != nil || len(changes) != 2 || fmt.Sprint(changes[0].GetNames(), changes[1].GetNames()) != "[acme.example] [web]" {
		t.Errorf("the preview is %v (%v)", changes, err)
	}

	load := e.press("acme.example", 1)
	r.Policy(t, in)
	key := r.View().RunningRollouts()[0].Key()
	r.Decide(t, record.KindResilience, rolloutRuns, registry.ProxyKey(registry.NamespaceOf("", ""), o.ID))
	wait.For(t, patience, "the gateway has the candidate", func() bool {
		sample, _ := s.Sample(key)
		return slices.ContainsFunc(sample.GetProxies(), (*pb.RolloutSample_Proxy).GetApplied)
	})
	sent := load.Sent.Load()
	wait.For(t, patience, "requests after the change", func() bool { return load.Sent.Load() > sent+200 })
	load.Stop()
	wait.For(t, patience, "the gateway reports requests of the tenant", func() bool {
		if code, body := e.get("acme.example", "/"); code != http.StatusOK {
			t.Fatalf("a request failed: %d %s", code, body)
		}
		sample, _ := s.Sample(key)
		return slices.ContainsFunc(sample.GetProxies(), (*pb.RolloutSample_Proxy).GetApplied) &&
			slices.ContainsFunc(sample.GetReports(), func(m *pb.RolloutSample_Report) bool { return m.GetAnswers().GetSucceeded() > 0 })
	})
	if load.Failed.Load() > 0 {
		t.Errorf("%d requests failed: %s", load.Failed.Load(), load.First)
	}
}
