package proxyless

import (
	"math/rand/v2"
	"net/netip"
	"testing"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/plan"
	"supercluster/xds/ir"
)

func endpointsOf(tiers []plan.Tier) (all []plan.Endpoint) {
	for _, tier := range tiers {
		for _, l := range tier.Localities {
			all = append(all, l.Endpoints...)
		}
	}
	return all
}

func randomEndpoints(r *rand.Rand) *ir.Endpoints {
	e := &ir.Endpoints{Name: "db"}
	for region := range r.IntN(3) {
		var l plan.Locality
		for n := range 1 + r.IntN(4) {
			ep := plan.Endpoint{Region: string(rune('a' + region)), Weight: 1 + r.Uint32N(3), Mutual: r.IntN(2) == 0}
			ep.Addr = netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(region), byte(n)}), 21000)
			if ep.Mutual && r.IntN(2) == 0 {
				ep.SidecarPort = 21000
			}
			l.Endpoints = append(l.Endpoints, ep)
		}
		e.Tiers = append(e.Tiers, plan.Tier{Localities: []plan.Locality{l}})
	}
	return e
}

func TestDivide_Properties(t *testing.T) {
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 0))
		e := randomEndpoints(r)
		c := ir.Cluster{Name: "db", Port: []string{"", "admin"}[r.IntN(2)], TLS: []*pb.BackendTLS{nil, nil, {}}[r.IntN(3)]}
		a := Divide(c, e)
		for _, ep := range endpointsOf(a.Plain.Tiers) {
			if ep.Mutual || c.TLS != nil {
				t.Fatalf("seed %d: %+v gets plaintext", seed, ep)
			}
		}
		for _, ep := range endpointsOf(a.Mutual.Tiers) {
			if !ep.Mutual || c.Port != "" && ep.SidecarPort != 0 {
				t.Fatalf("seed %d: %+v gets mutual TLS for port %q", seed, ep, c.Port)
			}
		}
		if c.Port != "" || c.TLS != nil || len(e.Tiers) == 0 {
			continue
		}
		used, all := a.Plain, func(plan.Endpoint) bool { return true }
		if a.UseMutual {
			used = a.Mutual
		}
		if len(endpointsOf(a.Plain.Tiers))+len(endpointsOf(a.Mutual.Tiers)) != len(endpointsOf(e.Tiers)) ||
			endpointsOf(used.Tiers)[0].Region != "a" || 2*weight(used.Tiers[0], all) < weight(e.Tiers[0], all) {
			t.Fatalf("seed %d: clients use %+v of %+v", seed, used, e)
		}
	}
}

func TestListener_Names(t *testing.T) {
	k := registry.ServiceKey{Tenant: "default", Namespace: "prod", Name: "db"}
	for address, want := range map[string]string{
		"0.0.0.0:80": "0.0.0.0", "[::]:80": "::", "10.0.0.1:80": "10.0.0.1", "[0:0:0:0:0:0:0:0]:80": "0:0:0:0:0:0:0:0", "[fe80::1%eth0]:80": "fe80::1%eth0",
		"": "", "db:80": "", "10.0.0.1": "", "10.0.0.1:0": "", ":80": "", "../web/0.0.0.0:80": "",
	} {
		var l listenerv3.Listener
		r, err := Listener(k, "grpc/server/prod/db/"+address)
		if err == nil {
			err = proto.Unmarshal(r.Message, &l)
		}
		if got := l.GetAddress().GetSocketAddress().GetAddress(); got != want || (err == nil) != (want != "") {
			t.Errorf("%q: got %q and %v, want %q", address, got, err, want)
		}
	}
	for _, name := range []string{"grpc/server/prod/db2", "grpc/server/prod/db2/0.0.0.0:80", "grpc/server/dev/db", "grpc/server/prod"} {
		if Owns(k, name) {
			t.Errorf("prod/db owns %s", name)
		}
	}
}

func TestDivide_LeavesOutSidecarsThatNeedAServerName(t *testing.T) {
	own, borrowed := netip.MustParseAddrPort("10.0.0.1:21000"), netip.MustParseAddrPort("10.0.0.2:21000")
	l := plan.Locality{Endpoints: []plan.Endpoint{
		{Addr: own, Mutual: true, SidecarPort: 21000}, {Addr: borrowed, Mutual: true, SidecarPort: 21000},
	}}
	e := &ir.Endpoints{Tiers: []plan.Tier{{Localities: []plan.Locality{l}}}, NeedServerName: map[netip.AddrPort]bool{borrowed: true}}
	if got := endpointsOf(Divide(ir.Cluster{}, e).Mutual.Tiers); len(got) != 1 || got[0].Addr != own {
		t.Errorf("got %+v, want only %v", got, own)
	}
}
