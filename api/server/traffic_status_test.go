//go:build integration

package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// A status says what the records tell, and what the clients of all nodes that answer have of them.
func TestTrafficStatus(t *testing.T) {
	h := newHarness(t, func(c *Config) { c.Proxies = fixedProxies{{Id: "edge-1"}, {Id: "edge-2"}} })
	h.region.peers["n2"], h.region.traffic = nil, h.HandleApplied
	resources := pb.NewResourceServiceClient(h.conn)
	service := func(name string) *pb.Target { return &pb.Target{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: name} }
	for _, m := range []*pb.Resource{
		{Value: &pb.Resource_Service{Service: &pb.Service{Name: "web"}}},
		{Value: &pb.Resource_Route{Route: &pb.Route{Name: "shop", Hosts: []string{"shop.example"}, Service: "web"}}},
		{Value: &pb.Resource_Transform{Transform: &pb.Transform{Name: "web", Target: service("web"), Cors: &pb.Cors{Origins: []string{"https://a.example"}}}}},
		{Value: &pb.Resource_Fault{Fault: &pb.Fault{Name: "soon", Target: service("none"), Status: 500, Until: timestamppb.New(time.Now().Add(time.Hour))}}},
	} {
		if _, err := resources.PutResource(t.Context(), &pb.PutResourceRequest{Resource: m}); err != nil {
			t.Fatal(err)
		}
	}
	list := func(req *pb.ListTrafficStatusRequest) string {
		t.Helper()
		r, err := h.proxy.ListTrafficStatus(t.Context(), req)
		if err != nil {
			t.Fatal(err)
		}
		var all []string
		for _, x := range r.GetStatuses() {
			state := strings.TrimPrefix(x.GetState().String(), "TRAFFIC_STATE_")
			all = append(all, fmt.Sprintf("%s %s %s %d/%d %d", x.GetKind(), x.GetName(), state, x.GetApplied(), x.GetClients(), len(x.GetRejections())))
		}
		return fmt.Sprint(strings.Join(all, ", "), r.GetSilentNodes())
	}
	want := "fault soon TARGET_MISSING 4/4 0, route shop REJECTED 2/4 2, service web APPLIED 4/4 0, transform web APPLIED 4/4 0[]"
	if got := list(&pb.ListTrafficStatusRequest{}); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	one, err := h.proxy.ListTrafficStatus(t.Context(), &pb.ListTrafficStatusRequest{Kind: "transforms", Name: "web"})
	if err != nil || len(one.GetStatuses()) != 1 || fmt.Sprint(one.GetStatuses()[0].GetWarnings()) != "[gRPC clients that connect without a proxy ignore this policy]" {
		t.Errorf("one alone: %v, %v", one, err)
	}
	h.region.traffic = h.HandlePreview
	preview, err := h.proxy.PreviewTraffic(t.Context(), &pb.PreviewTrafficRequest{Resources: []*pb.Resource{
		{Value: &pb.Resource_Route{Route: &pb.Route{Name: "new", Hosts: []string{"shop.example"}, Service: "web"}}},
		{Value: &pb.Resource_Route{Route: &pb.Route{Name: "new", Namespace: "none", Hosts: []string{"shop.example"}, Service: "web"}}},
	}})
	if err != nil || len(preview.GetChanges()) != 1 || preview.GetChanges()[0].GetClients() != 4 || len(preview.GetSilentNodes()) != 0 {
		t.Errorf("what a route would change: %v, %v", preview, err)
	}
	h.region.traffic = nil
	if got := list(&pb.ListTrafficStatusRequest{Kind: "service"}); got != "service web APPLIED 2/2 0[n2]" {
		t.Errorf("with a node that does not answer: %s", got)
	}
	_, err = h.proxy.ListTrafficStatus(t.Context(), &pb.ListTrafficStatusRequest{Kind: "config"})
	wantFault(t, err, fault.Invalid, "kind")
	_, err = h.proxy.ListTrafficStatus(t.Context(), &pb.ListTrafficStatusRequest{Kind: "route", Name: "none"})
	wantFault(t, err, fault.NotFound, "name")
}
