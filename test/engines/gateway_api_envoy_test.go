package engines

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/wait"
)

// explicitRig is a gateway with explicit_routes. Its HTTP listeners are l0 and l1, and l2 has separate_hosts.
type explicitRig struct {
	*edgeRig
	second, secure string
	client         *http.Client
}

// The cases follow what the conformance tests of the Gateway API expect.
func TestEnvoy_GatewayAPIFeatures(t *testing.T) {
	g := &explicitRig{edgeRig: runEdge(t), client: &http.Client{
		Transport: &http.Transport{}, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	t.Cleanup(g.client.CloseIdleConnections)
	g.second = g.listen(t, "")
	g.secure = g.listen(t, `protocol: LISTENER_PROTOCOL_HTTPS separate_hosts: ["*", "Second.example", "*.wild.example", "fourth.wild.example"]`)
	g.setExplicit(t, true)
	visitor{}.awaits(t, "404", g.second, "no.routes/")
	visitor{tls: anyServer()}.awaits(t, "404", g.secure, "no.routes/")
	for _, name := range []string{"a", "b"} {
		g.Register(t, name, handler(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("x-saw", strings.Join(r.Header.Values("x-in"), ",")+"|"+r.Header.Get("x-secret"))
			w.Header().Set("x-out", "own")
			w.Header().Set("x-private", "1")
			_, _ = io.WriteString(w, name)
		}))
	}
	for _, test := range []struct {
		name string
		run  func(*testing.T, *explicitRig)
	}{
		{"explicit routes", testExplicitRoutes},
		{"order", testRouteOrder},
		{"status", testBackendStatus},
		{"headers", testBackendHeaders},
		{"mirrors", testSeveralMirrors},
		{"separate hosts", testSeparateHosts},
		{"CORS", testCORSWildcards},
		{"retries and timeouts", testRetriesAndTimeouts},
		{"redirects", testRedirectsOfListeners},
		{"changes", testChangingBackends},
	} {
		t.Run(test.name, func(t *testing.T) { test.run(t, g) })
	}
}

func (g *explicitRig) setExplicit(t *testing.T, explicit bool) {
	g.Policy(t, &pb.Resource{
		Value: &pb.Resource_Gateway{
			Gateway: &pb.Gateway{Name: "edge", Proxies: []string{"*"}, Listeners: g.listeners, ExplicitRoutes: explicit},
		},
	})
}

// put writes a route for the first listener, by default for the host of its name.
func (g *explicitRig) put(t *testing.T, name, text string) {
	t.Helper()
	r := fromText(t, &pb.Route{}, text)
	if r.Listeners = append(r.Listeners, "l0"); len(r.GetHosts()) == 0 {
		r.Hosts = []string{name}
	}
	g.Routing(t, name, r)
}

func (g *explicitRig) transformRoute(t *testing.T, name, text string) {
	t.Helper()
	m := fromText(t, &pb.Transform{}, fmt.Sprintf(`name: %q target {kind: TARGET_KIND_ROUTE name: %[1]q} %s`, name, text))
	g.Policy(t, &pb.Resource{Value: &pb.Resource_Transform{Transform: m}})
}

// send returns the status and the body of the response to a request such as `GET HOST/PATH`, and then the values of some headers.
func (g *explicitRig) send(t *testing.T, request string, body io.Reader, shown []string, headers ...string) string {
	method, target, _ := strings.Cut(request, " ")
	host, path, _ := strings.Cut(target, "/")
	req, err := http.NewRequestWithContext(t.Context(), method, "http://"+g.web+"/"+path, body)
	if err != nil {
		return err.Error()
	}
	req.Host = host
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		req.Header.Add(name, value)
	}
	res, err := g.client.Do(req)
	if err != nil {
		return err.Error()
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil {
		return err.Error()
	}
	all := []string{strconv.Itoa(res.StatusCode)}
	if res.StatusCode == http.StatusOK {
		all = append(all, string(text))
	}
	for _, name := range shown {
		all = append(all, "["+strings.Join(res.Header.Values(name), ",")+"]")
	}
	return strings.Join(all, " ")
}

// yields waits until 60 calls have exactly the wanted results, which are sorted.
func yields(t *testing.T, call func() string, want ...string) {
	t.Helper()
	var got []string
	if !wait.Until(patience, 10*time.Millisecond, func() bool {
		seen := map[string]bool{}
		for range 60 {
			seen[call()] = true
		}
		got = slices.Sorted(maps.Keys(seen))
		return slices.Equal(got, want)
	}) {
		t.Fatalf("the results are %q, want %q", got, want)
	}
}

func testExplicitRoutes(t *testing.T, g *explicitRig) {
	var v visitor
	// These hide all other routes of their hosts, but not on this gateway.
	g.Routing(t, "plain", fromText(t, &pb.Route{}, `hosts: ["x.y.explicit", "*.y.explicit", "plain"] priority: 5 service: "b"`))
	g.Register(t, "foreign", handler(t, saying("foreign")))
	g.Routing(t, "foreign", fromText(t, &pb.Route{}, `hosts: "foreign" listeners: "elsewhere" service: "foreign"`))
	g.put(t, "own", `hosts: "x.y.explicit" prefix: "/own" service: "a"`)
	v.awaits(t, "a", g.web, "x.y.explicit/own")
	for _, target := range []string{"x.y.explicit/", "plain/", "foreign/", "a/"} {
		v.gets(t, "404", g.web, target)
	}
	v.gets(t, "404", g.second, "x.y.explicit/own")
	g.put(t, "wide", `hosts: "*.explicit" answer {status: 200 body: "wide"}`)
	v.awaits(t, "wide", g.web, "x.y.explicit/")
	v.awaits(t, "wide", g.web, "z.z.y.explicit:1234/")
	v.gets(t, "404", g.web, "explicit/")
	g.DeleteRoute(t, "own")
	v.awaits(t, "wide", g.web, "x.y.explicit/own")

	g.setExplicit(t, false)
	v.awaits(t, "b", g.web, "plain/")
	g.setExplicit(t, true)
	v.awaits(t, "404", g.web, "plain/")
}

func testRouteOrder(t *testing.T, g *explicitRig) {
	put := func(name, text string) {
		g.put(t, name, fmt.Sprintf(`hosts: "order" answer {status: 200 body: %q} %s`, name, text))
	}
	put("exact", `match {path: "/a/b"}`)
	put("second", `order: "2" prefix: "/a/b"`)
	visitor{}.awaits(t, "second", g.web, "order/a/b")
	put("tenth", `order: "10" prefix: "/a"`)
	visitor{}.awaits(t, "tenth", g.web, "order/a/b")
	put("higher", `priority: 1`)
	visitor{}.awaits(t, "higher", g.web, "order/a/b")
}

func testBackendStatus(t *testing.T, g *explicitRig) {
	get := func() string { return g.send(t, "GET status/", nil, nil) }
	g.put(t, "status", `backends {status: 500}`)
	yields(t, get, "500")
	g.put(t, "status", `backends [{status: 500}, {service: "a"}, {status: 410}, {status: 404 weight: 0}]`)
	yields(t, get, "200 a", "410", "500")
	g.put(t, "status", `match {methods: "PUT"} backends [{status: 503}, {service: "a" weight: 0}]`)
	g.transformRoute(t, "status", `cors {origins: "*"}`)
	yields(t, func() string {
		return g.send(t, "PUT status/", nil, []string{"access-control-allow-origin"}, "origin: https://a.example")
	}, "503 [https://a.example]")
}

func testBackendHeaders(t *testing.T, g *explicitRig) {
	get := func() string {
		return g.send(t, "GET headers/", nil, []string{"x-saw", "x-out", "x-private", "x-rule"}, "x-in: client", "x-secret: s")
	}
	g.put(t, "headers", `
		backends {service: "a" request_headers {add {key: "X-In" value: "100%"} remove: "X-Secret"} response_headers {set {key: "x-out" value: "set"}}}
		backends {service: "a" request_headers {set {key: "x-in" value: "two"}} response_headers {add {key: "x-out" value: "added"} remove: "x-private"}}
		backends {service: "b"}`)
	yields(t, get, "200 a [client,100%|] [set] [1] []", "200 a [two|s] [own,added] [] []", "200 b [client|s] [own] [1] []")
	// The replacement needs Envoy's script, and does not apply where a backend sets the header.
	g.transformRoute(t, "headers", `response {headers {set {key: "x-rule" value: "1"} replace {name: "x-out" find: "own" with: "new"}}}`)
	yields(t, get, "200 a [client,100%|] [set] [1] [1]", "200 a [two|s] [new,added] [] [1]", "200 b [client|s] [new] [1] [1]")
	g.transformRoute(t, "headers", `response {headers {set {key: "x-rule" value: "2"}}} locked: "response"`)
	yields(t, get, "200 a [client,100%|] [own] [1] [2]", "200 a [two|s] [own] [1] [2]", "200 b [client|s] [own] [1] [2]")
}

func testSeveralMirrors(t *testing.T, g *explicitRig) {
	var copies sync.Map
	for _, name := range []string{"copy-1", "copy-2", "never", "guarded"} {
		g.Register(t, name, handler(t, func(_ http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			copies.Store(name, r.Host+" "+string(body))
		}))
	}
	g.Policy(t, fromText(t, &pb.Resource{},
		`access {name: "guarded" target {kind: TARGET_KIND_SERVICE name: "guarded"} allow {clients: "192.0.2.1/32"}}`))
	g.put(t, "mirrors", `service: "a" mirror {service: "copy-1"}
		mirrors [{service: "absent"}, {service: "never" percent: 0}, {service: "guarded"}, {service: "copy-2" keep_host: true}]`)
	yields(t, func() string {
		status := g.send(t, "POST mirrors/", io.MultiReader(strings.NewReader("streamed")), nil)
		var all []string
		for name, got := range copies.Range {
			all = append(all, fmt.Sprint(name, ": ", got))
		}
		return fmt.Sprint(status, slices.Sorted(slices.Values(all)))
	}, "200 a[copy-1: mirrors-shadow streamed copy-2: mirrors streamed]")
}

func testSeparateHosts(t *testing.T, g *explicitRig) {
	g.put(t, "separate", `listeners: "l2" hosts: ["first.example", "second.example", "*.wild.example"] service: "a"`)
	to := func(serverName string) visitor {
		v := visitor{tls: anyServer()}
		v.tls.ServerName = serverName
		return v
	}
	to("first.example").awaits(t, "a", g.secure, "first.example/")
	for _, c := range [][3]string{
		{"first.example", "second.example", "421"},
		{"first.example", "SECOND.example.:443", "421"},
		{"first.example", "unknown.example", "404"},
		{"first.example", "wild.example", "404"},
		{"Second.Example", "second.example:8443", "a"},
		{"second.example", "first.example", "421"},
		{"second.example", "unknown.example", "421"},
		{"third.wild.example", "x.fifth.wild.example", "a"},
		{"third.wild.example", "fourth.wild.example", "421"},
		{"fourth.wild.example", "fourth.wild.example", "a"},
		{"fourth.wild.example", "fifth.wild.example", "421"},
		{"unknown.example", "first.example", "a"},
		{"127.0.0.1", "first.example", "a"}, // no server name is sent
		{"127.0.0.1", "second.example", "421"},
	} {
		to(c[0]).gets(t, c[2], g.secure, c[1]+"/")
	}
	transport := &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: to("second.example").tls}
	defer transport.CloseIdleConnections()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+g.secure, nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Host = "first.example"
	res, err := transport.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusMisdirectedRequest || res.ProtoMajor != 2 {
		t.Errorf("the response is %s %s, want 421 over HTTP/2", res.Proto, res.Status)
	}
}

func testCORSWildcards(t *testing.T, g *explicitRig) {
	var shown []string
	for _, name := range []string{"allow-origin", "allow-credentials", "allow-methods", "allow-headers", "expose-headers", "max-age"} {
		shown = append(shown, "access-control-"+name)
	}
	const listed = `origins: "https://*.bar.example" methods: ["GET", "OPTIONS"] headers: ["x-1", "x-2"] expose: ["x-3", "x-4"] credentials: true max_age {seconds: 3600}`
	const all = `origins: "*" methods: "*" headers: "*"`
	g.put(t, "cors", `backends {service: "a"}`)
	for _, c := range []struct{ cors, method, origin, want string }{
		{listed, "OPTIONS", "https://x.www.bar.example", "200  [https://x.www.bar.example] [true] [GET, OPTIONS] [x-1, x-2] [x-3, x-4] [3600]"},
		{listed, "GET", "https://foobar.example", "200 a [] [] [] [] [] []"},
		{all + ` expose: "*"`, "OPTIONS", "https://a.example:12345", "200  [https://a.example:12345] [] [PUT] [x-a, x-b] [*] []"},
		{all + ` credentials: true any_origin_credentials: true`, "OPTIONS", "https://a.example", "200  [https://a.example] [true] [PUT] [x-a, x-b] [] []"},
		{all + ` credentials: true any_origin_credentials: true`, "GET", "https://a.example", "200 a [https://a.example] [true] [] [] [] []"},
		{`origins: "*" methods: ["GET", "*"] headers: ["*", "x-c"]`, "OPTIONS", "https://a.example", "200  [https://a.example] [] [PUT] [x-a, x-b] [] []"},
	} {
		g.transformRoute(t, "cors", "cors {"+c.cors+"}")
		yields(t, func() string {
			return g.send(t, c.method+" cors/", nil, shown, "origin: "+c.origin, "access-control-request-method: PUT", "access-control-request-headers: x-a, x-b")
		}, c.want)
	}
	g.transformRoute(t, "cors", "cors {"+listed+"}")
	yields(t, func() string {
		return g.send(t, "OPTIONS cors/", nil, shown[:1], "origin: https://foobar.example", "access-control-request-method: GET")
	}, "200  []")
}

func testRetriesAndTimeouts(t *testing.T, g *explicitRig) {
	var failures atomic.Int64
	g.Register(t, "flaky", handler(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/hang" {
			<-r.Context().Done()
		} else if status, err := strconv.Atoi(r.URL.Path[1:]); err == nil && failures.Add(-1) >= 0 {
			w.WriteHeader(status)
		}
	}))
	g.Policy(t, fromText(t, &pb.Resource{}, `resilience {name: "retry" target {kind: TARGET_KIND_ROUTE name: "retry"}
		retry {attempts: 3 on: [RETRY_ON_INTERNAL, RETRY_ON_BAD_GATEWAY, RETRY_ON_DEADLINE_EXCEEDED] all_methods: true}}`))
	g.put(t, "retry", `backends {service: "flaky"}`)
	g.put(t, "try", `backends {service: "flaky"} timeouts {try {nanos: 50000000}}`)
	g.put(t, "total", `backends {service: "flaky"} timeouts {total {nanos: 50000000}}`)
	for _, host := range []string{"retry", "try", "total"} {
		visitor{}.awaits(t, "", g.web, host+"/")
	}
	for _, c := range []struct {
		failures     int64
		target, want string
	}{{3, "retry/500", ""}, {4, "retry/500", "500"}, {1, "retry/502", ""}, {1, "retry/504", ""}, {1, "retry/503", "503"}, {0, "total/hang", "504"}, {0, "try/hang", "504"}} {
		failures.Store(c.failures)
		visitor{}.gets(t, c.want, g.web, c.target)
	}
}

func testRedirectsOfListeners(t *testing.T, g *explicitRig) {
	for _, c := range [][3]string{
		{`scheme: "http" status: 303`, "redirect/old", "303 [http://redirect/old]"},
		{`scheme: "http" port: 8083`, "redirect:80/old", "302 [http://redirect:8083/old]"},
		{`scheme: "https" status: 308`, "redirect:8080/old", "308 [https://redirect/old]"},
		{`scheme: "http" host: "example.org" prefix: "/new"`, "redirect:80/old", "302 [http://example.org/new]"},
		{`scheme: "http" prefix: "/"`, "redirect/old/a", "302 [http://redirect/a]"},
	} {
		g.put(t, "redirect", `prefix: "/old" redirect {`+c[0]+`}`)
		yields(t, func() string { return g.send(t, "GET "+c[1], nil, []string{"location"}) }, c[2])
	}
}

// Each change leads to a service whose cluster the gateway does not have yet.
func testChangingBackends(t *testing.T, g *explicitRig) {
	g.put(t, "changing", `backends {service: "a"}`)
	visitor{}.awaits(t, "a", g.web, "changing/")
	var done atomic.Bool
	var clients sync.WaitGroup
	defer func() { done.Store(true); clients.Wait() }()
	for range 2 {
		clients.Go(func() {
			for !done.Load() {
				if got := g.send(t, "POST changing/", nil, nil); !strings.HasPrefix(got, "200 ") {
					t.Errorf("a request failed: %s", got)
					return
				}
			}
		})
	}
	for n := range 8 {
		name := fmt.Sprint("next-", n)
		g.Register(t, name, handler(t, saying(name)))
		g.put(t, "changing", fmt.Sprintf(`backends {service: %q request_headers {set {key: "x-in" value: %[1]q}}}`, name))
		visitor{}.awaits(t, name, g.web, "changing/")
	}
}
