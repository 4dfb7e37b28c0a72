package httpserver

// These are situations in which other proxies have surprised their users.

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"golang.org/x/net/http2"
)

func TestRequestWithoutBodyGainsNone(t *testing.T) {
	eachPair(t, func(_ *testing.T, p *proxy) {
		p.backend(func(w http.ResponseWriter, r *http.Request) {
			flush(w, fmt.Sprint(r.ContentLength, r.TransferEncoding))
		})
		for _, method := range []string{"GET", "DELETE", "OPTIONS", "POST"} {
			p.expect(p.request(method, "/", nil), 200, "0 []")
		}
	})
}

func TestUploadWithoutLengthArrivesIntact(t *testing.T) {
	eachPair(t, func(_ *testing.T, p *proxy) {
		p.backend(echo)
		body := strings.Repeat("0123456789", 8200)
		p.expect(p.request("PUT", "/", unsized(body)), 200, body)
		p.expect(p.request("GET", "/", unsized(body)), 200, body)
	})
}

func TestTargetKeepsSemicolonsAndEscapedSlashes(t *testing.T) {
	eachPair(t, func(_ *testing.T, p *proxy) {
		p.backend(func(w http.ResponseWriter, r *http.Request) { flush(w, r.RequestURI) })
		for _, target := range []string{"/?a=1;b=2&c=%zz", "/in;to=%2Ftrack", "/test/http%3A%2F%2Fa%2Fb/", "//a//b", "/a?"} {
			p.expect(p.get(target), 200, target)
		}
	})
}

func TestNotModifiedGainsNoFraming(t *testing.T) {
	for _, back := range []version{h1, h2} {
		p := start(t, h1, back)
		p.backend(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNotModified) })
		c := p.dial()
		c.send("GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n")
		got := strings.ToLower(readAll(t, c))
		if !strings.HasPrefix(got, "http/1.1 304") || strings.Contains(got, "content-length") || strings.Contains(got, "transfer-encoding") {
			t.Errorf("%s: got %q", back, got)
		}
	}
}

func TestBodyOfNotModifiedReachesNoOtherClient(t *testing.T) {
	eachClient(t, h1, func(t *testing.T, p *proxy) {
		p.rawBackend(func(s *socket, r *http.Request) {
			if r.URL.Path == "/" {
				s.send(rawOK)
			} else {
				s.send("HTTP/1.1 304 X\r\nContent-Length: 18\r\n\r\nHTTP/1.1 204 X\r\n\r\n")
			}
		})
		equal(t, "status", p.send(p.get("/cached")).StatusCode, 304)
		p.awaitFinished(0)
		p.expectHealthy()
	})
}

func TestSplitCookiesAreJoinedForHTTP1(t *testing.T) {
	for _, front := range []version{h2, h3} {
		p := start(t, front, h1)
		p.backend(func(w http.ResponseWriter, r *http.Request) { flush(w, strings.Join(r.Header["Cookie"], "|")) })
		r := p.get("/")
		r.Header["Cookie"] = []string{"a=1", "b=2", "c=3"}
		p.expect(r, 200, "a=1; b=2; c=3")
	}
}

func TestUpgradeIgnoresLetterCase(t *testing.T) {
	p := start(t, h1, h1)
	p.rawBackend(func(s *socket, _ *http.Request) {
		s.send("HTTP/1.1 101 X\r\nconnection: upgrade\r\nUpgrade: WebSocket\r\n\r\nhello")
	})
	c := p.dial()
	c.send("GET / HTTP/1.1\r\nHost: a\r\nConnection: keep-alive, Upgrade\r\nUpgrade: WEBSOCKET\r\n\r\n")
	c.expect(101)
	expectNext(t, c.in, "hello")
}

func TestPostThatBackendDidNotProcessIsRetried(t *testing.T) {
	for name, refuse := range map[string]func(*http2.Framer) error{
		"GOAWAY":         func(f *http2.Framer) error { return f.WriteGoAway(0, http2.ErrCodeNo, nil) },
		"REFUSED_STREAM": func(f *http2.Framer) error { return f.WriteRSTStream(1, http2.ErrCodeRefusedStream) },
	} {
		p := start(t, h2, h2)
		p.route(`retry_policy { retry_on: "refused-stream" num_retries { value: 1 } }`)
		successor := p.newBackend(echo)
		p.cluster("web", "", listen(t, func(c net.Conn) {
			f := acceptStream(c)
			p.cluster("web", "", successor)
			equal(t, name, refuse(f), nil)
			_, _ = io.Copy(io.Discard, c)
		}))
		p.expect(p.request("POST", "/", unsized(name)), 200, name)
	}
}
