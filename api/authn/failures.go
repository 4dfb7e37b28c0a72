package authn

import (
	"context"
	"hash/maphash"
	"net"
	"net/netip"
	"sync"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"supercluster/internal/base/fault"
	"supercluster/internal/security/sourcelimit"
)

// Reason says why an authentication failed.
type Reason string

// The values of the label `reason`.
const (
	ReasonMissing   Reason = "missing"
	ReasonURL       Reason = "url"
	ReasonMalformed Reason = "malformed"
	ReasonUnknown   Reason = "unknown"
	reasonExpired   Reason = "expired"
	ReasonPassword  Reason = "password"
	reasonJWT       Reason = "jwt"
	ReasonPlaintext Reason = "plaintext"
	ReasonLimited   Reason = "limited"
)

func (r Reason) label() metric.AddOption {
	return metric.WithAttributes(attribute.String("reason", string(r)))
}

// Failures counts failed authentications. A nil Failures counts nothing.
type Failures struct{ counter metric.Int64Counter }

// NewFailures creates the metric. All values that are created from one meter share it.
func NewFailures(meter metric.Meter) (*Failures, error) {
	counter, err := meter.Int64Counter("supercluster.authn.failures", metric.WithDescription(
		"Failed authentications of API callers, by reason: missing, malformed, unknown, expired, jwt, password, plaintext, url, or limited after too many failures."))
	if err != nil {
		return nil, err
	}
	// A counter that first appears at 1 does not increase for Prometheus.
	for _, reason := range []Reason{ReasonMissing, ReasonURL, ReasonMalformed, ReasonUnknown, reasonExpired, reasonJWT, ReasonPassword, ReasonPlaintext, ReasonLimited} {
		counter.Add(context.Background(), 0, reason.label())
	}
	return &Failures{counter}, nil
}

// Count counts one failure.
func (f *Failures) Count(ctx context.Context, reason Reason) {
	if f != nil {
		f.counter.Add(ctx, 1, reason.label())
	}
}

// Limits on the rejected tokens of one source address. Valid tokens are never limited.
const (
	FailuresPerSecond = 10
	FailureBurst      = 500
)

const (
	// sourceBuckets is the number of limits that the sources share.
	sourceBuckets = 256
	// maxCatchUps limits the concurrent waits for recent writes that one source can cause.
	maxCatchUps = 64
)

// failureLimits creates its state on first use, because Tokens has no constructor.
type failureLimits struct {
	once    sync.Once
	limiter *sourcelimit.Limiter[netip.Prefix]
	seed    maphash.Seed
	turns   [sourceBuckets]chan struct{}
}

func (l *failureLimits) get() *sourcelimit.Limiter[netip.Prefix] {
	l.once.Do(l.init)
	return l.limiter
}

func (l *failureLimits) init() {
	l.limiter, l.seed = sourcelimit.New[netip.Prefix](sourceBuckets, FailuresPerSecond, FailureBurst), maphash.MakeSeed()
	for i := range l.turns {
		l.turns[i] = make(chan struct{}, maxCatchUps)
	}
}

// turnsOf returns the semaphore for the catch-ups of a source.
func (l *failureLimits) turnsOf(source netip.Prefix) chan struct{} {
	l.once.Do(l.init)
	return l.turns[maphash.Comparable(l.seed, source)%sourceBuckets]
}

// allow charges one failure to a source, and reports whether the source is within its limit.
func (l *failureLimits) allow(source netip.Prefix) bool { return l.get().Allow(source) }

// exhausted reports whether allow would return false.
func (l *failureLimits) exhausted(source netip.Prefix) bool { return l.get().Exhausted(source) }

// tooManyFailures replaces the error of a failed authentication. It can be retried, because a new
// token from the same address may only be missing on this node.
func tooManyFailures(cause error) error {
	e := fault.New(fault.Busy, "too many failed authentications from this address").WithRetryAfter(time.Second)
	if last, ok := fault.As(cause); ok {
		e.Message, e.Hint = e.Message+": "+last.Message, last.Hint
	}
	return e
}

// addressOf returns the IP address of a client, or the zero address if it has none.
func addressOf(addr net.Addr) netip.Addr {
	tcp, ok := addr.(*net.TCPAddr)
	if !ok {
		return netip.Addr{}
	}
	return tcp.AddrPort().Addr().Unmap()
}

// sourceOf returns the unit by which clients are limited: an IPv4 address or an IPv6 /64 network.
func sourceOf(addr net.Addr) netip.Prefix { return sourcelimit.Source(addressOf(addr)) }
