// Package limits counts requests and connections for all proxies of a region. Envoy asks any node; nothing is written to the log.
//
// Each key has an owner, chosen by rendezvous hashing among the nodes that are connected. The owner has the key's token bucket. Other
// nodes lease tokens from it and keep a copy of its level, from which the next owner goes on. Connections are counted where their streams end,
// and added up by the owner. Built-in proxies lease tokens too, out of the allowance of the node that they ask.
//
// Invariants, while the nodes agree on who is connected:
//
//	I1 a request is admitted only with tokens that were taken from the owner's bucket
//	I2 all leases of a key together are at most 1 % of its rate
//	I3 a request that one rate refuses uses up no other
//	I4 a node without a majority uses up its leases, then answers Unavailable
//	I5 values of keys, which may be secrets, are kept and sent only as hashes
//
// A Service is safe for concurrent use. Locks are taken in the order Service.mu, table, outbox.
package limits

import (
	"context"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/noop"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/security/fairtable"
	"supercluster/region/noderpc"
	"supercluster/registry"
	"supercluster/registry/access"
)

// Method is the method of the node channel that Service.Handle answers.
const Method = noderpc.Counters

// Nodes are the other nodes of the region.
type Nodes interface {
	// Connected lists those that can be called, and reports whether they and this one are a majority.
	Connected() (others []string, majority bool)
	Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error)
}

// Config configures a Service. All but Meter is required.
type Config struct {
	Node  string
	Nodes Nodes
	// View says which gateways serve other tenants.
	View func() *registry.View
	// Caller returns who makes a call.
	Caller func(context.Context) access.Principal
	Meter  metric.Meter
}

// Service is one node's part of the global limits.
type Service struct {
	cfg Config
	// epoch tells this run of the node from all others; never 0.
	epoch   uint64
	started time.Time
	outbox  outbox
	metrics metrics
	keys    fairtable.Shares // counters in all tables
	rules   fairtable.Shares // tables
	streams fairtable.Shares // connections that are counted here
	// stopping is closed when Run ends.
	stopping chan struct{}

	mu     sync.RWMutex
	tables map[string]*table // by the text of the rule
}

// New creates a Service without starting it.
func New(cfg Config) (*Service, error) {
	if cfg.Meter == nil {
		cfg.Meter = noop.Meter{}
	}
	s := &Service{
		cfg: cfg, epoch: rand.Uint64() | 1, started: time.Now(), tables: map[string]*table{}, stopping: make(chan struct{}),
		keys: fairtable.Shares{PerTenant: maxKeys}, rules: fairtable.Shares{PerTenant: maxRules},
		streams: fairtable.Shares{PerTenant: maxStreams},
		outbox:  outbox{nodes: cfg.Nodes, queues: map[string][]pending{}},
	}
	return s, s.measure(cfg.Meter)
}

// Run keeps the counters until ctx ends. It then ends the streams of connections, which the gRPC server would wait for.
func (s *Service) Run(ctx context.Context) error {
	defer s.outbox.close()
	defer close(s.stopping)
	tick := time.NewTicker(sweepEvery)
	defer tick.Stop()
	for {
		if !lifecycle.Await(ctx, tick.C) {
			s.sweep() // the next owners get the last counts
			return nil
		}
		s.sweep()
	}
}

func (s *Service) now() time.Duration { return time.Since(s.started) }

// mayBeGateway reports whether a caller has a permission other than as a service, which is never a gateway.
func mayBeGateway(p access.Principal, r access.Request) bool {
	d := access.Decide(p, r)
	return d.Allow && (d.Source == nil || !strings.HasPrefix(d.Source.Role, access.ServicePrefix))
}

// authorize lets a proxy count for its own tenant, and for those whose hosts it serves as a gateway.
// Any namespace of the tenant is enough, because the limits of other namespaces apply to its routes too.
func (s *Service) authorize(ctx context.Context, tenant string) error {
	p := s.cfg.Caller(ctx)
	r := access.Request{Verb: access.VerbDiscover, Kind: access.KindXDS, Tenant: tenant, Match: access.MatchAny}
	if !p.Allows(r) {
		for in := range s.cfg.View().GatewaysServing(tenant, p.Name) {
			asGateway := r
			if asGateway.Tenant, asGateway.Namespace = in.Tenant, in.Namespace; mayBeGateway(p, asGateway) {
				r = asGateway
				break
			}
		}
	}
	d := access.Require(ctx, p, r)
	if d.Allow {
		return nil
	}
	return fault.New(fault.Denied, "%q is not allowed to count requests of tenant %q: %s", p.Name, tenant, d.Reason)
}
