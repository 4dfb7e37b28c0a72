package testxds

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/test/testutil/testio"
)

// Backend is a server that answers with its name, or with an error if told so.
type Backend struct {
	*httptest.Server
	Port int
	Hits atomic.Int64
}

func RunBackend(t testing.TB, name string) *Backend {
	t.Helper()
	b := &Backend{}
	b.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b.Hits.Add(1)
		fmt.Fprintf(w, "%s %s", name, r.URL.Path)
	}))
	u, err := url.Parse(b.URL)
	if err != nil {
		t.Fatal(err)
	}
	if b.Port, err = strconv.Atoi(u.Port()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.Close)
	return b
}

// MeshApp starts an application for HTTP/1.1 and HTTP/2 that answers with x-forwarded-client-cert, and
// returns its port.
func MeshApp(t *testing.T) int {
	t.Helper()
	var protocols http.Protocols
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true)
	return ServeOn(t, &http.Server{
		Protocols: &protocols, ReadHeaderTimeout: time.Minute,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprint(w, r.Header.Get("X-Forwarded-Client-Cert"))
		}),
	})
}

// CountingApp counts the requests that arrive with and without a verified caller.
type CountingApp struct {
	Port          int
	Mutual, Plain atomic.Int64
}

func RunCountingApp(t *testing.T) *CountingApp {
	a := &CountingApp{}
	a.Port = Handler(t, func(_ http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Forwarded-Client-Cert") != "" {
			a.Mutual.Add(1)
		} else {
			a.Plain.Add(1)
		}
	})
	return a
}

func LocalAddress(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }

// ServeOn serves HTTP on a free port until the test ends.
func ServeOn(t *testing.T, srv *http.Server) int {
	t.Helper()
	l := testio.Listen(t)
	var serving sync.WaitGroup
	serving.Go(func() { _ = srv.Serve(l) })
	t.Cleanup(func() { srv.Close(); serving.Wait() })
	return l.Addr().(*net.TCPAddr).Port
}

func Handler(t *testing.T, fn http.HandlerFunc) int { return ServeOn(t, &http.Server{Handler: fn}) }
