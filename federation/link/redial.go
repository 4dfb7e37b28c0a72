package link

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/quic-go/quic-go"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
)

// LinkConfig configures the link to a peer region. Region, Addresses and Handler are required; comments on durations end
// with the default.
type LinkConfig struct {
	Region [16]byte
	// Addresses returns host:port of the peer's servers. It is called before each round of attempts.
	Addresses func() []string
	// Handler uses a connection. When it returns, the connection is closed. ctx ends with the connection.
	Handler func(ctx context.Context, c *Conn) error
	// Extra uses an additional connection, for streams of bulk classes. There are up to three: one to every distant peer,
	// more while the link has a backlog and each of them increases the throughput, and more while a distant peer sends so
	// much that a packet loss would make its messages queue. ctx ends with the connection, or when the connection is not
	// needed any more; Extra then has 3 s to finish what it is sending or receiving. If Extra is nil, there are no
	// additional connections.
	Extra func(ctx context.Context, c *Conn) error

	DialTimeout time.Duration // for one attempt; 5 s: a few round trips to a distant region and a lost packet
	BackoffMin  time.Duration // pause after the first failed round of attempts, doubled after each further one; 250 ms
	BackoffMax  time.Duration // longest such pause; 5 s
	RefusedWait time.Duration // pause after a permanent error, such as a refusal by the peer; 30 s
	Stall       time.Duration // how long a feed may be behind its head without advancing; 15 s
	// PreferredRetry is the pause after an attempt to reach the preferred server; 30 s.
	PreferredRetry time.Duration
	// Silence is how long Progress may not be called before the connection is closed; 0 means any time.
	Silence time.Duration
	// Quiet reports whether requests over the current connection get no response. While it returns true, the link also
	// tries the peer's other servers. If Quiet is nil, the link tries them only after the connection has ended.
	Quiet func() bool
	// Spread is set if the peer's servers are in several regions, so that many can fail together. The link then overlaps its
	// attempts to reach another server, and switches to the preferred one despite a backlog.
	Spread bool
	// Jitter returns random numbers from 0 to 1; nil stands for math/rand. A pause lasts between one half of its nominal
	// length and all of it.
	Jitter func() float64
}

func (c *LinkConfig) fill() error {
	orDefault(&c.DialTimeout, 5*time.Second)
	orDefault(&c.BackoffMin, 250*time.Millisecond)
	orDefault(&c.BackoffMax, 5*time.Second)
	orDefault(&c.RefusedWait, 30*time.Second)
	orDefault(&c.Stall, 15*time.Second)
	orDefault(&c.PreferredRetry, preferredRetry)
	if c.Jitter == nil {
		c.Jitter = rand.Float64
	}
	switch {
	case c.Region == [16]byte{}:
		return fault.Field("region", "the peer has no id")
	case c.Addresses == nil || c.Handler == nil:
		return fault.New(fault.Invalid, "a link requires addresses and a handler")
	case c.BackoffMin <= 0 || c.BackoffMax < c.BackoffMin || c.RefusedWait <= 0 || c.DialTimeout <= 0 || c.Stall <= 0:
		return fault.New(fault.Invalid, "a link timeout is too short")
	}
	return nil
}

// Link maintains the connection to one peer region. It has one main connection at a time and, under load, extra ones.
type Link struct {
	end    *Endpoint
	cfg    LinkConfig
	log    *slog.Logger
	retry  chan struct{} // ends a pause
	redial chan struct{} // ends a pause, or cancels and repeats an attempt

	pace dialPace // only Run uses it

	mu            sync.Mutex
	status        Status
	started       time.Time // when Run began
	warned        string    // the last error that was logged as a warning
	conn          *Conn     // the main connection; nil if there is none
	extras        []*Conn   // extra connections to the same server
	replacement   *Conn     // connection to another server, with which failover replaces conn
	replacementAt string
	watchdog      watchdog
	lastProgress  time.Time // last call of Progress, or begin of the connection
	backlog       bool
	firstAddress  int      // index of the address that is tried first
	tried         []string // the addresses of the last round of attempts

	preferred   string    // address that Prefer named
	preferAfter time.Time // earliest time of the next attempt to reach it
}

// NewLink checks the configuration. It starts nothing; call Run.
func (e *Endpoint) NewLink(cfg LinkConfig) (*Link, error) {
	if err := cfg.fill(); err != nil {
		return nil, err
	}
	if cfg.Region == e.cfg.Self.Region {
		return nil, fault.New(fault.Invalid, "a region cannot link to itself")
	}
	return &Link{
		end: e, cfg: cfg, log: e.cfg.Log, watchdog: watchdog{timeout: cfg.Stall}, retry: make(chan struct{}, 1), redial: make(chan struct{}, 1),
		status: Status{Region: cfg.Region, State: Connecting},
	}, nil
}

// Run maintains the link until ctx ends. It returns after the handler and all other goroutines of the link have ended.
func (l *Link) Run(ctx context.Context) error {
	l.mu.Lock()
	l.started = time.Now()
	l.status.Since = l.started
	l.mu.Unlock()
	backoff := retry.Backoff{First: l.cfg.BackoffMin, Max: l.cfg.BackoffMax}
	for ctx.Err() == nil {
		var err error
		round := time.Now()
		conn, address := l.takeReplacement()
		if conn == nil {
			conn, address, err = l.dialAny(ctx)
		} else {
			l.firstAddress = max(slices.Index(l.cfg.Addresses(), address), 0)
		}
		if err == nil {
			began := time.Now()
			if err = l.use(ctx, conn, address); timedOut(err) {
				l.firstAddress++ // the server stopped responding: try the others first
			}
			if time.Since(began) > l.cfg.BackoffMax {
				backoff.Reset()
			}
			l.pace.disconnected(time.Now())
			round = time.Now()
		}
		if ctx.Err() != nil {
			break
		}
		if l.hasReplacement() || errors.Is(err, errMoved) {
			continue
		}
		pause := backoff.Next()
		if l.failed(err) {
			pause = l.cfg.RefusedWait
		} else if l.pace.skipsPause(round, time.Now()) {
			continue
		}
		timer := time.NewTimer(time.Duration((1 + l.cfg.Jitter()) / 2 * float64(pause)))
		select {
		case <-ctx.Done():
		case <-timer.C:
		case <-l.retry:
		case <-l.redial:
		}
		timer.Stop()
	}
	if conn, _ := l.takeReplacement(); conn != nil {
		conn.Close(fault.New(fault.Unavailable, "the link closed"))
	}
	return nil
}

// Retry ends the pause before the next attempt, if there is one. Call it when something changed that may have made the last
// attempt fail.
func (l *Link) Retry() { lifecycle.Wake(l.retry) }

// Redial dials immediately; call it when the peer has become reachable again. It ends a pause, and cancels and repeats an
// attempt in progress, because QUIC doubles the interval at which it retransmits its first packets. Do not call it
// repeatedly: an attempt takes several round trips.
func (l *Link) Redial() { lifecycle.Wake(l.redial) }

// dialAny tries each address once, beginning with the one that worked last. If all fail, it returns the first permanent
// error, or else the last one, so that a timeout at one server does not hide a refusal by another.
func (l *Link) dialAny(ctx context.Context) (*Conn, string, error) {
	addresses := l.cfg.Addresses()
	if len(addresses) > 0 && len(l.tried) > 0 && !slices.Contains(l.tried, addresses[0]) {
		l.firstAddress = 0 // the peer has moved
	}
	l.tried = addresses
	timeout := l.pace.timeout(time.Now(), l.cfg.DialTimeout)
	var failure error = fault.New(fault.Unavailable, "the peer has no address").WithHint("set the addresses of the peer")
	for i := range addresses {
		at := (l.firstAddress + i) % len(addresses)
		conn, err := l.dial(ctx, addresses[at], addresses, timeout)
		if err == nil {
			l.firstAddress = at
			return conn, addresses[at], nil
		}
		if ctx.Err() != nil || errors.Is(err, errMoved) {
			return nil, "", err
		}
		if i == 0 || !permanent(failure) {
			failure = err
		}
	}
	return nil, "", failure
}

var errMoved = errors.New("the addresses of the peer have changed")

// dial dials one of some addresses. It returns errMoved if Redial is called after they have changed.
func (l *Link) dial(ctx context.Context, address string, of []string, timeout time.Duration) (*Conn, error) {
	for {
		began := time.Now()
		conn, again, err := l.attempt(ctx, address, timeout)
		if err == nil {
			l.pace.handshake = time.Since(began)
		}
		if !again || err == nil {
			return conn, err
		}
		if now := l.cfg.Addresses(); !slices.Equal(now, of) {
			l.firstAddress = max(slices.IndexFunc(now, func(a string) bool { return !slices.Contains(of, a) }), 0)
			return nil, errMoved
		}
	}
}

// attempt dials once. again reports that Redial cancelled the attempt.
func (l *Link) attempt(ctx context.Context, address string, timeout time.Duration) (conn *Conn, again bool, err error) {
	l.mu.Lock()
	l.status.Attempts++
	l.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	redialed := make(chan bool, 1)
	go func() {
		select {
		case <-l.redial:
			cancel()
			redialed <- true
		case <-ctx.Done():
			redialed <- false
		}
	}()
	conn, err = l.end.Dial(ctx, l.cfg.Region, address)
	cancel()
	return conn, <-redialed, err
}

// use runs the handler, the watchdog, the failover and the extra connections until the handler returns or the connection
// ends.
func (l *Link) use(ctx context.Context, c *Conn, address string) error {
	l.connected(c, address)
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(c.raw.Context(), cancel)
	var background sync.WaitGroup
	background.Go(func() { l.watch(ctx, c) })
	if l.cfg.Extra != nil {
		background.Go(func() { l.scaleExtras(ctx, address) })
	}
	background.Go(func() { l.failover(ctx, c, address) })
	err := l.cfg.Handler(ctx, c)
	stop()
	cancel()
	background.Wait()
	if ended := c.Err(); ended != nil { // the handler's error is only a consequence
		err = ended
	}
	c.Close(err)
	l.mu.Lock()
	l.conn = nil
	l.mu.Unlock()
	return err
}

// timedOut reports whether a connection ended by QUIC's idle timeout.
func timedOut(err error) bool {
	var idle *quic.IdleTimeoutError
	return errors.As(err, &idle)
}

// watch closes the connection when applied positions do not advance.
func (l *Link) watch(ctx context.Context, c *Conn) {
	tick := time.NewTicker(max(l.cfg.Stall/16, 10*time.Millisecond))
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			if err := l.checkProgress(time.Now()); err != nil {
				c.Close(err)
				return
			}
		}
	}
}
