package engines

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
)

func TestEnvoy_ConnectionSettings(t *testing.T) {
	g := runEdge(t)
	for name, test := range map[string]func(*testing.T, *edgeRig){
		"upgrades": testNamedUpgrades, "header case": testHeaderCase,
		"idle timeout": testBackendIdleTimeout, "buffered responses": testBufferedResponses,
	} {
		t.Run(name, func(t *testing.T) { t.Parallel(); test(t, g) })
	}
}

// sendText opens a connection that ends with the test, and writes to it.
func sendText(t *testing.T, address, text string) (net.Conn, *bufio.Reader) {
	t.Helper()
	conn, err := visitor{prelude: text}.dial(address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn, bufio.NewReader(conn)
}

// switchToAnything agrees to every offer, says what it has received, and repeats one line.
func switchToAnything(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	if r.Header.Get("upgrade") == "" {
		fmt.Fprintf(w, "plain %s", body)
		return
	}
	conn, rw, err := http.NewResponseController(w).Hijack()
	check(err)
	defer conn.Close()
	offer := r.Header.Get("upgrade")
	fmt.Fprintf(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n", offer)
	line, _ := rw.ReadString('\n')
	fmt.Fprintf(conn, "%s %s %s %s", r.Method, offer, body, line)
}

func testNamedUpgrades(t *testing.T, g *edgeRig) {
	g.Register(t, "tunnel", handler(t, switchToAnything))
	for host, upgrades := range map[string][]string{"none": nil, "named": {"SPDY/3.1", "tcp"}, "any": {"*"}} {
		g.Routing(t, host, &pb.Route{Hosts: []string{host}, Service: "tunnel", Upgrades: upgrades})
		visitor{}.awaits(t, "plain ", g.web, host+"/")
	}
	for _, c := range []struct{ host, method, offer, body, want string }{
		{"named", "GET", "SPDY/3.1", "", "101 GET SPDY/3.1  ping\n"},
		{"named", "POST", "SPDY/3.1", "", "101 POST SPDY/3.1  ping\n"},
		{"named", "POST", "tcp", "{}", "101 POST tcp {} ping\n"},
		{"named", "GET", "websocket", "", "101 GET websocket  ping\n"},
		{"named", "GET", "derp", "", byEngine(t, "403 ", "200 plain ")},
		{"none", "GET", "SPDY/3.1", "", byEngine(t, "403 ", "200 plain ")},
		{"none", "POST", "tcp", "{}", "200 plain {}"},
		{"any", "GET", "DERP", "", "101 GET DERP  ping\n"},
		{"any", "GET", "other", "", byEngine(t, "403 ", "101 GET other  ping\n")},
		{"any", "GET", "h2", "", "200 plain "},
		{"any", "GET", "h2c", "", "200 plain "},
		{"any", "GET", "H2C", "", "200 plain "},
		{"any", "GET", "derp, h2c", "", byEngine(t, "403 ", "101 GET derp  ping\n")},
		{"any", "GET", "h2c, websocket", "", byEngine(t, "403 ", "101 GET websocket  ping\n")},
		{"any", "GET", "TLS/1.2", "", "200 plain "},
		{"any", "GET", "HTTP/2.0", "", byEngine(t, "403 ", "200 plain ")},
	} {
		if c.body != "" && onEnvoy(t) { // it gives no response to an upgrade with a body
			continue
		}
		const request = "%s / HTTP/1.1\r\nHost: %s\r\nConnection: Upgrade\r\nUpgrade: %s\r\nContent-Length: %d\r\n\r\n%s"
		conn, in := sendText(t, g.web, fmt.Sprintf(request, c.method, c.host, c.offer, len(c.body), c.body))
		res, err := http.ReadResponse(in, nil)
		if err != nil {
			t.Fatalf("%v: %v", c, err)
		}
		var text []byte
		if res.StatusCode == http.StatusSwitchingProtocols {
			fmt.Fprint(conn, "ping\n")
			text, _ = in.ReadBytes('\n')
		} else if res.StatusCode == http.StatusOK {
			text, _ = io.ReadAll(res.Body)
		}
		_ = res.Body.Close()
		if got := fmt.Sprintf("%d %s", res.StatusCode, text); got != c.want {
			t.Errorf("%q: got %q", c, got)
		}
	}
}

// echoHeads responds to each connection with the head of its request, as it has arrived.
func echoHeads(t *testing.T) int {
	l := listenAt(t, "tcp", "127.0.0.1:0")
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			head, in := "", bufio.NewReader(conn)
			for line := ""; line != "\r\n" && err == nil; head += line {
				line, err = in.ReadString('\n')
			}
			fmt.Fprintf(conn, "HTTP/1.1 200 OK\r\nConnection: close\r\nX-SOAPResult: 1\r\nContent-Length: %d\r\n\r\n%s", len(head), head)
			_ = conn.Close()
		}
	}()
	return portOf(l)
}

func testHeaderCase(t *testing.T, g *edgeRig) {
	keeping := g.listen(t, "keep_header_case: true")
	g.Define(t, &pb.Service{Name: "soap", KeepHeaderCase: true})
	for _, service := range []string{"soap", "lower"} {
		g.Register(t, service, echoHeads(t))
		g.expose(t, service)
		for _, address := range []string{keeping, g.web} {
			wait.For(t, patience, "the route", func() bool { return strings.HasPrefix(visitor{}.get(address, service+"/"), "GET") })
			_, in := sendText(t, address, "POST / HTTP/1.1\r\nHost: "+service+"\r\nSOAPAction: A\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
			text, _ := io.ReadAll(in)
			response, request, _ := strings.Cut(string(text), "\r\n\r\n")
			requireLines(t, request, address == keeping, "Host: "+service, "SOAPAction: A", "Content-Length: 0")
			requireLines(t, response, service == "soap", "X-SOAPResult: 1", fmt.Sprint("Content-Length: ", len(request)))
		}
	}
}

func requireLines(t *testing.T, head string, spelled bool, lines ...string) {
	t.Helper()
	for _, line := range lines {
		if !spelled {
			name, value, _ := strings.Cut(line, ":")
			line = strings.ToLower(name) + ":" + value
		}
		if !strings.Contains(head+"\r\n", "\r\n"+line+"\r\n") {
			t.Errorf("%q is missing in %q", line, head)
		}
	}
}

// With the default, the connection that was used first would also be closed first.
func testBackendIdleTimeout(t *testing.T, g *edgeRig) {
	var closed [2]atomic.Int64
	for n, idle := range []string{"seconds: 3600", "nanos: 500000000"} {
		name := fmt.Sprint("idle", n)
		g.Define(t, fromText(t, &pb.Service{}, fmt.Sprintf("name: %q idle_timeout {%s}", name, idle)))
		g.Register(t, name, testxds.ServeOn(t, &http.Server{
			Handler: saying(name), ReadHeaderTimeout: time.Hour, ConnState: func(_ net.Conn, s http.ConnState) {
				if s == http.StateClosed {
					closed[n].Add(1)
				}
			},
		}))
		g.expose(t, name)
		visitor{}.awaits(t, name, g.web, name+"/")
	}
	for range 2 {
		before := closed[1].Load()
		visitor{}.gets(t, "idle1", g.web, "idle1/")
		wait.For(t, patience, "the end of the idle connection", func() bool { return closed[1].Load() > before })
	}
	if closed[0].Load() > 0 {
		t.Error("a connection was closed before its idle timeout")
	}
}

func testBufferedResponses(t *testing.T, g *edgeRig) {
	large, started := make([]byte, 20<<20), make(chan struct{})
	_, _ = rand.NewChaCha8([32]byte{}).Read(large)
	var finished atomic.Bool
	g.Register(t, "worker", handler(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, "start")
		if r.URL.Path != "/large" {
			return
		}
		_ = http.NewResponseController(w).Flush()
		select { // the client receives each part before the response is complete
		case <-started:
		case <-r.Context().Done():
		}
		_, err := w.Write(large)
		finished.Store(err == nil)
	}))
	g.Attach(t, onRoute, "worker", fromText(t, &pb.Transform{}, "buffer_responses: true"))
	g.expose(t, "worker")
	visitor{}.awaits(t, "start", g.web, "worker/")
	_, in := sendText(t, g.web, "GET /large HTTP/1.1\r\nHost: worker\r\n\r\n")
	res, err := http.ReadResponse(in, nil)
	if err == nil {
		defer res.Body.Close()
		_, err = io.ReadFull(res.Body, make([]byte, len("start")))
	}
	close(started)
	if err != nil {
		t.Fatal(err)
	}
	if !onEnvoy(t) {
		wait.For(t, patience, "the end of the handler", finished.Load)
	}
	if got, err := io.ReadAll(res.Body); err != nil || !bytes.Equal(got, large) {
		t.Errorf("got %d bytes, %v", len(got), err)
	}
}
