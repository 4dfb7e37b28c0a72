package proxies

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// request is sent to both proxies byte for byte, each time on a new connection.
type request struct {
	method, path string // default GET and /
	host         string // default a.test
	port         string // default @P1@
	version      string // default 1.1
	headers      []string
	body         string
	tls          bool
	// from is the client's address, such as 127.0.0.2.
	from string
	// prefix is sent first, such as a PROXY protocol header.
	prefix string

	// want has values that both proxies must produce. An empty value means that there is none.
	want observation
	// differs has the values that must differ. Everything else must be equal.
	differs []difference
}

// difference is a value that differs, as the report states in a note that contains the given text.
type difference struct{ key, old, gateway, note string }

// observation is what a request caused. The client sees status (`closed` without a response), body and
// response.NAME. The backend sees backend (such as B1), method, uri, host, size, protocol, tls,
// proxy-protocol and request.NAME. The lines of a repeated header are joined with " | ".
type observation map[string]string

func (o observation) addHeaders(prefix string, h http.Header) {
	for name, values := range h {
		o[prefix+strings.ToLower(name)] = strings.Join(values, " | ")
	}
}

var (
	// implicit matches the values that the proxies choose by default. They are compared only if a request names them.
	implicit = regexp.MustCompile(`^(protocol|request\.(connection|content-length|x-forwarded-(for|proto)|x-request-id|x-envoy-.*)` +
		`|response\.(connection|content-length|date|server|x-envoy-.*))$`)
	// stock matches what also differs in the pages of the proxies themselves.
	stock = regexp.MustCompile(`^(body|response\.(content-type|cache-control))$`)
	// fileHeaders matches what also differs for static files.
	fileHeaders = regexp.MustCompile(`^response\.(etag|last-modified|accept-ranges)$`)
)

func (r request) String() string {
	return fmt.Sprint(cmp.Or(r.method, "GET"), " ", cmp.Or(r.host, "a.test"), " ", cmp.Or(r.port, "@P1@"), " ", cmp.Or(r.path, "/"), " ", r.headers)
}

// dial connects to a proxy as a request specifies.
func (s *side) dial(ctx context.Context, r request) (net.Conn, error) {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(cmp.Or(r.from, "127.0.0.1"))}}
	conn, err := dialer.DialContext(ctx, "tcp", "127.0.0.1:"+s.expand(cmp.Or(r.port, "@P1@")))
	if err != nil {
		return nil, err
	}
	_ = conn.SetDeadline(time.Now().Add(patience))
	_, _ = io.WriteString(conn, s.expand(r.prefix)) // a failure shows in the response
	if r.tls {
		name, _, _ := strings.Cut(cmp.Or(r.host, "a.test"), ":")
		conn = tls.Client(conn, &tls.Config{ServerName: name, InsecureSkipVerify: true}) //nolint:gosec // the certificate is not under test
	}
	return conn, nil
}

func (s *side) observe(ctx context.Context, r request) observation {
	conn, err := s.dial(ctx, r)
	if err != nil {
		return observation{"status": "closed"}
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	method := cmp.Or(r.method, "GET")
	lines := append([]string{method + " " + cmp.Or(r.path, "/") + " HTTP/" + cmp.Or(r.version, "1.1"), "Host: " + cmp.Or(r.host, "a.test")}, r.headers...)
	if r.body != "" && !slices.Contains(r.headers, "Transfer-Encoding: chunked") {
		lines = append(lines, "Content-Length: "+strconv.Itoa(len(r.body)))
	}
	// A proxy can respond before it has read the body.
	go func() { _, _ = io.WriteString(conn, s.expand(strings.Join(lines, "\r\n"))+"\r\n\r\n"+r.body) }()
	res, err := http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: method})
	if err != nil {
		return observation{"status": "closed"}
	}
	defer func() { _ = res.Body.Close() }()
	body, _ := io.ReadAll(res.Body)
	seen := observation{"status": strconv.Itoa(res.StatusCode), "body": string(body)}
	_ = json.Unmarshal([]byte(res.Header.Get("X-Echo")), &seen) // absent in the proxy's own responses
	res.Header.Del("X-Echo")
	seen.addHeaders("response.", res.Header)
	for key, value := range seen {
		seen[key] = s.mask(value)
	}
	return seen
}

// compare sends the requests to both proxies, in order, and reports every unexpected value.
func (p *pair) compare(requests ...request) {
	p.Helper()
	for _, r := range requests {
		if len(r.want)+len(r.differs) == 0 {
			p.Fatalf("%v: the request expects nothing", r)
		}
		old, gateway := p.old.observe(p.Context(), r), p.gateway.observe(p.Context(), r)
		for _, problem := range p.problems(r, old, gateway) {
			p.Errorf("%v: %s", r, problem)
		}
	}
}

// eventually repeats a request until both proxies produce its wanted values, as after a health check.
func (p *pair) eventually(r request) {
	p.Helper()
	for _, s := range []*side{p.old, p.gateway} {
		p.await(s, fmt.Sprint(r, " ", r.want), func(ctx context.Context) bool {
			seen := s.observe(ctx, r)
			return !slices.ContainsFunc(slices.Collect(maps.Keys(r.want)), func(key string) bool { return seen[key] != r.want[key] })
		})
	}
}

func (p *pair) problems(r request, old, gateway observation) (all []string) {
	stated := map[string]bool{}
	for _, d := range r.differs {
		if stated[d.key] = true; old[d.key] != d.old || gateway[d.key] != d.gateway {
			all = append(all, fmt.Sprintf("%s is %.200q and %.200q, want %q and %q", d.key, old[d.key], gateway[d.key], d.old, d.gateway))
		}
		if d.note == "" || !p.states(d.note) {
			all = append(all, fmt.Sprintf("%s differs, but no note of the report contains %q", d.key, d.note))
		}
	}
	keys := maps.Clone(old)
	maps.Copy(keys, gateway)
	maps.Copy(keys, r.want)
	own := old["backend"] == "" || gateway["backend"] == ""
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		want, named := r.want[key]
		switch {
		case named && (old[key] != want || gateway[key] != want):
			all = append(all, fmt.Sprintf("%s is %.200q in the old proxy and %.200q in the gateway, want %q", key, old[key], gateway[key], want))
		case named || stated[key] || old[key] == gateway[key] || implicit.MatchString(key):
		case stated["status"] || stated["backend"]: // the responses have nothing in common
		case own && (fileHeaders.MatchString(key) || old["status"] >= "300" && stock.MatchString(key)):
		default:
			all = append(all, fmt.Sprintf("%s is %.200q in the old proxy and %.200q in the gateway", key, old[key], gateway[key]))
		}
	}
	return all
}

// states reports whether a difference or a manual step in the report contains a text.
func (p *pair) states(text string) bool {
	var report struct {
		Directives []struct {
			Verdict string
			Notes   []string
		}
		Notes []string `json:"default_differences"`
	}
	p.Must(json.Unmarshal([]byte(p.report), &report))
	for _, d := range report.Directives {
		if d.Verdict == "converted_with_difference" || d.Verdict == "manual" {
			report.Notes = append(report.Notes, d.Notes...)
		}
	}
	return slices.ContainsFunc(report.Notes, func(note string) bool { return strings.Contains(note, text) })
}
