package wire

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	"supercluster/internal/base/fault"
)

// dial connects to a member and does the handshake. The connection is tracked until it is closed.
func (w *Wire) dial(ctx context.Context, node string, kind Kind) (net.Conn, welcome, error) {
	l := w.link(node)
	if l == nil {
		return nil, welcome{}, fault.New(fault.NotFound, "%q is not another member of region %q", node, w.cfg.Region)
	}
	return w.dialAt(ctx, l.member, node, l.at, kind)
}

// dialAt is dial for any peer. The connection is closed when life ends.
func (w *Wire) dialAt(ctx, life context.Context, node string, at Peer, kind Kind) (net.Conn, welcome, error) {
	address := at.Address
	if f := w.cfg.Faults; f != nil {
		if err := f.Dial(w.cfg.Node, node, kind); err != nil {
			return nil, welcome{}, dialFault(node, address, err)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, w.extend(dialTimeout+handshakeTimeout))
	defer cancel()
	raw, err := w.connect(ctx, node, address)
	if err != nil {
		return nil, welcome{}, dialFault(node, address, err)
	}
	if !w.track(raw) {
		raw.Close()
		return nil, welcome{}, fault.New(fault.Unavailable, "this node is stopping")
	}
	stop := context.AfterFunc(ctx, func() { raw.Close() })
	conn, answer, err := w.handshake(ctx, raw, node, at, kind)
	if err == nil && !stop() {
		err = dialFault(node, address, context.Cause(ctx))
	}
	if err != nil {
		stop()
		w.untrack(raw)
		return nil, answer, err
	}
	_ = raw.SetDeadline(time.Time{})
	forget := context.AfterFunc(life, func() { raw.Close() })
	return &tracked{Conn: conn, release: func() { forget(); w.untrack(raw) }}, answer, nil
}

// Named is a connection of a transport that authenticates nodes itself.
type Named interface {
	// Node returns the name of the node at the other end.
	Node() string
}

func (w *Wire) connect(ctx context.Context, node, address string) (net.Conn, error) {
	if w.cfg.Dial != nil {
		return w.cfg.Dial(ctx, node, address)
	}
	dialer := net.Dialer{Timeout: w.timeout().Extend(dialTimeout, 0.5), KeepAliveConfig: net.KeepAliveConfig{
		Enable: true, Idle: 5 * time.Second, Interval: 2 * time.Second, Count: 3,
	}}
	return dialer.DialContext(ctx, "tcp", address)
}

// handshake does TLS and exchanges the first frames on a new connection.
func (w *Wire) handshake(ctx context.Context, raw net.Conn, node string, at Peer, kind Kind) (net.Conn, welcome, error) {
	conn := raw
	_ = raw.SetDeadline(time.Now().Add(w.extend(handshakeTimeout)))
	if w.cfg.Client != nil {
		cfg := w.cfg.Client.Clone()
		if cfg.ServerName == "" {
			cfg.ServerName, _, _ = net.SplitHostPort(at.Address)
		}
		if w.cfg.Roots != nil {
			cfg.RootCAs = w.cfg.Roots()
		}
		client := tls.Client(raw, cfg)
		if err := client.HandshakeContext(ctx); err != nil {
			return nil, welcome{}, tlsFault(err)
		}
		conn = client
	}
	h := hello{kind: kind, region: w.cfg.Region, regionID: w.regionID(), from: w.cfg.Node, to: node, fromReplica: w.peers.Load().replica, toReplica: at.Replica}
	if _, err := conn.Write(newFrame(frameHello, h.encode())); err != nil {
		return nil, welcome{}, err
	}
	frames := frameReader{r: conn, limit: maxHello}
	t, payload, err := frames.next()
	if err != nil {
		// With TLS 1.3 a refused client certificate shows here.
		return nil, welcome{}, fault.Wrap(fault.Unavailable, err, "node %q did not respond to the handshake", node)
	}
	if t != frameWelcome {
		return nil, welcome{}, fault.New(fault.Invalid, "node %q responded to the handshake with a frame of type %d", node, t)
	}
	answer, err := decodeWelcome(payload)
	if err != nil {
		return nil, answer, err
	}
	if err := w.askHistory(ctx, conn, node, kind, &answer); err != nil {
		return nil, answer, err
	}
	if answer.refusal != "" {
		return nil, answer, fault.New(answer.kind, "node %q rejected the connection: %s", node, answer.refusal)
	}
	if kind != KindProbe {
		if refusal := w.lostDisk(node, answer.regionID); refusal != nil {
			return nil, answer, refusal
		}
	}
	return conn, answer, nil
}

// tracked is a connection that is untracked when it is closed.
type tracked struct {
	net.Conn
	release func()
}

func (t *tracked) Close() error {
	err := t.Conn.Close()
	t.release()
	return err
}
