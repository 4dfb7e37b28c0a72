// Package catalog presents the registry as Consul's catalog, and serves the reads under /v1/catalog/
// and /v1/health/.
//
// A Reader translates one view of the registry. The Catalog follows the views to assign indexes and
// wake blocking queries, and caches encoded responses. It follows nothing until the first request.
//
// Invariants:
//
//	I1 a response with index N has not changed between revision N and the view that it was read from
//	I2 the index of a request never decreases on one node
//	I3 a cached response is only shared by callers who may see exactly the same
//
// All methods are safe for concurrent use.
package catalog

import (
	"context"
	"errors"
	"sync/atomic"

	"go.opentelemetry.io/otel/metric"

	"supercluster/api/consul/wire"
	"supercluster/api/core"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/consulname"
	"supercluster/registry/plan"
)

// Config holds the dependencies of a Catalog.
type Config struct {
	Core     *core.Core
	Views    core.Views
	Follower core.Follower
	// Servers returns the servers of this region. Each is a node of every namespace.
	Servers func() []wire.Server
	// Node is the name of this server.
	Node  string
	Meter metric.Meter
	// InRegion, if set, returns a caller as it acts on the data of a region.
	InRegion func(*access.Principal, *registry.RegionView) *access.Principal
	// Reach returns the state of the other regions, and ReachChanged a channel that is closed when it changes. Both can be nil.
	Reach        func() *plan.Reach
	ReachChanged func() <-chan struct{}
}

// Catalog serves the catalog of all namespaces and regions.
type Catalog struct {
	cfg     Config
	indexes *indexes
	cache   *cache
	servers atomic.Pointer[serverList]
}

// New returns a catalog. It starts nothing.
func New(cfg Config) (*Catalog, error) {
	if cfg.Reach == nil {
		cfg.Reach = func() *plan.Reach { return nil }
	}
	c := &Catalog{cfg: cfg, indexes: newIndexes(cfg.Follower), cache: newCache(cacheBytes)}
	if err := c.measure(cfg.Meter); err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot create the metrics of the Consul catalog")
	}
	return c, nil
}

// Run follows the registry from the first request on. It blocks until ctx ends.
func (c *Catalog) Run(ctx context.Context) error { return c.indexes.run(ctx) }

// WatchService returns a channel that is closed when an instance of a service in this region, its node or a
// check of either changes. Call it before you take the view. The watch is released when ctx ends.
func (c *Catalog) WatchService(ctx context.Context, ns registry.NamespaceKey, name string) (<-chan struct{}, error) {
	return c.watch(ctx, topic{place: local(ns), kind: serviceHealth, name: consulname.Service(name)})
}

func (c *Catalog) watch(ctx context.Context, t topic) (<-chan struct{}, error) {
	if _, err := c.indexes.current(ctx); err != nil {
		return nil, err
	}
	w := c.indexes.watch(t)
	context.AfterFunc(ctx, func() { c.indexes.release(w) })
	return c.indexes.state(t, w).changed, nil
}

func (c *Catalog) measure(meter metric.Meter) error {
	gauge := func(name, unit, description string, value func() int64) error {
		_, err := meter.Int64ObservableGauge(name, metric.WithUnit(unit), metric.WithDescription(description),
			metric.WithInt64Callback(func(_ context.Context, o metric.Int64Observer) error {
				o.Observe(value())
				return nil
			}))
		return err
	}
	_, err := meter.Int64ObservableCounter("supercluster.consul.catalog.encodings",
		metric.WithDescription("Number of catalog and health responses that were encoded instead of served from the cache."),
		metric.WithInt64Callback(func(_ context.Context, o metric.Int64Observer) error {
			o.Observe(c.cache.misses.Load())
			return nil
		}))
	return errors.Join(err,
		gauge("supercluster.consul.catalog.cache.size", "By", "Size of the cached catalog and health responses.", c.cache.size),
		gauge("supercluster.consul.catalog.blocked", "", "Number of blocking queries that wait for a change of the catalog.", c.indexes.waiting))
}
