package xdsrelay

import (
	"net/netip"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/anypb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/plan"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// routesOf returns routes for prefixes. Those that start with ! are refused.
func routesOf(prefixes string) (all []ir.Route) {
	for text := range strings.FieldsSeq(prefixes) {
		prefix, refused := strings.CutPrefix(text, "!")
		r := ir.Route{Name: "r", Prefix: prefix, Cluster: "web", Rule: &pb.Route{}}
		if refused {
			r.Rule.Answer = &pb.Answer{Status: 403}
		}
		all = append(all, r)
	}
	return all
}

// holder is a client with one subscription.
type holder struct {
	*testing.T
	held
	typ     resources.Type
	version string
}

func newHolder(t *testing.T, typ resources.Type, shared *sharedRefusals, version string) *holder {
	h := &holder{T: t, held: held{shared: shared}, typ: typ}
	names := []string{"web", resources.GRPCTargetName("default", "web")}
	if got := h.subscribe(&request{TypeUrl: typ.URL(), ResourceNames: names, VersionInfo: version}); strings.Contains(got, refusingMark) {
		t.Errorf("the server receives the version %q", got)
	}
	return h
}

// takes reports whether the client receives a resource.
func (h *holder) takes(provisional bool, link int) func(*resources.Resource, error) bool {
	return func(r *resources.Resource, err error) bool {
		if err != nil {
			h.Fatal(err)
		}
		sent := &anypb.Any{TypeUrl: h.typ.URL(), Value: r.Message}
		m := &response{TypeUrl: h.typ.URL(), VersionInfo: "v", Resources: []*anypb.Any{sent}, Canary: provisional}
		_, passes := h.pass(m, link)
		if passes {
			h.version = m.GetVersionInfo()
		}
		return passes && len(m.GetResources()) == 1 && m.GetResources()[0] == sent
	}
}

func (h *holder) takesRoutes(prefixes string, provisional bool, link int) bool {
	if h.typ == resources.Listener {
		return h.takes(provisional, link)(resources.GRPCInlineListener("web", routesOf(prefixes)))
	}
	return h.takes(provisional, link)(resources.GRPCTargetRoutes("default", "web", routesOf(prefixes)))
}

func TestHeld_ProvisionalResponsesOpenNothing(t *testing.T) {
	for _, c := range []struct {
		before, after string
		kept          bool
	}{
		{"!/a /b", "/b", true},
		{"!/a !/b", "!/a", true},
		{"!/a", "/a/x !/a", true},
		{"!/a /b", "!/a /c", false},
		{"!/a", "!/b !/a !/c", false},
		{"/a", "/b", false},
	} {
		for _, typ := range []resources.Type{resources.Listener, resources.Route} {
			shared := &sharedRefusals{}
			running := newHolder(t, typ, shared, "")
			running.takesRoutes(c.before, false, 1)
			expect := func(name string, h *holder, kept bool) {
				if h.takesRoutes(c.after, true, 2) == kept {
					t.Errorf("%v %+v: %s should keep its routes: %t", typ, c, name, kept)
				}
			}
			restarted := newHolder(t, typ, &sharedRefusals{}, running.version)
			for range 2 {
				expect("a running client", running, c.kept)
				expect("a new client", newHolder(t, typ, shared, ""), c.kept)
				expect("the client of a restarted relay", restarted, c.kept || c.after == "!/b !/a !/c") // it has only a hash
			}
			if !running.takesRoutes(c.after, false, 2) || !restarted.takesRoutes(c.after, false, 2) {
				t.Errorf("%v %+v: the routes stay after a takeover", typ, c)
			}
			expect("a new client in the next outage", newHolder(t, typ, shared, ""), false)
			if same := newHolder(t, typ, shared, ""); !same.takesRoutes(c.before, true, 1) || !same.takesRoutes(c.after, true, 1) {
				t.Errorf("%v %+v: a later change from the same server is withheld", typ, c)
			}
		}
	}
}

func TestHeld_InstancesThatARegionNeverHadStay(t *testing.T) {
	h := newHolder(t, resources.Endpoint, &sharedRefusals{}, "")
	one := plan.Locality{Endpoints: []plan.Endpoint{{Addr: netip.MustParseAddrPort("10.0.0.1:80"), Weight: 1}}}
	some, none := &ir.Endpoints{Name: "web", Tiers: []plan.Tier{{Localities: []plan.Locality{one}}}}, &ir.Endpoints{Name: "web"}
	for n, step := range []struct {
		endpoints         *ir.Endpoints
		link              int
		provisional, want bool
	}{
		{some, 1, false, true},
		{none, 2, true, false},
		{some, 2, true, true},
		{none, 2, true, true},
		{some, 2, true, true},
		{none, 3, false, true},
	} {
		if got := h.takes(step.provisional, step.link)(resources.JavaEndpoints(step.endpoints)); got != step.want {
			t.Errorf("step %d: the client takes the endpoints: %t", n, got)
		}
	}
}
