package xds

import (
	"bytes"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	statuspb "google.golang.org/genproto/googleapis/rpc/status"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// expectRoutes receives changed routes of the edge and compares the clusters that all its routes lead to.
func (d *driver) expectRoutes(want string) {
	d.t.Helper()
	a := d.next()
	if a == nil || a.typ != rds && a.typ != vhs {
		d.t.Fatalf("got %v, want routes", a)
	}
	d.ack(a.typ)
	if d.led != want {
		d.t.Fatalf("the routes lead to %s, want %s", d.led, want)
	}
}

// leadsTo returns the sorted clusters of all routes, one for each match.
func leadsTo(hosts []*routev3.VirtualHost) string {
	var clusters []string
	for _, vh := range hosts {
		seen := map[string]bool{}
		for _, r := range vh.GetRoutes() {
			if c := r.GetRoute().GetCluster(); c != "" && !seen[c] {
				seen[c] = true
				clusters = append(clusters, c)
			}
		}
	}
	slices.Sort(clusters)
	return strings.Join(clusters, ",")
}

// refuse rejects the last response of a type with a message.
func (d *driver) refuse(t resources.Type, text string) {
	d.t.Helper()
	d.reply(t, &statuspb.Status{Code: 13, Message: text})
	d.s.reporter.flush()
}

// A client that rejected a cluster gets no route to it until it accepts it, and everything else at once.
func TestRejection_NoRouteLeadsToTheCluster(t *testing.T) {
	for _, protocol := range protocols {
		t.Run(protocol, func(t *testing.T) {
			b := newBench(t, shop(t))
			healthy, d := settledEdge(b, protocol), settledEdge(b, protocol)
			b.registry.Register(t, "new", 9010)
			b.registry.Register(t, "other", 9011)
			b.registry.Route(t, "new", "new.example", "/", "new")
			b.registry.Route(t, "other", "other.example", "/", "other")
			b.publish()
			if healthy.settle(); healthy.routes() != "api,new,other,web" {
				t.Errorf("a client that accepts everything has routes to %s", healthy.routes())
			}

			d.next()
			d.refuse(cds, "Error adding/updating cluster(s) new: no such thing")
			if d.settle(); d.routes() != "api,other,web" {
				t.Errorf("after the rejection the routes lead to %s", d.routes())
			}
			d.now = d.now.Add(time.Hour)
			d.nothing()
			b.registry.Route(t, "more", "more.example", "/", "web")
			b.publish()
			d.expectRoutes("api,other,web,web") // without waiting, and without a route to the cluster
			if got := d.s.types(d.now)[0]; got.GetNack() == "" || got.GetPending() {
				t.Errorf("the rejection is shown as %v", got)
			}

			b.registry.Define(t, &pb.Service{Name: "new", Protocol: pb.Protocol_PROTOCOL_GRPC})
			b.publish()
			if d.settle(); d.routes() != "api,new,other,web,web" {
				t.Errorf("after the client accepted another form of the cluster the routes lead to %s", d.routes())
			}
			if got := d.s.types(d.now)[0]; got.GetNack() != "" || got.GetNacks() != 1 {
				t.Errorf("it is accepted, and shown as %v", got)
			}
		})
	}
}

// A service that has the name of the server cluster has another name in Envoy.
func TestRejection_ServiceNamedLikeServerCluster(t *testing.T) {
	b := newBench(t, shop(t))
	d := settledEdge(b, "delta")
	b.registry.Register(t, "supercluster", 9010)
	b.registry.Route(t, "new", "new.example", "/", "supercluster")
	b.publish()
	d.expect("cluster [supercluster.default]")
	d.refuse(cds, "supercluster.default: no good")
	d.expectRoutes("api,web")
	b.registry.Define(t, &pb.Service{Name: "supercluster", Protocol: pb.Protocol_PROTOCOL_GRPC})
	b.publish()
	d.expectAcked("cluster [supercluster.default]")
	d.expectRoutes("api,supercluster.default,web")
}

// A client that rejects an update of a cluster still has the old version, so it keeps its routes.
func TestRejection_RejectedUpdateKeepsRoutes(t *testing.T) {
	d := settled(t)
	d.registry.Define(t, &pb.Service{Name: "web", Protocol: pb.Protocol_PROTOCOL_GRPC})
	d.registry.Route(t, "more", "more.example", "/", "web")
	d.publish()
	d.expect("cluster [web]")
	d.refuse(cds, "web: no good")
	d.expectAcked("endpoint [web]")
	d.expectRoutes("api,web,web")
}

// The other resources of a rejected response are sent again, since the client may have dropped them too.
func TestRejection_TheOthersAreSentAgain(t *testing.T) {
	d := settled(t)
	for port, service := range []string{"api", "web", "third"} {
		d.registry.Register(t, service, 9100+port)
	}
	d.send(eds, add("third"))
	d.expectAcked("endpoint [third]")
	d.publish()
	d.expect("endpoint [api third web]")
	d.refuse(eds, "malformed: api")
	d.expect("endpoint [third web]")
	d.refuse(eds, "I do not say which")
	d.nothing()
	types := d.s.types(d.now)
	if types[eds].GetNack() != "I do not say which" {
		t.Errorf("shown as %v", types[eds])
	}
	d.registry.Register(t, "web", 9110)
	d.registry.Register(t, "third", 9111)
	d.publish()
	d.expectAcked("endpoint [third web]")
	if types = d.s.types(d.now); types[eds].GetNack() != "malformed: api" {
		t.Errorf("with one resource still rejected it is shown as %v", types[eds])
	}
	d.registry.Register(t, "api", 9112)
	d.publish()
	d.expectAcked("endpoint [api]")
	if types = d.s.types(d.now); types[eds].GetNack() != "" {
		t.Errorf("with everything accepted it is shown as %v", types[eds])
	}
}

// For a client that rejects one resource after the other, the resends are bounded.
func TestRejection_RetriesAreBounded(t *testing.T) {
	r := newRegistry(t)
	for port := range 50 {
		r.Register(t, fmt.Sprintf("s%d", port), 9000+port)
	}
	d := newBench(t, r).connect(ir.RoleSidecar, true)
	d.send(cds)
	responses := 0
	for a := d.next(); a != nil; a = d.next() {
		responses++
		d.refuse(cds, a.names[0]+": no good")
	}
	if responses != maxRetries+1 {
		t.Errorf("%d responses to a client that rejects everything, want %d", responses, maxRetries+1)
	}
}

// An Envoy that reconnects with the state-of-the-world protocol does not say which clusters it has. It gets routes
// only after it accepted the clusters.
func TestRejection_ReconnectingClientKeepsRoutes(t *testing.T) {
	d := newBench(t, shop(t)).connect(ir.RoleEdge, false)
	d.resumes = true
	d.want(cds)
	d.want(lds)
	d.want(rds, edgeRoutes)
	d.expect("cluster [api web]")
	d.expectAcked("listener [" + edgeListener + "]")
	d.now = d.now.Add(time.Minute)
	d.nothing()
	d.ack(cds)
	d.expectRoutes("api,web")
}

// The log has client, type, resource and reason of each rejection. A client that rejects in a loop does not flood it.
func TestRejection_Log(t *testing.T) {
	var out bytes.Buffer
	d := settled(t)
	d.s.reporter.shared = newRejectionLog(slog.New(slog.NewTextHandler(&out, nil)))
	for n := range 100 {
		d.registry.Register(t, "web", 9100+n)
		d.publish()
		d.expect("endpoint [web]")
		d.refuse(eds, "bad\x1b[2J\nendpoint")
	}
	all := strings.Split(strings.TrimSpace(out.String()), "\n")
	if len(all) != streamBurst {
		t.Errorf("%d lines for 100 rejections, want %d", len(all), streamBurst)
	}
	if want := `client=test type=endpoint resources=[web] reason="bad [2J endpoint"`; !strings.Contains(all[0], want) {
		t.Errorf("the line is %s, want %s in it", all[0], want)
	}
}

// protocols are the ways in which an edge gets its routes: virtual hosts as resources of their own, or inside the route
// configuration.
var protocols = []string{"hosts", "delta", "sotw"}

// settledEdge returns an edge that has all resources.
func settledEdge(b *bench, protocol string) *driver {
	b.t.Helper()
	if protocol == "sotw" {
		d := b.connect(ir.RoleEdge, false)
		d.want(cds)
		d.want(lds)
		d.want(rds, edgeRoutes)
		d.settle()
		return d
	}
	d := b.connect(ir.RoleEdge, true)
	if protocol == "hosts" {
		d.disconnect()
		d = b.connectEnvoy(ir.RoleEdge)
	}
	d.send(cds)
	d.send(lds)
	d.send(rds, add(edgeRoutes))
	if protocol == "hosts" {
		d.settle()
		d.send(vhs)
	}
	d.settle()
	return d
}

// routes returns the clusters that the client's routes lead to.
func (d *driver) routes() string { return d.led }

// The name of a rejected resource is found in the reason, whatever it is made of, and the others of the response are kept.
func TestSplitNamed(t *testing.T) {
	all := []sentEntry{{entry: &entry{name: "web"}}, {entry: &entry{name: "acme~web"}}, {entry: &entry{name: "web.prod.admin"}}, {entry: &entry{name: "edge.default@127.0.0.1:80"}}}
	for _, e := range all {
		bad, good := splitNamed("Error adding/updating cluster(s) "+e.name+": it is odd", all)
		if len(bad) != 1 || bad[0].name != e.name || len(good) != len(all)-1 {
			t.Errorf("%s: %v are rejected and %v kept", e.name, bad, good)
		}
	}
}
