package link

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"github.com/quic-go/quic-go"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

// tunnelProtocol is the ALPN protocol of connections whose streams are plain byte streams between two servers.
const tunnelProtocol = "supercluster-tunnel"

const (
	// maxTunnelsPerRegion limits the accepted connections of one region. Each server needs one, and two after a restart.
	maxTunnelsPerRegion = 64
	// tunnelIdle is short, because a connection that has survived an outage retransmits only after a long pause.
	tunnelIdle      = 4 * time.Second
	tunnelKeepAlive = time.Second
)

// Tunnels carries byte streams between servers over the port of an endpoint, with that endpoint's identity. The servers can
// be in the same region. Each pair has its own QUIC connections, so the traffic of links does not delay them.
//
// It is the net.Listener for the streams that other servers open. All methods are safe for concurrent use.
type Tunnels struct {
	end      *Endpoint
	allows   func(region [16]byte) bool
	listen   *tls.Config
	incoming chan *Tunnel
	open     context.Context
	close    context.CancelFunc
	serving  sync.WaitGroup

	mu    sync.Mutex
	conns map[*quic.Conn]tunnelEnd
	slots map[tunnelTarget]*tunnelSlot
}

type tunnelEnd struct {
	PeerID
	accepted bool
}

type tunnelTarget struct {
	region  [16]byte
	address string
}

// tunnelSlot holds the dialed connection to one target. Receiving from turn locks it.
type tunnelSlot struct {
	turn chan struct{}
	conn *quic.Conn
	peer PeerID
}

// OpenTunnels starts to accept tunnels from the trusted regions that allows selects. They must be closed before the endpoint
// stops, and before OpenTunnels is called again.
func (e *Endpoint) OpenTunnels(allows func(region [16]byte) bool) *Tunnels {
	t := &Tunnels{
		end: e, allows: allows, listen: Harden(e.cfg.Server, tunnelProtocol), incoming: make(chan *Tunnel),
		conns: map[*quic.Conn]tunnelEnd{}, slots: map[tunnelTarget]*tunnelSlot{},
	}
	t.open, t.close = context.WithCancel(context.Background())
	e.tunnels.Store(t)
	return t
}

// DropTunnels closes the tunnels of a region that has lost its trust.
func (e *Endpoint) DropTunnels(region [16]byte) {
	if t := e.tunnels.Load(); t != nil {
		t.drop(func(peer PeerID) bool { return peer.Region == region })
	}
}

// Review closes the tunnels of the regions that are no longer allowed.
func (t *Tunnels) Review() {
	t.mu.Lock()
	refused := map[[16]byte]bool{}
	for _, end := range t.conns {
		refused[end.Region] = false
	}
	t.mu.Unlock()
	for region := range refused {
		refused[region] = !t.allows(region)
	}
	t.drop(func(peer PeerID) bool { return refused[peer.Region] })
}

func (t *Tunnels) drop(matches func(PeerID) bool) {
	t.mu.Lock()
	var ending []*quic.Conn
	for conn, end := range t.conns {
		if matches(end.PeerID) {
			ending = append(ending, conn)
		}
	}
	t.mu.Unlock()
	for _, conn := range ending {
		_ = conn.CloseWithError(codeDone, "")
	}
}

// Close ends all tunnels.
func (t *Tunnels) Close() error {
	t.end.tunnels.CompareAndSwap(t, nil)
	t.mu.Lock()
	t.close()
	t.mu.Unlock()
	t.drop(func(PeerID) bool { return true })
	t.serving.Wait()
	return nil
}

// Addr returns the address of the port.
func (t *Tunnels) Addr() net.Addr { return t.end.Addr() }

// Accept returns the next stream that another server has opened. It is a *Tunnel.
func (t *Tunnels) Accept() (net.Conn, error) {
	select {
	case tunnel := <-t.incoming:
		return tunnel, nil
	case <-t.open.Done():
		return nil, net.ErrClosed
	}
}

func (t *Tunnels) accept(conn *quic.Conn) { _, _ = t.adopt(conn, true) } // the dialer is told the error

// adopt identifies the other end of a new connection, and serves the connection until it ends.
func (t *Tunnels) adopt(conn *quic.Conn, accepted bool) (PeerID, error) {
	peer, err := t.end.cfg.Identify(conn.ConnectionState().TLS)
	if err == nil && !t.allows(peer.Region) {
		err = fault.New(fault.Denied, "%s is not in a member region of the group", peer)
	}
	if err == nil {
		err = t.track(conn, tunnelEnd{peer, accepted})
	}
	if err != nil {
		_ = conn.CloseWithError(codeDone, err.Error())
	}
	return peer, err
}

func (t *Tunnels) track(conn *quic.Conn, end tunnelEnd) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	same := 0
	for _, other := range t.conns {
		if other.accepted && other.Region == end.Region {
			same++
		}
	}
	switch {
	case t.open.Err() != nil:
		return fault.New(fault.Unavailable, "the replica is stopping")
	case end.accepted && same >= maxTunnelsPerRegion:
		return fault.New(fault.Busy, "%d tunnels from the region are already open", same)
	}
	t.conns[conn] = end
	t.serving.Go(func() { t.serve(conn, end.PeerID) })
	return nil
}

func (t *Tunnels) serve(conn *quic.Conn, peer PeerID) {
	for {
		stream, err := conn.AcceptStream(context.Background()) // Close ends the connection
		if err != nil {
			break
		}
		select {
		case t.incoming <- &Tunnel{stream: stream, conn: conn, peer: peer}:
		case <-conn.Context().Done():
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.conns, conn)
}

// Dial opens a stream to the server of a region at an address. That server learns of it with the first write.
func (t *Tunnels) Dial(ctx context.Context, region [16]byte, address string) (*Tunnel, error) {
	conn, peer, err := t.connection(ctx, tunnelTarget{region, address})
	if err != nil {
		return nil, dialFault(address, err)
	}
	stream, err := conn.OpenStreamSync(ctx)
	if err != nil {
		return nil, dialFault(address, err)
	}
	return &Tunnel{stream: stream, conn: conn, peer: peer}, nil
}

func (t *Tunnels) connection(ctx context.Context, to tunnelTarget) (_ *quic.Conn, _ PeerID, err error) {
	t.mu.Lock()
	slot := t.slots[to]
	if slot == nil {
		slot = &tunnelSlot{turn: make(chan struct{}, 1)}
		slot.turn <- struct{}{}
		t.slots[to] = slot
	}
	t.mu.Unlock()
	if !lifecycle.Await(ctx, t.end.ready) || !lifecycle.Await(ctx, slot.turn) {
		return nil, PeerID{}, ctx.Err()
	}
	defer func() { slot.turn <- struct{}{} }()
	if slot.conn == nil || slot.conn.Context().Err() != nil {
		if slot.conn, err = t.connect(ctx, to); err == nil {
			slot.peer, err = t.adopt(slot.conn, false)
		}
	}
	return slot.conn, slot.peer, err
}

func (t *Tunnels) connect(ctx context.Context, to tunnelTarget) (conn *quic.Conn, err error) {
	client, err := t.end.cfg.Client(to.region)
	if err != nil {
		return nil, err
	}
	all, err := t.end.resolve(ctx, to.address)
	settings := t.end.settings()
	settings.MaxIdleTimeout, settings.KeepAlivePeriod = tunnelIdle, tunnelKeepAlive
	for i, address := range all {
		attempt, cancel := shareTime(ctx, len(all)-i)
		conn, err = t.end.transport.Dial(attempt, address, Harden(client, tunnelProtocol), settings)
		cancel()
		if err == nil {
			break
		}
	}
	return conn, err
}

// Tunnel is one byte stream to another server. It implements net.Conn.
type Tunnel struct {
	stream *quic.Stream
	conn   *quic.Conn
	peer   PeerID
	// writing keeps Close from running during a Write, which QUIC does not allow.
	writing sync.Mutex
}

// Peer returns the server at the other end, as its certificate names it.
func (t *Tunnel) Peer() PeerID { return t.peer }

// Read implements net.Conn.
func (t *Tunnel) Read(b []byte) (int, error) {
	n, err := t.stream.Read(b)
	return n, tunnelError(err)
}

// Write implements net.Conn.
func (t *Tunnel) Write(b []byte) (int, error) {
	t.writing.Lock()
	defer t.writing.Unlock()
	n, err := t.stream.Write(b)
	return n, tunnelError(err)
}

// Close delivers what has been written, unless it interrupts a Write.
func (t *Tunnel) Close() error {
	t.stream.CancelRead(0)
	if !t.writing.TryLock() {
		t.stream.CancelWrite(0)
		return nil
	}
	defer t.writing.Unlock()
	_ = t.stream.Close() // fails if the stream has been reset
	return nil
}

// tunnelError reports the end of a stream or of its connection as a closed socket does.
func tunnelError(err error) error {
	if err == nil || errors.Is(err, io.EOF) || errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	return fmt.Errorf("%w: %w", net.ErrClosed, err)
}

// LocalAddr implements net.Conn.
func (t *Tunnel) LocalAddr() net.Addr { return t.conn.LocalAddr() }

// RemoteAddr implements net.Conn.
func (t *Tunnel) RemoteAddr() net.Addr { return t.conn.RemoteAddr() }

// SetDeadline implements net.Conn.
func (t *Tunnel) SetDeadline(at time.Time) error { return t.stream.SetDeadline(at) }

// SetReadDeadline implements net.Conn.
func (t *Tunnel) SetReadDeadline(at time.Time) error { return t.stream.SetReadDeadline(at) }

// SetWriteDeadline implements net.Conn.
func (t *Tunnel) SetWriteDeadline(at time.Time) error { return t.stream.SetWriteDeadline(at) }
