package wire

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"supercluster/internal/base/fault"
)

// serve does the handshake of an accepted connection, then serves it by its kind.
func (w *Wire) serve(ctx context.Context, accepted *inboundConn) {
	raw := accepted.conn
	conn := raw
	_ = raw.SetDeadline(time.Now().Add(w.extend(handshakeTimeout)))
	if w.cfg.Server != nil {
		conn = tls.Server(raw, w.cfg.Server)
	}
	members := w.peers.Load()
	h, err := w.receiveHello(ctx, conn, members)
	conn, err = w.answerHistory(ctx, conn, h, err)
	l := members.links[h.from]
	if err != nil {
		w.metrics.refused(ctx)
		err = w.inbound.reason(accepted, err)
		if l == nil {
			h.from = "" // else a stranger could fill the log with invented names
		}
		if ctx.Err() == nil && w.refusals.shouldLog(raw.RemoteAddr(), h.from, err, time.Now()) {
			w.log.Warn("rejected a connection on the Raft port", "remote", raw.RemoteAddr().String(), "error", err)
		}
		return
	}
	if h.kind == KindGuest {
		w.serveGuest(ctx, conn, h.from)
	}
	if h.kind == KindGuest || h.kind == KindProbe {
		return
	}
	defer context.AfterFunc(l.member, func() { raw.Close() })()
	w.inbound.identify(accepted, h.from, h.kind)
	_ = raw.SetDeadline(time.Time{})
	switch h.kind {
	case KindRaft:
		err = w.serveRaft(conn)
	case KindSnapshot:
		err = w.serveSnapshot(conn)
	case KindNode:
		err = w.serveNode(ctx, conn, l)
	}
	if err != nil && ctx.Err() == nil && !gone(err) {
		w.log.Warn("connection from a node closed", "from", h.from, "kind", h.kind.String(), "error", err)
	}
}

// receiveHello does the TLS handshake, reads the first frame and answers it. An error means that the connection is refused.
func (w *Wire) receiveHello(ctx context.Context, conn net.Conn, members *peers) (hello, error) {
	if t, ok := conn.(*tls.Conn); ok {
		if err := t.Handshake(); err != nil {
			return hello{}, tlsFault(err)
		}
	}
	frames := frameReader{r: conn, limit: maxHello}
	t, payload, err := frames.next()
	if err != nil {
		return hello{}, err
	}
	if t != frameHello {
		return hello{}, fault.New(fault.Invalid, "the first frame has unexpected type %d", t)
	}
	h, err := decodeHello(payload)
	if err != nil {
		return hello{}, err
	}
	answer := welcome{region: w.cfg.Region, offersHistory: w.offersHistory(h)}
	refusal := w.checkHello(h, members)
	l, lasting := members.links[h.from], h.kind != KindProbe && h.kind != KindGuest
	if named, ok := conn.(Named); ok && named.Node() != h.from {
		refusal = fault.New(fault.Denied, "node %q claims to be node %q", named.Node(), h.from)
	}
	if refusal == nil && h.kind != KindGuest && !members.noFounder(h) {
		refusal = verifyNode(conn, h.from, l.at.Address)
	}
	if refusal == nil && lasting {
		refusal = w.lostDisk(h.from, h.regionID)
	}
	if refusal == nil && lasting && !w.awaitJoin(ctx) {
		refusal = fault.New(fault.Unavailable, "node %q has an empty data directory and is waiting for another member to confirm that it can start", w.cfg.Node)
	}
	if refusal != nil {
		answer.refusal, answer.kind = refusal.Text(), refusal.Kind
	} else if members.noFounder(h) {
		answer.probe.Known = true
	} else if probe := w.probes.Load(); probe != nil && h.kind == KindProbe {
		answer.probe = (*probe)(ctx, h.from)
	}
	answer.regionID = w.regionID()
	if _, err := conn.Write(newFrame(frameWelcome, answer.encode())); err != nil {
		return h, err
	}
	if refusal != nil {
		return h, refusal
	}
	return h, nil
}

// noFounder reports whether a probe is of a node that is no founder, or no longer one, in a region whose members have changed. It is told
// that the region exists: otherwise removed nodes with emptied folders would found it a second time.
func (p *peers) noFounder(h hello) bool {
	l := p.links[h.from]
	return h.kind == KindProbe && p.changed && (l == nil || l.at.Replica != 0)
}

// checkHello refuses a first frame from another region, for another node, from no member or of an unknown kind.
func (w *Wire) checkHello(h hello, members *peers) *fault.Error {
	own := w.regionID()
	l := members.links[h.from]
	switch {
	case h.region != w.cfg.Region:
		return fault.New(fault.Denied, "this is region %q, not %q", w.cfg.Region, h.region)
	case own != [16]byte{} && h.regionID != [16]byte{} && own != h.regionID:
		return fault.New(fault.Denied, "node %q belongs to a different region named %q: the region ids differ", h.from, h.region)
	case h.kind == KindGuest && w.guests != nil, members.noFounder(h):
		return nil
	case h.to != w.cfg.Node:
		return fault.New(fault.Denied, "this is node %q, not %q: check the addresses in members", w.cfg.Node, h.to)
	case l == nil:
		return fault.New(fault.Denied, "%q is not another member of region %q", h.from, w.cfg.Region)
	case h.kind < KindRaft || h.kind > KindProbe:
		return fault.New(fault.Unsupported, "connection kind %d is not supported by this version", h.kind)
	case h.kind != KindProbe && h.fromReplica != l.at.Replica:
		return fault.New(fault.Denied, "node %q has a different member named %q: one has replaced the other", w.cfg.Node, h.from)
	case h.kind != KindProbe && h.toReplica != members.replica:
		return fault.New(fault.Denied, "this is a different node named %q: one has replaced the other", w.cfg.Node)
	default:
		return nil
	}
}

// deadlines reads frames with a time limit for each: idle until its header comes, which wait begins, and readTimeout for the rest.
func deadlines(conn net.Conn, limit uint32, idle time.Duration) (*frameReader, func()) {
	wait := func() { _ = conn.SetReadDeadline(time.Now().Add(idle)) }
	return &frameReader{
		r: newBuffered(conn), limit: limit,
		begun: func() { _ = conn.SetReadDeadline(time.Now().Add(readTimeout)) },
	}, wait
}

func (w *Wire) serveRaft(conn net.Conn) error {
	frames, wait := deadlines(conn, maxBatch, idleTimeout)
	for {
		wait()
		t, payload, err := frames.next()
		if err != nil {
			return err
		}
		if t != frameBatch {
			return fault.New(fault.Invalid, "unexpected frame of type %d on a Raft connection", t)
		}
		var batch pb.MessageBatch
		if err := batch.Unmarshal(payload); err != nil {
			return fault.Wrap(fault.Corrupt, err, "malformed batch of Raft messages")
		}
		if r := w.receiver.Load(); r != nil { // nil before the replica runs: Raft messages may be lost
			r.takeBatch(batch)
		}
	}
}

func (w *Wire) serveSnapshot(conn net.Conn) error {
	frames, wait := deadlines(conn, maxChunk, idleTimeout)
	for {
		wait()
		t, payload, err := frames.next()
		if err != nil {
			return err
		}
		switch t {
		case frameEnd:
			_ = conn.SetWriteDeadline(time.Now().Add(writeTimeout))
			_, err := conn.Write(newFrame(frameEnd, nil))
			return err
		case frameChunk:
			var chunk pb.Chunk
			if err := chunk.Unmarshal(payload); err != nil {
				return fault.Wrap(fault.Corrupt, err, "malformed snapshot chunk")
			}
			r := w.receiver.Load()
			if r == nil || !r.takeChunk(chunk) {
				return fault.New(fault.Unavailable, "the snapshot chunk was rejected")
			}
		default:
			return fault.New(fault.Invalid, "unexpected frame of type %d on a snapshot connection", t)
		}
	}
}

// gone reports whether an error only means that the other side closed the connection or is silent.
func gone(err error) bool {
	var timeout net.Error
	return errors.Is(err, net.ErrClosed) || isReset(err) || errors.As(err, &timeout) && timeout.Timeout()
}
