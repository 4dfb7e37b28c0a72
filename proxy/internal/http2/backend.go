package http2

import (
	"errors"
	"io"
	"net"
	"time"

	wire "golang.org/x/net/http2"
)

const (
	// defaultStreams applies to a backend that states no limit, and maxBackendStreams to one that states a higher one.
	defaultStreams    = 1_000
	maxBackendStreams = 16_384
	// A backend that is too slow to send its SETTINGS is assumed to allow the usual minimum.
	settingsGrace  = 3 * time.Second
	assumedStreams = 100
	// probeTimeout is the time without an answer to a probe after which a connection gets no further requests.
	probeTimeout = 3 * time.Second
	// silenceTime is how long a sidecar may send nothing after a request, beyond the round trip, before it must answer a probe.
	silenceTime = 100 * time.Millisecond
	// holdTime is how long a backend that has responded early has to read an upload. Some discard it if the connection closes.
	holdTime = 10 * time.Second
)

// errGoneAway ends the streams that a GOAWAY excludes.
var errGoneAway = errors.Join(io.ErrUnexpectedEOF, ErrUnprocessed)

// Backend is a connection to a backend. It is safe for concurrent use.
type Backend struct {
	conn
	// limit is the number of streams that the backend allows. It is 0 while that is not known.
	limit int
	// tunnels is set if the backend accepts extended CONNECT.
	tunnels bool
	// grpc is set once the backend has responded as a gRPC server.
	grpc bool
	// answered is set once the backend has accepted a request, and leaving once it has sent GOAWAY.
	answered, leaving bool
	// unsettled are the calls that wait for the first SETTINGS.
	unsettled []*Call
	// pending is nil once the limit is known, or the connection has ended.
	pending chan struct{}
	pool    Pool
	// probed is the start of a probe that has not been answered, and doubted is set if another is due once that is answered.
	probed  time.Time
	doubted bool
}

// Pool is told about a connection to a backend.
type Pool interface {
	// HasRoom is called when Reserve may succeed again, or Limit has changed. It must neither block nor use the connection.
	HasRoom()
	// Released is called after the last call of the connection has been closed, or one that got no response.
	Released(idle, unanswered bool)
}

// NewBackend starts a connection, which closes the socket when it ends, or has had no stream for the idle time unless
// that is 0. Until the backend states its limit of streams, it assumes limit, or with 0 allows only one. pool may be nil.
func NewBackend(socket net.Conn, idle time.Duration, limit int, pool Pool) *Backend {
	b := &Backend{limit: limit, pool: pool}
	b.init(socket, b, idle)
	b.shared = true
	if limit == 0 {
		b.pending = make(chan struct{})
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	_, _ = b.flush().Write([]byte(wire.ClientPreface))
	b.writeSettings(
		wire.Setting{ID: wire.SettingEnablePush},
		wire.Setting{ID: wire.SettingInitialWindowSize, Val: freeWindow},
		wire.Setting{ID: wire.SettingMaxHeaderListSize, Val: maxHeaderList},
	)
	b.refill()
	go b.read()
	return b
}

func (b *Backend) read() {
	b.acquireParser(b.socket)
	err := b.readFrames()
	b.releaseParser()
	b.closed(err)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.settle()
}

// Need is what a request requires of a connection besides a free stream.
type Need int

const (
	// Any requires nothing else.
	Any Need = iota
	// Sound excludes a connection that may have stopped working, or whose window is full of uploads. Many backends open
	// that only as they read, so the body of the new request would wait for those of others.
	Sound
	// Own is like Sound, for the client whose requests are on the connection. That client need not wait for a probe.
	Own
	// Idle is like Sound, and excludes a connection with any request.
	Idle
)

func (b *Backend) meets(need Need) bool {
	if need == Any {
		return true
	}
	if !b.asked.IsZero() && time.Since(b.asked) >= silenceTime+b.roundTrip {
		if b.probed.IsZero() {
			b.probe()
		}
		return false
	}
	return b.sendWindow > 0 && (need != Idle || b.users == 0) && (b.probed.IsZero() || need == Own && b.users > 0)
}

// StandIn declares that the streams take the place of HTTP/1.1 connections to a nearby sidecar, and must fail no more often
// than those. The connection then gets no requests while it is silent, and its windows never depend on the budget.
func (b *Backend) StandIn() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.standsIn = true
}

// Reserve returns a stream, which must be closed, or nil if the connection has no room for one.
func (b *Backend) Reserve(need Need) *Call {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.final || b.users >= max(b.limit, 1) || !b.meets(need) {
		return nil
	}
	if int(b.lastID) > maxStreamID-4*maxBackendStreams {
		b.drain()
		return nil
	}
	call := &Call{backend: b}
	call.init(&b.conn, call, freeWindow)
	return call
}

// Limit returns the number of streams that the backend allows. While a working connection does not know it yet, it also
// returns a channel that is closed once that has changed.
func (b *Backend) Limit() (streams int, pending <-chan struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.limit, b.pending
}

// probe finds out whether the backend still reads the connection, after a request that it may have choked on. It must
// acknowledge SETTINGS, whereas gRPC servers punish pings.
func (b *Backend) probe() {
	if b.probed.IsZero() {
		b.probed = time.Now()
		b.touch()
	}
	b.doubted = b.unacknowledged > 0
	if !b.doubted && !b.final {
		b.writeSettings()
	}
}

// Probe keeps new requests from the connection until the backend has shown that it works.
func (b *Backend) Probe() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.probed.IsZero() {
		b.probe()
	}
}

// Vacant reports whether the connection has no requests, and may get some.
func (b *Backend) Vacant() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.users == 0 && !b.final
}

// Held reports whether the backend may still be reading an upload to which it has responded.
func (b *Backend) Held() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.err == nil && time.Now().Before(b.heldUntil)
}

// Draining reports whether the connection takes no further requests.
func (b *Backend) Draining() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.final
}

// Drain closes the connection after the streams that are open or reserved.
func (b *Backend) Drain() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.drain()
}

// drain implements side.
func (b *Backend) drain() {
	b.final = true
	b.settle()
	b.endIfDrained()
}

func (b *Backend) signalRoom() {
	if b.pool != nil {
		b.pool.HasRoom()
	}
}

// settle wakes those who wait for the SETTINGS, also if those will never come.
func (b *Backend) settle() {
	if b.pending != nil {
		close(b.pending)
		b.pending = nil
	}
	for _, call := range b.unsettled {
		call.writable.Broadcast()
	}
	b.unsettled = nil
	b.signalRoom()
}

// unknown implements side.
func (b *Backend) unknown(id uint32, _ *block) error {
	_, err := b.find(id)
	b.useful() // the response to a cancelled request
	return err
}

// control implements side.
func (b *Backend) control(f wire.Frame) {
	switch f := f.(type) {
	case *wire.SettingsFrame:
		if f.IsAck() {
			b.probed = time.Time{}
			if b.doubted {
				b.probe()
			}
			b.signalRoom()
			return
		}
		if n, stated := f.Value(wire.SettingMaxConcurrentStreams); stated {
			b.limit = int(min(n, maxBackendStreams))
		} else if !b.settled {
			b.limit = defaultStreams
		}
		if n, stated := f.Value(wire.SettingEnableConnectProtocol); stated {
			b.tunnels = n == 1
		}
	case *wire.GoAwayFrame:
		b.leaving, b.answered = true, b.answered || f.LastStreamID > 0
		for id, s := range b.streams {
			if id > f.LastStreamID {
				s.close(errGoneAway, true)
			}
		}
		b.drain()
	}
	b.settle()
}

// check implements side.
func (b *Backend) check(now time.Time) {
	probing := !b.probed.IsZero() && !b.final
	b.active = b.active || probing || b.pending != nil || now.Before(b.heldUntil)
	b.endIfDrained()
	if probing && now.Sub(b.probed) >= probeTimeout+b.roundTrip {
		b.drain()
	}
	if b.pending != nil && now.Sub(b.greeted) >= settingsGrace {
		b.limit = assumedStreams
		b.settle()
	}
}
