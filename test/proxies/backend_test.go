package proxies

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"io"
	"log"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// backend is an HTTP server that reports each request in the response header X-Echo. It also accepts
// TLS and the PROXY protocol. A request controls the response with these headers:
//
//	Echo-Status: 404
//	Echo-Header: Location: /elsewhere   (can be repeated)
//	Echo-Body: text                     (default: the name of the backend)
//	Echo-Hang: B1                       (that backend does not respond)
//	Echo-Hold: 1                        (the response waits for a value from release)
//	Echo-Raw: Content-Length: 2         (status 204 with this header)
//	Echo-Login: ann                     (all requests of the connection report this user)
type backend struct {
	name   string
	server *http.Server
	// health is the status of the responses for /health; 0 means 200.
	health atomic.Int32
	// requests counts the requests for other paths.
	requests atomic.Int32
	// begun counts the requests whose headers have arrived.
	begun   atomic.Int32
	release chan struct{}
	conns   sync.Map // *sniffed by remote address
}

func startBackend(t *testing.T, name, network, address string, certificate tls.Certificate) *backend {
	l, err := new(net.ListenConfig).Listen(t.Context(), network, address)
	must(t, err)
	b := &backend{name: name, release: make(chan struct{}, 16)}
	b.server = &http.Server{Handler: b, Protocols: new(http.Protocols), ReadHeaderTimeout: patience, ErrorLog: log.New(io.Discard, "", 0)}
	b.server.Protocols.SetHTTP1(true)
	b.server.Protocols.SetUnencryptedHTTP2(true)
	go func() {
		_ = b.server.Serve(sniffing{l, b, &tls.Config{Certificates: []tls.Certificate{certificate}, MinVersion: tls.VersionTLS12}})
	}()
	t.Cleanup(b.stop)
	return b
}

// stop closes the port and all connections.
func (b *backend) stop() { _ = b.server.Close() }

func (b *backend) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b.begun.Add(1)
	size, _ := io.Copy(io.Discard, r.Body)
	if r.Header.Get("Echo-Hold") != "" {
		select {
		case <-b.release:
		case <-r.Context().Done():
		}
	}
	seen := observation{"backend": b.name, "method": r.Method, "uri": r.RequestURI, "host": r.Host, "size": strconv.FormatInt(size, 10), "protocol": r.Proto}
	if c, ok := b.conns.Load(r.RemoteAddr); ok {
		seen["proxy-protocol"], seen["tls"] = c.(*sniffed).client, c.(*sniffed).secure
		if user := r.Header.Get("Echo-Login"); user != "" {
			c.(*sniffed).user.Store(user)
		}
		seen["user"], _ = c.(*sniffed).user.Load().(string)
	}
	if b.misbehaves(w, r) {
		return
	}
	seen.addHeaders("request.", r.Header)
	encoded, _ := json.Marshal(seen)
	w.Header().Set("X-Echo", string(encoded))
	w.Header().Set("Content-Type", "text/plain")
	for _, line := range r.Header.Values("Echo-Header") {
		name, value, _ := strings.Cut(line, ": ")
		if strings.EqualFold(name, "Content-Type") {
			w.Header().Del(name)
		}
		w.Header().Add(name, value)
	}
	status, _ := strconv.Atoi(r.Header.Get("Echo-Status"))
	if r.URL.Path == "/health" {
		status = int(b.health.Load())
	} else {
		b.requests.Add(1)
	}
	w.WriteHeader(cmp.Or(status, http.StatusOK))
	_, _ = io.WriteString(w, cmp.Or(r.Header.Get("Echo-Body"), b.name))
}

// misbehaves handles Echo-Hang and Echo-Raw, and reports whether one of them applies.
func (b *backend) misbehaves(w http.ResponseWriter, r *http.Request) bool {
	if r.Header.Get("Echo-Hang") == b.name {
		<-r.Context().Done()
		return true
	}
	header := r.Header.Get("Echo-Raw")
	if header == "" {
		return false
	}
	if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
		_, _ = io.WriteString(conn, "HTTP/1.1 204 No Content\r\n"+header+"\r\n\r\n")
		_ = conn.Close()
	}
	return true
}

type sniffing struct {
	net.Listener
	backend *backend
	tls     *tls.Config
}

func (l sniffing) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &sniffed{Conn: conn, tls: l.tls}
	l.backend.conns.Store(conn.RemoteAddr().String(), c)
	return c, nil
}

// sniffed is a connection that removes a PROXY protocol header and TLS, if they are present.
type sniffed struct {
	net.Conn
	tls    *tls.Config
	once   sync.Once
	stream io.ReadWriter
	// client is the version of the PROXY protocol and the client's address, and secure is "true" with TLS.
	client, secure string
	user           atomic.Value
}

// buffered is a connection whose first bytes were read ahead.
type buffered struct {
	net.Conn
	in *bufio.Reader
}

func (b buffered) Read(p []byte) (int, error) { return b.in.Read(p) }

func (c *sniffed) sniff() {
	in := bufio.NewReader(c.Conn)
	switch first, _ := in.Peek(6); {
	case string(first) == "PROXY ":
		line, _ := in.ReadString('\n')
		if words := strings.Fields(line); len(words) > 2 {
			c.client = "v1 " + words[2]
		}
	case bytes.HasPrefix(first, []byte("\r\n\r\n\x00")):
		header := make([]byte, 16)
		_, _ = io.ReadFull(in, header)
		addresses := make([]byte, binary.BigEndian.Uint16(header[14:]))
		if n, _ := io.ReadFull(in, addresses); n >= net.IPv4len {
			c.client = "v2 " + net.IP(addresses[:net.IPv4len]).String()
		}
	}
	c.stream = buffered{c.Conn, in}
	const handshake = 0x16
	if first, _ := in.Peek(1); len(first) == 1 && first[0] == handshake {
		c.stream, c.secure = tls.Server(buffered{c.Conn, in}, c.tls), "true"
	}
}

func (c *sniffed) Read(p []byte) (int, error) {
	c.once.Do(c.sniff)
	return c.stream.Read(p)
}

func (c *sniffed) Write(p []byte) (int, error) {
	c.once.Do(c.sniff)
	return c.stream.Write(p)
}
