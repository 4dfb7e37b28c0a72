package listener

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"syscall"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
)

// deliveryTimeout is how long a reset waits for the data that precedes it.
const deliveryTimeout = 10 * time.Second

// side is the client or the backend of a TCP session. Closing its socket resets it until the session has ended
// normally, so that a transfer that is cut for any reason does not look complete.
type side struct {
	net.Conn
	socket net.Conn // below TLS
	raw    syscall.RawConn
	passed bool   // another process has it now
	unsent []byte // what a relay writes to it first

	// The kernel reports a reset once. If a write receives that error, reads see a normal end.
	writing sync.Mutex
	broken  bool
}

func newSide(c net.Conn) *side {
	s := &side{Conn: c, socket: c}
	if secure, ok := c.(*tls.Conn); ok {
		s.socket = secure.NetConn()
	}
	if r, ok := s.socket.(*replayed); ok {
		s.socket = r.Conn
	}
	s.raw = rawOf(s.socket)
	s.resetOnClose(1)
	return s
}

func (s *side) resetOnClose(on int32) {
	_ = s.raw.Control(func(fd uintptr) {
		_ = syscall.SetsockoptLinger(int(fd), syscall.SOL_SOCKET, syscall.SO_LINGER, &syscall.Linger{Onoff: on})
	})
}

// reset closes the socket without the alert with which TLS marks a normal end.
func (s *side) reset() { _ = s.socket.Close() }

// finish resets the connection, unless it has been sent a whole stream.
func (s *side) finish(whole bool) {
	if !whole {
		s.reset()
	} else if !s.passed {
		s.resetOnClose(0)
	}
}

// wrote takes the result of a write, while writing is held. EPIPE follows a normal end, or an error that a read has reported.
func (s *side) wrote(err error) {
	if errno, ok := errors.AsType[syscall.Errno](err); ok && errno != syscall.EPIPE && errno != syscall.ENOTCONN {
		s.broken = true
	}
}

// blocked reports whether a write is waiting for the peer.
func (s *side) blocked() bool {
	if !s.writing.TryLock() {
		return true
	}
	s.writing.Unlock()
	return false
}

// wasReset reports whether the end that a read has returned was not a normal one.
func (s *side) wasReset() bool {
	if s.connected() { // a write may be waiting for the peer
		return false
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	return s.broken
}

func (s *side) connected() (yes bool) {
	_ = s.raw.Control(func(fd uintptr) {
		_, err := syscall.Getpeername(int(fd))
		yes = err == nil
	})
	return yes
}

// deliver waits until the peer has received what was written, since a reset discards the rest.
func (s *side) deliver(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, deliveryTimeout)
	defer cancel()
	pause, left := retry.Backoff{First: time.Millisecond, Max: 100 * time.Millisecond}, 0
	for s.raw.Control(func(fd uintptr) { left = undelivered(fd) }) == nil && left > 0 && s.connected() {
		if !lifecycle.Sleep(ctx, pause.Next()) {
			return
		}
	}
}
