// Package accesslog writes the access logs of the built-in proxy to files and OTLP collectors. It also exports
// the spans of package tracing.
//
// An entry is formatted by its caller and copied into a bounded queue for each destination. If the queue is
// full, the entry is dropped, so a request never waits for a destination. Text from clients cannot leave its
// field. Everything is safe for concurrent use.
package accesslog

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/proxy/internal/upstream"
)

const (
	// maxQueue bounds the bytes that wait for a destination. It is below gRPC's default limit for a message.
	maxQueue = 3 << 20
	// A queue is written after flushInterval, or as soon as it has flushSize bytes.
	flushSize     = 64 << 10
	flushInterval = 200 * time.Millisecond
	// finalFlush bounds the last write.
	finalFlush = 2 * time.Second
)

// destination is a file, or a collector with the name that it knows the proxy by.
type destination struct {
	path, cluster, source string
	spans                 bool // it receives spans instead of log records
}

// output is an open destination. One goroutine uses it.
type output interface {
	write(ctx context.Context, batch []byte) error
	reopen() error
	close()
}

// Set is the open destinations of a proxy.
type Set struct {
	clusters *upstream.Set
	log      *slog.Logger
	writing  context.Context
	abort    func()
	writers  sync.WaitGroup

	mu     sync.Mutex
	queues map[destination]*queue // nil once Run has ended
}

// NewSet returns a set without destinations.
func NewSet(clusters *upstream.Set, log *slog.Logger) *Set {
	s := &Set{clusters: clusters, log: log, queues: map[destination]*queue{}}
	s.writing, s.abort = context.WithCancel(context.Background())
	return s
}

// Run waits until ctx ends, and then flushes and closes every destination.
func (s *Set) Run(ctx context.Context) error {
	<-ctx.Done()
	s.mu.Lock()
	for _, q := range s.queues {
		q.close()
	}
	s.queues = nil
	s.mu.Unlock()
	defer time.AfterFunc(finalFlush, s.abort).Stop()
	done := make(chan struct{})
	go func() {
		s.writers.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-time.After(finalFlush + time.Second): // a write to a file cannot be interrupted
		s.log.Warn("an access log is blocked; its last entries are lost")
	}
	return nil
}

// Reopen opens the files again, after they were rotated.
func (s *Set) Reopen() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, q := range s.queues {
		q.rotated.Store(true)
		lifecycle.Wake(q.wake)
	}
}

func (s *Set) acquire(to destination) (*queue, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.queues == nil {
		return nil, fault.New(fault.Unavailable, "the proxy is stopping")
	}
	q := s.queues[to]
	if q == nil {
		var out output = &file{path: to.path}
		if to.cluster != "" {
			out = &collector{s.clusters, to}
		}
		if err := out.reopen(); err != nil {
			return nil, err
		}
		q = s.start(to, out)
	}
	q.users++
	return q, nil
}

// start adds a queue without users. It requires s.mu.
func (s *Set) start(to destination, out output) *queue {
	q := &queue{to: to, wake: make(chan struct{}, 1)}
	s.queues[to] = q
	s.writers.Go(func() { q.run(s.writing, out, s.log.With("destination", to.path+to.cluster)) })
	return q
}

func (s *Set) release(q *queue) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if q.users--; q.users == 0 {
		delete(s.queues, q.to)
		q.close()
	}
}

// queue holds the encoded entries for a destination.
type queue struct {
	to      destination
	users   int // guarded by Set.mu
	wake    chan struct{}
	rotated atomic.Bool
	dropped atomic.Int64 // since the last warning

	mu      sync.Mutex
	pending []byte
	closed  bool
}

func (q *queue) add(entry []byte) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed || len(q.pending)+len(entry) > maxQueue {
		q.dropped.Add(1)
		return
	}
	if q.pending = append(q.pending, entry...); len(q.pending) >= flushSize {
		lifecycle.Wake(q.wake)
	}
}

func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	lifecycle.Wake(q.wake)
}

func (q *queue) run(ctx context.Context, out output, log *slog.Logger) {
	defer out.close()
	ticks, warning := time.Tick(flushInterval), rate.Sometimes{Interval: time.Minute}
	failed, slow := "cannot write an access log; entries are lost", "an access log is too slow; entries are lost"
	if q.to.spans {
		failed, slow = "cannot export traces; spans are lost", "the collector of traces is too slow; spans are lost"
	}
	var batch []byte
	for closed := false; !closed; {
		select {
		case <-q.wake:
		case <-ticks:
		}
		q.mu.Lock()
		batch, q.pending, closed = q.pending, batch[:0], q.closed
		q.mu.Unlock()
		if q.rotated.Swap(false) {
			if err := out.reopen(); err != nil {
				log.Warn("keeping the previous file of an access log", "error", err)
			}
		}
		if len(batch) == 0 {
			batch = nil // frees the memory of a burst
		} else if err := out.write(ctx, batch); err != nil {
			warning.Do(func() { log.Warn(failed, "error", err) })
		}
		if q.dropped.Load() > 0 {
			warning.Do(func() { log.Warn(slow, "entries", q.dropped.Swap(0)) })
		}
	}
}
