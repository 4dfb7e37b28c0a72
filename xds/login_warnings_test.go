package xds

import (
	"slices"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testxds"
	"supercluster/xds/ir"
)

func TestLoginWarnings(t *testing.T) {
	route, service := &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: "app"}, &pb.Target{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: "web"}
	for name, tt := range map[string]struct {
		target           *pb.Target
		prefix           string // of the route app
		callback, logout string
		other            *pb.Route
		earlier          *pb.AccessRule
		want             string
	}{
		"no route":                   {target: route, prefix: "/app", want: "login.callback /oauth2/callback on host shop.example matches no route"},
		"a callback below the route": {target: route, prefix: "/app", callback: "/app/back"},
		"a logout outside of it":     {target: route, prefix: "/app", callback: "/app/back", logout: "/out", want: "login.logout /out"},
		"a route for all paths":      {target: route, prefix: "/"},
		"another route":              {target: route, prefix: "/app", other: &pb.Route{Service: "web"}, want: `matches route "other"`},
		"a more specific route":      {target: route, prefix: "/", other: &pb.Route{Prefix: "/oauth2", Service: "web"}, want: `matches route "other"`},
		"one with a priority":        {target: route, prefix: "/", other: &pb.Route{Prefix: "/oauth2", Priority: 5, Service: "web"}, want: `matches route "other"`},
		"one for another method":     {target: route, prefix: "/", other: &pb.Route{Prefix: "/oauth2", Match: &pb.RouteMatch{Methods: []string{"POST"}}, Service: "web"}},
		"the same service":           {target: service, prefix: "/app", other: &pb.Route{Service: "web"}},
		"that for all hosts":         {target: service, prefix: "/app", other: &pb.Route{Hosts: []string{"*"}, Service: "web"}},
		"another service":            {target: service, prefix: "/app", other: &pb.Route{Service: "blog"}, want: `matches route "other"`},
		"a share of the service":     {target: service, prefix: "/app", other: &pb.Route{Backends: []*pb.Backend{{Service: "web"}, {Service: "blog"}}}, want: `matches route "other"`},
		"a namespace":                {target: testxds.Everywhere, prefix: "/app", want: "matches no route"},
		"an unrelated host":          {target: route, prefix: "/", other: &pb.Route{Hosts: []string{"blog.example"}, Service: "blog"}},
		"an earlier policy":          {target: route, prefix: "/", earlier: &pb.AccessRule{Paths: []string{"/app"}}, want: `no rule of access "earlier"`},
	} {
		r := newRegistry(t)
		r.Routing(t, "app", &pb.Route{Prefix: tt.prefix, Service: "web"})
		if tt.other != nil {
			r.Routing(t, "other", tt.other)
		}
		if tt.earlier != nil {
			r.Policy(t, &pb.Resource{
				Value: &pb.Resource_Access{
					Access: &pb.Access{Name: "earlier", Target: testxds.Everywhere, Allow: []*pb.AccessRule{tt.earlier}},
				},
			})
		}
		r.Policy(t, &pb.Resource{Value: &pb.Resource_Access{Access: &pb.Access{
			Name: "login", Target: tt.target, Login: &pb.Login{Issuer: "https://id.example", ClientId: "a", Callback: tt.callback, Logout: tt.logout},
		}}})
		v := r.View()
		var routes []*pb.Route
		for rv := range v.Routes("default", "default") {
			routes = append(routes, rv.Route)
		}
		p, _ := ir.ViewOf(v, &pb.Access{Tenant: "default", Namespace: "default", Name: "login", Target: tt.target})
		ofRoute := routes[0]
		if tt.other.GetPrefix() == "/oauth2" {
			ofRoute = routes[1]
		}
		for write, all := range map[string][]string{
			"policy": ir.CredentialWarnings(v, p.Policy.(*pb.Access)), "route": ir.OverlapsOf(routes, slices.Values(routes)).LoginWarnings(v, ofRoute),
		} {
			if len(all) != min(1, len(tt.want)) || !strings.Contains(strings.Join(all, ""), tt.want) {
				t.Errorf("%s, written with the %s: %q, want %q", name, write, all, tt.want)
			}
		}
	}
}
