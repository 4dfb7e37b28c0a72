package link

import (
	"context"
	"encoding/hex"
	"io"
	"time"

	"github.com/quic-go/quic-go"

	"supercluster/federation/link/protocol"
	"supercluster/internal/base/fault"
)

// clientHandshake checks that the dialed server belongs to the region and exchanges hellos on a new stream.
func (c *Conn) clientHandshake(ctx context.Context, region [16]byte) error {
	if err := c.identify(); err != nil {
		return err
	}
	if !c.joining && c.peer.Region != region {
		return fault.New(fault.Denied, "the server at this address is %s, which does not belong to region %s", c.peer.PeerID, hex.EncodeToString(region[:])).
			WithHint("check the addresses of the peer")
	}
	if err := c.end.track(c); err != nil {
		return err
	}
	raw, err := c.raw.OpenStreamSync(ctx)
	if err != nil {
		return asFault(err)
	}
	return c.exchangeHellos(ctx, raw)
}

// serverHandshake exchanges hellos on the first stream that the dialing end opens.
func (c *Conn) serverHandshake(ctx context.Context) error {
	if err := c.identify(); err != nil {
		return err
	}
	if err := c.end.track(c); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, c.end.cfg.Limits.Handshake)
	defer cancel()
	raw, err := c.raw.AcceptStream(ctx)
	if err != nil {
		return asFault(err)
	}
	err = c.exchangeHellos(ctx, raw)
	if c.joining && TooOld(err) {
		c.awaitRequest(ctx)
	}
	return err
}

// awaitRequest waits until a joining peer has begun to send its request. A release that is too old shows the reason for a
// refusal only if it arrives after that. Otherwise it reports that no server has responded.
func (c *Conn) awaitRequest(ctx context.Context) {
	raw, err := c.raw.AcceptStream(ctx)
	if err != nil {
		return
	}
	deadline, _ := ctx.Deadline()
	_ = raw.SetReadDeadline(deadline)
	_, _ = io.ReadFull(raw, make([]byte, 2)) // the class of the stream, and the first byte of a frame
}

// identify reads the peer's identity from its certificate.
func (c *Conn) identify() error {
	state := c.raw.ConnectionState().TLS
	if len(state.PeerCertificates) == 0 {
		return fault.New(fault.Unauthenticated, "the peer has no certificate")
	}
	if c.joining = state.NegotiatedProtocol == joinProtocol; c.joining {
		c.peer = Peer{Address: c.raw.RemoteAddr()}
		return nil
	}
	id, err := c.end.cfg.Identify(state)
	if err != nil {
		return fault.Wrap(fault.Unauthenticated, err, "the peer's certificate does not identify a server of a region")
	}
	if id.Region == c.end.cfg.Self.Region {
		return fault.New(fault.Denied, "%s belongs to this region", id).WithHint("check the addresses of peers")
	}
	c.peer = Peer{PeerID: id, Address: c.raw.RemoteAddr()}
	return nil
}

// exchangeHellos sends a hello and reads the peer's, on the first stream. Each end sends without waiting for the other.
func (c *Conn) exchangeHellos(ctx context.Context, raw *quic.Stream) error {
	_ = raw.SetDeadline(time.Now().Add(c.end.cfg.Limits.Handshake))
	stop := context.AfterFunc(ctx, func() { _ = raw.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	cfg := c.end.cfg
	own := protocol.Hello{
		Versions: cfg.versions, Level: cfg.Level, Region: cfg.Self.Region, Extra: c.dialed && c.extra,
		MaxFrame: uint32(cfg.Limits.MaxFrame), MaxMessage: uint32(cfg.Limits.MaxMessage),
	}
	if _, err := raw.Write(own.Encode()); err != nil {
		return asFault(err)
	}
	peer, err := protocol.ReadHello(raw)
	if err != nil {
		return asFault(err)
	}
	if err := c.negotiate(own, peer); err != nil {
		return err
	}
	raw.CancelRead(0) // the stream carries nothing after the hello
	_ = raw.Close()
	c.datagrams = c.raw.ConnectionState().SupportsDatagrams.Remote
	c.spawn(c.acceptStreams)
	c.spawn(c.receiveDuplicates)
	return nil
}

// negotiate stores what both ends agree on. It locks, because Endpoint.Conns already returns the connection.
func (c *Conn) negotiate(own, peer protocol.Hello) (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.joining {
		c.peer.Region = peer.Region // not authenticated: there is no verified certificate to compare with
	}
	if c.negotiated, err = protocol.Negotiate(own, peer, c.peer.Region); err != nil {
		return err
	}
	c.extra = c.extra || peer.Extra && !c.dialed
	c.peer.Version, c.peer.Level = c.negotiated.Version, c.negotiated.Level
	return nil
}
