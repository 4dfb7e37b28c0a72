package engines

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// generator draws the listeners, routes and requests of the differential test. Resources are in the text
// format of protobuf, and need not be valid.
type generator struct{ *rand.Rand }

const generatedListeners = 6

func (g generator) oneOf(all ...string) string { return all[g.IntN(len(all))] }

// rarely returns one of some texts once in n calls, and otherwise "".
func (g generator) rarely(n int, all ...string) string {
	if g.IntN(n) > 0 {
		return ""
	}
	return g.oneOf(all...)
}

func (g generator) listener(n int) string {
	const trusts = `trusted_networks: ["127.0.0.2", "10.0.0.0/8"]`
	return strings.Join([]string{
		[]string{"", "normalize_slashes: true", "normalize_slashes: true keep_slashes: true", ""}[n%4],
		g.oneOf("", "trusted_hops: 1", "trusted_hops: 2", trusts, trusts+` client_ip_header: "x-real-ip"`, trusts+` client_ip_header: "none"`, "proxy_protocol: true"),
		g.rarely(3, "drop_underscore_headers: true"),
		g.rarely(4, "protocol: LISTENER_PROTOCOL_HTTPS", "protocol: LISTENER_PROTOCOL_HTTPS", "redirect_https: true"),
	}, " ")
}

func (g generator) path() string {
	return g.oneOf("/", "/a", "/a", "/a/", "/a/b", "/a/b/c", "/ab", "/a-", "/b", "/caf%C3%A9", "/a%20b", "/a//b", "/a%2Fb", "/~x", "/@me", "/a;v=1")
}

func (g generator) route(name string) string {
	path := fmt.Sprintf("%s: %q", g.oneOf("prefix", "prefix", "prefix", "path", "starts_with"), g.path())
	if g.IntN(8) == 0 {
		path = fmt.Sprintf("regex: %q", g.oneOf("/a/.+", "/[a-z]+", "/a/(b|c)/?", "(?i)/A", `.*\.css`, "/b|/ab", "^/a.b$", ".*%2F.*"))
	}
	return fmt.Sprintf("name: %q hosts: %q match {%s %s} %s %s", name, g.oneOf("shop.example", "shop.example", "a.shop.example", "*.shop.example", "*.example", "*", "::1"),
		path, g.condition(), g.rarely(4, "priority: 1", "priority: -1", `listeners: ["l0", "l2"]`), g.action(name))
}

func (g generator) condition() string {
	return g.rarely(2, `methods: ["GET", "PUT"]`, `methods: "POST"`, `headers {key: "X-A" value: "1"}`, `headers {key: "x-a" value: "1,2"}`, `headers {key: "x_a" value: "1"}`,
		`header_patterns {key: "x-a" value: ".*"}`, `header_patterns {key: "x-a" value: "[^1]+"}`, `header_patterns {key: "cookie" value: ".*sid=1.*"}`,
		`header_patterns {key: ":path" value: ".*q=1"}`, `header_patterns {key: ":authority" value: ".*:80"}`, `headers {key: "x-forwarded-proto" value: "https"}`,
		`query {key: "q" value: "1"}`, `query {key: "q" value: "a%20b"}`, `query {key: "q" value: ""}`, `query_patterns {key: "p" value: ".*"}`,
		`host_pattern: "[ab]\\..*"`, `clients: ["198.51.100.0/24", "2001:db8::/32"]`, `clients: "127.0.0.2"`, `except {clients: ["127.0.0.1", "10.0.0.0/8"]}`,
		`except {paths: ".*/b.*" methods: "POST"}`, `except {header_patterns {key: "x-a" value: "1*"}}`, `except {host_patterns: "shop.*"}`)
}

func (g generator) action(name string) string {
	edit := g.oneOf("", `prefix: "/"`, `prefix: "/new"`, `prefix: "/new/"`, `path: "/one"`, `regex: "^/([^/]*)/(.*)" substitution: "/\\2/\\1"`,
		`regex: "b+" substitution: "\\0\\0$1"`, `regex: "^/(.*)" substitution: "/i?p=\\1"`, `regex: "^/(a)" substitution: "/i?p=\\1" append_query: true`) +
		g.rarely(4, " drop_query: true")
	switch g.IntN(10) {
	case 0:
		return fmt.Sprintf("answer {status: %s body: %q %s}", g.oneOf("200", "204", "410"), g.oneOf(name, name, ""), g.rarely(2, `content_type: "text/html"`))
	case 1, 2:
		return fmt.Sprintf("redirect {%s %s %s}", edit, g.rarely(2, `scheme: "https"`, `scheme: "http"`), g.rarely(2, `host: "new.example"`, "port: 8443", "port: 443", "status: 308"))
	case 3:
		return fmt.Sprintf(`redirect {url: "https://new.example/%s/${%s}/"}`, name, g.oneOf("host", "authority", "scheme", "method", "uri", "path", "query", "query.q",
			"protocol", "client_ip", "peer_ip", "forwarded_for", "header.x-a", "cookie.sid", "query.p|header.x-a|host", "tls_version", "tls_server_name"))
	case 4, 5, 6:
		return fmt.Sprintf("%s rewrite {%s %s}", g.destination(), edit, g.rarely(2, `host: "`+name+`:81"`, `host_template: "${host}:1`+name[1:]+`"`))
	}
	return g.destination()
}

func (g generator) destination() string {
	return g.oneOf(`service: "single"`, `service: "single"`, `service: "http2"`, `service: "ring"`, `service: "ring"`, `service: "maglev"`, `service: "maglev"`,
		`backends {service: "ring" weight: 2} backends {service: "maglev" weight: 3}`, `service: "missing"`)
}

// transform is always valid.
func (g generator) transform() string {
	return fmt.Sprintf("request {headers {%s} %s} response {headers {%s %s} %s} %s %s %s", g.headerChange(), g.bodyChange(), g.headerChange(),
		g.rarely(2, `set {key: "cache-control" value: "max-age=1"} skip_errors: "cache-control"`, `replace {name: "location" find: "//a/" with: "/${method}/"}`,
			`add_template {key: "x-was" value: "<${response_header.server|response_header.etag} ${original_header.x-a} ${upstream_address}>"}`),
		g.bodyChange(),
		g.rarely(2, `cors {origins: "*"}`, `cors {origins: "https://a.example" methods: "*" headers: "*"}`,
			`cors {origins: "https://*.a.example" methods: ["GET", "PUT"] headers: "x-a" expose: "etag" credentials: true max_age {seconds: 60}}`),
		g.rarely(2, `compress {with: COMPRESSION_GZIP types: "*/*"}`, `compress {with: [COMPRESSION_ZSTD, COMPRESSION_BROTLI, COMPRESSION_GZIP] min_size: 30}`),
		g.rarely(3, "forward_body: BODY_FORWARDING_BUFFER", "forward_body: BODY_FORWARDING_DROP", "max_body_size: 30000"))
}

func (g generator) headerChange() string {
	return strings.Join([]string{
		g.rarely(3, `remove: "x-a"`, `remove: ["authorization", "set-cookie"]`),
		g.rarely(3, `replace {name: "x-a" find: "1" with: "${method}"}`, `replace {name: "set-cookie" find: "=" with: "=new" anywhere: true}`),
		g.rarely(2, `set {key: "x-a" value: "100%"}`, `set {key: "x-b" value: ""}`, `set_template {key: "x-a" value: "${header.x-user}"}`),
		g.rarely(2, `add {key: "x-a" value: "1"}`, `add_template {key: "x-c" value: "${header.x-a|query.q|protocol}"}`),
	}, " ")
}

func (g generator) bodyChange() string {
	return g.rarely(2, `body {drop: ["a", "c.d"]}`, `body {drop: "c" rename {key: "a" value: "b"}}`,
		`body {rename {key: "c.d" value: "é"} pick [{key: "x" value: "c.é"}, {key: "y" value: "b"}]}`)
}

// addContent adds what only transforms look at.
func (g generator) addContent(q *rawRequest) {
	q.headers = append(q.headers, "Accept-Encoding: "+g.oneOf("gzip", "br, gzip", "*", "zstd;q=0, gzip;q=0.5", "identity"),
		"Origin: "+g.oneOf("https://a.example", "https://b.a.example", "https://ba.example", "null"))
	if g.IntN(4) == 0 {
		q.method, q.headers = "OPTIONS", append(q.headers, "Access-Control-Request-Method: PUT", "Access-Control-Request-Headers: x-b")
	}
}

// hash falls back to the client's address, so that no request selects a random endpoint.
func (g generator) hash() string {
	return g.oneOf(`header: "x-user" cookie: "sid"`, `header: "X-A" cookie: "sid"`, `header: ":authority"`, `cookie: "sid"`, `header: ":path"`) + " source: true"
}

func (g generator) target() string {
	target := g.rarely(8, "/", "/.", "/x/..", "/%2e", "/..", "/x%2F..") + g.path()
	for range g.IntN(3) {
		target += g.oneOf("/", "/", "/b", "/c", "b", "B", ".css", "//", "/.", "/..", "/../", "/...", "/%2e%2E", "/.%2e/", "%2F", "%2f", "%5C", "%61", "%7e", "%c3%a9", "%25",
			"%252F", "%3F", "%23", "%0d%0a", "%FF", ";x", "/..;", "/.;x", "/%2e%2e;", "+", "&", "=", ":", "*", "'", "$1")
	}
	target += g.rarely(8, `\`, `\..\`, "%", "%2", "%zz", "%00", "%%32e", "é", "\xff", "#f", "|", "^", "{x}", "[x]", `"`, "<", "`", "\tb", " b", "\x7f")
	return target + g.rarely(2, "?", "?q=1", "?q=1", "?q", "?q=", "?q=a%20b", "?q=a+b", "?q=2&q=1", "?p=x&q=1", "?&&p==", "?%71=1", "?Q=1;q=1", "?p=/../a//?b", "?p=%zz", "?p=é")
}

func (g generator) host() string {
	if odd := g.rarely(25, "", ".example", "shop.example..", "shop.example:", "shop.example:x", "shop.example:1:2", "me@shop.example", "shop.example/a",
		"a b", "a_b.example", "a,b.example", "%61.example", "é.example", "[::1", "shop.example:99999"); odd != "" {
		return odd
	}
	return g.oneOf("shop.example", "shop.example", "SHOP.Example", "shop.example.", "a.shop.example", "b.a.shop.example", "x.example", "other.test", "[::1]") +
		g.rarely(3, ":80", ":443", ":8080")
}

func (g generator) header() string {
	address := func() string {
		return g.oneOf("198.51.100.7", "198.51.100.8", "192.0.2.9", "10.0.0.1", "10.0.0.2", "2001:DB8:0::1", "127.0.0.2", g.oneOf("unknown", "192.0.2.9:80", "::ffff:198.51.100.7", ""))
	}
	switch g.IntN(8) {
	case 0:
		return "X-Forwarded-For: " + address() + g.rarely(2, ","+address(), ", "+address()+" , "+address())
	case 1:
		return g.oneOf("X-Real-IP: "+address(), "X-Forwarded-Proto: "+g.oneOf("https", "https", "http", "HTTPS", "ftp"))
	case 2:
		return g.oneOf("X-A: ", "x-a: ", "x-a: ", "X_A: ") + g.oneOf("1", "1", "2", "", " 1 ", "a\tb", g.oneOf("é", "é", "\xff"))
	case 3:
		return "Cookie: " + fmt.Sprintf(g.oneOf("sid=%d", "a=b; sid=%d", `sid="%d"`, "xsid=%d", "sid=; a=%d", "a=b;sid=%d; sid=0"), g.IntN(30))
	case 4, 5:
		return fmt.Sprint("X-User: ", g.IntN(1000))
	}
	return g.oneOf("X-Forwarded-Host: a", "X-Forwarded-Port: 1", "Forwarded: for=a", "Via: 1.1 a", "X-Request-Id: mine", "X-Forwarded-Client-Cert: URI=a",
		"X-Envoy-External-Address: 198.51.100.7", "X-Envoy-Internal: true", "X-Envoy-Original-Path: /x", "X-Envoy-Max-Retries: 9", "X-Envoy-Other: 1", "X-Consumer: a",
		"User-Agent: a", "Accept: a", "Accept-Encoding: gzip", "Authorization: a", "Proxy-Authorization: a", "Referer: http://a/b", "Referer: http://a/#b", "Range: bytes=0-0",
		"Content-Type: text/plain", "Content-Type: application/grpc", "TE: trailers", "Pragma: no-cache", "Traceparent: a")
}

func (g generator) request() rawRequest {
	q := rawRequest{
		listener: g.IntN(generatedListeners), from: g.oneOf("127.0.0.1", "127.0.0.2", "127.0.0.2"), host: g.host(), target: g.target(),
		protocol: g.oneOf("HTTP/1.1", "HTTP/1.1", "HTTP/1.1", "HTTP/1.1", "HTTP/2", "HTTP/2", "HTTP/2", "HTTP/1.0"),
		method:   g.oneOf("GET", "GET", "GET", "GET", "POST", "POST", "PUT", "HEAD", g.oneOf("DELETE", "OPTIONS", "PATCH", "TRACE", "PROPFIND", "CUSTOM", "get")),
		headers:  []string{fmt.Sprint("X-Respond: ", g.IntN(len(rawResponses)))},
	}
	for range g.IntN(7) {
		q.headers = append(q.headers, g.header())
	}
	if q.protocol != "HTTP/2" {
		q.target = g.rarely(20, "http://a.shop.example", "http://shop.example:81") + q.target
		if hop := g.rarely(5, "Connection: close", "Connection: keep-alive, x-a", "Keep-Alive: 5", "Proxy-Connection: a", "TE: gzip, trailers", "TE: gzip", "Upgrade: a"); hop != "" {
			q.headers = append(q.headers, hop)
		}
	}
	if g.IntN(3) == 0 {
		g.addContent(&q)
	}
	if q.method[0] == 'P' || g.IntN(20) == 0 {
		g.addBody(&q)
	}
	return q
}

func (g generator) addBody(q *rawRequest) {
	q.body = g.oneOf("", "a=1", "GET /b HTTP/1.1\r\nHost: a\r\n\r\n", strings.Repeat("\x00body\xff", 5000))
	if g.IntN(3) == 0 {
		q.body = g.oneOf(jsonDocument, "["+jsonDocument+", 1]", jsonDocument[:2+g.IntN(len(jsonDocument)-2)])
		q.headers = append(q.headers, "Content-Type: application/json")
	}
	q.streamed = q.body != "" && q.protocol != "HTTP/1.0" && g.IntN(2) == 0
	switch {
	case q.streamed && g.IntN(3) == 0:
		q.headers, q.trailers = append(q.headers, "Trailer: X-Sum"), []string{"X-Sum: 3"}
	case !q.streamed && (q.body != "" || g.IntN(2) == 0):
		q.headers = append(q.headers, fmt.Sprint("Content-Length: ", len(q.body)))
	}
}
