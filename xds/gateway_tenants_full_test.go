//go:build full

package xds

import (
	"fmt"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

// With 10,000 hosts of 100 tenants a changed route is sent as one host.
func TestGateway_TenThousandHosts(t *testing.T) {
	r := newRegistry(t)
	var serves []*pb.ServedHosts
	for n := range 100 {
		tenant := fmt.Sprintf("t%d", n)
		r.AddTenant(t, tenant, uint32(n+2))
		r.AddNamespace(t, uint32(n+2), "default", 1)
		r.Register(t, "web", 9001, func(i *pb.Instance) { i.Tenant = tenant })
		r.Register(t, "api", 9002, func(i *pb.Instance) { i.Tenant = tenant })
		r.Routing(t, "all", &pb.Route{Tenant: tenant, Hosts: []string{"*"}, Service: "web"})
		e := &pb.ServedHosts{Tenant: tenant}
		for h := range 100 {
			e.Hosts = append(e.Hosts, fmt.Sprintf("h%d.%s.example", h, tenant))
		}
		serves = append(serves, e)
	}
	r.Serve(t, 80, serves...)
	b := newBench(t, r)
	d := b.connectGateway("edge")
	if n := len(d.hosts); n != 10_000 {
		t.Fatalf("%d hosts", n)
	}
	r.Routing(t, "api", &pb.Route{Tenant: "t7", Hosts: []string{"h3.t7.example"}, Prefix: "/api", Service: "api"})
	before := b.pub.stats.built.Load()
	b.publish()
	d.expectAcked("cluster [t7~api]")
	d.expectAcked("host [" + hostName("h3.t7.example") + "]")
	d.nothing()
	for record, want := range map[string]string{"route api@t7": "1/1", "service web@t7": "1/1", "gateway edge": "1/1", "route nothing@t7": "0/0"} {
		if got := b.applied([]*driver{d}, record); got != want {
			t.Errorf("%s clients have %s, not %s", got, record, want)
		}
	}
	if n := b.pub.stats.built.Load() - before; n > 5 {
		t.Errorf("%d resources are built for one route", n)
	}
}
