package listener

import (
	"context"
	"net"
	"os"
	"syscall"
	"time"

	"supercluster/proxy/internal/accesslog"
	"supercluster/proxy/internal/upstream"
)

// A mesh gateway cannot ask its callers to reconnect, because it sees only TLS. It keeps no state for a connection either,
// so it passes both sockets of each to the process that takes over.

// handoverTurn is how long one direction of a connection waits for the other to pause too.
const handoverTurn = 50 * time.Millisecond

// passConnections sends the connections of a port to the next process, and returns when none is left.
func (p *port) passConnections(next *net.UnixConn) {
	p.next = next
	p.startHandover()
	<-p.done
}

// relayUntilHandover is relayBoth, but also returns when the next process has the connection.
func (c *conn) relayUntilHandover(near, far *side, first []byte, idle *idleWatch) (sent, received relayed) {
	setDeadline := func(t time.Time) { _, _ = near.SetReadDeadline(t), far.SetReadDeadline(t) }
	paused := make(chan struct{})
	stop := context.AfterFunc(c.port.handover, func() {
		defer close(paused)
		c.paused.Store(true)
		setDeadline(time.Unix(1, 0))
	})
	meeting, ended := make(chan struct{}), make(chan struct{}, 2)
	sent, received = inBothDirections(near, far, first, func(to, from *side, first []byte) (r relayed) {
		defer func() { ended <- struct{}{} }()
		for r = c.relay(to, from, first, idle); r.whole && c.paused.Load(); r = r.then(c.relay(to, from, nil, idle)) {
			select {
			case meeting <- struct{}{}:
			case <-meeting:
			case <-ended:
			case <-time.After(handoverTurn): // the other direction may be writing to a peer that waits for this one
				_ = from.SetReadDeadline(time.Now().Add(handoverTurn))
				continue
			}
			break
		}
		return r
	})
	if stop() || !sent.whole || !received.whole {
		return sent, received
	}
	<-paused
	if c.port.pass(near, far) == nil {
		near.passed, far.passed = true, true
		return sent, received
	}
	c.paused.Store(false)
	setDeadline(time.Time{})
	laterSent, laterReceived := c.relayBoth(near, far, nil, idle)
	return sent.then(laterSent), received.then(laterReceived)
}

func (p *port) pass(near, far *side) error {
	_ = p.next.SetWriteDeadline(time.Now().Add(takeoverTimeout))
	return control(near.socket.(syscall.Conn), func(client int) error {
		return control(far.socket.(syscall.Conn), func(backend int) error {
			_, _, err := p.next.WriteMsgUnix([]byte{msgConnection}, syscall.UnixRights(client, backend), nil)
			return err
		})
	})
}

// receiveConnections serves the connections that the previous process sends, until that has none left.
func (p *port) receiveConnections(previous *net.UnixConn) {
	_ = previous.SetDeadline(time.Time{})
	for {
		var sockets []*net.TCPConn
		err := receiveFiles(previous, msgConnection, func(f *os.File) {
			if c, err := net.FileConn(f); err == nil {
				sockets = append(sockets, c.(*net.TCPConn))
			}
		})
		if len(sockets) != 2 || !p.adopt(sockets[0], sockets[1]) {
			for _, s := range sockets {
				_ = s.Close()
			}
		}
		if err != nil {
			return
		}
	}
}

// adopt reports whether the port has room for a connection of the previous process, and then relays it.
func (p *port) adopt(client, backend *net.TCPConn) bool {
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	if p.accepting.Err() != nil || !p.set.reserve(&p.set.connections, p.current.Load()) {
		return false
	}
	c := p.track(client)
	c.info.OnClose(p.set.connections.give)
	c.info.OnClose(upstream.WatchPeer(client))
	c.info.OnClose(upstream.WatchPeer(backend))
	go func() {
		defer c.end()
		defer backend.Close()
		c.guard(func() { c.join(client, backend, nil, 0, &accesslog.Connection{}) })
	}()
	return true
}
