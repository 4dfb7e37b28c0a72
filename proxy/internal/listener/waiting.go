package listener

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/proxy/internal/upstream"
)

// maxReadAhead bounds what is read from a client that waits for a backend.
const maxReadAhead = 4 << 10

// awaitRoom blocks the loop that accepts while the port is at max_connections.
func (p *port) awaitRoom() {
	for p.full() {
		if !lifecycle.Await(p.accepting, p.room) {
			return
		}
	}
}

func (p *port) full() bool {
	limit := p.current.Load().maxConnections
	if limit == 0 {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.conns) >= limit
}

// signalRoom makes awaitRoom check again.
func (p *port) signalRoom() {
	lifecycle.Wake(p.room)
}

// earlyData is a client with the bytes that were read from it before it had a backend.
type earlyData struct {
	client net.Conn
	bytes  []byte
	ahead  int // how many of them were read while it waited
}

// admit returns an endpoint with room. While it waits for one, it closes the connection if the client leaves.
func (c *conn) admit(cluster *upstream.Cluster, choice *upstream.Choice, early *earlyData) (*upstream.Endpoint, error) {
	endpoint, waiter, err := cluster.Admit(choice)
	if waiter == nil {
		return endpoint, err
	}
	var watching sync.WaitGroup
	watching.Go(func() {
		defer survive(c.port.set.config.Log, c.close)
		if early.readAhead() {
			c.close()
		}
	})
	endpoint, err = waiter.Wait(c.ctx)
	_ = early.client.SetReadDeadline(c.start)
	watching.Wait()
	_ = early.client.SetReadDeadline(time.Time{})
	return endpoint, err
}

// readAhead reports whether the client has left. One that closes its side after some data has not: the backend
// must receive that data, and may respond.
func (e *earlyData) readAhead() (left bool) {
	for buffer := make([]byte, 512); e.ahead < maxReadAhead; {
		n, err := e.client.Read(buffer)
		e.bytes, e.ahead = append(e.bytes, buffer[:n]...), e.ahead+n
		switch {
		case errors.Is(err, io.EOF):
			return e.ahead == 0
		case err != nil:
			return !errors.Is(err, os.ErrDeadlineExceeded)
		}
	}
	return false
}
