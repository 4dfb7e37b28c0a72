package catalog

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"supercluster/api/consul/endpoint"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/registry"
)

const (
	// soleServerAge is how long a region's only server reads without confirming that it still is.
	soleServerAge = time.Second
	// unreachableAge is the age of a replica from which its region is reported as having no leader.
	unreachableAge = 5 * time.Second
	// unknownAge is reported for a replica that was not confirmed since this server started.
	unknownAge = 365 * 24 * time.Hour
	// A consistent read of another region checks the replica at every replicaPoll, until replicaTimeout.
	replicaPoll    = 20 * time.Millisecond
	replicaTimeout = 5 * time.Second
)

// query is one read of the catalog.
type query struct {
	endpoint string
	// kind and topic select the index.
	kind  topicKind
	topic string
	// service is the native name of the only service in the response, if there is one.
	service string
	options options
	build   buildFunc
}

// buildFunc returns the value of a response.
type buildFunc func(r Reader, req *endpoint.Request, o *options) (any, error)

// serve runs a query, and blocks if the request has an index.
func (c *Catalog) serve(ctx context.Context, req *endpoint.Request, q *query) (endpoint.Response, error) {
	r, err := c.Begin(ctx, req)
	if err != nil {
		return endpoint.Response{}, err
	}
	t, region := topic{place: r.place, kind: q.kind, name: q.topic}, r.region
	if q.kind == nodeCatalog && mayBeNodeID(req.Rest) {
		if _, named := r.Node(req.Rest); !named {
			t.kind, t.name = allCatalog, "" // any node may get that ID
		}
	}
	if req.Index > 0 {
		if err := c.block(ctx, req, q, t, region); err != nil {
			return endpoint.Response{}, err
		}
	}
	// The age is taken first: the view can then be newer than reported, but not older.
	res := c.Describe(region, req)
	if _, err := c.indexes.current(ctx); err != nil {
		return endpoint.Response{}, err
	}
	state := c.indexes.state(t, nil)
	if err := c.checkLost(state.view, t, region); err != nil {
		return endpoint.Response{}, err
	}
	body, err := c.encode(state, req, q)
	if err != nil {
		return endpoint.Response{}, err
	}
	res.Encoded, res.Index = body.body, state.index
	if req.Index <= state.latest {
		// Nothing changed since either index. The client's may be from a server that started later.
		res.Index = max(res.Index, req.Index)
	}
	if body.filtered {
		if res.Header == nil {
			res.Header = http.Header{}
		}
		res.Header.Set("X-Consul-Results-Filtered-By-ACLs", "true")
	}
	return res, nil
}

// Begin admits a request, and waits until this node is as current as it requires. The reader shows everything.
func (c *Catalog) Begin(ctx context.Context, req *endpoint.Request) (Reader, error) {
	if err := Admit(req.Caller, req.Namespace); err != nil {
		return Reader{}, err
	}
	if !req.Stale {
		if err := c.catchUp(ctx, req); err != nil {
			return Reader{}, err
		}
	}
	v, err := c.indexes.current(ctx)
	if err != nil {
		return Reader{}, err
	}
	if _, err := v.Resolve("", req.Namespace.Tenant, req.Namespace.Namespace); err != nil {
		return Reader{}, err
	}
	r, err := c.Read(v, req.Namespace, req.Datacenter)
	if err == nil && req.Consistent && !r.region.IsLocal() {
		err = c.AwaitReplica(ctx, r.region)
	}
	return r, err
}

// catchUp waits until the view has every write that any server has acknowledged. Concurrent reads
// share one round trip to the leader. A region's only server has acknowledged all writes itself.
func (c *Catalog) catchUp(ctx context.Context, req *endpoint.Request) error {
	reads := c.cfg.Core.Reads
	if nodes := c.cfg.Views.View().Nodes(); !req.Consistent && len(nodes) == 1 && nodes[0].GetName() == c.cfg.Node {
		if f := reads.Freshness(); time.Duration(f.AgeNanos) < soleServerAge {
			return c.cfg.Views.Wait(ctx, f.Positions)
		}
	}
	err := reads.CatchUp(ctx)
	if fault.Is(err, fault.Unavailable) && !req.Consistent {
		// As in Consul, a read of another datacenter needs no leader in this one. The response has the age of the replica.
		if r, readErr := c.Read(c.cfg.Views.View(), req.Namespace, req.Datacenter); readErr == nil && !r.region.IsLocal() {
			return nil
		}
	}
	return err
}

// AwaitReplica waits until the replica of another region is confirmed to have every write from before the call.
func (c *Catalog) AwaitReplica(ctx context.Context, region *registry.RegionView) error {
	began := time.Now()
	ticker := time.NewTicker(replicaPoll)
	defer ticker.Stop()
	for {
		waited := time.Since(began)
		if age, known := c.replicaAge(region); known && age <= waited {
			return nil
		}
		if waited > replicaTimeout {
			return endpoint.Errorf(http.StatusInternalServerError,
				"No path to datacenter %q for a consistent read: omit ?consistent and ?max_stale to read this region's replica", region.Name)
		}
		if !lifecycle.Await(ctx, ticker.C) {
			return context.Cause(ctx)
		}
	}
}

func (c *Catalog) replicaAge(region *registry.RegionView) (age time.Duration, known bool) {
	source := c.cfg.Core.Reads.Begin().Source(region.Alias, region.Name, 0, 0)
	return source.GetAge().AsDuration(), source.GetAge() != nil
}

// block waits until the index of a topic exceeds that of the request, its region is lost, or the wait ends.
func (c *Catalog) block(ctx context.Context, req *endpoint.Request, q *query, t topic, region *registry.RegionView) error {
	w := c.indexes.watch(t)
	defer c.indexes.release(w)
	state := c.indexes.state(t, w)
	if state.index > req.Index {
		return nil
	}
	if q.options.filter != "" { // an invalid one fails at once
		if _, err := c.encode(state, req, q); err != nil {
			return err
		}
	}
	timer := time.NewTimer(req.Wait)
	defer timer.Stop()
	for state.index <= req.Index {
		var reachChanged <-chan struct{}
		if !region.IsLocal() && c.cfg.ReachChanged != nil {
			reachChanged = c.cfg.ReachChanged()
		}
		if err := c.checkLost(state.view, t, region); err != nil {
			return err
		}
		var recheck <-chan time.Time
		if c.cfg.Reach().Of(region.ID).Lost { // the topic does not change when another region starts to serve
			recheck = time.After(time.Second)
		}
		select {
		case <-reachChanged:
		case <-recheck:
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-timer.C:
			if req.Stale {
				return nil
			}
			return c.catchUp(ctx, req) // this node may have been cut off in the meantime
		case <-state.changed:
		}
		state = c.indexes.state(t, w)
	}
	return nil
}

// Describe returns a response with the age of the region that is read.
func (c *Catalog) Describe(region *registry.RegionView, req *endpoint.Request) endpoint.Response {
	if region.IsLocal() {
		if !req.Stale {
			return endpoint.Response{}
		}
		return endpoint.Response{Age: time.Duration(c.cfg.Core.Reads.Freshness().AgeNanos)}
	}
	age, known := c.replicaAge(region)
	text := strconv.FormatFloat(age.Seconds(), 'f', -1, 64) + "s"
	if !known {
		age, text = unknownAge, "unknown"
	}
	header := http.Header{"X-Supercluster-Source-Region": {region.Name}, "X-Supercluster-Source-Age": {text}}
	if age >= unreachableAge {
		header.Set("X-Consul-KnownLeader", "false")
	}
	return endpoint.Response{Age: age, Header: header}
}

// encode returns the body for a caller.
func (c *Catalog) encode(state topicState, req *endpoint.Request, q *query) (encoded, error) {
	r, err := c.Read(state.view, req.Namespace, req.Datacenter)
	if err != nil {
		return encoded{}, err
	}
	limited := r.For(req.Caller.Current())
	key := cacheKey{place: r.place, endpoint: q.endpoint, name: req.Rest, options: q.options.key(), sight: limited.viewer.sight(q.service)}
	build := func() (encoded, error) {
		if key.sight != (sight{instances: readable, nodes: readable}) {
			r = limited
		}
		r.routing = routingOf(state.view)
		value, err := q.build(r, req, &q.options)
		if err != nil {
			return encoded{}, err
		}
		body, err := json.Marshal(value)
		if err != nil {
			return encoded{}, fault.Wrap(fault.Internal, err, "cannot encode the response")
		}
		return encoded{body: body, filtered: r.Filtered()}, nil
	}
	return c.cache.get(key, state.version, build)
}
