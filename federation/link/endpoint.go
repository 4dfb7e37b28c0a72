package link

import (
	"context"
	"crypto/rand"
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quic-go/quic-go"
	"golang.org/x/time/rate"

	"supercluster/federation/link/protocol"
	"supercluster/internal/base/fault"
)

// Endpoint is one UDP port, which accepts connections from peers and dials them.
type Endpoint struct {
	cfg       Config
	socket    net.PacketConn
	codec     *protocol.Codec
	metrics   *metrics
	admission *admission

	warnTooOld rate.Sometimes

	ready     chan struct{} // closed when transport can dial
	transport *quic.Transport
	sharing   *sharing // nil if the endpoint owns its port

	attached atomic.Pointer[Endpoint]
	tunnels  atomic.Pointer[Tunnels]

	running    context.Context // ends when the endpoint stops: cancels attempts to dial
	endRunning context.CancelFunc

	mu    sync.Mutex
	conns map[*Conn]struct{}
	ended bool
	group sync.WaitGroup // connections that are being accepted, served or dialed
}

// New checks the configuration and takes ownership of the socket. It starts nothing; call Run, or Close if the endpoint is
// not needed after all.
func New(cfg Config, socket net.PacketConn) (*Endpoint, error) {
	e, err := newEndpoint(cfg, socket)
	if err != nil {
		return nil, err
	}
	reset := quic.StatelessResetKey(cfg.ResetKey)
	if cfg.ResetKey == [32]byte{} {
		_, _ = rand.Read(reset[:]) // never fails
	}
	e.transport = &quic.Transport{
		Conn: socket, StatelessResetKey: &reset, VerifySourceAddress: e.admission.needsRetry, ConnContext: withRecipient,
	}
	return e, nil
}

// newEndpoint returns an endpoint without a transport.
func newEndpoint(cfg Config, socket net.PacketConn) (*Endpoint, error) {
	if err := cfg.fill(); err != nil {
		return nil, err
	}
	cd, err := protocol.NewCodec(cfg.Limits.MaxMessage)
	if err != nil {
		return nil, err
	}
	e := &Endpoint{
		cfg: cfg, socket: socket, codec: cd, admission: newAdmission(cfg.Limits),
		ready: make(chan struct{}), conns: map[*Conn]struct{}{}, warnTooOld: rate.Sometimes{Interval: time.Hour},
	}
	e.running, e.endRunning = context.WithCancel(context.Background())
	e.metrics, err = newMetrics(cfg.Meter, e)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot create the link metrics")
	}
	return e, nil
}

// Addr returns the local address of the port.
func (e *Endpoint) Addr() net.Addr { return e.socket.LocalAddr() }

// Conns returns the open connections, accepted and dialed, in no particular order.
func (e *Endpoint) Conns() []*Conn {
	e.mu.Lock()
	defer e.mu.Unlock()
	open := make([]*Conn, 0, len(e.conns))
	for c := range e.conns {
		open = append(open, c)
	}
	return open
}

// Ready returns a channel that is closed when peers can connect and Dial works.
func (e *Endpoint) Ready() <-chan struct{} { return e.ready }

func (e *Endpoint) bounds() protocol.Bounds {
	return protocol.Bounds{Frame: uint32(e.cfg.Limits.MaxFrame), Message: uint32(e.cfg.Limits.MaxMessage)}
}

// settings returns the QUIC configuration. The connection window is the sum of the windows of all streams (I4), from the
// start.
func (e *Endpoint) settings() *quic.Config {
	l := e.cfg.Limits
	window := uint64(l.StreamWindow)
	all := window * uint64(l.MaxStreams)
	return &quic.Config{
		HandshakeIdleTimeout: l.Handshake, MaxIdleTimeout: l.Idle, KeepAlivePeriod: l.KeepAlive,
		InitialStreamReceiveWindow: min(window, 512<<10), MaxStreamReceiveWindow: window,
		InitialConnectionReceiveWindow: all, MaxConnectionReceiveWindow: all,
		MaxIncomingStreams: int64(l.MaxStreams), MaxIncomingUniStreams: -1,
		EnableDatagrams: true,
	}
}

// Run serves the port until ctx ends. It returns after all goroutines of the endpoint have ended, handlers included, and
// closes the socket.
func (e *Endpoint) Run(ctx context.Context) error {
	defer e.codec.Close()
	if e.sharing != nil {
		return e.runAttached(ctx)
	}
	defer e.socket.Close()
	settings := e.settings()
	settings.GetConfigForClient = func(info *quic.ClientInfo) (*quic.Config, error) {
		if err := e.admission.admit(info); err != nil {
			e.metrics.refuse(asFault(err).Kind)
			return nil, err
		}
		return settings, nil
	}
	_ = os.Setenv(disableWarning, "true") // fails only for an invalid name
	listener, err := e.transport.Listen(e.portConfig(), settings)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "cannot use the federation port")
	}
	warnSmallBuffers(e.cfg.Log, e.socket)
	close(e.ready)
	err = e.accept(ctx, listener)
	e.stop()
	listener.Close()
	e.group.Wait()
	return errors.Join(err, ignoreClosed(e.transport.Close()))
}

// Close releases an endpoint on which Run was never called.
func (e *Endpoint) Close() {
	e.stop()
	e.codec.Close()
	if e.sharing == nil {
		e.socket.Close()
	}
}

func ignoreClosed(err error) error {
	if errors.Is(err, net.ErrClosed) || errors.Is(err, quic.ErrTransportClosed) {
		return nil
	}
	return err
}

func (e *Endpoint) accept(ctx context.Context, l *quic.Listener) error {
	for {
		raw, err := l.Accept(ctx)
		switch {
		case ctx.Err() != nil:
			if err == nil {
				_ = raw.CloseWithError(codeDone, "")
			}
			return nil
		case err != nil:
			return fault.Wrap(fault.Internal, err, "the federation port was closed")
		}
		deliver(raw)
	}
}

// begin adds a connection to group; it returns false if the endpoint is stopping.
func (e *Endpoint) begin() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.ended {
		e.group.Add(1)
	}
	return !e.ended
}

// stop closes all connections and refuses new ones.
func (e *Endpoint) stop() {
	e.mu.Lock()
	e.ended = true
	e.mu.Unlock()
	e.endRunning()
	for _, c := range e.Conns() {
		c.Close(fault.New(fault.Unavailable, "the server is stopping"))
	}
}

// serve performs the handshake of an accepted connection and calls Config.Accept or Config.Join.
func (e *Endpoint) serve(ctx context.Context, raw *quic.Conn) {
	leave := e.admission.enter()
	defer leave()
	c := e.newConn(raw, false)
	err := c.serverHandshake(ctx)
	if err != nil {
		c.Close(err)
		e.metrics.refuse(fault.KindOf(err))
		e.logRejection(raw.RemoteAddr(), err)
		e.finish(c)
		return
	}
	e.metrics.connected(inward)
	handler, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(raw.Context(), cancel)
	if c.joining {
		err = e.cfg.Join(handler, c)
	} else {
		err = e.cfg.Accept(handler, c)
	}
	stop()
	cancel()
	c.Close(err)
	switch {
	case err == nil || ctx.Err() != nil:
	case c.joining:
		e.cfg.Log.Warn("rejected a region that is not a peer", "remote", c.peer.Address, "error", err)
	default:
		e.cfg.Log.Info("connection from a peer closed", "peer", c.peer.String(), "error", err)
	}
	e.finish(c)
}

// logRejection logs a failed handshake. A peer that is too old redials until it is upgraded, so that is logged rarely.
func (e *Endpoint) logRejection(remote net.Addr, err error) {
	warn := func() {
		e.cfg.Log.Warn("rejected a connection on the federation port", "remote", remote.String(), "error", err)
	}
	if TooOld(err) {
		e.warnTooOld.Do(warn)
	} else {
		warn()
	}
}

func (e *Endpoint) newConn(raw *quic.Conn, dialed bool) *Conn {
	return &Conn{end: e, raw: raw, dialed: dialed, streams: make(chan *Stream)}
}

// track adds a connection to conns. It refuses one that exceeds a limit, or that comes while the endpoint stops.
func (e *Endpoint) track(c *Conn) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case e.ended:
		return fault.New(fault.Unavailable, "the server is stopping")
	case !c.dialed && e.cfg.Accept == nil:
		return fault.New(fault.Denied, "this server does not accept connections from peers")
	case !c.dialed && e.admission.full(): // admit checks this too, but handshakes run concurrently
		return fault.New(fault.Busy, "%d connections are already open", e.cfg.Limits.MaxConnections)
	}
	if c.joining && !c.dialed {
		if err := e.admitJoin(); err != nil {
			return err
		}
		e.conns[c] = struct{}{}
		return nil
	}
	same := 0
	for other := range e.conns {
		if !other.dialed && !other.joining && other.peer.Region == c.peer.Region {
			same++
		}
	}
	if !c.dialed && same >= e.cfg.Limits.MaxPerRegion {
		return fault.New(fault.Busy, "%d connections from the region are already open", same)
	}
	e.conns[c] = struct{}{}
	return nil
}

// finish waits until a closed connection and its goroutines have ended, and removes it from conns.
func (e *Endpoint) finish(c *Conn) {
	c.wait()
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.conns, c)
}
