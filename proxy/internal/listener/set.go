package listener

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/accesslog"
	"supercluster/proxy/internal/certs"
	"supercluster/proxy/internal/message"
	"supercluster/proxy/internal/router"
	"supercluster/proxy/internal/stats"
	"supercluster/proxy/internal/upstream"
)

// Config is what the listeners of a proxy share.
type Config struct {
	// ID is the name of the proxy. A process takes over only the sockets of one with the same ID.
	ID       string
	Certs    *certs.Store
	Clusters *upstream.Set
	Routes   *router.Table
	Stats    *stats.Registry
	Logs     *accesslog.Set
	// AllowPaths are the directories in which Unix sockets may be opened.
	AllowPaths []string
	// DataDir is empty if the proxy has no data directory.
	DataDir string
	// CallLog is the file for the calls that a sidecar denies or audits. The default is the standard output.
	CallLog string
	Log     *slog.Logger
}

// Address is where a listener is open: an IP address with a port, or unix:PATH.
type Address struct{ Name, Address string }

// Set is the listeners of a proxy. It must be ended with Shutdown.
type Set struct {
	// latest has the settings of each listener by its name, for ports that the listener has left.
	latest sync.Map

	config            Config
	sockets           *Sockets
	handshake, linger time.Duration
	// UDP sessions also count as connections, and have a lower limit so that they cannot displace all others.
	connections, sessions, quic budget
	recency                     recency
	limitWarning                rate.Sometimes
	tasks                       sync.WaitGroup
	logCall                     func(line []byte)

	mu        sync.Mutex
	closed    bool
	leaving   bool // only the outbound listeners of a sidecar are open
	left      bool // none is
	version   uint64
	listeners map[string]*settings
	ports     map[binding]*port
	draining  map[*port]bool
}

// NewSet returns an empty set.
func NewSet(c Config) *Set {
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	limit := connectionLimit()
	return &Set{
		config: c, sockets: NewSockets(c.ID, c.Log), handshake: handshakeTimeout, linger: lingerTime,
		connections: budget{limit: limit}, sessions: budget{limit: min(limit/2, maxSessions)}, quic: budget{limit: maxSessions},
		limitWarning: rate.Sometimes{Interval: time.Minute}, logCall: c.Logs.Lines(c.CallLog),
		listeners: map[string]*settings{}, ports: map[binding]*port{}, draining: map[*port]bool{},
	}
}

// Sockets returns the source of the set's sockets.
func (s *Set) Sockets() *Sockets { return s.sockets }

// Put opens or changes a listener. After an error the previous version stays, with two exceptions. A
// listener with an unknown field, or with a sidecar's policy that cannot be compiled, is removed, since that may
// protect it. A listener whose access log
// cannot be opened is served with its previous log, or without that one, until RetryLogs succeeds.
func (s *Set) Put(name string, l *pb.BuiltinListener) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil
	}
	return s.put(name, l)
}

func (s *Set) put(name string, l *pb.BuiltinListener) error {
	defer s.reconcile()
	if err := implemented.Check(l); err != nil {
		s.forget(name)
		s.abortPorts(name)
		return err
	}
	next, err := parse(name, l, s.config)
	if err != nil {
		return err
	}
	defer next.hold().release()
	next.counts = s.config.Stats.Listener(name)
	s.openLogs(next)
	if l.GetInbound() != nil {
		if next.inbound, next.handler, err = s.config.Routes.Inbound(l, next.counts, s.logCall); err != nil {
			s.forget(name)
			s.abortPorts(name)
			return err
		}
	} else if next.http() {
		var finished func(*message.Request, *message.Response)
		if next.logs != nil {
			finished = next.logs.Request
		}
		if next.handler, err = s.config.Routes.Handler(l, next.counts, finished); err != nil {
			return err
		}
		next.handler = next.logs.Watch(next.handler)
	}
	old := s.listeners[name]
	next.shareDestinations(old)
	if err := s.openPorts(next); err != nil {
		next.inbound.Release()
		return err
	}
	if old != nil {
		old.inbound.Release() // open connections hold their first settings for longer
		old.release()
	}
	s.version++
	next.version, s.listeners[name] = s.version, next.hold()
	s.latest.Store(name, next)
	return next.logErr
}

// openPorts opens all missing sockets of a listener, or none.
func (s *Set) openPorts(l *settings) error {
	if s.left || s.leaving && !l.outbound() {
		return nil
	}
	opened := map[binding]*socket{}
	var displaced []*port
	for _, at := range l.bindings {
		if p := s.ports[at]; p != nil && p.suits(l) {
			continue
		}
		displaced = append(displaced, s.displace(at)...)
		k, err := s.sockets.open(at)
		if err != nil {
			for _, k := range opened {
				k.release(true)
			}
			s.restore(displaced)
			return err
		}
		opened[at] = k
	}
	for at, k := range opened {
		s.ports[at] = startPort(s, at, k, l)
	}
	return nil
}

// displace closes the sockets of the set that prevent binding an address, as 0.0.0.0 does for 127.0.0.1.
func (s *Set) displace(at binding) (displaced []*port) {
	for _, p := range s.allPorts() {
		if !p.at.overlaps(at) {
			continue
		}
		if !s.draining[p] {
			displaced = append(displaced, p)
			s.retire(p, true)
		}
		if at.network == "udp" { // its connections cannot outlive the socket
			p.abort()
			<-p.done
		}
	}
	return displaced
}

func (s *Set) restore(displaced []*port) {
	for _, p := range displaced {
		l := s.claimant(p)
		if l == nil {
			continue
		}
		if k, err := s.sockets.open(p.at); err == nil {
			s.ports[p.at] = startPort(s, p.at, k, l)
		} else {
			s.config.Log.Error("cannot reopen a listener", "listener", l.name, "error", err)
		}
	}
}

// Remove closes a listener and drains its connections, unless another takes its address within a second.
func (s *Set) Remove(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.forget(name)
		s.reconcile()
	}
}

func (s *Set) forget(name string) {
	if l := s.listeners[name]; l != nil {
		delete(s.listeners, name)
		s.latest.Delete(name)
		if !s.closed { // draining requests still need their consumers
			l.inbound.Release()
		}
		l.release()
	}
}

// abortPorts closes the ports and the connections of a removed listener without a drain.
func (s *Set) abortPorts(name string) {
	for _, p := range s.allPorts() {
		switch {
		case p.current.Load().name != name:
		case s.draining[p]:
			p.abort()
		case s.claimant(p) == nil:
			s.retire(p, true)
			p.abort()
		}
	}
}

func (s *Set) allPorts() []*port {
	return slices.AppendSeq(slices.Collect(maps.Values(s.ports)), maps.Keys(s.draining))
}

// claimant returns the latest listener with the address of a port, or nil.
func (s *Set) claimant(p *port) (latest *settings) {
	for _, l := range s.listeners {
		if slices.Contains(l.bindings, p.at) && p.suits(l) && (latest == nil || l.version > latest.version) {
			latest = l
		}
	}
	return latest
}

// reconcile applies the listeners to the ports and their connections.
func (s *Set) reconcile() {
	for _, p := range s.ports {
		if l := s.claimant(p); l != nil {
			p.cancelExpiry()
			p.configure(l)
		} else if p.expiry == nil {
			s.expire(p)
		}
	}
	for _, p := range s.allPorts() {
		p.review(s.listeners)
	}
}

func (s *Set) expire(p *port) {
	var timer *time.Timer
	timer = time.AfterFunc(s.linger, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if p.expiry == timer {
			s.retire(p, true)
			p.review(s.listeners)
		}
	})
	p.expiry = timer
}

// retire makes a port drain.
func (s *Set) retire(p *port, removed bool) {
	p.cancelExpiry()
	delete(s.ports, p.at)
	s.draining[p] = true
	p.drain(removed)
	s.tasks.Go(func() {
		p.finish(removed)
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.draining, p)
	})
}

// DisableKeepAlive asks the HTTP clients of the open ports to leave, except a sidecar's own application. It keeps accepting new ones.
func (s *Set) DisableKeepAlive() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.ports {
		if p.server != nil && !p.current.Load().outbound() {
			p.server.DisableKeepAlive()
		}
	}
}

// Unstore takes the sockets that the next process has not asked for out of systemd's store, where nobody would serve them.
func (s *Set) Unstore() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.ports {
		if k := p.socket; k.stored && !k.lent.Load() {
			k.stored = false
			s.sockets.systemd.notifier.Forget(storedName(k.at))
		}
	}
}

// Empty reports whether the set has no listener, although it has not been shut down.
func (s *Set) Empty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.closed && len(s.listeners) == 0
}

// Addresses returns the open listeners, sorted by the names that Put received.
func (s *Set) Addresses() (all []Address) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(s.listeners)) {
		if p := s.ports[s.listeners[name].bindings[0]]; p != nil {
			all = append(all, Address{name, p.socket.at.String()})
		}
	}
	return all
}

// Shutdown stops accepting, and waits until the connections have ended. It closes those that remain when
// ctx ends, and returns their number. Later changes have no effect.
func (s *Set) Shutdown(ctx context.Context) int {
	s.mu.Lock()
	s.closed = true
	for _, p := range s.ports {
		s.retire(p, false)
	}
	for name := range s.listeners {
		s.forget(name)
	}
	ports := s.allPorts()
	s.mu.Unlock()
	var cut atomic.Int64
	defer context.AfterFunc(ctx, func() {
		cut.Store(s.connections.used.Load() + s.quic.used.Load())
		for _, p := range ports {
			p.abort()
		}
	})()
	s.tasks.Wait()
	return int(cut.Load())
}

// reserve takes one from a budget for a client of a listener.
func (s *Set) reserve(b *budget, l *settings) bool {
	if b.take() {
		return true
	}
	l.counts.Rejected()
	s.limitWarning.Do(func() {
		s.config.Log.Warn("rejecting clients at the connection limit; check the limit on open files", "listener", l.name, "limit", b.limit)
	})
	return false
}
