package sidecar

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"sync/atomic"
	"testing"
)

// connectionsTo counts the established TCP connections to a port. While other sockets change, a read of the table can
// repeat or omit rows.
func (u *user) connectionsTo(port string) int {
	number, err := strconv.Atoi(port)
	u.Must(err)
	row, seen := regexp.MustCompile(fmt.Sprintf(`\S+ \S+:%04X 01 `, number)), map[string]bool{}
	for range 3 {
		table, err := os.ReadFile("/proc/net/tcp")
		u.Must(err)
		for _, ends := range row.FindAllString(string(table), -1) {
			seen[ends] = true
		}
	}
	return len(seen)
}

// Two built-in sidecars carry concurrent HTTP/1.1 reads on few connections, and the application cannot tell. One that is silent
// is passed over until it has answered a probe, so there can be more than one.
func TestSidecars_ConcurrentRequests(t *testing.T) {
	if _, err := os.Stat("/proc/net/tcp"); err != nil {
		t.Skip("SKIP: requires Linux")
	}
	onEachPair(t, func(u *user, e engines) {
		const clients = 20
		port, listen := u.FreePort(), u.FreePort()
		var arrived atomic.Int64
		release, responses := make(chan struct{}), make(chan string, clients)
		u.registerAt("api", "api-1", u.serveHTTP(func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case "/endless":
				arrived.Add(1)
				for chunk, err := make([]byte, 64<<10), error(nil); err == nil; _, err = w.Write(chunk) {
				}
			case "/held":
				arrived.Add(1)
				select {
				case <-release:
				case <-r.Context().Done():
				}
			}
			body, _ := io.ReadAll(r.Body) // a short body fails the comparison
			fmt.Fprint(w, r.Proto, " ", r.ContentLength, " ", string(body), " ", r.RemoteAddr)
		}), "--sidecar-port", port)
		u.sidecar(e.callee, "api-1", "--service api --instance api-1")
		u.sidecar(e.caller, "web-1", "--service web --listen 127.0.0.1:%s", listen)
		u.becomes("^200 ", func() string { return get(listen, "api") })

		stalled := u.dialTCP(listen) // it never reads
		fmt.Fprint(stalled, "GET /endless HTTP/1.1\r\nHost: api\r\n\r\n")
		for n := range int64(clients) {
			u.until("the requests", func() bool { return arrived.Load() == n+1 })
			go func() { responses <- get(listen, "api/held") }()
		}
		u.until("the requests", func() bool { return arrived.Load() == clients+1 })
		if n, shares := u.connectionsTo(port), e == (engines{builtin, builtin}); shares && n > clients/4 || !shares && n < clients {
			u.Errorf("the sidecars have %d connections", n)
		}
		before := u.connectionsTo(port)
		for n := range int64(clients) { // a connection that fails must not take many writes with it
			fmt.Fprint(u.dialTCP(listen), "POST /held HTTP/1.1\r\nHost: api\r\nContent-Length: 0\r\n\r\n")
			u.until("the writes", func() bool { return arrived.Load() == clients+n+2 })
		}
		if n := u.connectionsTo(port) - before; n < clients-1 {
			u.Errorf("the writes have opened %d connections", n)
		}
		close(release)
		for range clients {
			u.matches("^200 .*HTTP/1.1 0 ", <-responses)
		}
		post := u.dialTCP(listen)
		fmt.Fprint(post, "POST / HTTP/1.1\r\nHost: api\r\nConnection: close\r\nContent-Length: 4\r\n\r\nbody")
		response, _ := io.ReadAll(post) // a short one fails the comparison
		u.matches("HTTP/1.1 4 body ", string(response))
	})
}
