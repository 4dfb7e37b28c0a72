package xds

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/ir"
)

// Who comes after a version was rejected gets the last one that somebody took. When somebody takes the newest after all, everybody gets it.
func TestHoldBack(t *testing.T) {
	for _, protocol := range protocols {
		t.Run(protocol, func(t *testing.T) {
			var out bytes.Buffer
			b := newBench(t, shop(t))
			first, second := settledEdge(b, protocol), settledEdge(b, protocol)
			first.s.reporter.shared = newRejectionLog(slog.New(slog.NewTextHandler(&out, nil)))
			before := first.clusters["web"]

			b.registry.Define(t, &pb.Service{Name: "web", Protocol: pb.Protocol_PROTOCOL_GRPC})
			b.publish()
			first.next()
			second.next()
			first.refuse(cds, "web: no good")
			first.settle()
			if !strings.Contains(out.String(), `held_back="[web from service web]"`) {
				t.Errorf("the log says %s", &out)
			}
			late := settledEdge(b, protocol)
			if !proto.Equal(late.clusters["web"], before) || late.led != "api,web" {
				t.Errorf("a client that comes later gets %v, and routes to %s", late.clusters["web"], late.led)
			}
			held := late.s.types(late.now)[0].GetHeldBack()
			if len(held) != 1 || held[0].GetRecord() != "service web" || held[0].GetReason() != "web: no good" {
				t.Errorf("the state of the client is %v", held)
			}
			if got := b.applied([]*driver{first, second, late}, "service web"); got != "0/3 (cluster web: no good)" {
				t.Errorf("the status is %s", got)
			}

			second.ack(cds) // the newest was on its way to it
			if late.settle(); proto.Equal(late.clusters["web"], before) || len(b.cache.held) > 0 {
				t.Error("the newest is taken, and still held back")
			}
			first.nothing()

			b.registry.Define(t, &pb.Service{Name: "web", Protocol: pb.Protocol_PROTOCOL_HTTP})
			b.publish()
			if first.settle(); b.applied([]*driver{first}, "service web") != "1/1" {
				t.Error("the next version is not tried anew")
			}
		})
	}
}

// What is held back is tried again after a while. Who rejected it is left alone.
func TestHoldBack_IsTriedAgain(t *testing.T) {
	b := newBench(t, shop(t))
	first := settledEdge(b, "hosts")
	b.registry.Define(t, &pb.Service{Name: "web", Protocol: pb.Protocol_PROTOCOL_GRPC})
	b.publish()
	first.next()
	first.refuse(cds, "web: no good")
	first.settle()
	late := settledEdge(b, "hosts")
	b.cache.tryHeld(b.now.Add(b.limits.TryAgain-1), b.limits.TryAgain)
	late.nothing()
	b.cache.tryHeld(b.now.Add(b.limits.TryAgain), b.limits.TryAgain)
	late.expect("cluster [web]")
	late.refuse(cds, "web: still no good")
	late.settle()
	first.nothing()
	if got := b.applied([]*driver{first, late}, "service web"); got != "0/2 (cluster web: still no good)" {
		t.Errorf("the status is %s", got)
	}
}

// A client that has nothing yet gets the last good version at once when it rejects the newest.
func TestHoldBack_WhoHasNothing(t *testing.T) {
	b := newBench(t, shop(t))
	settledEdge(b, "hosts")
	b.registry.Define(t, &pb.Service{Name: "web", Protocol: pb.Protocol_PROTOCOL_GRPC})
	b.publish()
	d := b.connectEnvoy(ir.RoleEdge)
	d.send(cds)
	d.expect("cluster [api web]")
	d.refuse(cds, "web: no good")
	d.expectAcked("cluster [api web]")
	d.nothing()
}

// What is held back for a gateway leaves the metric with its last proxy.
func TestHoldBack_EndsWithItsGateway(t *testing.T) {
	r := shop(t)
	r.Serve(t, 80)
	b := newBench(t, r)
	d := b.connectGateway("edge")
	d.send(cds)
	d.settle()
	r.Define(t, &pb.Service{Name: "web", Protocol: pb.Protocol_PROTOCOL_GRPC})
	b.publish()
	d.expect("cluster [web]")
	d.refuse(cds, "web: no good")
	before := len(b.cache.held)
	if d.disconnect(); before != 1 || len(b.cache.held) != 0 {
		t.Errorf("held back are %d, then %d", before, len(b.cache.held))
	}
}
