//go:build integration

package server

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
)

func documentOf(r *pb.Resource) *pb.Document {
	return &pb.Document{Value: &pb.Document_Resource{Resource: r}}
}

func routeDocument(name string) *pb.Document { return documentOf(routeResource(name, name+".example")) }

func routeTarget(name string) *pb.Target {
	return &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: name}
}

func accessDocument(name, route string) *pb.Document {
	return documentOf(&pb.Resource{Value: &pb.Resource_Access{Access: &pb.Access{
		Name: name, Target: routeTarget(route), Allow: []*pb.AccessRule{{Clients: []string{"10.0.0.0/8"}}},
	}}})
}

func configDocument(tenant, name string) *pb.Document {
	return documentOf(&pb.Resource{Value: &pb.Resource_Config{Config: &pb.Config{Tenant: tenant, Name: name, Value: []byte("1")}}})
}

func instanceDocument(service string) *pb.Document {
	return &pb.Document{Value: &pb.Document_Instance{Instance: &pb.Instance{
		Service: service, Address: "10.0.0.1", Port: 80, Checks: []*pb.Check{{Type: pb.CheckType_CHECK_TYPE_TTL}},
	}}}
}

func (h *harness) apply(t testing.TB, documents ...*pb.Document) (*pb.ApplyResourcesResponse, error) {
	return pb.NewResourceServiceClient(h.conn).ApplyResources(t.Context(), &pb.ApplyResourcesRequest{Documents: documents})
}

func (h *harness) checkDocuments(t testing.TB, documents ...*pb.Document) *pb.CheckResourcesResponse {
	t.Helper()
	resp, err := pb.NewResourceServiceClient(h.conn).CheckResources(t.Context(), &pb.CheckResourcesRequest{Documents: documents})
	if err != nil {
		t.Fatal(err)
	}
	return resp
}

func (h *harness) revision() uint64 { return h.region.Freshness().Positions.Data }

func TestApplyResources_AllOrNothing(t *testing.T) {
	h := newHarness(t)
	before := h.revision()
	resp, err := h.apply(t, routeDocument("a"), instanceDocument("web"), accessDocument("a", "a"), configDocument("", "c"), accessDocument("b", "b"))
	if err != nil || resp.GetHeader().GetRevision() != before+1 || h.revision() != before+1 {
		t.Fatalf("%v, %v; the revision went from %d to %d", resp, err, before, h.revision())
	}
	_, err = h.apply(t, routeDocument("new"), accessDocument("second", "a"), accessDocument("new", "new"))
	_ = wantFault(t, err, fault.Invalid, "documents[1].access.target")
	_, err = h.apply(t, routeDocument("new"), routeDocument("new"))
	_ = wantFault(t, err, fault.Invalid, "documents[1]")
	_, err = h.apply(t, routeDocument("new"), documentOf(tenantResource("shop", "")))
	_ = wantFault(t, err, fault.Invalid, "documents[1]")
	if h.revision() != before+1 {
		t.Errorf("a rejected transaction moved the revision to %d", h.revision())
	}
	// No order of single writes could swap two targets.
	if _, err := h.apply(t, accessDocument("a", "b"), accessDocument("b", "a")); err != nil {
		t.Error(err)
	}
}

func TestCheckResources_AuthorizesEachDocument(t *testing.T) {
	h := newHarness(t, func(c *Config) { c.Principal = as(access.RoleReader) })
	results := h.checkDocuments(t, accessDocument("a", "r"), accessDocument("b", "r")).GetResults()
	if results[0].GetError().GetKind() != "denied" || results[1].GetError().GetField() != "access.target" {
		t.Errorf("a reader got %v", results)
	}
	_, err := h.apply(t, routeDocument("r"))
	_ = wantFault(t, err, fault.Denied, "")
}

func TestApplyResources_AtAnotherHome(t *testing.T) {
	a, b, x, _ := pair(t)
	documents := []*pb.Document{configDocument("", "dc2/a"), configDocument("", "here"), configDocument("", "dc2/b")}
	steps := func() (all []string) {
		for _, s := range a.checkDocuments(t, documents...).GetSteps() {
			all = append(all, fmt.Sprint(s.GetDocuments(), s.GetTransaction()))
		}
		return all
	}
	if got := steps(); !slices.Equal(got, []string{"[0 2] true", "[1] true"}) || len(x.calls) != 1 {
		t.Errorf("steps %q after %d forwarded calls", got, len(x.calls))
	}
	_, err := a.apply(t, documents...)
	_ = wantFault(t, err, fault.Invalid, "")
	here, there := a.revision(), b.revision()
	resp, err := a.apply(t, documents[0], documents[2])
	if err != nil || !resp.GetHeader().GetForwarded() || a.revision() != here || b.revision() != there+1 {
		t.Errorf("%v, %v", resp, err)
	}

	// Another region reaches only the linked tenant, and only records that have a home.
	forward := func(documents ...*pb.Document) error {
		request, err := proto.Marshal(&pb.ApplyResourcesRequest{Documents: documents})
		if err != nil {
			t.Fatal(err)
		}
		_, err = x.Forward(t.Context(), x.ids["dc2"], &federation.ForwardedCall{
			Principal: "ops", Role: "operator", Method: pb.ResourceService_ApplyResources_FullMethodName,
			Request: request,
		})
		return err
	}
	if err := forward(configDocument("", "dc2/c"), instanceDocument("web")); !fault.Is(err, fault.Unsupported) {
		t.Errorf("a forwarded instance: %v", err)
	}
	if err := forward(configDocument("one", "dc2/c"), configDocument("two", "dc2/d")); err != nil {
		t.Fatal(err)
	}
	if _, err := b.config.GetConfig(t.Context(), &pb.GetConfigRequest{Name: "dc2/d"}); err != nil {
		t.Error(err)
	}
}

// Allocations stand for CPU time here, since they do not depend on the load of the machine.
func TestApplyResources_CostIsLinear(t *testing.T) {
	cost := func(routes int) float64 {
		h := newHarness(t)
		var documents []*pb.Document
		for i := range routes {
			name := fmt.Sprint("r", i)
			documents = append(documents, documentOf(routeResource(name, "one.example")), accessDocument(name, name))
			documents[2*i].GetResource().GetRoute().Prefix = "/" + name
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for _, step := range h.checkDocuments(t, documents...).GetSteps() {
			var together []*pb.Document
			for _, i := range step.GetDocuments() {
				together = append(together, documents[i])
			}
			if _, err := h.apply(t, together...); err != nil {
				t.Fatal(err)
			}
		}
		runtime.ReadMemStats(&after)
		return float64(after.Mallocs - before.Mallocs)
	}
	if ratio := cost(1500) / cost(150); ratio > 12 {
		t.Errorf("ten times the documents cost %.1f times the allocations", ratio)
	}
}

func TestBody_NamesTheFlaw(t *testing.T) {
	if err := jsonForm.decode([]byte("// c\n{}"), &pb.PutConfigRequest{}); err == nil || !strings.Contains(err.Error(), "JSON does not allow comments") {
		t.Errorf("got %v", err)
	}
}

func TestApplyResources_CredentialsStayDistinct(t *testing.T) {
	h := newHarness(t)
	consumer := func(name, key string) *pb.Document {
		return documentOf(&pb.Resource{Value: &pb.Resource_Consumer{Consumer: &pb.Consumer{
			Name: name, Keys: []*pb.ConsumerKey{{Name: "k", Hash: registry.HashKey(key)}},
		}}})
	}
	_, err := h.apply(t, consumer("a", "1"), consumer("b", "1"))
	_ = wantFault(t, err, fault.Invalid, "documents[1].consumer.keys[0]")
	for _, documents := range [][]*pb.Document{
		{consumer("a", "1"), consumer("b", "2")}, {consumer("a", "2"), consumer("b", "1")}, {consumer("a", "3")}, {consumer("c", "2")},
	} {
		if _, err := h.apply(t, documents...); err != nil {
			t.Fatal(err)
		}
	}
	_, err = h.apply(t, consumer("d", "1"))
	_ = wantFault(t, err, fault.Invalid, "documents[0].consumer.keys[0]")
}

func TestRoutesOnHosts_FollowsWrites(t *testing.T) {
	h := newHarness(t)
	on := func(hosts ...string) (names []string) {
		for r := range h.views.View().RoutesOnHosts(registry.NamespaceOf("", ""), hosts) {
			names = append(names, r.GetName())
		}
		return names
	}
	for _, r := range [][2]string{{"b", "x.example"}, {"a", "y.example"}, {"c", "x.example"}, {"c", "x.example.org"}} {
		if _, err := h.apply(t, documentOf(routeResource(r[0], r[1]))); err != nil {
			t.Fatal(err)
		}
	}
	if got := on("X.example", "y.example", "x.example"); !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("got %q", got)
	}
}
