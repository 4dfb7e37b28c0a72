package engines

import (
	"fmt"
	"net/http"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

// edgeSite is a gateway with a plain listener and one that redirects to HTTPS. Many cases share it.
type edgeSite struct {
	*registryOf
	*envoy
	redirecting string // address of the listener with redirect_https
	forwarding  string // address of the TCP listener
	syncs       int
}

func TestEnvoy_RoutesAndPolicies(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	plain, redirecting, forwarding := freePort(t), freePort(t), freePort(t)
	r.Gateway(t,
		&pb.GatewayListener{Name: "plain", Address: "127.0.0.1", Port: uint32(plain)},
		&pb.GatewayListener{
			Name: "tcp", Address: "127.0.0.1", Port: uint32(forwarding), Protocol: pb.ListenerProtocol_LISTENER_PROTOCOL_TCP, Forward: []*pb.Forward{{Service: "gated"}},
		},
		&pb.GatewayListener{Name: "redirect", Address: "127.0.0.1", Port: uint32(redirecting), RedirectHttps: true})
	r.Register(t, "echo", handler(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("x-powered-by", "PHP")
		w.Header().Set("access-control-allow-origin", "*")
		fmt.Fprint(w, r.RequestURI)
	}))
	server := start(t, r)
	e := runEnvoyWith(t, resources.EnvoyBootstrapOptions{ID: "edge-1", Servers: []string{server.address}, Region: "dc1", Gateway: "edge"})
	e.listen = fmt.Sprintf("127.0.0.1:%d", plain)
	e.client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	s := &edgeSite{registryOf: r, envoy: e, redirecting: fmt.Sprintf("127.0.0.1:%d", redirecting), forwarding: fmt.Sprintf("127.0.0.1:%d", forwarding)}
	for _, tt := range []struct {
		name string
		test func(*testing.T, *edgeSite)
	}{
		{"prefixes", testPrefixes},
		{"redirect ports", testRedirectPorts},
		{"mirror host", testMirrorHost},
		{"sticky routes", testStickyRoutes},
		{"sticky splits", testStickySplits},
		{"compression", testCompression},
		{"compressed streams", testCompressedStreams},
		{"CORS", testCORSEverywhere},
		{"transforms of a split", testSplitTransforms},
		{"buffered requests", testBufferedRequests},
		{"compressed bodies", testCompressedBodies},
		{"another namespace", testPoliciesOfABackendsNamespace},
		{"gateway hash", testGatewayHash},
		{"gateway headers", testGatewayHeaders},
	} {
		t.Run(tt.name, func(t *testing.T) { tt.test(t, s) })
	}
	requireNoNacks(t, server)
}

// sync waits until Envoy has all earlier writes: it receives changes in order. Its main thread passes a change to one
// worker after another, so only a second change shows that it has passed the first to all of them.
func (s *edgeSite) sync(t *testing.T) {
	t.Helper()
	for range 2 {
		s.syncs++
		want := fmt.Sprint(s.syncs)
		s.Routing(t, "sync", &pb.Route{Prefix: "/sync", Answer: &pb.Answer{Status: 200, Body: want}})
		wait.For(t, patience, "the latest routes", func() bool { _, body := s.get("shop.example", "/sync"); return body == want })
	}
}

const (
	onNamespace = pb.TargetKind_TARGET_KIND_NAMESPACE
	onGateway   = pb.TargetKind_TARGET_KIND_GATEWAY
	onService   = pb.TargetKind_TARGET_KIND_SERVICE
	onRoute     = pb.TargetKind_TARGET_KIND_ROUTE
)

// A rewrite and a redirect join the new prefix and the rest of the path with one slash.
func testPrefixes(t *testing.T, s *edgeSite) {
	cases := []struct{ prefix, to, path, want string }{
		{"/", "/app", "/users?a=/b", "/app/users?a=/b"},
		{"/", "/app", "/", "/app/"},
		{"/", "/app/", "/users", "/app/users"},
		{"/", "/", "/users", "/users"},
		{"/old/", "/new", "/old/a", "/new/a"},
		{"/old/", "/", "/old/a//b", "/a//b"},
		{"/old/", "/api/old/", "/old/a", "/api/old/a"},
		{"/old", "/new/", "/old/a", "/new/a"},
		{"/old", "/new", "/old?a", "/new?a"},
		{"/old", "/new", "/old/", "/new/"},
		{"/old", "/", "/old?a", "/?a"},
		{"/img-", "/pic-", "/img-1.png", "/pic-1.png"},
		{"/img/", "/pic-", "/img/1.png", "/pic-1.png"},
		{"/img-", "/pics/", "/img-/1.png", "/pics/1.png"},
		{"/café/", "/thé", "/caf%C3%A9/a", "/th%C3%A9/a"},
	}
	for n, c := range cases {
		rewrite, redirect := fmt.Sprint("rewrite", n), fmt.Sprint("redirect", n)
		s.Routing(t, rewrite, &pb.Route{Hosts: []string{rewrite}, Prefix: c.prefix, Service: "echo", Rewrite: &pb.Rewrite{Prefix: c.to}})
		s.Routing(t, redirect, &pb.Route{Hosts: []string{redirect}, Prefix: c.prefix, Redirect: &pb.Redirect{Prefix: c.to}})
	}
	s.Routing(t, "escape", &pb.Route{
		Prefix: "/escape", Service: "echo", Rewrite: &pb.Rewrite{Regex: "^/escape/(.*)", Substitution: `/thé/\1`},
	})
	s.sync(t)
	for n, c := range cases {
		if got := s.do(t, "GET", c.path, fmt.Sprint("host: rewrite", n)).body; got != c.want {
			t.Errorf("%s with %s for %s arrives as %s, want %s", c.path, c.to, c.prefix, got, c.want)
		}
		host := fmt.Sprint("redirect", n)
		if got := s.do(t, "GET", c.path, "host: "+host).location; got != "http://"+host+c.want {
			t.Errorf("%s with %s for %s leads to %s, want %s", c.path, c.to, c.prefix, got, c.want)
		}
	}
	if got := s.do(t, "GET", "/escape/a").body; got != "/th%C3%A9/a" {
		t.Errorf("a substitution that is not ASCII arrives as %s", got)
	}
}

// The port of a request survives a redirect only if the scheme and the host do.
func testRedirectPorts(t *testing.T, s *edgeSite) {
	for name, to := range map[string]*pb.Redirect{
		"tls": {Scheme: "https"}, "port": {Scheme: "https", Port: 8443}, "same": {Scheme: "http", Path: "/x"}, "host": {Host: "new.example"},
	} {
		s.Routing(t, "to-"+name, &pb.Route{Hosts: []string{"*.ports", "[::1]"}, Prefix: "/" + name, Redirect: to})
	}
	s.sync(t)
	for _, c := range []struct{ host, path, want string }{
		{"a.ports:8080", "/tls?a=:1", "https://a.ports/tls?a=:1"},
		{"[::1]:8080", "/tls", "https://[::1]/tls"},
		{"a.ports", "/tls", "https://a.ports/tls"},
		{"[::1]", "/tls", "https://[::1]/tls"},
		{"a.ports:8080", "/port", "https://a.ports:8443/port"},
		{"a.ports:8080", "/same", "http://a.ports:8080/x"},
		{"a.ports:8080", "/host", "http://new.example/host"},
	} {
		if got := s.do(t, "GET", c.path, "host: "+c.host).location; got != c.want {
			t.Errorf("%s%s leads to %s, want %s", c.host, c.path, got, c.want)
		}
	}
	listener := *s.envoy
	listener.listen = s.redirecting
	for host, want := range map[string]string{"shop.example:10001": "https://shop.example/a?b", "[::1]:10001": "https://[::1]/a?b"} {
		if got := listener.do(t, "GET", "/a?b", "host: "+host).location; got != want {
			t.Errorf("redirect_https leads from %s to %s, want %s", host, got, want)
		}
	}
}

func testMirrorHost(t *testing.T, s *edgeSite) {
	hosts := make(chan string, 2)
	s.Register(t, "copy", handler(t, func(_ http.ResponseWriter, r *http.Request) { hosts <- r.Host }))
	s.Routing(t, "shadow", &pb.Route{Prefix: "/shadow", Service: "echo", Mirror: &pb.Mirror{Service: "copy"}})
	s.Routing(t, "keep", &pb.Route{Prefix: "/keep", Service: "echo", Mirror: &pb.Mirror{Service: "copy", KeepHost: true}})
	s.sync(t)
	for path, want := range map[string]string{"/shadow": "shop.example-shadow", "/keep": "shop.example"} {
		s.do(t, "GET", path)
		wait.For(t, patience, "the copy", func() bool { return len(hosts) > 0 })
		if got := <-hosts; got != want {
			t.Errorf("the copy of %s has the host %s, want %s", path, got, want)
		}
	}
}
