package engines

import (
	"crypto/tls"
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/quic-go/quic-go/http3"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy/pattern"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// listenerSite is a gateway with the listeners `plain`, `proxied` (behind one trusted hop), `trusting`
// (behind a trusted network) and `secure`.
type listenerSite struct {
	*edgeSite
	ports  map[string]int
	tls    *tls.Config
	routes map[string]*pb.Route
	// lowers is false for an Envoy that cannot convert `${host}` to lower case.
	lowers bool
}

func TestEnvoy_TemplatesAndConditions(t *testing.T) { testTemplatesAndConditions(t, true) }

func testEnvoy_TemplatesAndConditionsOnOlderVersions(t *testing.T) {
	for _, version := range []string{"1.38", "1.39"} {
		t.Run(version, func(t *testing.T) {
			t.Setenv("ENVOY_BIN", testxds.OlderEnvoy(t, version))
			testTemplatesAndConditions(t, false)
		})
	}
}

func testTemplatesAndConditions(t *testing.T, lowers bool) {
	envoyBinary(t)
	r, ca, files := newRegistry(t), testca.New(), filepath.Join(t.TempDir(), "shop")
	testca.Write(files, ca.Issue(testca.Names("shop.example")))
	ports := map[string]int{"plain": freePort(t), "proxied": freePort(t), "trusting": freePort(t), "secure": freePort(t)}
	r.Gateway(t,
		&pb.GatewayListener{Name: "plain", Address: "127.0.0.1", Port: uint32(ports["plain"])},
		&pb.GatewayListener{Name: "proxied", Address: "127.0.0.1", Port: uint32(ports["proxied"]), TrustedHops: 1},
		&pb.GatewayListener{Name: "trusting", Address: "127.0.0.1", Port: uint32(ports["trusting"]), TrustedNetworks: []string{"127.0.0.1"}},
		&pb.GatewayListener{
			Name: "secure", Address: "127.0.0.1", Port: uint32(ports["secure"]), Protocol: pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS, Http3: true,
			Certificates: []*pb.ServedCertificate{{Certificate: files + ".pem", Key: files + ".key"}},
		})
	r.Register(t, "echo", handler(t, echoRequest))
	server := start(t, r)
	e := runEnvoyWith(t, resources.EnvoyBootstrapOptions{ID: "edge-1", Servers: []string{server.address}, Region: "dc1", Gateway: "edge"}, "--drain-strategy", "immediate")
	e.listen = fmt.Sprintf("127.0.0.1:%d", ports["plain"])
	s := &listenerSite{&edgeSite{registryOf: r, envoy: e}, ports, &tls.Config{RootCAs: ca.Pool(), ServerName: "shop.example"}, map[string]*pb.Route{}, lowers}
	for _, tt := range []struct {
		name string
		test func(*testing.T, *listenerSite)
	}{
		{"variables", testVariables},
		{"forwarding headers", testForwardingHeaders},
		{"values before rewrites", testValuesBeforeRewrites},
		{"replace", testReplace},
		{"skip errors", testSkipErrors},
		{"targets", testTargets},
		{"conditions", testConditions},
		{"listeners", testListeners},
		{"server header", testServerHeader},
	} {
		t.Run(tt.name, func(t *testing.T) { tt.test(t, s) })
	}
	requireNoNacks(t, server)
}

// echoRequest reports the request in headers that start with `saw-`. The headers `x-reply` and `x-status` shape the response.
func echoRequest(w http.ResponseWriter, r *http.Request) {
	for name, values := range r.Header {
		w.Header()["Saw-"+name] = values
	}
	w.Header().Set("saw-target", r.RequestURI)
	w.Header().Set("saw-host", r.Host)
	for _, h := range r.Header.Values("x-reply") {
		name, value, _ := strings.Cut(h, "=")
		w.Header().Add(name, value)
	}
	if r.Header.Get("x-status") == "404" {
		w.WriteHeader(http.StatusNotFound)
	}
}

// put writes a route, by default for the host of its own name and to the service echo, and optionally its transform.
func (s *listenerSite) put(t *testing.T, name, route string, transform ...string) {
	t.Helper()
	r := fromText(t, &pb.Route{}, route)
	if len(r.GetHosts()) == 0 {
		r.Hosts = []string{name}
	}
	if r.GetRedirect() == nil && r.GetAnswer() == nil && len(r.GetBackends()) == 0 {
		r.Service = "echo"
	}
	s.Routing(t, name, r)
	stored, _ := s.View().Route("default", "default", name)
	s.routes[name] = stored.Route
	for _, text := range transform {
		s.Attach(t, onRoute, name, fromText(t, &pb.Transform{}, text))
	}
}

// send sends a request such as "GET host/path" to a listener, and returns the headers of the response
// with its status. The listener `quic` is `secure` over HTTP/3.
func (s *listenerSite) send(t *testing.T, listener, request string, headers ...string) http.Header {
	t.Helper()
	var transport http.RoundTripper = &http.Transport{TLSClientConfig: s.tls, DisableKeepAlives: true}
	if listener == "quic" {
		quic := &http3.Transport{TLSClientConfig: s.tls}
		defer quic.Close()
		transport, listener = quic, "secure"
	}
	scheme := "http"
	if listener == "secure" {
		scheme = "https"
	}
	method, target, _ := strings.Cut(request, " ")
	host, path, _ := strings.Cut(target, "/")
	req, err := http.NewRequestWithContext(t.Context(), method, fmt.Sprintf("%s://127.0.0.1:%d/%s", scheme, s.ports[listener], path), nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Host = host
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		req.Header.Add(name, value)
	}
	res, err := transport.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	res.Header.Set("status", fmt.Sprint(res.StatusCode))
	for name := range res.Header {
		if strings.Contains(name, "Scratch") {
			t.Errorf("%s: the header %s left the proxy", request, name)
		}
	}
	return res.Header
}

// wantHeaders compares headers with lines of the form "name: value". Values are joined by `|`, `-` means
// that the header is missing, and `~` starts a regular expression.
func wantHeaders(t *testing.T, got http.Header, lines ...string) {
	t.Helper()
	for _, line := range lines {
		name, want, _ := strings.Cut(line, ": ")
		value := strings.Join(got.Values(name), "|")
		if got.Values(name) == nil {
			value = "-"
		}
		if regex, is := strings.CutPrefix(want, "~"); value != want && (!is || !regexp.MustCompile("^"+regex+"$").MatchString(value)) {
			t.Errorf("%s is %q, want %q (status %s)", name, value, want, got.Get("status"))
		}
	}
}

func (s *listenerSite) lowered(host string) string {
	if s.lowers {
		return strings.ToLower(host)
	}
	return host
}

func testVariables(t *testing.T, s *listenerSite) {
	long := strings.Repeat("k", 64)
	cases := [][2]string{
		{"${client_ip} ${peer_ip} ${listener_ip}:${listener_port}", fmt.Sprint("127.0.0.1 127.0.0.1 127.0.0.1:", s.ports["secure"])},
		{"${client_port}", `~\d+`},
		{"${host} ${authority} ${header.Host}", s.lowered("Vars") + " Vars:81 Vars:81"},
		{"${method} ${scheme} ${protocol} ${path}", "POST https HTTP/1.1 /a%20b"},
		{"${query}", "xid=1&id=%0d%0aevil:1&id=3&none="},
		{"${uri}", "/a%20b?xid=1&id=%0d%0aevil:1&id=3&none="},
		{"${query.id}", "%0d%0aevil:1"},
		{"${cookie.id} ${cookie.a.b}", "2,3 %REQ(host)%"},
		{"${header.x-two}", "1,2"},
		{"${header.x-text}", "%REQ(:path)% ${host} '\xff"},
		{"100% $$5 $x $${host} %HOSTNAME% )%", "100% $5 $x ${host} %HOSTNAME% )%"},
		{"${header.x-none|header.x-empty|query.none|cookie.none|client_certificate_subject|host}", s.lowered("Vars")},
		{"${header.x-two|client_ip} ${header.x-none|client_ip} ${header.x-none|time}", `~1,2 127.0.0.1 20\S+Z`},
		{"${tls_version} ${tls_cipher} ${tls_server_name}", `~TLSv1.3 TLS_\w+ shop.example`},
		{"${request_id} ${time} ${proxy_hostname}", `~[-0-9a-f]{36} \d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ \S+`},
		{"${header.x-none}${query." + long + "}${cookie." + long + "}${client_certificate_subject}", "-"},
		{strings.Repeat("%", 3800) + strings.Repeat("${query.xid|path}", 8), strings.Repeat("%", 3800) + "11111111"},
	}
	var set string
	var want []string
	for n, c := range cases {
		set += fmt.Sprintf("set_template {key: 'x-%d' value: %q} ", n, c[0])
		want = append(want, fmt.Sprintf("saw-x-%d: %s", n, c[1]), fmt.Sprintf("x-%d: %s", n, c[1]))
	}
	s.put(t, "vars", "", "request {headers {"+set+"}} response {headers {"+set+`
		add_template {key: "x-from" value: "${upstream_address} ${response_header.x-old}"} remove: "x-old"}}`)
	s.sync(t)
	got := s.send(t, "secure", "POST Vars:81/a%20b?xid=1&id=%0d%0aevil:1&id=3&none=", "cookie: xid=1; id=2,3; aXb=0; a.b=%REQ(host)%",
		"x-two: 1", "x-two: 2", "x-empty: ", "x-text: %REQ(:path)% ${host} '\xff", "x-reply: x-old=old", "x-15: forged", "x-reply: x-15=forged",
		"x-envoy-original-host: forged", "x-envoy-original-path: /forged", "x-supercluster-scratch-host: forged")
	wantHeaders(t, got, append(want, `x-from: ~127.0.0.1:\d+ old`, "x-old: -", "saw-evil: -")...)
}

func testForwardingHeaders(t *testing.T, s *listenerSite) {
	s.put(t, "forwards", "", `request {headers {
		set_template [{key: "X-Real-IP" value: "${client_ip}"}, {key: "x-forwarded-for" value: "${forwarded_for}"}, {key: "x-forwarded-proto" value: "${scheme}"},
			{key: "x-forwarded-host" value: "${authority}"}, {key: "x-forwarded-port" value: "${listener_port}"}, {key: "x-request-id" value: "id-${request_id}"},
			{key: "x-a" value: "${header.x-b}"}, {key: "x-b" value: "${header.x-a}"}, {key: "x-new" value: "${header.x-old}"}]
		add_template [{key: "x-trail" value: "${peer_ip}"}, {key: "x-kept" value: "${header.x-none}"}] remove: "x-old"}}`)
	s.put(t, "literals", "", `request {headers {set [{key: "x-forwarded-proto" value: "https"}, {key: "x-request-id" value: "1"}]
		set_template {key: "x-forwarded-for" value: "${header.x-client|client_ip}"}}}`)
	s.put(t, "bare", "", `request {headers {remove: ["x-forwarded-for", "x-forwarded-proto", "x-request-id"]}}`)
	s.sync(t)
	forged := []string{"x-real-ip: 6.6.6.6", "x-real-ip: 7.7.7.7", "x-forwarded-for: 10.0.0.1, 10.0.0.2", "x-forwarded-host: evil", "x-forwarded-proto: https"}
	wantHeaders(t, s.send(t, "plain", "GET forwards/", append(forged, "x-a: a", "x-b: b", "x-old: old", "x-trail: 1", "x-kept: 1")...),
		"saw-x-real-ip: 127.0.0.1", "saw-x-forwarded-for: 10.0.0.1, 10.0.0.2, 127.0.0.1", "saw-x-forwarded-proto: http", "saw-x-forwarded-host: forwards",
		fmt.Sprint("saw-x-forwarded-port: ", s.ports["plain"]), "saw-x-request-id: ~id-.{36}", "saw-x-a: b", "saw-x-b: a", "saw-x-new: old", "saw-x-old: -",
		"saw-x-trail: 1|127.0.0.1", "saw-x-kept: 1")
	wantHeaders(t, s.send(t, "plain", "GET forwards/", "x-new: forged"), "saw-x-forwarded-for: 127.0.0.1", "saw-x-new: -")
	wantHeaders(t, s.send(t, "proxied", "GET forwards/", forged...), "saw-x-real-ip: 10.0.0.2", "saw-x-forwarded-proto: https", "saw-x-trail: 127.0.0.1")
	wantHeaders(t, s.send(t, "trusting", "GET forwards/", forged...), "saw-x-real-ip: 10.0.0.2", "saw-x-forwarded-for: 10.0.0.1, 10.0.0.2, 127.0.0.1")
	wantHeaders(t, s.send(t, "plain", "GET literals/", forged...), "saw-x-forwarded-for: 127.0.0.1", "saw-x-forwarded-proto: https", "saw-x-request-id: 1")
	wantHeaders(t, s.send(t, "plain", "GET literals/", "x-client: 10.1.1.1"), "saw-x-forwarded-for: 10.1.1.1")
	wantHeaders(t, s.send(t, "plain", "GET bare/", forged...), "status: 200", "saw-x-forwarded-for: -", "saw-x-forwarded-proto: -", "saw-x-request-id: -")
}

func testValuesBeforeRewrites(t *testing.T, s *listenerSite) {
	const set = `headers {set_template {key: "x-was" value: "${host} ${authority} ${path} ${uri} ${query.z}"}}`
	routes := []string{
		`rewrite {prefix: "/new/" host: "inner:8080"}`,
		`rewrite {path: "/new" drop_query: true host_template: "${host}.inner"}`,
		`rewrite {regex: "^/(.*)" substitution: "/new?p=\\1"}`,
		`backends {service: "echo"} rewrite {regex: "^/(.*)" substitution: "/new?p=\\1" host_template: "${host}.inner"}`,
		`redirect {scheme: "https" prefix: "/new/"}`,
		`redirect {scheme: "https" regex: "^/(.*)" substitution: "/new?p=\\1" drop_query: true}`,
		`redirect {url: "https://${host}/"}`,
	}
	for n, route := range routes {
		s.put(t, fmt.Sprint("was", n), route, "request {"+set+"} response {"+set+"}")
	}
	s.sync(t)
	for n, route := range routes {
		host := fmt.Sprint("Was", n)
		got, want := s.send(t, "plain", "GET "+host+":81/old?z=1"), s.lowered(host)+" "+host+":81 /old /old?z=1 1"
		if wantHeaders(t, got, "x-was: "+want); strings.Contains(route, "rewrite") {
			wantHeaders(t, got, "saw-x-was: "+want, "saw-target: ~/new.*")
		}
	}
}

func testReplace(t *testing.T, s *listenerSite) {
	const changes = `response {headers {
		replace [{name: "Location" find: "http://inner:8080/" with: "${scheme}://${host}/app/"}, {name: "location" find: "http://inner" with: "second"},
			{name: "refresh" find: "é'%)%\\" with: ""},
			{name: "set-cookie" find: "Domain=inner" with: "Domain=${host}" anywhere: true}, {name: "set-cookie" find: "b=" with: "%1="}]
		add {key: "set-cookie" value: "b=added"}}}
		request {headers {replace {name: "origin" find: "https://" with: "http://${header.x-prefix}"} add {key: "origin" value: "https://added"}}}`
	most := fmt.Sprintf(`replace {name: "location" find: %q with: "${uri}"} `, strings.Repeat("%", 80))
	s.put(t, "most", "", "response {headers {"+strings.Repeat(most, 16)+"}}")
	s.put(t, "replace", `rewrite {host: "inner:8080"}`, changes)
	s.put(t, "split", `backends {service: "echo"} rewrite {host: "inner:8080" drop_query: true}`, changes)
	s.sync(t)
	wantHeaders(t, s.send(t, "plain", "GET most/a", "x-reply: location="+strings.Repeat("%", 81)), "location: /a%")
	for _, host := range []string{"replace", "split"} {
		wantHeaders(t, s.send(t, "plain", "GET "+host+"/", "x-reply: location=http://inner:8080/login?a=%20", "x-reply: refresh=é'%)%\\0",
			"x-reply: set-cookie=a=1; Expires=Wed, 21 Oct 2099 07:28:00 GMT; Domain=inner; Secure", "x-reply: set-cookie=b=2", "x-reply: set-cookie=ab=3",
			"origin: https://a", "origin: ftp://https://b", "x-prefix: %1.", "x-supercluster-scratch-add-0: forged"),
			"location: http://"+host+"/app/login?a=%20", "refresh: 0", "saw-origin: ~http://%1.a[|,]ftp://https://b[|,]https://added",
			"set-cookie: a=1; Expires=Wed, 21 Oct 2099 07:28:00 GMT; Domain="+host+"; Secure|%1=2|ab=3|b=added")
		wantHeaders(t, s.send(t, "plain", "GET "+host+"/", "x-reply: location=http://inner/"), "location: second/", "refresh: -")
		wantHeaders(t, s.send(t, "plain", "GET "+host+"/", "x-reply: location=/?to=http://inner/"), "location: /?to=http://inner/")
	}
}

func testSkipErrors(t *testing.T, s *listenerSite) {
	const changes = `response {headers {set [{key: "x-set" value: "100%"}, {key: "x-always" value: "1"}] add {key: "x-add" value: "new"}
		set_template {key: "x-method" value: "${method}"} skip_errors: ["X-Set", "x-add", "x-method"]}}`
	s.put(t, "skips", "", changes)
	s.put(t, "gone", "answer {status: 410}", changes)
	s.put(t, "moved", `redirect {path: "/"}`, changes)
	s.sync(t)
	own := []string{"x-reply: x-set=own", "x-reply: x-add=own", "x-reply: x-method=own"}
	wantHeaders(t, s.send(t, "plain", "GET skips/", own...), "x-set: 100%", "x-add: own|new", "x-method: GET", "x-always: 1")
	wantHeaders(t, s.send(t, "plain", "GET skips/", append(own, "x-status: 404")...), "x-set: own", "x-add: own", "x-method: own", "x-always: 1")
	wantHeaders(t, s.send(t, "plain", "GET gone/"), "x-set: -", "x-add: -", "x-method: -", "x-always: 1")
	wantHeaders(t, s.send(t, "plain", "GET moved/"), "x-set: 100%")
}

// Envoy and `explain route` agree on the results of rewrites and redirects. HOST stands for the name of the route.
func testTargets(t *testing.T, s *listenerSite) {
	const users = `regex: "^/users/([^/]+)" substitution: "/u?id=\\1"`
	largest := strings.Repeat("a", pattern.MaxCompact-2)
	cases := []struct{ route, path, want string }{
		{"rewrite {" + users + "}", "/users/7", "/u?id=7"},
		{"rewrite {" + users + "}", "/users/7?z=1&to=/a?b", "/u?id=7&z=1&to=/a?b"},
		{"rewrite {" + users + "}", "/users/7&admin=1/x", "/u?id=7%26admin=1/x"},
		{"rewrite {" + users + "}", "/other?z=1", "/other?z=1"},
		{"rewrite {" + users + " drop_query: true}", "/users/7?z=1", "/u?id=7"},
		{`rewrite {regex: "(?i)\\.(PHP)(/|$)" substitution: ".x?e=\\1&all=\\0"}`, "/a/b.php?z=1", "/a/b.x?e=php&all=.php&z=1"},
		{`rewrite {regex: "` + largest + `" substitution: "b?"}`, "/" + largest + "?z=1", "/b?z=1"},
		{`rewrite {drop_query: true}`, "/a?z=1", "/a"},
		{`prefix: "/api" rewrite {prefix: "/" drop_query: true}`, "/api/a?z=1", "/a"},
		{`match {starts_with: "/api"} rewrite {prefix: "/v2"}`, "/apiary?z=1", "/v2ary?z=1"},
		{`redirect {path: "/x" drop_query: true}`, "/a?z=1", "http://HOST:81/x"},
		{`redirect {drop_query: true}`, "/a?z=1", "http://HOST:81/a"},
		{`redirect {regex: "^/(a)/(.*)" substitution: "/\\2/\\1"}`, "/a/b?z=1", "http://HOST:81/b/a?z=1"},
		{`redirect {regex: "^/(a)/(.*)" substitution: "/\\2/\\1" drop_query: true}`, "/a/b?z=1", "http://HOST:81/b/a"},
		{"redirect {" + users + ` scheme: "https"}`, "/users/7?z=1", "https://HOST/u?id=7&z=1"},
		{"redirect {" + users + ` host: "b.example" drop_query: true}`, "/users/7?z=1", "http://b.example/u?id=7"},
		{`redirect {url: "https://${host}${uri}" status: 308}`, "/a%0d%0a?z=%REQ(host)%", "https://HOST/a%0d%0a?z=%REQ(host)%"},
		{`redirect {url: "/login?from=${path}#top"}`, "/a?z=1", "/login?from=/a#top"},
		{`redirect {url: "${path}/"}`, "//evil.example", "http://HOST:81//evil.example/"},
	}
	for n, c := range cases {
		s.put(t, fmt.Sprint("target", n), c.route)
	}
	s.put(t, "port", `rewrite {host: "Inner:8080"}`)
	s.put(t, "template", `hosts: ["*.template"] rewrite {host_template: "${header.x-to|host}:${listener_port}"}`)
	s.sync(t)
	for n, c := range cases {
		name := fmt.Sprint("target", n)
		got, want := s.send(t, "plain", "GET "+name+":81"+c.path), strings.Replace(c.want, "HOST", name, 1)
		explained := ir.Matching(ir.Request{Host: name, Method: "GET", Path: c.path}, slices.Values([]*pb.Route{s.routes[name]}))[0].Result(ir.Request{Host: name + ":81", Path: c.path})
		if result := got.Get("location") + got.Get("saw-target"); result != want || explained != want {
			t.Errorf("%s for %s: Envoy gives %q and explain %q, want %q", c.route, c.path, result, explained, want)
		}
	}
	wantHeaders(t, s.send(t, "plain", "GET port/"), "saw-host: inner:8080")
	wantHeaders(t, s.send(t, "plain", "GET A.template:81/"), fmt.Sprint("saw-host: ", s.lowered("A.template"), ":", s.ports["plain"]))
	wantHeaders(t, s.send(t, "plain", "GET a.template/", "x-to: b"), fmt.Sprint("saw-host: b:", s.ports["plain"]))
}

// named writes a route that responds with its name.
func (s *listenerSite) named(t *testing.T, name, route string) {
	t.Helper()
	s.put(t, name, route, `response {headers {set {key: "route" value: "`+name+`"}}}`)
}

// wantRoute checks the route that Envoy and `explain route` select.
func (s *listenerSite) wantRoute(t *testing.T, want, listener, request string, headers ...string) {
	t.Helper()
	method, target, _ := strings.Cut(request, " ")
	host, path, _ := strings.Cut(target, "/")
	q := ir.Request{Host: host, Method: method, Path: "/" + path, Headers: map[string]string{}, Listener: strings.Replace(listener, "quic", "secure", 1)}
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		q.Headers[name] = value
	}
	if client, ok := pattern.Network(q.Headers["x-forwarded-for"]); ok && listener == "proxied" {
		q.Client = client.Addr()
	}
	var all []*pb.Route
	for _, name := range slices.Sorted(maps.Keys(s.routes)) {
		all = append(all, s.routes[name])
	}
	explained := ""
	if matching := ir.Matching(q, slices.Values(all)); len(matching) > 0 {
		explained = matching[0].Name
	}
	if got := s.send(t, listener, request, headers...).Get("route"); got != want || explained != want {
		t.Errorf("%s on %s with %q: Envoy selects %q and explain %q, want %q", request, listener, headers, got, explained, want)
	}
}

func testConditions(t *testing.T, s *listenerSite) {
	s.named(t, "rest", `hosts: ["*.c"] priority: -1`)
	s.named(t, "unreached", `hosts: ["*.c"] priority: -2 match {path: "/"}`)
	s.named(t, "wide", `hosts: ["*.c"] priority: 100 prefix: "/api/wide"`)
	s.named(t, "first", `hosts: ["order.c"] priority: 2 match {starts_with: "/api"}`)
	s.named(t, "exact", `hosts: ["order.c"] match {path: "/api/exact"}`)
	s.named(t, "dot", `hosts: ["order.c"] match {starts_with: "/."}`)
	s.named(t, "tenant", `hosts: ["*.c"] match {host_pattern: "^t[0-9]+\\.c$|n.*[0-9]"}`)
	s.named(t, "office", `hosts: ["ip.c"] match {clients: ["10.1.128.0/17", "2001:db8::/32", "192.0.2.7"] except {clients: ["10.1.200.0/22", "2001:db8:0:1::/64"]}}`)
	s.named(t, "but", `hosts: ["*.but.c"] match {except {paths: ["^/open(/.*)?$", ".*\\.css", "/é|/admin\\?.*"] methods: ["put"] host_patterns: ["www\\..*"]
		header_patterns [{key: "X-Any" value: ".*"}, {key: "x-bot" value: "b.t"}, {key: "x-blank" value: "a*"}]}}`)
	s.sync(t)
	for _, c := range [][]string{
		{"first", "GET order.c/apiary"},
		{"first", "GET order.c/api/exact"},
		{"first", "GET order.c/api/wide"},
		{"wide", "GET a.c/api/wide"},
		{"dot", "GET order.c/.git/config"},
		{"rest", "GET order.c/"},
		{"tenant", "GET t12.c/"},
		{"tenant", "GET T12.C.:8080/"},
		{"rest", "GET xt12.c/"},
		{"rest", "GET n.c:80/"},
		{"office", "GET ip.c/", "x-forwarded-for: 10.1.128.0"},
		{"rest", "GET ip.c/", "x-forwarded-for: 10.1.127.255"},
		{"office", "GET ip.c/", "x-forwarded-for: 192.0.2.7"},
		{"rest", "GET ip.c/", "x-forwarded-for: 192.0.2.70"},
		{"rest", "GET ip.c/", "x-forwarded-for: 10.1.203.1"},
		{"office", "GET ip.c/", "x-forwarded-for: 2001:DB8:0::1"},
		{"rest", "GET ip.c/", "x-forwarded-for: 2001:db8:0:1::1"},
		{"rest", "GET ip.c/", "x-envoy-external-address: 192.0.2.7"},
		{"but", "GET a.but.c/"},
		{"rest", "GET a.but.c/open"},
		{"rest", "GET a.but.c/open/a?z=1"},
		{"but", "GET a.but.c/opener"},
		{"rest", "GET a.but.c/a.css?v=1"},
		{"but", "GET a.but.c/admin?x.css"},
		{"rest", "PUT a.but.c/"},
		{"rest", "GET WWW.but.c:80/"},
		{"rest", "GET a.but.c/", "x-any: "},
		{"rest", "GET a.but.c/", "x-bot: bot"},
		{"but", "GET a.but.c/", "x-bot: robot"},
		{"rest", "GET a.but.c/", "x-blank: "},
		{"rest", "GET a.but.c/", "x-blank: aa"},
		{"but", "GET a.but.c/", "x-blank: b"},
	} {
		s.wantRoute(t, c[0], "proxied", c[1], c[2:]...)
	}
	wantHeaders(t, s.send(t, "trusting", "GET ip.c/", "x-forwarded-for: \xff, 192.0.2.7"), "route: office")
	wantHeaders(t, s.send(t, "trusting", "GET ip.c/", "x-forwarded-for: 192.0.2.7, 192.0.2.8", "x-envoy-external-address: 192.0.2.7"), "route: rest")
	s.wantRoute(t, "rest", "plain", "GET ip.c/", "x-forwarded-for: 192.0.2.7", "x-envoy-external-address: 192.0.2.7")
}

func testListeners(t *testing.T, s *listenerSite) {
	s.named(t, "public", `hosts: ["site.l"] listeners: ["plain", "proxied", "trusting"]`)
	s.named(t, "inner", `hosts: ["site.l"] listeners: ["secure"] prefix: "/app"`)
	s.named(t, "admin", `hosts: ["site.l"] listeners: ["secure"] prefix: "/app/admin"`)
	s.named(t, "wider", `hosts: ["*.l"]`)
	s.Attach(t, onRoute, "admin", officePolicy())
	s.put(t, "cors", `hosts: ["cors.l"] listeners: ["secure"] match {methods: ["PUT"]}`, `cors {origins: ["https://a.example"] methods: ["PUT"]}`)
	s.sync(t)
	forged := []string{fmt.Sprint("x-forwarded-port: ", s.ports["secure"]), "x-forwarded-proto: https", "supercluster.listener: secure"}
	for _, listener := range []string{"plain", "proxied", "trusting"} {
		s.wantRoute(t, "public", listener, fmt.Sprintf("GET site.l:%d/app/admin", s.ports["secure"]), forged...)
		wantHeaders(t, s.send(t, listener, "GET site.l/app//admin"), "status: 200")
	}
	for _, listener := range []string{"secure", "quic"} {
		s.wantRoute(t, "inner", listener, "GET site.l/app")
		s.wantRoute(t, "wider", listener, "GET site.l/other")
		wantHeaders(t, s.send(t, listener, "GET site.l/app/admin"), "status: 403")
		wantHeaders(t, s.send(t, listener, "GET site.l/app//admin"), "status: 400")
	}
	preflight := []string{"origin: https://a.example", "access-control-request-method: PUT"}
	wantHeaders(t, s.send(t, "secure", "OPTIONS cors.l/", preflight...), "access-control-allow-methods: PUT")
	wantHeaders(t, s.send(t, "plain", "OPTIONS cors.l/", preflight...), "access-control-allow-methods: -", "route: wider")
}

func testServerHeader(t *testing.T, s *listenerSite) {
	s.put(t, "hidden", "", `response {headers {remove: "server"}}`)
	s.put(t, "passed", "", `response {headers {set_template {key: "server" value: "${response_header.server}"}}}`)
	s.sync(t)
	// Envoy requires a policy for the whole listener first.
	wantHeaders(t, s.send(t, "plain", "GET hidden/", "x-reply: server=app"), byEngine(t, "server: supercluster", "server: -"))
	s.Attach(t, onGateway, "edge", responseHeaders(&pb.HeaderChange{Set: map[string]string{"server": "shop"}}))
	s.sync(t)
	wait.For(t, patience, "the new listener", func() bool { return s.send(t, "plain", "GET nowhere/").Get("server") == "shop" })
	wantHeaders(t, s.send(t, "plain", "GET hidden/", "x-reply: server=app"), "server: -")
	wantHeaders(t, s.send(t, "plain", "GET passed/", "x-reply: server=app"), "server: app")
}
