package listener

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"supercluster/proxy/internal/accesslog"
	"supercluster/proxy/internal/upstream"
)

// A mesh gateway cannot ask its callers to reconnect, because it sees only TLS. It keeps no state for a connection either,
// so it passes both sockets of each to the process that takes over. The bytes that it has yet to write to the client and to the
// backend follow them, each after its length as a 32-bit big-endian number.

// passConnections sends the connections of a port to the next process, and returns when none is left.
func (p *port) passConnections(next *net.UnixConn) {
	p.next = next
	p.startHandover()
	<-p.done
}

// relayUntilHandover is relayBoth, but also returns when the next process has the connection.
func (c *conn) relayUntilHandover(near, far *side, idle *idleWatch) (sent, received relayed) {
	setDeadline := func(t time.Time) { _, _ = near.SetDeadline(t), far.SetDeadline(t) }
	paused := make(chan struct{})
	stop := context.AfterFunc(c.port.handover, func() {
		defer close(paused)
		c.paused.Store(true)
		setDeadline(time.Unix(1, 0))
	})
	sent, received = c.relayBoth(near, far, idle)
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
	laterSent, laterReceived := c.relayBoth(near, far, idle)
	return sent.then(laterSent), received.then(laterReceived)
}

func (p *port) pass(near, far *side) error {
	var unsent []byte
	for _, s := range []*side{near, far} {
		unsent = append(binary.BigEndian.AppendUint32(unsent, uint32(len(s.unsent))), s.unsent...) //nolint:gosec // at most a buffer
	}
	p.passing.Lock()
	defer p.passing.Unlock()
	_ = p.next.SetWriteDeadline(time.Now().Add(takeoverTimeout))
	err := control(near.socket.(syscall.Conn), func(client int) error {
		return control(far.socket.(syscall.Conn), func(backend int) error {
			_, _, err := p.next.WriteMsgUnix([]byte{msgConnection}, syscall.UnixRights(client, backend), nil)
			return err
		})
	})
	if err == nil {
		_, err = p.next.Write(unsent)
	}
	if err != nil { // the next process drops an incomplete message, and this one keeps the remaining connections
		_ = p.next.Close()
	}
	return err
}

// receiveConnections serves the connections that the previous process sends, until that has none left.
func (p *port) receiveConnections(previous *net.UnixConn) {
	_ = previous.SetDeadline(time.Time{})
	for err := error(nil); err == nil; {
		var sides []*side
		err = receiveFiles(previous, msgConnection, func(f *os.File) {
			if c, err := net.FileConn(f); err == nil {
				sides = append(sides, newSide(c))
			}
		})
		var unsent [2][]byte
		for n := 0; n < len(unsent) && err == nil; n++ {
			unsent[n], err = readUnsent(previous)
		}
		if err == nil && len(sides) == len(unsent) {
			sides[0].unsent, sides[1].unsent = unsent[0], unsent[1]
			if p.adopt(sides[0], sides[1]) {
				continue
			}
		}
		for _, s := range sides {
			s.reset()
		}
	}
}

func readUnsent(from io.Reader) ([]byte, error) {
	var size uint32
	if err := binary.Read(from, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	unsent := make([]byte, size)
	_, err := io.ReadFull(from, unsent)
	return unsent, err
}

// adopt reports whether the port has room for a connection of the previous process, and then relays it.
func (p *port) adopt(near, far *side) bool {
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	if p.accepting.Err() != nil || !p.set.reserve(&p.set.connections, p.current.Load()) {
		return false
	}
	c := p.track(near.Conn)
	c.info.OnClose(p.set.connections.give)
	for _, s := range []*side{near, far} {
		c.info.OnClose(upstream.WatchPeer(s.Conn.(*net.TCPConn), c.close))
	}
	go func() {
		defer c.end()
		defer far.Close()
		c.guard(func() { c.join(near, far, 0, &accesslog.Connection{}) })
	}()
	return true
}
