// Package rawio reads and writes TCP connections with fewer and cheaper system calls.
// A connection from Direct is safe for concurrent use.
package rawio

import (
	"io"
	"net"
	"os"
	"runtime"
	"sync"
	"syscall"
)

type conn struct {
	*net.TCPConn
	raw     syscall.RawConn
	in, out transfer
}

// transfer has the arguments and results of one direction, so that a call allocates no closure.
type transfer struct {
	sync.Mutex
	step  func(fd uintptr) (done bool)
	data  []byte
	n     int
	errno syscall.Errno
}

// Direct makes a TCP connection use ReadNow and WriteNow. It returns other connections unchanged.
func Direct(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	direct := &conn{TCPConn: tcp, raw: raw}
	direct.in.step, direct.out.step = direct.in.receive, direct.out.send
	return direct
}

func (c *conn) Read(p []byte) (int, error) {
	n, err := c.in.run("read", c.raw.Read, p)
	if n == 0 && err == nil && len(p) > 0 {
		err = io.EOF
	}
	return n, err
}

func (c *conn) Write(p []byte) (int, error) { return c.out.run("write", c.raw.Write, p) }

func (t *transfer) run(name string, poll func(func(uintptr) bool) error, p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	t.Lock()
	defer t.Unlock()
	t.data, t.n = p, 0
	err := poll(t.step)
	if t.data = nil; err == nil && t.errno != 0 {
		err = &net.OpError{Op: name, Net: "tcp", Err: os.NewSyscallError(name, t.errno)}
	}
	return t.n, err
}

func (t *transfer) receive(fd uintptr) bool {
	for t.errno = syscall.EINTR; t.errno == syscall.EINTR; {
		t.n, t.errno = ReadNow(fd, t.data)
	}
	t.n = max(t.n, 0)
	return t.errno != syscall.EAGAIN
}

func (t *transfer) send(fd uintptr) bool {
	for t.errno = 0; t.n < len(t.data) && (t.errno == 0 || t.errno == syscall.EINTR); {
		var n int
		n, t.errno = WriteNow(fd, t.data[t.n:])
		t.n += max(n, 0)
	}
	return t.errno != syscall.EAGAIN
}

// Gather lets the other runnable goroutines prepare their messages before the caller writes its own. Under load,
// the writes then follow each other closely, which costs less CPU time. Without load, it returns at once.
func Gather() { runtime.Gosched() }
