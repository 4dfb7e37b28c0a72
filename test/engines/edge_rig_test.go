package engines

import (
	"bufio"
	"cmp"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

// edgeRig is one Envoy as the gateway `edge`, to which tests add listeners.
type edgeRig struct {
	*registryOf
	server *running
	// dir is the directory that the proxy allows.
	dir         string
	certificate tls.Certificate

	mu        sync.Mutex
	listeners []*pb.GatewayListener
	// web is the address of a plain HTTP listener.
	web string
}

// socketDir returns a directory whose name is short enough for sockets.
func socketDir(t *testing.T) string {
	dir, err := os.MkdirTemp("", "sc") //nolint:usetesting // t.TempDir contains the name of the test
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func runEdge(t *testing.T) *edgeRig {
	envoyBinary(t)
	g := &edgeRig{registryOf: newRegistry(t), dir: socketDir(t), certificate: testca.New().Issue(testca.Names("shop.example"))}
	testca.Write(filepath.Join(g.dir, "shop"), g.certificate)
	g.server = start(t, g.registryOf)
	g.web = g.listen(t, "")
	runEnvoyWith(t, resources.EnvoyBootstrapOptions{ID: "edge-1", Servers: []string{g.server.address}, Region: "dc1", Gateway: "edge", AllowPaths: []string{g.dir}},
		"--file-flush-interval-msec", "50")
	t.Cleanup(func() { requireNoNacks(t, g.server) })
	return g
}

// listen adds a listener in the text format of protobuf, and returns its address.
func (g *edgeRig) listen(t *testing.T, text string) string {
	t.Helper()
	g.mu.Lock()
	defer g.mu.Unlock()
	l := fromText(t, &pb.GatewayListener{}, text)
	l.Name = fmt.Sprint("l", len(g.listeners))
	address := l.GetAddress()
	if address == "" {
		l.Address, l.Port = "127.0.0.1", uint32(freePort(t))
		address = fmt.Sprint("127.0.0.1:", l.GetPort())
	}
	if p := l.GetProtocol(); p == pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS || p == pb.ListenerProtocol_LISTENER_PROTOCOL_TLS {
		l.Certificates = []*pb.ServedCertificate{{Certificate: g.dir + "/shop.pem", Key: g.dir + "/shop.key"}}
	}
	g.listeners = append(g.listeners, l)
	g.Gateway(t, g.listeners...)
	return address
}

// forward adds a listener that forwards connections to a service.
func (g *edgeRig) forward(t *testing.T, protocol, service, text string) string {
	t.Helper()
	return g.listen(t, fmt.Sprintf("protocol: LISTENER_PROTOCOL_%s forward {service: %q} %s", protocol, service, text))
}

// expose routes the host of a service's name to it.
func (g *edgeRig) expose(t *testing.T, service string) {
	t.Helper()
	g.Route(t, service, service, "/", service)
}

// visitor is a client of the gateway.
type visitor struct {
	from    string // a loopback address; default 127.0.0.1
	prelude string // sent before anything else
	tls     *tls.Config
}

func anyServer() *tls.Config {
	return &tls.Config{ServerName: "shop.example", InsecureSkipVerify: true} //nolint:gosec // the tests are not about certificates
}

// claiming returns a PROXY header of version 1 for a client.
func claiming(client string) string { return "PROXY TCP4 " + client + " 192.0.2.1 4000 80\r\n" }

const proxySignature = "\r\n\r\n\x00\r\nQUIT\n"

func (v visitor) dial(address string) (net.Conn, error) {
	network, dialer := "tcp", net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(cmp.Or(v.from, "127.0.0.1"))}}
	if path, ok := strings.CutPrefix(address, "unix:"); ok {
		network, address, dialer.LocalAddr = "unix", path, nil
	}
	conn, err := dialer.Dial(network, address)
	if err != nil {
		return nil, err
	}
	_ = conn.SetDeadline(time.Now().Add(20 * time.Second))
	_, _ = io.WriteString(conn, v.prelude) // the first read reports an error
	if v.tls != nil {
		return tls.Client(conn, v.tls), nil
	}
	return conn, nil
}

// hungUp is what get returns if the gateway accepts a connection and closes it.
const hungUp = "closed"

// get sends a request for `HOST/PATH` on a new connection. It returns the body of a response with status 200, or else the status.
func (v visitor) get(address, target string, headers ...string) string {
	conn, err := v.dial(address)
	if err != nil {
		return err.Error()
	}
	defer conn.Close()
	return requestOn(conn, target, headers...)
}

func requestOn(conn net.Conn, target string, headers ...string) string {
	host, path, _ := strings.Cut(target, "/")
	_, _ = fmt.Fprintf(conn, "GET /%s HTTP/1.1\r\n%s\r\n\r\n", path, strings.Join(append(headers, "host: "+host), "\r\n"))
	res, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return "timeout"
	} else if err != nil {
		return hungUp
	}
	defer res.Body.Close()
	if body, err := io.ReadAll(res.Body); err == nil && res.StatusCode == http.StatusOK {
		return string(body)
	}
	return fmt.Sprint(res.StatusCode)
}

// awaits repeats a request until it has a result.
func (v visitor) awaits(t *testing.T, want, address, target string, headers ...string) {
	t.Helper()
	got, done := "", false
	defer func() {
		if !done {
			t.Logf("the last result was %q", got)
		}
	}()
	wait.For(t, patience, fmt.Sprintf("%q for %s", want, target), func() bool { got = v.get(address, target, headers...); return got == want })
	done = true
}

// gets requires a result at once.
func (v visitor) gets(t *testing.T, want, address, target string, headers ...string) {
	t.Helper()
	if got := v.get(address, target, headers...); got != want {
		t.Errorf("%s %q from %s %q: %q, want %q", target, headers, v.from, v.prelude, got, want)
	}
}

// serveUntil serves HTTP until the test ends or stop is called.
func serveUntil(t *testing.T, l net.Listener, handle http.HandlerFunc) (stop func()) {
	s := &http.Server{Handler: handle, ReadHeaderTimeout: time.Minute}
	var serving sync.WaitGroup
	serving.Go(func() { _ = s.Serve(l) })
	stop = func() { _ = s.Close(); serving.Wait() }
	t.Cleanup(stop)
	return stop
}

func listenAt(t *testing.T, network, address string) net.Listener {
	t.Helper()
	l, err := net.Listen(network, address)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func portOf(l net.Listener) int { return l.Addr().(*net.TCPAddr).Port }

func saying(text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, text) }
}

// proxiedListener is a listener whose connections start with a PROXY header. Their remote address is the version and the client.
type proxiedListener struct{ net.Listener }

type proxiedConn struct {
	net.Conn
	reader *bufio.Reader
	client func() string
}

func (l proxiedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	r := bufio.NewReader(conn)
	return proxiedConn{conn, r, sync.OnceValue(func() string { return readProxyHeader(r) })}, nil
}

func (c proxiedConn) RemoteAddr() net.Addr { return &net.UnixAddr{Name: c.client()} }

func (c proxiedConn) Read(b []byte) (int, error) {
	c.client()
	return c.reader.Read(b)
}

func readProxyHeader(r *bufio.Reader) string {
	start, err := r.Peek(len(proxySignature) + 4)
	switch {
	case err != nil:
		return err.Error()
	case strings.HasPrefix(string(start), "PROXY TCP"):
		line, _ := r.ReadString('\n')
		return "v1 " + strings.Fields(line)[2]
	case !strings.HasPrefix(string(start), proxySignature):
		return "no header"
	}
	header := make([]byte, len(start)+int(binary.BigEndian.Uint16(start[14:])))
	if _, err := io.ReadFull(r, header); err != nil || len(header) < 20 {
		return "v2 local"
	}
	return "v2 " + netip.AddrFrom4([4]byte(header[16:20])).String()
}

func sayClient(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.RemoteAddr) }

// warns waits for a warning about the proxy.
func (g *edgeRig) warns(t *testing.T, text string) {
	t.Helper()
	wait.For(t, patience, "the warning "+text, func() bool {
		all := g.server.Proxies()
		return len(all) > 0 && strings.Contains(strings.Join(all[0].GetWarnings(), "\n"), text)
	})
}
