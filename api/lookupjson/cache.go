// Package lookupjson serves lookups over HTTP from JSON that is encoded once for each change of a service.
//
// A response contains the revision and the ages at the time of the request. The cache therefore holds
// templates, and each request fills in those values.
package lookupjson

import (
	"context"
	"sync"
	"weak"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/plan"
)

const (
	// maxBytes bounds the cache. Entries are evicted at random beyond it.
	maxBytes = 16 << 20
	// entryBytes is the approximate size of an entry without its JSON and its key.
	entryBytes = 512
)

// Build answers an authorized lookup without the cache.
type Build func(ctx context.Context, req *pb.LookupRequest) (*core.Planned, *pb.LookupResponse, error)

// Cache holds the encoded responses of recent lookups. It is safe for concurrent use.
type Cache struct {
	reads *core.Reads
	build Build

	mu      sync.RWMutex
	entries map[question]*entry
	bytes   int
}

// New returns an empty cache.
func New(reads *core.Reads, build Build) *Cache {
	return &Cache{reads: reads, build: build, entries: map[question]*entry{}}
}

// question is everything in a call that selects the content of the response.
type question struct {
	service                 registry.ServiceKey
	port, tag, zone, region string
	allRegions              bool
	// visitor is set for a client that has failed over, from origin if it knows that.
	visitor bool
	origin  string
	// checkOutput is set if the caller may read the output of checks.
	checkOutput bool
}

// inputs is everything in the node's state that the content of a response depends on. The pointers
// are weak, so that an entry keeps no old view in memory.
type inputs struct {
	service     weak.Pointer[registry.ServiceView]
	reach       *plan.Reach
	region      *registry.RegionView
	failover    registry.FailoverVersion
	strict      bool
	incarnation uint64
}

type entry struct {
	inputs
	*template
	bytes int
}

// Lookup authorizes and answers a lookup.
func (c *Cache) Lookup(ctx context.Context, req *pb.LookupRequest) (*Response, error) {
	caller := core.CallFrom(ctx)
	if err := caller.Decide(core.On(access.VerbDiscover, access.KindService, req.GetTenant(), req.GetNamespace(), req.GetService())); err != nil {
		return nil, err
	}
	q := question{
		service: registry.ServiceOf(req.GetTenant(), req.GetNamespace(), req.GetService()),
		port:    req.GetPort(), tag: req.GetTag(), zone: req.GetZone(), region: req.GetRegion(), allRegions: req.GetAllRegions(),
		checkOutput: caller.Principal.Allows(core.InstancesOf(req.GetTenant(), req.GetNamespace(), req.GetService())),
	}
	if caller.Visitor != nil {
		q.visitor, q.origin = true, caller.Visitor.Region
	}
	c.mu.RLock()
	e := c.entries[q]
	c.mu.RUnlock()
	if e == nil {
		return c.encode(ctx, req, q)
	}
	v, header, err := c.reads.View(ctx, req.GetRead())
	if err != nil {
		return nil, err
	}
	service, ok := v.View.Service(q.service)
	if !ok || !e.current(v.View, service, q.region) || !e.reach.SameFor(c.reads.Reach(), q.service) || e.incarnation != header.GetIncarnation() {
		return c.encode(ctx, req, q)
	}
	return e.response(v, header), v.Bounded(req.GetRead(), func(t core.Touched) { t.Service(service) })
}

func (in *inputs) current(v *registry.View, service *registry.ServiceView, region string) bool {
	return in.service.Value() == service && in.region == regionNamed(v, region) && in.strict == v.Strict(service) &&
		in.failover == registry.FailoverVersionOf(v)
}

func regionNamed(v *registry.View, name string) *registry.RegionView {
	if name == "" {
		return nil
	}
	r, _ := v.RegionNamed(name)
	return r
}

// encode answers a lookup and keeps the template of the response.
func (c *Cache) encode(ctx context.Context, req *pb.LookupRequest, q question) (*Response, error) {
	reach := c.reads.Reach() // read first: if it changes meanwhile, the entry is never used
	p, resp, err := c.build(ctx, req)
	if err != nil {
		return nil, err
	}
	t, err := newTemplate(&p.Plan, resp)
	if err != nil {
		return nil, err
	}
	c.put(q, &entry{
		inputs: inputs{
			service: weak.Make(p.Service), reach: reach, region: regionNamed(p.View, q.region),
			failover: registry.FailoverVersionOf(p.View), strict: p.Strict(p.Service), incarnation: p.Header.GetIncarnation(),
		},
		template: t, bytes: entryBytes + len(q.tag) + len(q.origin) + t.size(),
	})
	return t.response(p.Reading, p.Header), nil
}

func (c *Cache) put(q question, e *entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if old := c.entries[q]; old != nil {
		c.bytes -= old.bytes
		delete(c.entries, q)
	}
	if e.bytes > maxBytes {
		return
	}
	for other, old := range c.entries {
		if c.bytes+e.bytes <= maxBytes {
			break
		}
		c.bytes -= old.bytes
		delete(c.entries, other)
	}
	c.entries[q] = e
	c.bytes += e.bytes
}
