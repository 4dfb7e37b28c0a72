package listener

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"supercluster/internal/base/rawio"
)

const (
	bufferSize = 64 << 10 // also holds any datagram
	// waitingSize is the buffer that an idle TLS connection holds. A plain one holds none.
	waitingSize = 1 << 10
	minSplice   = 16 << 10
	maxSplice   = 512 << 10
)

type buffer [bufferSize]byte

var (
	buffers = sync.Pool{New: func() any { return new(buffer) }}
	// splices bounds the pipes in use, each of which takes two descriptors.
	splices = budget{limit: 32}

	errWrite = errors.New("cannot write")
)

// relayed is the result for one direction of a connection.
type relayed struct {
	bytes int64
	whole bool // it has ended normally, or paused
}

func (r relayed) then(later relayed) relayed { return relayed{r.bytes + later.bytes, later.whole} }

// relay copies one direction of a connection after the bytes that are still unsent, and passes its end on.
func (c *conn) relay(to, from *side, idle *idleWatch) relayed {
	defer survive(c.port.set.config.Log, c.close)
	r := &copier{to: to, from: from.Conn, rawTo: rawOf(to.Conn), idle: idle, pauses: c.port.handover != nil}
	r.flush = r.writePending
	first := to.unsent
	to.unsent = nil
	var err error
	switch raw := rawOf(from.Conn); {
	case len(first) > 0 && !r.write(first):
		err = errWrite
	case raw != nil:
		err = r.copySocket(raw)
	default:
		err = r.copyTLS()
	}
	switch {
	case errors.Is(err, io.EOF) && !from.wasReset() && c.ctx.Err() == nil:
		to.writing.Lock()
		defer to.writing.Unlock()
		to.wrote(closeWrite(to.Conn))
		return relayed{r.copied, true}
	case c.paused.Load() && (errors.Is(err, os.ErrDeadlineExceeded) || to.unsent != nil):
		return relayed{r.copied, true}
	case errors.Is(err, errWrite): // the other direction delivers what that side has sent, and then ends
		const lastWrites = 30 * time.Second // from may have stopped reading, since nobody reads what it sends
		_ = from.SetWriteDeadline(time.Now().Add(lastWrites))
	default:
		to.deliver(c.ctx)
		c.close()
	}
	return relayed{r.copied, false}
}

func closeWrite(c net.Conn) (err error) {
	if half, ok := c.(interface{ CloseWrite() error }); ok {
		err = half.CloseWrite()
	}
	if secure, ok := c.(*tls.Conn); ok {
		_ = closeWrite(secure.NetConn())
	}
	return err
}

// rawOf returns nil unless c is a bare socket.
func rawOf(c net.Conn) (raw syscall.RawConn) {
	if socket, ok := c.(syscall.Conn); ok {
		raw, _ = socket.SyscallConn()
	}
	return raw
}

// receiver reads from a socket, and borrows a buffer only once there is something to read.
type receiver struct {
	raw    syscall.RawConn
	try    func(fd uintptr) bool
	buffer *buffer
	n      int
	errno  syscall.Errno
}

func newReceiver(raw syscall.RawConn) *receiver {
	r := &receiver{raw: raw}
	r.try = func(fd uintptr) bool {
		if r.buffer == nil {
			r.buffer = buffers.Get().(*buffer)
		}
		if r.n, r.errno = rawio.ReadNow(fd, r.buffer[:]); r.errno == syscall.EAGAIN {
			r.release()
		}
		return r.buffer != nil
	}
	return r
}

// next returns bytes that are valid until the next call. It returns none at the end of a stream.
func (r *receiver) next() ([]byte, error) {
	for {
		switch err := r.raw.Read(r.try); {
		case err != nil:
			return nil, err
		case r.errno == 0:
			return r.buffer[:r.n], nil
		case r.errno != syscall.EINTR:
			return nil, r.errno
		}
	}
}

func (r *receiver) release() {
	if r.buffer != nil {
		buffers.Put(r.buffer)
		r.buffer = nil
	}
}

// copier copies a stream without allocating for each message.
type copier struct {
	to      *side
	from    net.Conn
	rawTo   syscall.RawConn
	idle    *idleWatch
	pauses  bool // so it cannot leave bytes in a pipe
	copied  int64
	pending []byte
	flush   func(fd uintptr) bool
}

func (r *copier) moved(n int) {
	r.copied += int64(n)
	r.idle.touch()
}

func (r *copier) write(b []byte) bool {
	r.to.writing.Lock()
	defer r.to.writing.Unlock()
	if r.rawTo == nil {
		n, err := r.to.Write(b)
		r.to.wrote(err)
		r.moved(n)
		return err == nil
	}
	r.pending = b
	err := r.rawTo.Write(r.flush)
	if r.pauses && errors.Is(err, os.ErrDeadlineExceeded) {
		r.to.unsent = bytes.Clone(r.pending)
	}
	ok := err == nil && len(r.pending) == 0
	r.pending = nil
	return ok
}

func (r *copier) writePending(fd uintptr) bool {
	for len(r.pending) > 0 {
		if n, errno := rawio.WriteNow(fd, r.pending); errno == 0 {
			r.pending = r.pending[n:]
			r.moved(n)
		} else if errno == syscall.EAGAIN {
			return false
		} else if errno != syscall.EINTR {
			r.to.wrote(errno)
			break
		}
	}
	return true
}

func (r *copier) copySocket(raw syscall.RawConn) error {
	source := newReceiver(raw)
	defer source.release()
	for {
		switch b, err := source.next(); {
		case err != nil:
			return err
		case len(b) == 0:
			return io.EOF
		case !r.write(b):
			return errWrite
		case len(b) == bufferSize:
			if err := r.splice(raw); err != nil {
				return err
			}
		}
	}
}

// splice moves a backlog within the kernel. It asks only for bytes that have arrived, so an idle
// connection holds no pipe.
func (r *copier) splice(raw syscall.RawConn) error {
	to, ok := r.to.Conn.(*net.TCPConn)
	if !ok || r.pauses || !splices.take() {
		return nil
	}
	defer splices.give()
	r.to.writing.Lock()
	defer r.to.writing.Unlock()
	backlog := &io.LimitedReader{R: r.from}
	measure := func(fd uintptr) { backlog.N = int64(min(spliceable(fd), maxSplice)) }
	for raw.Control(measure) == nil && backlog.N >= minSplice {
		n, err := to.ReadFrom(backlog)
		r.moved(int(n))
		if err != nil && !r.to.connected() { // the error does not say which side has failed
			r.to.wrote(err)
			return errWrite
		}
		if err != nil || n == 0 {
			return err
		}
	}
	return nil
}

func (r *copier) copyTLS() error {
	small := make([]byte, waitingSize)
	for {
		n, err := r.from.Read(small)
		if n == len(small) && err == nil {
			err = r.copyBuffered(small)
		} else if n > 0 && !r.write(small[:n]) {
			err = errWrite
		}
		if err != nil {
			return err
		}
	}
}

// copyBuffered writes first together with what crypto/tls has already received. An expired deadline keeps
// it from waiting for more.
func (r *copier) copyBuffered(first []byte) (err error) {
	b := buffers.Get().(*buffer)
	defer buffers.Put(b)
	size := copy(b[:], first)
	_ = r.from.SetReadDeadline(time.Unix(1, 0))
	for n := 0; err == nil && size < len(b); size += n {
		n, err = r.from.Read(b[size:])
	}
	_ = r.from.SetReadDeadline(time.Time{})
	if !r.write(b[:size]) {
		return errWrite
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return nil
	}
	return err
}
