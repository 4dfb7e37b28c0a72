package proxies

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/wait"
)

// quiet is how long something must not happen.
const quiet = 200 * time.Millisecond

// onEachSide runs a test with the old proxy and with the gateway. exact is false for Envoy, which cannot make
// requests wait in the same way. The report must then have a note.
func (p *pair) onEachSide(name, note string, test func(p *pair, s *side, exact bool)) {
	for i, s := range []*side{p.old, p.gateway} {
		p.Run(name+[]string{"/old", "/gateway"}[i], func(t *testing.T) {
			sub := *p
			sub.T = t
			test(&sub, s, s == p.old || p.engine == builtin)
		})
	}
	if p.states(note) != (p.engine == envoy) {
		p.Errorf("%s: only the report for Envoy must contain %q", name, note)
	}
}

// send sends a request in the background.
func (p *pair) send(s *side, r request) <-chan observation {
	done := make(chan observation, 1)
	go func() { done <- s.observe(p.Context(), r) }()
	return done
}

// occupy keeps a request in flight at a backend until the returned function is called.
func (p *pair) occupy(s *side, r request, name string) (release func()) {
	b := p.backends[name]
	before := b.begun.Load()
	r.headers = []string{"Echo-Hold: 1"}
	done := p.send(s, r)
	p.await(s, "the request at "+name, func(context.Context) bool {
		if len(done) > 0 { // the proxy still counted an earlier request or connection
			done = p.send(s, r)
		}
		return b.begun.Load() > before
	})
	return func() {
		b.release <- struct{}{}
		p.expect(<-done, "status", "200")
	}
}

func (p *pair) expect(seen observation, key, want string) {
	p.Helper()
	if seen[key] != want {
		p.Errorf("%s is %q, want %q: %v", key, seen[key], want, seen)
	}
}

// expectQueue checks that a second request waits for the first one, and then succeeds.
func (p *pair) expectQueue(s *side, r request) {
	release := p.occupy(s, r, "B1")
	second := p.send(s, r)
	select {
	case seen := <-second:
		p.Errorf("the second request does not wait: %v", seen)
		release()
	case <-time.After(quiet):
		release()
		p.expect(<-second, "status", "200")
	}
}

// expectBusy checks the status of a second request while the first one is in flight.
func (p *pair) expectBusy(s *side, r request, status string) {
	defer p.occupy(s, r, "B1")()
	p.expect(s.observe(p.Context(), r), "status", status)
}

// expectBuffering checks whether B1 sees a request before the second half of its body is sent.
func (p *pair) expectBuffering(s *side, path string, buffers bool) {
	conn, err := s.dial(p.Context(), request{})
	p.Must(err)
	defer func() { _ = conn.Close() }()
	before := p.backends["B1"].begun.Load()
	begun := func() bool { return p.backends["B1"].begun.Load() > before }
	_, err = io.WriteString(conn, "POST "+path+" HTTP/1.1\r\nHost: a.test\r\nContent-Length: 6\r\n\r\nabc")
	p.Must(err)
	if !buffers {
		p.await(s, "the start of the request for "+path, func(context.Context) bool { return begun() })
	} else if wait.Until(quiet, 5*time.Millisecond, begun) {
		p.Errorf("%s: the backend has received an incomplete request", path)
	}
	_, err = io.WriteString(conn, "def")
	p.Must(err)
	res, err := http.ReadResponse(bufio.NewReader(conn), nil)
	p.Must(err)
	p.Must(res.Body.Close())
	if !strings.Contains(res.Header.Get("X-Echo"), `"size":"6"`) {
		p.Errorf("%s: status %d with %v", path, res.StatusCode, res.Header)
	}
}

// expectPace sends a burst to a rate limit that forwards prompt requests at once, and delays up to delayed more
// by one interval each. It does not wait for delays above a second. A stall cannot violate its bounds: the
// times are minimums, and each interval that passes can admit another request.
func (p *pair) expectPace(s *side, path string, interval time.Duration, prompt, delayed int) {
	const excess, clockError = 4, 50 * time.Millisecond
	began, done := time.Now(), make(chan string, prompt+delayed+excess)
	for range cap(done) {
		go func() { done <- s.observe(p.Context(), request{path: path})["status"] }()
	}
	want, served, rejected := prompt, 0, 0
	if interval <= time.Second {
		want += delayed
	}
	intervals := func() int { return int((time.Since(began) + clockError) / interval) }
	for served < want || rejected < excess-intervals() {
		switch status := <-done; status {
		case "200":
			served++
		case "503":
			rejected++
		default:
			p.Fatalf("%s: status %s after %d served and %d rejected requests", path, status, served, rejected)
		}
		if served > prompt+intervals() || rejected > excess {
			p.Fatalf("%s: %d requests are served and %d rejected after %v", path, served, rejected, time.Since(began))
		}
	}
}

func TestNginx_Waiting(t *testing.T) { onEachEngine(t, testNginxWaiting) }

func testNginxWaiting(t *testing.T, e engine) {
	p := e.start(t, "nginx", scenario{config: `
limit_req_zone $binary_remote_addr zone=all:1m rate=1r/s;
limit_req_zone $binary_remote_addr zone=some:1m rate=1r/m;
limit_req_zone $binary_remote_addr zone=none:1m rate=1r/m;
limit_conn_zone $binary_remote_addr zone=open:1m;
upstream single { server 127.0.0.1:@B1@ max_conns=1; }
upstream spare { server 127.0.0.1:@B1@ max_conns=1; server 127.0.0.1:@B2@ max_conns=1 backup; }
server {
    listen 127.0.0.1:@P1@;
    location / { proxy_pass http://127.0.0.1:@B1@; }
    location /all { limit_req zone=all burst=2; proxy_pass http://127.0.0.1:@B1@; }
    location /some { limit_req zone=some burst=5 delay=3; proxy_pass http://127.0.0.1:@B2@; }
    location /none { limit_req zone=none burst=3 nodelay; proxy_pass http://127.0.0.1:@B1@; }
    location /open { limit_conn open 1; limit_conn_status 429; proxy_pass http://127.0.0.1:@B1@; }
    location /single { proxy_pass http://single; }
    location /spare { proxy_pass http://spare; }
    location /off { proxy_request_buffering off; proxy_pass http://127.0.0.1:@B1@; }
    location /stream { proxy_request_buffering off; proxy_http_version 1.1; proxy_pass http://127.0.0.1:@B1@; }
    location /grpc { grpc_pass 127.0.0.1:@B1@; }
}`})
	p.onEachSide("buffering", "forwarded while it arrives", func(p *pair, s *side, exact bool) {
		// For HTTP/1.0, NGINX and Envoy buffer only chunked bodies, but the built-in proxy buffers all.
		buffersAll := s == p.gateway && e == builtin
		for path, buffers := range map[string]bool{"/": exact, "/off": buffersAll, "/stream": false, "/grpc": false} {
			p.expectBuffering(s, path, buffers)
		}
	})
	if p.states("buffers all bodies") != (e == builtin) {
		t.Error("only the report for the built-in proxy must state that the gateway buffers all bodies")
	}
	p.cases("chunks for HTTP/1.0", request{method: "POST", path: "/off", headers: chunked, body: "1\r\na\r\n0\r\n\r\n", want: observation{"request.content-length": "1"}})
	p.onEachSide("delay", "instead of being delayed", func(p *pair, s *side, exact bool) {
		if exact {
			p.expectPace(s, "/some", time.Minute, 4, 2)
			p.expectPace(s, "/all", time.Second, 1, 2)
		} else {
			p.expectPace(s, "/some", time.Minute, 6, 0)
			p.expectPace(s, "/all", time.Second, 3, 0)
		}
		p.expectPace(s, "/none", time.Minute, 4, 0)
	})
	// A global limit admits a request if the server responds late.
	p.onEachSide("limit_conn", "requires Envoy 1.40", func(p *pair, s *side, _ bool) {
		p.await(s, "status 429", func(context.Context) bool {
			defer p.occupy(s, request{path: "/open"}, "B1")()
			return s.observe(p.Context(), request{path: "/open"})["status"] == "429"
		})
	})
	p.onEachSide("max_conns", "not limited for each instance", func(p *pair, s *side, _ bool) {
		p.expectBusy(s, request{path: "/single"}, map[*side]string{p.old: "502", p.gateway: byEngine(e, "200", "503")}[s])
		p.await(s, "the free instance", func(ctx context.Context) bool { return s.observe(ctx, request{path: "/single"})["status"] == "200" })
		defer p.occupy(s, request{path: "/spare"}, "B1")()
		p.expect(s.observe(p.Context(), request{path: "/spare"}), "backend", map[*side]string{p.old: "B2", p.gateway: byEngine(e, "B1", "")}[s])
	})
}

const haproxyWaiting = `
defaults
    mode http
    timeout connect 10m
    timeout client 10m
    timeout server 10m
frontend web
    bind 127.0.0.1:@P1@
    use_backend buffered if { path /buffered }
    use_backend queued if { path /queued }
    use_backend hurried if { path /hurried }
    default_backend plain
frontend narrow
    bind 127.0.0.1:@P2@
    maxconn 1
    default_backend plain
listen sessions
    mode tcp
    bind 127.0.0.1:@P3@
    server a 127.0.0.1:@B1@ maxconn 1
backend plain
    server a 127.0.0.1:@B1@
backend buffered
    option http-buffer-request
    server a 127.0.0.1:@B1@
backend queued
    server a 127.0.0.1:@B1@ maxconn 1 maxqueue 1
    server b 127.0.0.1:@B2@ maxconn 1 maxqueue 1 backup
backend hurried
    timeout queue 100ms
    server a 127.0.0.1:@B1@ maxconn 1
`

func TestHAProxy_Waiting(t *testing.T) { onEachEngine(t, testHAProxyWaiting) }

func testHAProxyWaiting(t *testing.T, e engine) {
	p := e.start(t, "haproxy", scenario{config: haproxyWaiting})
	p.onEachSide("buffering", "before its body has arrived", func(p *pair, s *side, exact bool) {
		p.expectBuffering(s, "/buffered", exact)
		p.expectBuffering(s, "/", false)
	})
	p.onEachSide("frontend", "Nothing caps connections", func(p *pair, s *side, exact bool) {
		if exact {
			p.expectQueue(s, request{port: "@P2@"})
		} else {
			p.expectBusy(s, request{port: "@P2@"}, "200")
		}
	})
	p.onEachSide("TCP", "TCP connections are closed", func(p *pair, s *side, exact bool) {
		if exact {
			p.expectQueue(s, request{port: "@P3@"})
		} else {
			p.expectBusy(s, request{port: "@P3@"}, "closed")
		}
	})
	p.onEachSide("timeout queue", "uses its own timeout", func(p *pair, s *side, exact bool) {
		if exact {
			p.expectBusy(s, request{path: "/hurried"}, "503")
		} else {
			p.expectQueue(s, request{path: "/hurried"})
		}
	})
	// More requests wait than maxqueue allows, and none goes to the backup.
	p.onEachSide("maxqueue", "the sum limits the service", func(p *pair, s *side, exact bool) {
		r := request{path: "/queued"}
		release := p.occupy(s, r, "B1")
		all := []<-chan observation{p.send(s, r), p.send(s, r), p.send(s, r)}
		if exact && wait.Until(quiet, 5*time.Millisecond, func() bool { return len(all[0])+len(all[1])+len(all[2]) > 0 }) {
			p.Error("a request does not wait")
		}
		release()
		for _, done := range all {
			p.expect(<-done, "backend", "B1")
		}
	})
}
