package ir

import (
	"slices"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestOverlaps_Warnings(t *testing.T) {
	route := func(name, prefix, service string, hosts ...string) *pb.Route {
		return &pb.Route{Name: name, Prefix: prefix, Service: service, Hosts: hosts, WholeSegments: true}
	}
	up := Target{Known: true, Instances: 1, Ports: []string{"admin", "grpc"}}
	port := route("m", "/", "web", "a")
	port.Port = "metrics"
	tests := []struct {
		name   string
		r      *pb.Route
		others []*pb.Route
		target Target
		want   []string // beginnings or parts of the messages
	}{
		{"alone", route("m", "/api", "web", "a"), []*pb.Route{route("a", "/api", "web", "b"), route("b", "/", "api", "a", "*")}, up, nil},
		{"same place", route("m", "/api", "web", "a", "*.b"), []*pb.Route{route("a", "/api", "api", "a", "*.b")}, up, []string{
			`the route is shadowed and never matches: route "a" receives the requests for a/api, *.b/api: both routes have the same host and prefix, and the first by name wins`,
		}},
		{"other form of it", route("m", "/caf%c3%a9", "web", "a"), []*pb.Route{route("a", "/café", "api", "A")}, up, []string{`the route is shadowed and never matches: route "a"`}},
		{"one of two hosts", route("m", "/", "web", "a", "b"), []*pb.Route{route("a", "/", "api", "a")}, up, []string{`route "a" receives the requests for a/: `}},
		{"first by name", route("m", "/", "web", "a"), []*pb.Route{route("n", "/", "api", "a")}, up, []string{`this route, not route "n", receives the requests for a/: `}},
		{"slash of another", route("m", "/api", "web", "a"), []*pb.Route{route("a", "/api/", "api", "a")}, up, []string{`route "a" receives the requests below a/api/: the longer`}},
		{"slash", route("m", "/api/", "web", "a"), []*pb.Route{route("a", "/api", "api", "a")}, up, []string{`this route, not route "a", receives the requests below a/api/: `}},
		{"slash to the same service", route("m", "/api/", "web", "a"), []*pb.Route{route("a", "/api", "web", "a")}, up, nil},
		{"two slashes", route("m", "//", "web", "a"), []*pb.Route{route("a", "/", "api", "a")}, up, nil},
		{"old route beside it", route("m", "/api", "web", "a"), []*pb.Route{{Name: "a", Prefix: "/api", Service: "api", Hosts: []string{"A"}}}, up, []string{"the route is shadowed"}},
		{"no service", route("m", "/", "web", "a"), nil, Target{}, []string{`there is no service "web"`}},
		{"no service in one of the regions", route("m", "/", "web", "a"), nil, Target{Region: "eu"}, []string{`there is no service "web" in region eu: `}},
		{"no instance", route("m", "/", "web", "a"), nil, Target{Known: true}, []string{`service "web" has no instance`}},
		{"no port", port, nil, up, []string{`service "web" has no port "metrics": requests fail with 503; its named ports are admin, grpc`}},
		{"refused prefix", &pb.Route{Name: "m", Prefix: "/*", Service: "web", Hosts: []string{"a"}}, nil, up, []string{`use "/" to match that path`}},
	}
	for _, tt := range tests {
		all := slices.SortedFunc(slices.Values(append(tt.others, tt.r)), func(a, b *pb.Route) int { return strings.Compare(a.GetName(), b.GetName()) })
		got := OverlapsOf([]*pb.Route{tt.r}, slices.Values(all)).Warnings(tt.r, func(string, string) Target { return tt.target })
		if !slices.EqualFunc(got, tt.want, strings.Contains) {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

// A redirect that leads back to itself, alone or by way of others, is told with the way.
func TestOverlaps_RedirectsThatGoRound(t *testing.T) {
	route := func(name, host, prefix string, to *pb.Redirect) *pb.Route {
		return &pb.Route{Name: name, Hosts: []string{host}, Prefix: prefix, WholeSegments: true, Redirect: to}
	}
	ends := &pb.Route{Name: "z", Hosts: []string{"*"}, Prefix: "/", WholeSegments: true, Answer: &pb.Answer{Status: 200}}
	post := route("m", "a", "/", &pb.Redirect{Path: "/x"})
	post.Match = &pb.RouteMatch{Methods: []string{"POST"}, Headers: map[string]string{"x-old": "1"}}
	for _, tt := range []struct {
		name   string
		r      *pb.Route
		others []*pb.Route
		want   string
	}{
		{"to another place", route("m", "a", "/old", &pb.Redirect{Prefix: "/new"}), nil, ""},
		{"to another host", route("m", "a", "/", &pb.Redirect{Host: "b"}), nil, ""},
		{"to HTTPS for those who are there", route("m", "a", "/", &pb.Redirect{Scheme: "https"}), nil, "http://a/ redirects to https://a/, then https://a/"},
		{"to another port", route("m", "a", "/", &pb.Redirect{Port: 8443}), nil, ""},
		{"to its own path", route("m", "a", "/", &pb.Redirect{Path: "/login"}), nil, "http://a/ redirects to http://a/login, then http://a/login"},
		{"to a path with a route", route("m", "a", "/", &pb.Redirect{Path: "/login"}), []*pb.Route{{Name: "l", Hosts: []string{"a"}, Prefix: "/login", WholeSegments: true, Service: "web"}}, ""},
		{"deeper each time", route("m", "a", "/a", &pb.Redirect{Prefix: "/a/b"}), nil, "too many redirects: http://a/a redirects to http://a/a/b, then http://a/a/b/b, then http://a/a/b/b/b"},
		{"by way of another host", route("m", "*.old", "/x", &pb.Redirect{Host: "new"}), []*pb.Route{route("n", "new", "/", &pb.Redirect{Host: "www.old"})}, "http://www.old/x redirects to http://new/x, then http://www.old/x"},
		{"a method and a header", post, nil, "http://a/ redirects to http://a/x"},
	} {
		all := slices.SortedFunc(slices.Values(append(tt.others, tt.r, ends)), func(a, b *pb.Route) int { return strings.Compare(a.GetName(), b.GetName()) })
		got := strings.Join(OverlapsOf([]*pb.Route{tt.r}, slices.Values(all)).Warnings(tt.r, func(string, string) Target { return Target{Known: true, Instances: 1} }), "; ")
		if !strings.Contains(got, tt.want) || (tt.want == "") != (got == "") {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}
