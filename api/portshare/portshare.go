// Package portshare serves gRPC and HTTP/1.1 on one port, with or without TLS.
//
// It completes the TLS handshake and reads the first bytes of each connection. Those that start with the
// HTTP/2 preface go to gRPC's own transport, which is faster and fairer between streams than gRPC on top of
// net/http. All others go to net/http. A Port is safe for concurrent use.
package portshare

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"time"
)

// http2Start is the start of the HTTP/2 preface, which no HTTP/1.1 method shares.
const http2Start = "PRI"

// acceptPause is the wait after an error such as a lack of file descriptors.
const acceptPause = 50 * time.Millisecond

// Protocols is the value for tls.Config.NextProtos. Clients that offer both, such as curl, get HTTP/1.1.
// gRPC clients offer only h2.
func Protocols() []string { return []string{"http/1.1", "h2"} }

// Port divides the connections of a listener.
type Port struct {
	listener   net.Listener
	tls        *tls.Config
	timeout    time.Duration
	grpc, http *queue
}

// New returns a port that owns a listener. config is nil for plain TCP. A client has timeout for its
// handshake and its first bytes.
func New(l net.Listener, config *tls.Config, timeout time.Duration) *Port {
	return &Port{listener: l, tls: config, timeout: timeout, grpc: newQueue(l.Addr()), http: newQueue(l.Addr())}
}

// GRPC returns the listener for a gRPC server. With TLS, the server must use Credentials.
func (p *Port) GRPC() net.Listener { return p.grpc }

// HTTP returns the listener for an HTTP server that was passed to Configure.
func (p *Port) HTTP() net.Listener { return p.http }

// Run accepts connections until ctx ends, and then closes the listener and the connections that no server
// has taken.
func (p *Port) Run(ctx context.Context) error {
	var pending sync.WaitGroup
	defer pending.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = p.listener.Close() })
	for {
		raw, err := p.listener.Accept()
		temporary, _ := errors.AsType[interface {
			error
			Temporary() bool
		}](err)
		switch {
		case err == nil:
			pending.Go(func() { p.route(ctx, raw) })
		case ctx.Err() != nil:
			return nil
		case temporary != nil && temporary.Temporary():
			time.Sleep(acceptPause)
		default:
			return err
		}
	}
}

// route hands a connection to one of the servers, or closes it.
func (p *Port) route(ctx context.Context, raw net.Conn) {
	stop := context.AfterFunc(ctx, func() { _ = raw.Close() })
	c, err := p.start(ctx, raw)
	if !stop() || err != nil {
		_ = raw.Close()
		return
	}
	to, next := p.http, net.Conn(c)
	if string(c.first) == http2Start {
		if to = p.grpc; c.state != nil {
			next = &handshaken{Conn: raw, secure: c}
		}
	}
	select {
	case to.conns <- next:
	case <-to.closed:
		_ = raw.Close()
	case <-ctx.Done():
		_ = raw.Close()
	}
}

// start completes the handshake and reads the first bytes.
func (p *Port) start(ctx context.Context, raw net.Conn) (*conn, error) {
	if err := raw.SetDeadline(time.Now().Add(p.timeout)); err != nil {
		return nil, err
	}
	c := &conn{Conn: raw, first: make([]byte, len(http2Start))}
	if p.tls != nil {
		secure := tls.Server(raw, p.tls)
		if err := secure.HandshakeContext(ctx); err != nil {
			explainPlainText(err)
			return nil, err
		}
		c.Conn, c.state = secure, new(secure.ConnectionState())
	}
	if _, err := io.ReadFull(c.Conn, c.first); err != nil {
		return nil, err
	}
	return c, raw.SetDeadline(time.Time{})
}

// explainPlainText answers a client that has sent an HTTP/1.1 request without TLS.
func explainPlainText(err error) {
	if e, ok := errors.AsType[tls.RecordHeaderError](err); ok && e.Conn != nil {
		if start := string(e.RecordHeader[:]); start == "GET /" || start == "POST " {
			_, _ = io.WriteString(e.Conn, "HTTP/1.0 400 Bad Request\r\n\r\nThis port requires TLS: use https://.\n") // the client may be gone
		}
	}
}

// queue is the listener of one server.
type queue struct {
	addr   net.Addr
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newQueue(addr net.Addr) *queue {
	return &queue{addr: addr, conns: make(chan net.Conn), closed: make(chan struct{})}
}

func (q *queue) Accept() (net.Conn, error) {
	select {
	case c := <-q.conns:
		return c, nil
	case <-q.closed:
		return nil, net.ErrClosed
	}
}

func (q *queue) Close() error {
	q.once.Do(func() { close(q.closed) })
	return nil
}

func (q *queue) Addr() net.Addr { return q.addr }
