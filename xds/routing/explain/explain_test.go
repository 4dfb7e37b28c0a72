package explain

import (
	"slices"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/xds/ir"
)

func testScope() Scope {
	routes := []*pb.Route{
		{Name: "admin", Prefix: "/admin"},
		{Name: "consumer", Match: &pb.RouteMatch{Headers: map[string]string{"verified-consumer": "a"}}},
		{Name: "header", Match: &pb.RouteMatch{Headers: map[string]string{"x_a": "1"}}},
		{Name: "inner", Prefix: "/inner", Listeners: []string{"merge"}},
		{Name: "rest"},
		{Name: "target", Match: &pb.RouteMatch{HeaderPatterns: map[string]string{":path": "/x/y"}}},
		{Name: "tls", Match: &pb.RouteMatch{Headers: map[string]string{forwardedProto: "https"}}, Prefix: "/tls"},
	}
	for _, r := range routes {
		r.Hosts, r.Service = []string{"*.example"}, "web"
	}
	return Scope{
		View: registry.Empty("dc1"), Namespace: registry.NamespaceOf("default", "default"), Routes: slices.Values(routes),
		Gateway: &pb.Gateway{Listeners: []*pb.GatewayListener{
			{Name: "redirect", RedirectHttps: true, NormalizeSlashes: true},
			{Name: "tcp", Forward: []*pb.Forward{{}}},
			{Name: "plain"},
			{Name: "merge", NormalizeSlashes: true, DropUnderscoreHeaders: true, TrustedHops: 1},
			{Name: "keep", NormalizeSlashes: true, KeepSlashes: true, Protocol: pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS, Port: 8443},
		}},
	}
}

func TestDecide(t *testing.T) {
	for _, c := range []struct{ listener, url, header, route, result, message string }{
		{listener: "plain", url: "A.example.:80//admin", route: "rest"},
		{listener: "plain", url: `a.example/x/..;/admin\b`, route: "admin", result: "/admin/b"},
		{listener: "plain", url: ".example/"},
		{listener: "merge", url: "a.example//admin", route: "admin", result: "/admin"},
		{listener: "keep", url: "a.example/admin%2Fx", route: "admin"},
		{listener: "keep", url: "a.example/x//y", route: "target", message: "Envoy returns 307 to /x/y "},
		{listener: "keep", url: "a.example/x/.%2Fy", route: "target", result: "/x/y", message: "Envoy returns 403"},
		{listener: "redirect", url: "a.example:80//admin?a", result: "https://a.example:8443/admin?a"},
		{listener: "tcp", url: "a.example/", route: "rest", message: "require the protocol http"},
		{url: "a.example/admin", route: "admin"},
		{url: "a.example//admin", route: "rest", message: "for listener plain, and differs on merge, keep"},
		{url: "a.example/inner//a", route: "inner", result: "/inner/a"},
		{listener: "plain", url: "a.example/", header: "X_A: 2\n1", route: "header"},
		{listener: "merge", url: "a.example/", header: "x_a: 1", route: "rest"},
		{listener: "plain", url: "a.example/", header: "verified-consumer: a", route: "rest"},
		{listener: "keep", url: "a.example/tls", route: "tls"},
		{listener: "merge", url: "a.example/tls", header: "x-forwarded-proto: https", route: "tls"},
		{listener: "plain", url: "a.example/tls", header: "x-forwarded-proto: https", route: "rest"},
		{listener: "keep", url: "a.example/100%", message: "incomplete escape"},
		{url: "a.example/a#b", message: "status 400"},
		{url: "a.example:x/", message: "not a valid Host header"},
	} {
		host, path, _ := strings.Cut(c.url, "/")
		name, value, _ := strings.Cut(c.header, ": ")
		q := ir.Request{Host: host, Method: "GET", Path: "/" + path, Headers: map[string]string{name: value}, Listener: c.listener}
		d := testScope().Decide(q)
		message := strings.Join(d.Warnings, "\n")
		if d.Rejection != nil {
			message = d.Rejection.Error()
		}
		if d.route().GetName() != c.route || d.Result != c.result || !strings.Contains(message, c.message) || c.message == "" && message != "" {
			t.Errorf("%+v: got route %q, result %q and message %q", c, d.route().GetName(), d.Result, message)
		}
	}
}
