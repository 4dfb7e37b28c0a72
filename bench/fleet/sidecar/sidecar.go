package sidecar

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"

	"supercluster/internal/base/retry"
)

// Config describes one sidecar.
type Config struct {
	Node *corev3.Node
	// Servers are tried in turn, starting with the one at index First.
	Servers []string
	First   int
	TLS     *tls.Config
	// Token is sent as a bearer token unless it is empty.
	Token string
	// ConnectTimeout includes the TLS handshake.
	ConnectTimeout time.Duration
	// Connecting, if set, is a semaphore that bounds the sidecars that connect at the same time.
	Connecting chan struct{}
	// BackoffBase and BackoffMax are those of retry_back_off in a bootstrap.
	BackoffBase, BackoffMax time.Duration
	// Report returns the nth StreamMetricsMessage of a stream, encoded. If it is nil, no statistics are sent.
	Report func(n int) []byte
	// ReportInterval is stats_flush_interval in a bootstrap. It must be positive.
	ReportInterval time.Duration
	// ReportsLoad opens a stream for load reports. It stays idle, as it does while no policy sets a capacity.
	ReportsLoad bool

	Decoder  *Decoder
	Counters *Counters
	// OnEndpoints is called for each assignment that arrives. It must not modify it or call the Sidecar.
	OnEndpoints func(cluster string, endpoints []Endpoint)
}

// Counters add up what sidecars have seen.
type Counters struct {
	// Loaded counts the sidecars that have completed their first load.
	Loaded atomic.Int64
	// Attempts counts connection attempts, and Ended the streams that the server ended with a status.
	Attempts, Ended atomic.Int64
	// Responses, Resources and Bytes count what has arrived.
	Responses, Resources, Bytes atomic.Int64
	// Repeated counts the resources that a sidecar already had, byte for byte.
	Repeated atomic.Int64
	// Secrets counts the resources of that type.
	Secrets atomic.Int64
	// Reports counts the reports of statistics that were sent.
	Reports atomic.Int64
	// LastError is the reason for the most recent end of a stream or failure to connect.
	LastError atomic.Pointer[error]
}

// Sidecar is one simulated Envoy.
type Sidecar struct {
	cfg    Config
	server atomic.Int32

	mu    sync.Mutex
	state *state
}

// New returns a Sidecar that has no configuration yet.
func New(cfg Config) *Sidecar {
	s := &Sidecar{cfg: cfg}
	s.state = newState(&s.cfg)
	s.server.Store(-1)
	return s
}

// Server returns the index of the server to which the sidecar has a stream, or -1.
func (s *Sidecar) Server() int { return int(s.server.Load()) }

// Names returns the sorted names of the resources of a type that the sidecar has.
func (s *Sidecar) Names(t Type) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state.names(t)
}

// Awaited describes what the sidecar waits for. It is empty if it waits for nothing.
func (s *Sidecar) Awaited() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var parts []string
	for t, sub := range s.state.types {
		if len(sub.awaited) > 0 {
			parts = append(parts, fmt.Sprintf("%s %q", messages[t].ProtoReflect().Descriptor().Name(), slices.Sorted(maps.Keys(sub.awaited))))
		}
	}
	return strings.Join(parts, ", ")
}

// Endpoints returns the endpoints that the sidecar has for a cluster. The caller must not modify them.
func (s *Sidecar) Endpoints(cluster string) []Endpoint {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.state.types[Endpoints].have[cluster]; r != nil {
		return r.endpoints
	}
	return nil
}

// Run keeps the sidecar connected until ctx ends. It returns early only with a response that Envoy would reject.
func (s *Sidecar) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx) // so that connections do not contend for the lock of a shared context
	defer cancel()
	backoff := retry.Backoff{First: s.cfg.BackoffBase, Max: s.cfg.BackoffMax}
	for next := s.cfg.First; ; next++ {
		answered, err := s.stream(ctx, next%len(s.cfg.Servers))
		if errors.Is(err, errInvalid) {
			return fmt.Errorf("sidecar %s: %w", s.cfg.Node.GetId(), err)
		}
		s.cfg.Counters.LastError.Store(&err)
		if answered {
			backoff.Reset()
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(rand.N(backoff.Next())):
		}
	}
}

// stream runs one stream until it ends, and reports whether the server sent a response on it.
func (s *Sidecar) stream(ctx context.Context, server int) (answered bool, err error) {
	s.cfg.Counters.Attempts.Add(1)
	c, err := dial(ctx, &s.cfg, s.cfg.Servers[server])
	if err != nil {
		return false, err
	}
	defer c.close()
	defer context.AfterFunc(ctx, c.close)()
	s.server.Store(int32(server))
	defer s.server.Store(-1)
	s.mu.Lock()
	err = s.state.open(c.request)
	s.mu.Unlock()
	for err == nil {
		var message []byte
		if message, err = c.receive(); err != nil {
			break
		}
		answered = true
		s.mu.Lock()
		err = s.state.receive(message, c.request)
		s.mu.Unlock()
	}
	return answered, err
}
