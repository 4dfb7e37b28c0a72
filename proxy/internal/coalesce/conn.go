// Package coalesce saves system calls on HTTP/2 connections. Go's HTTP/2 reads and writes each frame
// separately, although the frames of many streams are usually ready at the same time.
//
// A connection is safe for one reader, one writer and any number of calls of Close at a time.
package coalesce

import (
	"bufio"
	"net"
	"runtime"
	"sync"
	"time"
)

const (
	readBytes = 4 << 10
	// maxQueued is the number of unsent bytes at which Write starts to wait.
	maxQueued = 64 << 10
	// maxYields bounds how often sending is postponed because more bytes keep arriving.
	maxYields = 4
	// sendTimeout ends a connection whose peer has stopped reading. Flow control does not count as that.
	sendTimeout  = 5 * time.Minute
	closeTimeout = time.Second
)

var queues = sync.Pool{New: func() any { return new([]byte) }}

type conn struct {
	net.Conn
	reader *bufio.Reader

	mu      sync.Mutex
	changed sync.Cond
	queue   *[]byte // nil if nothing is queued
	sending bool
	err     error
}

// New returns a connection that sends its writes once the other runnable goroutines have had their turn.
// It uses no timer, so a lone write is not delayed. A failure to send closes the connection.
func New(c net.Conn) net.Conn {
	merged := &conn{Conn: c, reader: bufio.NewReaderSize(c, readBytes)}
	merged.changed.L = &merged.mu
	return merged
}

func (c *conn) Read(p []byte) (int, error) { return c.reader.Read(p) }

func (c *conn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.err == nil && c.queue != nil && len(*c.queue) >= maxQueued {
		c.changed.Wait()
	}
	if c.err != nil {
		return 0, c.err
	}
	if c.queue == nil {
		c.queue = queues.Get().(*[]byte)
	}
	*c.queue = append(*c.queue, p...)
	if !c.sending {
		c.sending = true
		go c.send()
	}
	return len(p), nil
}

// send writes until the queue is empty. It closes the connection if that has failed or was closed meanwhile.
func (c *conn) send() {
	c.mu.Lock()
	for c.queue != nil {
		queue := c.take()
		c.mu.Unlock()
		_, err := c.Conn.Write(*queue)
		*queue = (*queue)[:0]
		queues.Put(queue)
		c.mu.Lock()
		if err != nil {
			c.err, c.queue = err, nil
			c.changed.Broadcast()
		}
	}
	ended := c.err != nil
	c.sending = false
	c.changed.Broadcast()
	c.mu.Unlock()
	if ended {
		_ = c.Conn.Close()
	}
}

// take removes the queue once it has stopped growing. It releases the lock in between.
func (c *conn) take() *[]byte {
	for yields, seen := 0, 0; yields < maxYields && seen < len(*c.queue); yields++ {
		seen = len(*c.queue)
		c.mu.Unlock()
		runtime.Gosched()
		c.mu.Lock()
	}
	queue := c.queue
	c.queue = nil
	c.changed.Broadcast()
	if c.err == nil {
		_ = c.SetWriteDeadline(time.Now().Add(sendTimeout))
	}
	return queue
}

// Close waits up to closeTimeout for the queued bytes to be sent.
func (c *conn) Close() error {
	c.mu.Lock()
	if c.err == nil {
		c.err = net.ErrClosed
		_ = c.SetWriteDeadline(time.Now().Add(closeTimeout))
		c.changed.Broadcast()
	}
	for c.sending {
		c.changed.Wait()
	}
	c.mu.Unlock()
	return c.Conn.Close()
}
