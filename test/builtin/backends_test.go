package builtin

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"supercluster/test/testutil/wait"
)

// A host name in the same service makes it a cluster that the proxy resolves.
func TestFiles_ChecksAUnixSocket(t *testing.T) {
	r := newRig(t)
	l, err := net.Listen("unix", r.Path("s"))
	r.Must(err)
	var sick atomic.Bool
	s := &httptest.Server{Listener: l, Config: &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path == "/health" && sick.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
		_, _ = io.WriteString(w, "socket")
	})}}
	s.Start()
	defer s.Close()
	r.Write("lb.yaml", route("site", "/", "web"),
		fmt.Sprintf("{kind: instance, service: web, address: localhost, port: %d}", r.backend("host").port),
		fmt.Sprintf("{kind: instance, service: web, address: 'unix:%s', checks: [{type: http, path: /health, interval: 200ms, timeout: 10s}]}",
			r.Path("s")))
	r.proxy("-f lb.yaml --allow-path " + r.Group.Dir)
	for _, want := range []int{2, 0, 2} {
		sick.Store(want == 0)
		wait.For(t, patience, fmt.Sprint(want, " of 4 requests at the socket"), func() bool {
			return strings.Count(r.get("/")+r.get("/")+r.get("/")+r.get("/"), "200 socket") == want
		})
	}
}

func TestFiles_OnePortForBothFamilies(t *testing.T) {
	l, err := net.Listen("tcp6", "[::1]:0")
	if err != nil {
		t.Skip("SKIP: this machine has no IPv6")
	}
	_ = l.Close()
	r := newRig(t)
	r.Write("lb.yaml", respond("hello"), fmt.Sprintf(
		"{kind: gateway, name: edge, listeners: [{name: v4, address: 127.0.0.1, port: %d}, {name: v6, address: '::1', port: %[1]d}]}", r.port))
	r.proxy("-f lb.yaml --gateway edge")
	r.expect("/", "200 hello")
	if got := fetch(&http.Transport{DisableKeepAlives: true}, fmt.Sprintf("http://[::1]:%d/", r.port)); got != "200 hello" {
		t.Error(got)
	}
}
