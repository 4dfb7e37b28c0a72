package httpserver

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/test/testutil/wait"
)

// loginBackend authenticates connections: with NTLM in two steps, or with Negotiate in one. It counts those that are open.
func (p *proxy) loginBackend(open *atomic.Int64) string {
	return listen(p.t, func(c net.Conn) {
		open.Add(1)
		defer open.Add(-1)
		s, user, challenged := newSocket(p.t, c), "", false
		for r, err := http.ReadRequest(s.in); err == nil; r, err = http.ReadRequest(s.in) {
			scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
			if scheme == "negotiate" || scheme == "NTLM" && challenged {
				user = token
			}
			challenged = token == "hello"
			if r.URL.Path == "/slow" {
				<-time.After(100 * time.Millisecond)
			}
			switch {
			case user == "":
				s.send("HTTP/1.1 401 X\r\nWWW-Authenticate: Basic realm=\"a\", NTLM\r\nContent-Length: 0\r\n\r\n")
			case r.Header.Get("Upgrade") != "":
				s.send(switched + user)
			default:
				s.send(fmt.Sprintf("HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s", len(user), user))
			}
			_, _ = io.Copy(io.Discard, r.Body)
		}
	})
}

// visit sends a request with a client, and waits until the proxy has released its connection to the backend.
func (p *proxy) visit(client http.RoundTripper, target, credentials string, status int, body string) {
	p.t.Helper()
	p.mu.Lock()
	n := len(p.finished)
	p.mu.Unlock()
	r := p.get(target)
	p.client = client
	if credentials != "" {
		r.Header.Set("Authorization", credentials)
	}
	p.expect(r, status, body)
	p.awaitFinished(n)
}

func TestLoginBelongsToItsClient(t *testing.T) {
	const action = `hedge_policy { hedge_on_per_try_timeout: true }
		retry_policy { num_retries { value: 1 } per_try_timeout { nanos: 20000000 } }`
	for name, route := range map[string]string{
		"one service": `cluster: "web"`,
		"hedged":      `cluster: "web" ` + action,
		"split":       `weighted_clusters { clusters { name: "web" weight { value: 1 } } clusters { name: "other" weight { value: 1 } } }`,
	} {
		t.Run(name, func(t *testing.T) {
			eachClient(t, h1, func(t *testing.T, p *proxy) {
				var open atomic.Int64
				p.cluster("web", "", p.loginBackend(&open), p.loginBackend(&open), p.loginBackend(&open))
				p.cluster("other", "", p.loginBackend(&open))
				check(t, p.table.PutHost(p.host(`routes { match { prefix: "/" } route { `+route+` } }`)))
				ann, bob := p.newClient(), p.newClient()
				p.visit(ann, "/", "", 401, "")
				p.visit(ann, "/", "NTLM hello", 401, "")
				p.visit(bob, "/", "negotiate bob", 200, "bob")
				p.visit(ann, "/", "NTLM ann", 200, "ann")
				for range 6 {
					p.visit(p.newClient(), "/", "", 401, "")
					p.visit(ann, "/", "", 200, "ann")
					p.visit(bob, "/", "", 200, "bob")
				}
				before := open.Load()
				p.visit(ann, "/slow", "", 200, "ann")
				equal(t, "attempts", p.awaitFinished(22).Attempts, 1)
				if p.front == h1 {
					ann.(*http.Transport).CloseIdleConnections()
					wait.For(t, patience, "the connection to close with its client", func() bool { return open.Load() < before })
				}
			})
		})
	}
}

func TestMirroredLoginIsNotShared(t *testing.T) {
	p := start(t, h1, h1)
	var open atomic.Int64
	mirrored := make(chan bool, 1)
	p.cluster("web", "", p.loginBackend(&open))
	p.cluster("mirror", "", listen(t, func(c net.Conn) {
		s := newSocket(t, c)
		_, _ = http.ReadRequest(s.in)
		s.send(rawOK)
		_, _ = io.Copy(io.Discard, s.in)
		mirrored <- true
	}))
	p.route(`request_mirror_policies { cluster: "mirror" }`)
	p.visit(p.client, "/", "negotiate ann", 200, "ann")
	receive(t, mirrored)
}

func TestLoginWithResponsesBeforeEndOfUpload(t *testing.T) {
	p := start(t, h1, h1)
	p.cluster("web", "", p.loginBackend(new(atomic.Int64)))
	c := p.dial()
	for n, step := range []string{"hello", "ann"} {
		c.send(post + "Authorization: NTLM " + step + "\r\nContent-Length: 100000\r\n\r\n")
		c.expect([]int{401, 200}[n])
		c.send(strings.Repeat("x", 100_000))
	}
	c.send(post + "\r\n")
	equal(t, "user", c.expect(200), "ann")
}

func TestLoginBeforeWebSocket(t *testing.T) {
	p := start(t, h1, h1)
	p.cluster("web", "", p.loginBackend(new(atomic.Int64)))
	c, head := p.dial(), strings.TrimSuffix(upgrade, "\r\n")
	c.send(head + "Authorization: NTLM hello\r\n\r\n")
	c.expect(401)
	c.send(head + "Authorization: NTLM ann\r\n\r\n")
	c.expect(101)
	expectNext(t, c.in, "ann")
}

func TestLoginsStayWithinLimitOfConnections(t *testing.T) {
	p := start(t, h1, h1)
	var open atomic.Int64
	p.cluster("web", `circuit_breakers { thresholds { max_connections { value: 2 } } }`, p.loginBackend(&open))
	for range 6 {
		p.visit(p.newClient(), "/", "negotiate ann", 200, "ann")
	}
	wait.For(t, patience, "two connections", func() bool { return open.Load() == 2 })
}
