package listener

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"runtime/debug"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/time/rate"

	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
)

const (
	// handshakeTimeout bounds the PROXY header and the TLS handshake together.
	handshakeTimeout = 15 * time.Second
	// lingerTime is how long a socket without a listener stays open, since a rename or a swap takes several steps.
	lingerTime = time.Second
	// removalDrain is how long the connections of a removed listener may last. It is Envoy's default.
	removalDrain = 10 * time.Minute
	// maxSessions bounds the UDP sessions of a proxy, and separately its QUIC connections.
	maxSessions = 32768
)

// budget counts the uses of something that is limited.
type budget struct {
	used  atomic.Int64
	limit int64
}

func (b *budget) take() bool {
	if b.used.Add(1) > b.limit {
		b.give()
		return false
	}
	return true
}

func (b *budget) give() { b.used.Add(-1) }

// connectionLimit leaves a descriptor for a backend for each client, and some for everything else.
func connectionLimit() int64 {
	limit := syscall.Rlimit{Cur: 1024}
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit)
	n := int64(min(limit.Cur, 1<<21))
	return (n - min(n/4, 512)) / 2
}

// acceptAll accepts connections until l is closed. It pauses after errors, such as a lack of descriptors.
func acceptAll(ctx context.Context, l net.Listener, log *slog.Logger, serve func(net.Conn)) {
	pause := retry.Backoff{First: 5 * time.Millisecond, Max: 250 * time.Millisecond}
	warning := rate.Sometimes{Interval: time.Minute}
	for {
		c, err := l.Accept()
		if err == nil {
			pause.Reset()
			serve(c)
			continue
		}
		if errors.Is(err, net.ErrClosed) || !lifecycle.Sleep(ctx, pause.Next()) {
			return
		}
		warning.Do(func() { log.Warn("cannot accept connections", "error", err) })
	}
}

// survive is deferred in every goroutine that works for a client. It calls abort after a panic.
func survive(log *slog.Logger, abort func()) {
	if cause := recover(); cause != nil {
		log.Error("closing a connection after a panic", "panic", cause, "stack", string(debug.Stack()))
		abort()
	}
}
