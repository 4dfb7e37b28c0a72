package proxies

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"supercluster/internal/testutil/wait"
)

// quiet is how long something must not happen.
const quiet = 200 * time.Millisecond

// onEachSide runs a test with the old proxy and with the gateway. exact is false for Envoy, which cannot make
// requests wait in the same way. The report must then have a note.
func (p *pair) onEachSide(name, note string, test func(p *pair, s *side, exact bool)) {
	for i, s := range []*side{p.old, p.gateway} {
		p.t.Run(name+[]string{"/old", "/gateway"}[i], func(t *testing.T) {
			sub := *p
			sub.t = t
			test(&sub, s, s == p.old || p.engine == builtin)
		})
	}
	if p.states(note) != (p.engine == envoy) {
		p.t.Errorf("%s: only the report for Envoy must contain %q", name, note)
	}
}

// send sends a request in the background.
func (p *pair) send(s *side, r request) <-chan observation {
	done := make(chan observation, 1)
	go func() { done <- s.observe(p.t.Context(), r) }()
	return done
}

// occupy keeps a request in flight at a backend until the returned function is called.
func (p *pair) occupy(s *side, r request, name string) (release func()) {
	b := p.backends[name]
	before := b.begun.Load()
	r.headers = []string{"Echo-Hold: 1"}
	done := p.send(s, r)
	p.await(s, "the request at "+name, func(context.Context) bool { return b.begun.Load() > before })
	return func() {
		b.release <- struct{}{}
		p.expect(<-done, "status", "200")
	}
}

func (p *pair) expect(seen observation, key, want string) {
	p.t.Helper()
	if seen[key] != want {
		p.t.Errorf("%s is %q, want %q: %v", key, seen[key], want, seen)
	}
}

// expectQueue checks that a second request waits for the first one, and then succeeds.
func (p *pair) expectQueue(s *side, r request) {
	release := p.occupy(s, r, "B1")
	second := p.send(s, r)
	select {
	case seen := <-second:
		p.t.Errorf("the second request does not wait: %v", seen)
		release()
	case <-time.After(quiet):
		release()
		p.expect(<-second, "status", "200")
	}
}

// expectBusy checks the status of a second request while the first one is in flight.
func (p *pair) expectBusy(s *side, r request, status string) {
	defer p.occupy(s, r, "B1")()
	p.expect(s.observe(p.t.Context(), r), "status", status)
}

// expectBuffering checks whether B1 sees a request before the second half of its body is sent.
func (p *pair) expectBuffering(s *side, path string, buffers bool) {
	conn, err := s.dial(p.t.Context(), request{})
	must(p.t, err)
	defer func() { _ = conn.Close() }()
	before := p.backends["B1"].begun.Load()
	begun := func() bool { return p.backends["B1"].begun.Load() > before }
	_, err = io.WriteString(conn, "POST "+path+" HTTP/1.1\r\nHost: a.test\r\nContent-Length: 6\r\n\r\nabc")
	must(p.t, err)
	if !buffers {
		p.await(s, "the start of the request for "+path, func(context.Context) bool { return begun() })
	} else if wait.Until(quiet, 5*time.Millisecond, begun) {
		p.t.Errorf("%s: the backend has received an incomplete request", path)
	}
	_, err = io.WriteString(conn, "def")
	must(p.t, err)
	res, err := http.ReadResponse(bufio.NewReader(conn), nil)
	must(p.t, err)
	must(p.t, res.Body.Close())
	if !strings.Contains(res.Header.Get("X-Echo"), `"size":"6"`) {
		p.t.Errorf("%s: status %d with %v", path, res.StatusCode, res.Header)
	}
}

// burst sends five requests at once to each path. For each path, it returns their sorted statuses, with a plus
// sign for every second that a request has taken.
func (p *pair) burst(s *side, paths ...string) (all []string) {
	const size = 5
	began, results := time.Now(), map[string]chan string{}
	for _, path := range paths {
		done := make(chan string, size)
		results[path] = done
		for range size {
			go func() {
				status := s.observe(p.t.Context(), request{path: path})["status"]
				done <- status + strings.Repeat("+", int(time.Since(began).Seconds()+0.1))
			}()
		}
	}
	for _, path := range paths {
		var statuses []string
		for range size {
			statuses = append(statuses, <-results[path])
		}
		slices.Sort(statuses)
		all = append(all, strings.Join(statuses, " "))
	}
	return all
}

func TestNginx_Waiting(t *testing.T) { onEachEngine(t, testNginxWaiting) }

func testNginxWaiting(t *testing.T, e engine) {
	p := e.start(t, "nginx", scenario{config: `
limit_req_zone $binary_remote_addr zone=all:1m rate=1r/s;
limit_req_zone $binary_remote_addr zone=some:1m rate=60r/m;
limit_req_zone $binary_remote_addr zone=none:1m rate=1r/s;
limit_conn_zone $binary_remote_addr zone=open:1m;
upstream single { server 127.0.0.1:@B1@ max_conns=1; }
upstream spare { server 127.0.0.1:@B1@ max_conns=1; server 127.0.0.1:@B2@ max_conns=1 backup; }
server {
    listen 127.0.0.1:@P1@;
    location / { proxy_pass http://127.0.0.1:@B1@; }
    location /all { limit_req zone=all burst=2; proxy_pass http://127.0.0.1:@B1@; }
    location /some { limit_req zone=some burst=3 delay=2; proxy_pass http://127.0.0.1:@B1@; }
    location /none { limit_req zone=none burst=2 nodelay; proxy_pass http://127.0.0.1:@B1@; }
    location /open { limit_conn open 1; limit_conn_status 429; proxy_pass http://127.0.0.1:@B1@; }
    location /single { proxy_pass http://single; }
    location /spare { proxy_pass http://spare; }
    location /off { proxy_request_buffering off; proxy_pass http://127.0.0.1:@B1@; }
    location /stream { proxy_request_buffering off; proxy_http_version 1.1; proxy_pass http://127.0.0.1:@B1@; }
    location /grpc { grpc_pass 127.0.0.1:@B1@; }
}`})
	p.onEachSide("buffering", "forwarded while it arrives", func(p *pair, s *side, exact bool) {
		for path, buffers := range map[string]bool{"/": exact, "/off": s == p.gateway && p.states("buffers all bodies"), "/stream": false, "/grpc": false} {
			p.expectBuffering(s, path, buffers)
		}
	})
	p.cases("chunks for HTTP/1.0", request{method: "POST", path: "/off", headers: chunked, body: "1\r\na\r\n0\r\n\r\n", want: observation{"request.content-length": "1"}})
	p.onEachSide("delay", "instead of being delayed", func(p *pair, s *side, exact bool) {
		want := "200 200+ 200++ 503 503, 200 200 200 200+ 503, 200 200 200 503 503"
		if !exact {
			want = strings.ReplaceAll(want, "+", "")
		}
		if got := strings.Join(p.burst(s, "/all", "/some", "/none"), ", "); got != want {
			p.t.Errorf("got %s, want %s", got, want)
		}
	})
	p.onEachSide("limit_conn", "requires Envoy 1.40", func(p *pair, s *side, _ bool) { p.expectBusy(s, request{path: "/open"}, "429") })
	p.onEachSide("max_conns", "not limited for each instance", func(p *pair, s *side, _ bool) {
		p.expectBusy(s, request{path: "/single"}, map[*side]string{p.old: "502", p.gateway: byEngine(e, "200", "503")}[s])
		p.expect(s.observe(p.t.Context(), request{path: "/single"}), "status", "200")
		defer p.occupy(s, request{path: "/spare"}, "B1")()
		p.expect(s.observe(p.t.Context(), request{path: "/spare"}), "backend", map[*side]string{p.old: "B2", p.gateway: byEngine(e, "B1", "")}[s])
	})
}

const haproxyWaiting = `
defaults
    mode http
    timeout connect 60s
    timeout client 60s
    timeout server 60s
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
			p.t.Error("a request does not wait")
		}
		release()
		for _, done := range all {
			p.expect(<-done, "backend", "B1")
		}
	})
}
