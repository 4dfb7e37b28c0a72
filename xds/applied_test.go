package xds

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testxds"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// applied shows for records, each a kind and a name, how many clients have them, and what is rejected of them.
func (b *bench) applied(clients []*driver, records ...string) string {
	b.t.Helper()
	var all []*pb.TrafficStatus
	for _, r := range records {
		kind, name, _ := strings.Cut(r, " ")
		name, tenant, _ := strings.Cut(name, "@")
		all = append(all, &pb.TrafficStatus{Kind: kind, Tenant: cmp.Or(tenant, "default"), Namespace: "default", Name: name})
	}
	q := newTally(b.registry.View(), time.Now(), all)
	for _, d := range clients {
		q.count(d.s)
	}
	var out []string
	for _, x := range all {
		text := fmt.Sprintf("%d/%d", x.GetApplied(), x.GetClients())
		for _, r := range x.GetRejections() {
			text += fmt.Sprintf(" (%s %s)", r.GetType(), r.GetReason())
		}
		out = append(out, text)
	}
	return strings.Join(out, ", ")
}

// Each record counts the clients that have something of it, and those that acknowledged the newest version of all that.
func TestApplied_CountsWhoHasIt(t *testing.T) {
	for _, protocol := range protocols {
		t.Run(protocol, func(t *testing.T) {
			b := newBench(t, shop(t))
			edge, other, caller := settledEdge(b, protocol), settledEdge(b, protocol), b.connect(ir.RoleGRPC, false)
			for _, typ := range []resources.Type{lds, rds, cds, eds} {
				caller.want(typ, "web")
				caller.settle()
			}
			all := []*driver{edge, other, caller}
			records := []string{"route web", "resilience web", "resilience all", "fault api", "service web", "gateway edge"}
			expect := func(want string) {
				t.Helper()
				if got := b.applied(all, records...); got != want {
					t.Errorf("got %s, want %s", got, want)
				}
			}
			web := &pb.Target{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: "web"}
			b.registry.Policy(t, testxds.ResilienceFor("web", web, 10))
			b.registry.Policy(t, testxds.ResilienceFor("all", &pb.Target{Kind: pb.TargetKind_TARGET_KIND_NAMESPACE}, 20))
			b.registry.Policy(t, testxds.FaultFor("api", &pb.Target{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: "api"}, 500,
				time.Now().Add(time.Hour)))
			b.publish()
			expect("0/2, 0/3, 0/3, 0/2, 0/3, 0/0")
			edge.settle()
			expect("1/2, 1/3, 1/3, 1/2, 1/3, 0/0")
			caller.settle()
			other.next()
			other.refuse(cds, "web: no good")
			other.settle()
			expect("2/2, 2/3 (cluster web: no good), 2/3 (cluster web: no good), 2/2, 2/3 (cluster web: no good), 0/0")
		})
	}
}

// With 10,000 routes and 1,000 proxies an answer takes some milliseconds for each page, and the publisher does not wait for it.
func BenchmarkApplied(b *testing.B) {
	r := newRegistry(b)
	r.Register(b, "web", 9001)
	var all []*pb.TrafficStatus
	for n := range 10_000 {
		name := fmt.Sprintf("r%d", n)
		r.Route(b, name, name+".example", "/", "web")
		if n%20 == 0 {
			all = append(all, &pb.TrafficStatus{Kind: "route", Tenant: "default", Namespace: "default", Name: name})
		}
	}
	bench := newBench(b, r)
	var clients []*driver
	for range 1000 {
		d := bench.connectEnvoy(ir.RoleEdge)
		for _, typ := range []resources.Type{cds, lds, rds, vhs} {
			d.send(typ)
			for r, _ := d.s.next(d.now); r != nil; r, _ = d.s.next(d.now) { // decoding takes long
				d.send(typ, nonce(d.s.subscriptions[typ].nonceText()))
			}
		}
		clients = append(clients, d)
	}
	for b.Loop() {
		q := newTally(r.View(), time.Now(), all)
		for _, d := range clients {
			q.count(d.s)
		}
	}
}
