package listener

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"time"

	"supercluster/proxy/internal/message"
	"supercluster/proxy/internal/parking"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/wait"
)

// noRoutes makes a listener answer each request itself.
const noRoutes = `unavailable:"test"`

func (f fixture) awaitParked(n int) {
	f.t.Helper()
	wait.For(f.t, patience, "the connections to be parked", func() bool { return parking.Count() == n })
}

func (f fixture) awaitNoConnections() {
	f.t.Helper()
	wait.For(f.t, patience, "the connections to end", func() bool { return f.connections.used.Load() == 0 })
}

// askTwice sends two requests at once, and returns the last response that the connection delivers.
func (f fixture) askTwice(c net.Conn) (res *http.Response) {
	f.t.Helper()
	must(io.WriteString(c, strings.Repeat("GET / HTTP/1.1\r\nHost: a\r\n\r\n", 2)))
	for n, r := 0, bufio.NewReader(c); n < 2 && (res == nil || !res.Close); n++ {
		var err error
		res, err = http.ReadResponse(r, nil)
		f.check(err)
		must(io.Copy(io.Discard, res.Body))
		f.check(res.Body.Close())
	}
	return res
}

func TestIdle_EveryTransportIsParkedAndResumed(t *testing.T) {
	f, dir := newFixture(t), t.TempDir()
	f.config.AllowPaths = []string{dir}
	f.certificate("c", testca.New().Issue(testca.Names("a")))
	f.put("unix", "unix:"+dir+"/s", "HTTP", noRoutes)
	proxied := f.dial("tcp", f.put("proxied", freeAddress(), "HTTP proxy_protocol:true", noRoutes))
	must(io.WriteString(proxied, "PROXY TCP4 192.0.2.1 192.0.2.2 1 2\r\n"))
	https := f.put("tls", freeAddress(), "HTTPS", noRoutes+` certificates:"c"`)
	secure := tls.Client(f.dial("tcp", https), &tls.Config{InsecureSkipVerify: true})
	f.check(secure.Handshake())
	all := []net.Conn{proxied, secure, f.dial("unix", dir+"/s"), f.dial("tcp", f.put("plain", freeAddress(), "HTTP idle_timeout{}", noRoutes))}
	f.awaitParked(len(all))
	for _, c := range all {
		f.askTwice(c)
	}
	f.awaitParked(len(all))
	for _, c := range all {
		f.askTwice(c)
		f.check(c.Close())
	}
	f.awaitNoConnections()
}

func TestIdle_HoldsNoGoroutineAndLittleMemory(t *testing.T) {
	const clients, limit = 200, 3 << 10 // including the side of the client
	f := newFixture(t)
	at := f.put("l", freeAddress(), "HTTP", noRoutes)
	f.askTwice(f.dial("tcp", at))
	heap := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // pools survive one collection
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	goroutines, before := runtime.NumGoroutine(), heap()
	for range clients {
		f.askTwice(f.dial("tcp", at))
	}
	f.awaitParked(clients + 1)
	wait.For(t, patience, "the goroutines to end", func() bool { return runtime.NumGoroutine() < goroutines+10 })
	if each := (heap() - before) / clients; each > limit {
		t.Errorf("a connection holds %d bytes", each)
	}
}

func TestIdle_ParkedConnectionsEnd(t *testing.T) {
	for name, cause := range map[string]func(f fixture, at string){
		"shutdown":     func(f fixture, _ string) { f.stop() },
		"not admitted": func(f fixture, at string) { f.put("l", at, "HTTP", noRoutes+` clients{restricted:true}`) },
		"other kind":   func(f fixture, at string) { f.put("l", at, "TCP", toEcho) },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			at := f.put("l", freeAddress(), "HTTP", noRoutes)
			c := f.dial("tcp", at)
			f.awaitParked(1)
			cause(f, at)
			f.wantClosed(c)
			f.awaitNoConnections()
		})
	}
}

// Each byte resumes the connection, but none completes a record.
func TestIdle_TimeoutSpansResumptions(t *testing.T) {
	f := newFixture(t)
	f.certificate("c", testca.New().Issue(testca.Names("a")))
	at := f.put("l", freeAddress(), "HTTPS idle_timeout{nanos:600000000}", noRoutes+` certificates:"c"`)
	silent, slow := f.dial("tcp", at), f.dial("tcp", at)
	for _, c := range []net.Conn{silent, slow} {
		f.check(tls.Client(c, &tls.Config{InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12}).Handshake())
	}
	must(io.WriteString(slow, "\x17\x03\x03\x10\x00"))
	if !wait.Until(patience, 300*time.Millisecond, func() bool {
		_, _ = slow.Write([]byte{0})
		return f.connections.used.Load() == 0
	}) {
		t.Error("a connection outlasts the idle timeout")
	}
}

func TestIdle_DrainWaitsForOneMoreRequest(t *testing.T) {
	f := newFixture(t)
	at := f.put("l", freeAddress(), "HTTP", noRoutes)
	silent, late := f.dial("tcp", at), f.dial("tcp", at)
	f.awaitParked(2)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	f.onlyPort().server.Drain()
	if !f.askTwice(late).Close {
		t.Error("the response does not end the connection")
	}
	f.check(late.Close())
	if cut := f.Shutdown(ctx); cut > 0 {
		t.Errorf("%d connections had to be cut", cut)
	}
	f.wantClosed(silent)
}

func (f fixture) onlyPort() *port {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.allPorts()[0]
}

type panicking struct{ message.Handler }

func (panicking) Serve(*message.Request) *message.Response { panic("test") }

func TestIdle_ResumesWithNewSettingsAndSurvivesPanic(t *testing.T) {
	f := newFixture(t)
	c := f.dial("tcp", f.put("l", freeAddress(), "HTTP", noRoutes))
	f.awaitParked(1)
	f.onlyPort().server.Configure(panicking{}, time.Hour)
	must(io.WriteString(c, "GET / HTTP/1.1\r\nHost: a\r\n\r\n"))
	f.wantClosed(c)
	f.awaitNoConnections()
}
