//go:build integration

package server

import (
	"bufio"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protojson"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

func routeResource(name, host string) *pb.Resource {
	return &pb.Resource{Value: &pb.Resource_Route{Route: &pb.Route{Name: name, Hosts: []string{host}, Service: "web"}}}
}

// The conditions of a resource are those of its own service, over HTTP too.
func TestResource_Conditions(t *testing.T) {
	h := newHarness(t)
	client := pb.NewResourceServiceClient(h.conn)
	first, err := client.PutResource(t.Context(), &pb.PutResourceRequest{Resource: routeResource("shop", "a.example"), CreateOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	_, err = client.PutResource(t.Context(), &pb.PutResourceRequest{Resource: routeResource("shop", "b.example"), CreateOnly: true})
	wantFault(t, err, fault.Exists, "")
	_, err = client.PutResource(t.Context(), &pb.PutResourceRequest{Resource: routeResource("shop", "b.example"), ExpectRevision: 999})
	wantFault(t, err, fault.Conflict, "")

	got := h.do(t, http.MethodGet, "/api/v1/resources/route/shop", "")
	etag := got.header.Get("ETag")
	if want := `"` + strconv.FormatUint(first.GetHeader().GetRevision(), 10) + `"`; etag != want {
		t.Errorf("the ETag is %s, want %s", etag, want)
	}
	if got := h.do(t, http.MethodDelete, "/api/v1/resources/route/shop", "", "If-Match: \"999\""); got.status != http.StatusPreconditionFailed {
		t.Errorf("another revision: %d", got.status)
	}
	if got := h.do(t, http.MethodDelete, "/api/v1/resources/route/shop", "", "If-Match: "+etag); got.status != http.StatusOK {
		t.Errorf("the same revision: %d %s", got.status, got.text)
	}
}

func TestResource_Watch(t *testing.T) {
	h := newHarness(t)
	client := pb.NewResourceServiceClient(h.conn)
	stream, err := client.WatchResources(t.Context(), &pb.WatchResourcesRequest{Kind: "routes"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := stream.Header(); err != nil {
		t.Fatal(err)
	}
	resp, err := h.client.Get(h.url + "/api/v1/resource-watch/route")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	h.put(t, "a", "of another kind")
	if _, err := client.PutResource(t.Context(), &pb.PutResourceRequest{Resource: routeResource("shop", "a.example")}); err != nil {
		t.Fatal(err)
	}
	m, err := stream.Recv()
	if err != nil || len(m.GetEvents()) != 1 || m.GetEvents()[0].GetRoute().GetName() != "shop" {
		t.Errorf("received %v, %v", m, err)
	}
	lines := bufio.NewScanner(resp.Body)
	lines.Scan()
	over := &pb.WatchResourcesResponse{}
	if err := protojson.Unmarshal(lines.Bytes(), over); err != nil || over.GetRevision() != m.GetRevision() {
		t.Errorf("over HTTP: %s, %v", lines.Text(), err)
	}
	if got := h.do(t, http.MethodGet, "/api/v1/resource-watch/none", ""); got.status != http.StatusBadRequest || !strings.Contains(got.text, `"kind"`) {
		t.Errorf("of no kind: %d %s", got.status, got.text)
	}
}

// Tenants, namespaces and placements are resources too: they live in shard 0, and two of them are in no namespace.
func TestResource_Apart(t *testing.T) {
	h, _ := withFederation(t)
	h.region.joined(t, "dc2")
	if _, err := h.region.Propose(t.Context(), record.Op{Type: record.OpRaise, Raise: &record.Raise{Level: record.FeatureLevel}}); err != nil {
		t.Fatal(err)
	}
	client, ctx := pb.NewResourceServiceClient(h.conn), t.Context()
	watch, err := client.WatchResources(ctx, &pb.WatchResourcesRequest{Kind: "namespace", Tenant: "shop"})
	wantFault(t, errors.Join(err, received(watch)), fault.NotFound, "tenant")

	for _, c := range []struct {
		kind, name   string
		first, again *pb.Resource
		text         func(*pb.Resource) string
	}{
		{"tenant", "shop", tenantResource("shop", "a"), tenantResource("shop", "b"), func(r *pb.Resource) string { return r.GetTenant().GetDescription() }},
		{"namespace", "prod", namespaceResource("shop", "prod", "a"), namespaceResource("shop", "prod", "b"), func(r *pb.Resource) string {
			return r.GetNamespace().GetDescription()
		}},
		{"placement", "/", placementResource("shop", "", "dc2"), placementResource("shop", "/", "dc1"), func(r *pb.Resource) string { return r.GetPlacement().GetHome() }},
		{"placement", "app/", placementResource("shop", "app/", "dc2"), placementResource("shop", "app/", "dc1"), func(r *pb.Resource) string {
			return r.GetPlacement().GetHome()
		}},
	} {
		t.Run(c.kind+" "+c.name, func(t *testing.T) {
			put := func(in *pb.Resource) *pb.PutResourceResponse {
				t.Helper()
				r, err := client.PutResource(ctx, &pb.PutResourceRequest{Resource: in, Options: &pb.WriteOptions{Message: "why"}})
				if err != nil || c.text(r.GetResource()) != c.text(in) || r.GetResource().GetMessage() != "why" || r.GetHeader().GetSessionToken() == "" {
					t.Fatalf("put %v: %v, %v", in, r, err)
				}
				return r
			}
			first := put(c.first)
			watch, err := client.WatchResources(ctx, &pb.WatchResourcesRequest{Kind: c.kind, Tenant: "shop", FromRevision: first.GetHeader().GetRevision() + 1})
			if err != nil {
				t.Fatal(err)
			}
			put(c.again)
			ev, err := watch.Recv()
			if err != nil || len(ev.GetEvents()) != 1 || ev.GetEvents()[0].GetName() != c.name || ev.GetEvents()[0].GetValue() == nil {
				t.Errorf("watched %v, %v", ev, err)
			}

			list, err := client.ListResources(ctx, &pb.ListResourcesRequest{Kind: c.kind, Tenant: "shop"})
			if err != nil || len(list.GetResources()) == 0 {
				t.Errorf("list %v, %v", list, err)
			}
			history, err := client.ListResourceHistory(ctx, &pb.ListResourceHistoryRequest{Kind: c.kind, Tenant: "shop", Name: c.name})
			if err != nil || len(history.GetVersions()) != 2 || c.text(history.GetVersions()[1].GetResource()) != c.text(c.first) {
				t.Fatalf("history %v, %v", history, err)
			}
			if _, err := client.RollbackResource(ctx, &pb.RollbackResourceRequest{
				Kind: c.kind, Tenant: "shop", Name: c.name, ToRevision: first.GetHeader().GetRevision(),
			}); err != nil {
				t.Fatal(err)
			}
			got, err := client.GetResource(ctx, &pb.GetResourceRequest{Kind: c.kind, Tenant: "shop", Name: c.name})
			if err != nil || c.text(got.GetResource()) != c.text(c.first) || got.GetHeader().GetRevision() <= first.GetHeader().GetRevision() {
				t.Errorf("after the rollback: %v, %v", got, err)
			}
		})
	}

	_, err = client.DeleteResource(ctx, &pb.DeleteResourceRequest{Kind: "placement", Tenant: "shop", Name: "app/"})
	if err != nil {
		t.Error(err)
	}
	_, err = client.DeleteResource(ctx, &pb.DeleteResourceRequest{Kind: "placement", Tenant: "shop", Name: "/"})
	wantFault(t, err, fault.Denied, "")
	_, err = client.DeleteResource(ctx, &pb.DeleteResourceRequest{Kind: "tenant", Name: "shop"})
	wantFault(t, err, fault.Conflict, "")
	_, err = client.PutResource(ctx, &pb.PutResourceRequest{Resource: placementResource("shop", "full/", "dc2")})
	wantFault(t, err, fault.Conflict, "")
	_, err = client.PutResource(ctx, &pb.PutResourceRequest{Resource: tenantResource("shop", "c"), ExpectRevision: 1})
	wantFault(t, err, fault.Conflict, "")
	_, err = client.PutResource(ctx, &pb.PutResourceRequest{Resource: tenantResource("shop", "c"), CreateOnly: true})
	wantFault(t, err, fault.Exists, "")
	if got := h.do(t, http.MethodGet, "/api/v1/resources/placement/%2F?tenant=shop", ""); got.status != http.StatusOK || !strings.Contains(got.text, "dc2") {
		t.Errorf("over HTTP: %d %s", got.status, got.text)
	}
}

func received(w grpc.ServerStreamingClient[pb.WatchResourcesResponse]) error {
	if w == nil {
		return nil
	}
	_, err := w.Recv()
	return err
}

func tenantResource(name, about string) *pb.Resource {
	return &pb.Resource{Value: &pb.Resource_Tenant{Tenant: &pb.Tenant{Name: name, Description: about}}}
}

func namespaceResource(tenant, name, about string) *pb.Resource {
	return &pb.Resource{Value: &pb.Resource_Namespace{Namespace: &pb.Namespace{Tenant: tenant, Name: name, Description: about}}}
}

func placementResource(tenant, prefix, home string) *pb.Resource {
	return &pb.Resource{Value: &pb.Resource_Placement{Placement: &pb.Placement{Tenant: tenant, Prefix: prefix, Home: home}}}
}
