package engines

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/quic-go/quic-go/http3"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testio"
	"supercluster/test/testutil/wait"
)

func TestEnvoy_EdgeListeners(t *testing.T) {
	g := runEdge(t)
	// The service responds with the path, or with the header that the path names.
	g.Register(t, "show", handler(t, func(w http.ResponseWriter, r *http.Request) {
		if name, ok := strings.CutPrefix(r.URL.Path, "/header/"); ok {
			_, _ = io.WriteString(w, strings.ReplaceAll(strings.Join(r.Header.Values(name), ","), " ", ""))
			return
		}
		_, _ = io.WriteString(w, r.RequestURI)
	}))
	g.expose(t, "show")
	for name, test := range map[string]func(*testing.T, *edgeRig){
		"PROXY protocol": testAcceptsProxyProtocol, "trusted networks": testTrustedNetworks, "clients": testListenerClients,
		"access": testAccessOnConnections, "settings": testListenerSettings, "sockets": testSocketListeners,
	} {
		t.Run(name, func(t *testing.T) { t.Parallel(); test(t, g) })
	}
}

const showClient = "show/header/x-envoy-external-address"

func testAcceptsProxyProtocol(t *testing.T, g *edgeRig) {
	secure := listenAt(t, "tcp", "127.0.0.1:0")
	serveUntil(t, tls.NewListener(secure, &tls.Config{Certificates: []tls.Certificate{g.certificate}, MinVersion: tls.VersionTLS12}), saying("secure"))
	g.Register(t, "secure", portOf(secure))
	const balancer = `proxy_protocol: true trusted_networks: "127.0.0.2" deny_clients: "203.0.113.0/24"`
	plain, https := g.listen(t, "proxy_protocol: true"), g.listen(t, "protocol: LISTENER_PROTOCOL_HTTPS "+balancer)
	passthrough := g.listen(t, `protocol: LISTENER_PROTOCOL_PASSTHROUGH forward {service: "secure" hosts: "shop.example"} `+balancer)
	ends := g.forward(t, "TLS", "show", balancer)

	visitor{prelude: claiming("198.51.100.7")}.awaits(t, "198.51.100.7", plain, showClient, "x-forwarded-for: 192.0.2.9")
	visitor{prelude: proxySignature + "\x21\x11\x00\x0c\xc6\x33\x64\x08\xc0\x00\x02\x01\x0f\xa0\x00\x50"}.gets(t, "198.51.100.8", plain, showClient)
	visitor{}.gets(t, hungUp, plain, showClient)
	for address, want := range map[string]string{https: "198.51.100.7", passthrough: "secure", ends: ""} {
		visitor{"127.0.0.2", claiming("198.51.100.7"), anyServer()}.awaits(t, want, address, showClient)
		visitor{"127.0.0.3", claiming("198.51.100.7"), anyServer()}.gets(t, hungUp, address, showClient)
		visitor{"127.0.0.3", claiming("127.0.0.2"), anyServer()}.gets(t, hungUp, address, showClient)
		visitor{"127.0.0.2", claiming("203.0.113.7"), anyServer()}.gets(t, hungUp, address, showClient)
	}
}

// The address that trusted proxies state is the one that services, routes, access rules, limits and logs see.
// Other peers cannot state an address, a scheme or a request ID. The built-in proxy closes the routes with access rules or limits.
func testTrustedNetworks(t *testing.T, g *edgeRig) {
	const trusts = `trusted_networks: ["127.0.0.2", "10.0.0.0/8"] `
	log := g.dir + "/access.log"
	g.Telemetry(t, fromText(t, &pb.Telemetry{},
		fmt.Sprintf(`name: "log" target {kind: TARGET_KIND_GATEWAY name: "edge"} access_log {to: %q}`, log)))
	listed, single := g.listen(t, trusts), g.listen(t, trusts+`client_ip_header: "X-Real-IP"`)
	g.Routing(t, "office", fromText(t, &pb.Route{},
		`hosts: "who" match {clients: ["198.51.100.0/24", "10.1.0.0/16"]} answer {status: 200 body: "office"}`))
	g.Routing(t, "others", fromText(t, &pb.Route{},
		`hosts: "who" match {except {clients: ["198.51.100.0/24", "10.1.0.0/16"]}} answer {status: 200 body: "others"}`))
	g.Route(t, "guarded", "guarded", "/", "show")
	g.Policy(t, fromText(t, &pb.Resource{}, `access {name: "guarded" target {kind: TARGET_KIND_ROUTE name: "guarded"}
		allow {clients: ["198.51.100.0/24", "10.1.0.0/16"]}}`))
	proxy, stranger := visitor{from: "127.0.0.2"}, visitor{from: "127.0.0.3"}
	for _, address := range []string{listed, single} {
		proxy.awaits(t, "403", address, "guarded/")
		proxy.awaits(t, "others", address, "who/")
	}
	for _, tt := range []struct {
		visitor
		address, header, client string
	}{
		{proxy, listed, "x-forwarded-for: 198.51.100.7", "198.51.100.7"},
		{proxy, listed, "x-forwarded-for: 192.0.2.9, 198.51.100.7, 10.2.0.1,10.1.0.1", "198.51.100.7"},
		{proxy, listed, "x-forwarded-for: 198.51.100.7, 192.0.2.9, 10.1.0.1", "192.0.2.9"},
		{proxy, listed, "x-forwarded-for: 10.1.0.1, 10.2.0.1", "10.1.0.1"},
		{proxy, listed, "x-forwarded-for: 10.2.0.1, 10.1.0.1", "10.2.0.1"},
		{proxy, listed, "x-forwarded-for: 198.51.100.7, unknown", "127.0.0.2"},
		{proxy, listed, "x-envoy-external-address: 198.51.100.7", "127.0.0.2"},
		{stranger, listed, "x-forwarded-for: 198.51.100.7", "127.0.0.3"},
		{proxy, single, "x-real-ip: 198.51.100.9", "198.51.100.9"},
		{proxy, single, "x-forwarded-for: 198.51.100.7", "127.0.0.2"},
		{stranger, single, "x-real-ip: 198.51.100.7", "127.0.0.3"},
	} {
		route, access := "others", "403"
		if strings.HasPrefix(tt.client, "198.") || strings.HasPrefix(tt.client, "10.1.") {
			route, access = "office", "/"
		}
		tt.gets(t, tt.client, tt.address, showClient, tt.header)
		tt.gets(t, route, tt.address, "who/", tt.header)
		tt.gets(t, access, tt.address, "guarded/", tt.header)
	}
	for _, address := range []string{listed, single} {
		proxy.gets(t, "https", address, "show/header/x-forwarded-proto", "x-forwarded-proto: https")
		stranger.gets(t, "http", address, "show/header/x-forwarded-proto", "x-forwarded-proto: https")
		if got := proxy.get(address, "show/header/x-forwarded-for", "x-forwarded-for: 192.0.2.9"); !strings.HasPrefix(got, "192.0.2.9,") || strings.Count(got, ",") != 1 {
			t.Errorf("x-forwarded-for is %q, want the peer appended once", got)
		}
		if got := proxy.get(address, "show/header/x-request-id", "x-request-id: mine"); len(got) != 36 {
			t.Errorf("the request ID is %q", got)
		}
	}

	g.Route(t, "limited", "limited", "/", "show")
	g.limit(t, "limited", `target {kind: TARGET_KIND_ROUTE name: "limited"} rates {requests: 1`+hourly+`key: "client"}`)
	proxy.awaits(t, "429", listed, "limited/", "x-forwarded-for: 192.0.2.1")
	proxy.gets(t, "/", listed, "limited/", "x-forwarded-for: 192.0.2.2")
	wait.For(t, patience, "the client in the log", func() bool {
		proxy.get(listed, "show/", "x-forwarded-for: 192.0.2.77")
		text, _ := os.ReadFile(log)
		return strings.Contains(string(text), `"client":"192.0.2.77"`)
	})
}

func testListenerClients(t *testing.T, g *edgeRig) {
	const lists = `allow_clients: ["127.0.1.0/24", "127.0.2.1"] deny_clients: ["127.0.1.7", "127.0.2.0/24"] `
	for _, address := range []string{g.listen(t, lists), g.listen(t, lists+`trusted_networks: "127.0.1.0/28"`), g.forward(t, "TCP", "show", lists)} {
		visitor{from: "127.0.1.1"}.awaits(t, "/", address, "show/")
		visitor{from: "127.0.1.100"}.gets(t, "/", address, "show/")
		for _, from := range []string{"127.0.1.7", "127.0.2.1", "127.0.0.1"} {
			visitor{from: from}.gets(t, hungUp, address, "show/")
		}
	}
	visitor{}.awaits(t, hungUp, g.listen(t, `deny_clients: ["0.0.0.0/0", "::/0"]`), "show/")

	quic := func(address string) bool {
		tr := &http3.Transport{TLSClientConfig: anyServer()}
		defer tr.Close()
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+address+"/", nil)
		req.Host = "show"
		res, err := (&http.Client{Transport: tr, Timeout: time.Second}).Do(req)
		return err == nil && res.Body.Close() == nil && res.StatusCode == http.StatusOK
	}
	refusing := g.listen(t, `protocol: LISTENER_PROTOCOL_HTTPS http3: true deny_clients: "127.0.0.1"`)
	admitting := g.listen(t, `protocol: LISTENER_PROTOCOL_HTTPS http3: true deny_clients: "127.0.0.9" trusted_networks: "127.0.0.0/29"`)
	wait.For(t, patience, "HTTP/3", func() bool { return quic(admitting) })
	visitor{from: "127.0.0.2", tls: anyServer()}.awaits(t, "/", refusing, "show/")
	if quic(refusing) {
		t.Error("a denied client is served over HTTP/3")
	}
}

func testAccessOnConnections(t *testing.T, g *edgeRig) {
	g.Register(t, "db", runBackend(t, "db").Port)
	rules := func(text string) {
		g.Policy(t, fromText(t, &pb.Resource{}, `access {name: "db" target {kind: TARGET_KIND_SERVICE name: "db"} `+text+"}"))
	}
	rules(`allow {clients: "127.0.1.0/24"} deny {clients: "127.0.1.7"}`)
	address := g.forward(t, "TCP", "db", "")
	visitor{from: "127.0.1.1"}.awaits(t, "db /", address, "db/")
	visitor{from: "127.0.1.7"}.gets(t, hungUp, address, "db/")
	visitor{}.gets(t, hungUp, address, "db/")
	rules(`deny {clients: "127.0.1.1" paths: "/admin"}`)
	visitor{}.awaits(t, "db /", address, "db/")
	visitor{from: "127.0.1.1"}.gets(t, hungUp, address, "db/admin")
}

func testListenerSettings(t *testing.T, g *edgeRig) {
	var v visitor
	strict := g.listen(t, "normalize_slashes: true drop_underscore_headers: true")
	v.awaits(t, "/a/b?q=//x%2F", strict, "show//a/x/..%2F/b?q=//x%2F")
	v.gets(t, "", strict, "show/header/x_user", "x_user: me")
	v.awaits(t, "me", g.web, "show/header/x_user", "x_user: me")

	old := anyServer()
	old.MaxVersion = tls.VersionTLS12
	modern := g.listen(t, `protocol: LISTENER_PROTOCOL_HTTPS min_tls_version: "1.3"`)
	visitor{tls: anyServer()}.awaits(t, "/", modern, "show/")
	visitor{tls: old}.gets(t, hungUp, modern, "show/")
	visitor{tls: old}.awaits(t, "/", g.listen(t, `protocol: LISTENER_PROTOCOL_HTTPS min_tls_version: "1.2"`), "show/")

	var idle []net.Conn
	for _, address := range []string{g.listen(t, "idle_timeout {seconds: 1}"), g.forward(t, "TCP", "show", "idle_timeout {seconds: 1}")} {
		v.awaits(t, "/", address, "show/")
		conn, err := v.dial(address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		idle = append(idle, conn)
	}
	for _, conn := range idle {
		if _, err := io.ReadAll(conn); err != nil {
			t.Errorf("an idle connection: %v", err)
		}
	}
}

func testSocketListeners(t *testing.T, g *edgeRig) {
	var v visitor
	outside := socketDir(t) + "/precious"
	testio.WriteFile(t, outside, "kept")
	at := func(path string) string { return fmt.Sprintf("address: %q ", "unix:"+path) }
	g.listen(t, at(outside))
	v.awaits(t, "/a", g.listen(t, at(g.dir+"/http.sock")), "show/a")
	v.awaits(t, "/b", g.forward(t, "TCP", "show", at(g.dir+"/tcp.sock")), "show/b")
	g.warns(t, "unix:"+outside+" is not in a directory that the proxy allows")
	if text, err := os.ReadFile(outside); string(text) != "kept" {
		t.Errorf("the file outside the allowed directory: %q, %v", text, err)
	}
}
