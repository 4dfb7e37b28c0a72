package upstream

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"sync/atomic"
	"syscall"

	proxyproto "github.com/pires/go-proxyproto"

	"supercluster/internal/base/rawio"
	"supercluster/proxy/internal/certs"
	"supercluster/proxy/internal/message"
)

// Socket options of Linux.
const (
	tcpUserTimeout = 18
	tcpRTOMax      = 44
	// rtoMaxMillis makes the kernel give up on a vanished host after about 20 s, as in Envoy's bootstrap. With a user timeout,
	// it lets a connection resume after an outage. The next retransmission could otherwise be due after that timeout.
	rtoMaxMillis = 1500
)

// socket is a *net.TCPConn or a *net.UnixConn.
type socket interface {
	net.Conn
	syscall.Conn
	CloseWrite() error
}

// target is where and how to connect.
type target struct {
	network, address string
	fallback         netip.AddrPort // if valid, it is tried when address refuses the connection
	transport        *transport
	options          connOptions
	// session is set for a TCP session.
	session bool
	// mayShare is the result of Set.mayShare.
	mayShare bool
}

func (t *target) equal(o *target) bool {
	return t.network == o.network && t.address == o.address && t.fallback == o.fallback &&
		t.options == o.options && t.mayShare == o.mayShare && t.transport.source == o.transport.source
}

// Exhausted reports whether a connection failed because the proxy has no free file descriptors. That is not the
// endpoint's fault.
func Exhausted(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// dial returns a connection that is not counted anywhere yet. Its errors wrap those of the system.
func (c *Cluster) dial(ctx context.Context, t *target, client *message.Conn) (*Conn, error) {
	if err := t.transport.ready(c.set.secrets); err != nil {
		return nil, err
	}
	d := net.Dialer{KeepAlive: -1, KeepAliveConfig: t.options.keepalive}
	if runtime.GOOS == "linux" && t.network == "tcp" {
		d.Control = t.options.control
	}
	plain, err := d.DialContext(ctx, t.network, t.address)
	if t.fallback.IsValid() && (errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ENETUNREACH)) {
		if other, otherErr := d.DialContext(ctx, t.network, t.fallback.String()); otherErr == nil {
			plain, err = other, nil
		}
	}
	if err != nil {
		return nil, err
	}
	if c.set.isAdmin(plain.RemoteAddr()) {
		_ = plain.Close()
		if c.set.DialAdmin == nil || t.session {
			return nil, errAdmin
		}
		if plain, err = c.set.DialAdmin(); err != nil {
			return nil, err
		}
		d.Control = nil
	}
	conn, err := newConn(plain.(socket))
	if err == nil && t.transport.proxyVersion != 0 {
		_, err = proxyHeader(t.transport.proxyVersion, client, plain).WriteTo(plain)
	}
	if err == nil && t.transport.tls != nil {
		conn.wire.socket = rawio.Direct(plain).(socket)
		conn.Conn, err = t.transport.handshake(ctx, &conn.wire)
	}
	if err != nil {
		_ = plain.Close()
		return nil, err
	}
	if d.Control != nil {
		var abort func()
		if t.options.keepalive == peerKeepalive {
			abort = func() { _ = plain.Close() }
		}
		conn.busy = watchBusy(conn.raw, t.options.userTimeout, abort)
	}
	return conn, nil
}

func (t *transport) handshake(ctx context.Context, below net.Conn) (net.Conn, error) {
	if t.tunnel != nil {
		outer := tls.Client(below, t.tunnel)
		if err := outer.HandshakeContext(ctx); err != nil {
			return nil, err
		}
		below = outer
	}
	secure := tls.Client(below, t.tls)
	return secure, secure.HandshakeContext(ctx)
}

var errAdmin = errors.New("the admin interface of the proxy cannot be an endpoint")

// isAdmin reports whether a connection leads to the admin interface, which would take it for that of a local client.
// peer must come from the connected socket, because other addresses, such as 0.0.0.0, can lead there too.
func (s *Set) isAdmin(peer net.Addr) bool {
	to, ok := peer.(*net.TCPAddr)
	if !ok || to.Port != int(s.Admin.Port()) {
		return false
	}
	addr, admin := to.AddrPort().Addr().Unmap(), s.Admin.Addr().Unmap()
	return addr == admin || admin.IsUnspecified() && addr.IsLoopback()
}

func (t *transport) ready(secrets *certs.Store) error {
	if !secrets.Has(t.secrets...) {
		return fmt.Errorf("the secrets %q are not all loaded", t.secrets)
	}
	return t.refusal
}

func (o *connOptions) control(_, _ string, raw syscall.RawConn) error {
	var optionErr error
	err := raw.Control(func(fd uintptr) {
		if o.userTimeout != 0 {
			optionErr = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpUserTimeout, o.userTimeout)
		}
		_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpRTOMax, rtoMaxMillis) // requires Linux 6.15
	})
	return cmp.Or(err, optionErr)
}

// proxyHeader describes the client's connection. Without its addresses, version 1 describes the new connection
// itself, and version 2 has the command LOCAL.
func proxyHeader(version byte, client *message.Conn, conn net.Conn) *proxyproto.Header {
	var from, to net.Addr
	if client != nil && client.Remote.IsValid() && client.Local.IsValid() {
		from, to = net.TCPAddrFromAddrPort(client.Remote), net.TCPAddrFromAddrPort(client.Local)
	} else if version == 1 {
		from, to = conn.LocalAddr(), conn.RemoteAddr()
	}
	return proxyproto.HeaderProxyFromAddrs(version, from, to)
}

// open makes a connection for traffic. The caller has added it to Cluster.connections, which an error undoes.
func (e *Endpoint) open(ctx context.Context, t *target, client *message.Conn) (*Conn, error) {
	c, cfg := e.cluster, e.cluster.config.Load()
	if cfg.queue.timeout > 0 && c.connections.Load() > cfg.maxConnections {
		c.closeIdle()
	}
	ctx, cancel := context.WithTimeout(ctx, cfg.connectTimeout)
	defer cancel()
	conn, err := c.dial(ctx, t, client)
	e.dialed(err)
	if err != nil {
		c.connections.Add(-1)
		return nil, err
	}
	conn.endpoint = e
	c.stats.AddConnections(1)
	e.reached()
	return conn, nil
}

// Dial opens a connection for a TCP session, outside of the pools. client may be nil. The error is ErrOverflow if
// the cluster is at its limit of open or pending connections.
func (e *Endpoint) Dial(ctx context.Context, client *message.Conn) (*Conn, error) {
	c, cfg := e.cluster, e.cluster.config.Load()
	if !acquire(&c.pending, cfg.maxPending) {
		return nil, c.overflow()
	}
	defer c.pending.Add(-1)
	if cfg.queue.timeout > 0 { // Admit has applied the limit
		c.connections.Add(1)
	} else if !acquire(&c.connections, cfg.maxConnections) {
		return nil, c.overflow()
	}
	evictions := e.sessions.evictions.Load()
	t := *e.pool.Load().target
	t.session = true
	conn, err := e.open(ctx, &t, client)
	if err == nil && !e.sessions.add(conn, evictions) {
		conn.abort()
		return nil, errors.New("the endpoint became unhealthy while connecting")
	}
	return conn, err
}

// DialUDP opens a socket for a UDP session. It counts as a connection. At their limit it calls makeRoom, and
// returns ErrOverflow if that has closed none.
func (e *Endpoint) DialUDP(makeRoom func() bool) (net.Conn, error) {
	c := e.cluster
	if t := e.pool.Load().target; t.network != "tcp" || t.transport.mutual || t.transport.refusal != nil {
		return nil, errors.New("an endpoint in the mesh or at a Unix socket cannot receive UDP")
	}
	e.stall.datagrams.Store(true)
	for !acquire(&c.connections, c.config.Load().maxConnections) {
		if !makeRoom() {
			return nil, c.overflow()
		}
	}
	conn, err := net.Dial("udp", e.address)
	if err != nil {
		c.connections.Add(-1)
		return nil, err
	}
	return &udpConn{UDPConn: conn.(*net.UDPConn), cluster: c}, nil
}

type udpConn struct {
	*net.UDPConn
	cluster *Cluster
	closed  atomic.Bool
}

func (c *udpConn) Close() error {
	if !c.closed.Swap(true) {
		c.cluster.connections.Add(-1)
	}
	return c.UDPConn.Close()
}
