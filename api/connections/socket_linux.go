//go:build !race

package connections

import (
	"net"
	"sync"
	"syscall"

	"supercluster/internal/base/rawio"
)

// Sockets never block, so this file uses them without telling the scheduler. An ordinary system call in a mostly idle process
// wakes the runtime's monitor thread, which is a third of the cost of answering a proxy's ping. The race detector needs the
// ordinary calls to see the order of a write and its read.

// smallWrite covers pings, window updates and most responses, and bounds the time for which a write keeps its processor.
const smallWrite = 4 << 10

// directConn makes small writes itself.
type directConn struct {
	*net.TCPConn
	socket syscall.RawConn
	send   func(fd uintptr) bool // trySend, allocated once

	mu     sync.Mutex
	unsent []byte
}

// writeDirectly returns c unchanged unless it is a TCP connection.
func writeDirectly(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	socket, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	d := &directConn{TCPConn: tcp, socket: socket}
	d.send = d.trySend
	return d
}

// Write leaves waiting and the reporting of errors to package net.
func (c *directConn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(p) == 0 || len(p) > smallWrite {
		return c.TCPConn.Write(p)
	}
	c.unsent = p
	_ = c.socket.Write(c.send) // after an error or a timeout, the write below fails too
	sent := len(p) - len(c.unsent)
	if c.unsent = nil; sent == len(p) {
		return sent, nil
	}
	n, err := c.TCPConn.Write(p[sent:])
	return sent + n, err
}

func (c *directConn) trySend(fd uintptr) bool {
	n, _ := rawio.WriteNow(fd, c.unsent)
	c.unsent = c.unsent[max(n, 0):]
	return true
}
