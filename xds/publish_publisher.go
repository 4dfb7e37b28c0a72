package xds

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/plan"
	"supercluster/registry/workload"
	"supercluster/secrets/envelope"
	"supercluster/xds/ir"
	"supercluster/xds/proxyless"
	"supercluster/xds/pushtrace"
	"supercluster/xds/resources"
)

// publisher builds resources from registry views and publishes them. It builds only for tenants and kinds of clients
// that have connected at least once, and each resource once for all of them.
type publisher struct {
	cache        *cache
	region, node string
	log          *slog.Logger
	stats        *stats
	rejectionLog *rejectionLog
	domains      []string
	secrets      *envelope.Key // nil: this server cannot decrypt certificates
	dialect      resources.Dialect
	joinDelay    time.Duration // see Limits.Join

	latest atomic.Pointer[registry.View] // view, for streams

	mu          sync.Mutex
	view        *registry.View // nil before the first
	viewChanged chan struct{}  // closed when view changes
	reach       *plan.Reach
	trust       *workload.Trust    // nil unless its clients have a workload identity
	push        *pushtrace.Push    // set while a view with traced writes is applied
	logged      resources.Features // those that the log has reported as missing
	deferred    deferredServices
	tenants     map[string]*tenantState
	gateways    map[registry.GatewayKey]*gateway // those that have clients
	newTenant   chan struct{}                    // has a token after one was added

	staleOutbound chan struct{} // has a token after an outbound table became stale

	meshGateways map[*meshGateway]struct{} // only the publisher of the stable versions has them
}

// tenantState is the state of a tenant that has or had clients.
type tenantState struct {
	mesh  *ir.Mesh
	kinds [clientKinds]*kindState
}

// kindState is the publisher's state of one tenant for one kind of client.
type kindState struct {
	kind      clientKind
	tenant    *tenantResources
	clusters  map[string]bool // clusters that passed validation
	groups    map[groupKey]*group
	listeners map[string]*addressGroup
	replanned bool // queued services were planned since observe last visited the listeners
	sidecars  sidecars
	outbound  *outboundState
	proxyless map[registry.ServiceKey]*proxylessService
	targets   map[string]*callTarget // by resources.GRPCTargetName
}

// groupKey identifies an audience apart from its listeners.
type groupKey struct {
	role      ir.Role
	namespace string
}

// group is the clients with one role and namespace. They share everything but listeners.
type group struct {
	key       groupKey
	wildcards [resources.Types]*wildcardSet
	hosts     *resources.HostWriter // nil for gRPC clients
	directory *directory            // nil until a sidecar of the group can load on demand
	refs      int
}

// addressGroup is the clients of a group that listen on the same address.
type addressGroup struct {
	set     *wildcardSet
	refs    int
	first   *client // the others listen alike
	proxied bool    // see sendsProxyProtocol
	// secondPass is set for the internal copy of the listeners of a namespace's sidecars.
	secondPass bool
}

func newPublisher(c *cache, region string, log *slog.Logger, st *stats) *publisher {
	return &publisher{cache: c, region: region, log: log, stats: st, rejectionLog: newRejectionLog(log), deferred: newDeferredServices(), viewChanged: make(chan struct{}), tenants: map[string]*tenantState{}, gateways: map[registry.GatewayKey]*gateway{}, newTenant: make(chan struct{}, 1), staleOutbound: make(chan struct{}, 1)}
}

// ready reports whether there is a view to publish.
func (p *publisher) ready() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.view != nil
}

// apply publishes the changes from the last view to this one.
func (p *publisher) apply(v *registry.View, c registry.Changes) { p.applyTraced(v, c, nil) }

// applyTraced is apply for a view whose delivery is reported to push, unless that is nil.
func (p *publisher) applyTraced(v *registry.View, c registry.Changes, push *pushtrace.Push) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.view != nil {
		c = p.deferChanges(p.view, v, withStandIns(p.view, v, c))
	}
	p.view = v
	p.latest.Store(v)
	p.push = push
	p.step(c)
	p.push = nil
	close(p.viewChanged)
	p.viewChanged = make(chan struct{})
}

// await waits until everything up to a position is published. It returns false if ctx ends before.
func (p *publisher) await(ctx context.Context, at record.Positions) bool {
	for {
		p.mu.Lock()
		done, viewChanged := p.view != nil && p.view.At().Covers(at), p.viewChanged
		p.mu.Unlock()
		if done {
			return true
		}
		if !lifecycle.Await(ctx, viewChanged) {
			return false
		}
	}
}

// applyReach publishes what a new order of the regions changes. If a region becomes unreachable, all of its services
// change: they are planned in parts, and other changes wait for one part at most.
func (p *publisher) applyReach(r *plan.Reach) {
	p.setReach(r)
	p.publishQueued()
}

// setReach sets the order of the regions and queues the services that it affects.
func (p *publisher) setReach(r *plan.Reach) {
	p.mu.Lock()
	defer p.mu.Unlock()
	before := p.reach
	p.reach = r
	if p.view == nil {
		return
	}
	p.step(registry.Changes{})
	if regionReturned(p.view, before, r) {
		p.queue(p.deferred.take())
	}
}

// queue queues services to be planned again in parts.
func (p *publisher) queue(keys []registry.ServiceKey) {
	for _, t := range p.tenants {
		t.mesh.Queue(keys)
	}
}

// publishQueued plans and publishes the queued services.
func (p *publisher) publishQueued() {
	for p.publishPart() {
	}
}

// Queued services are planned for up to planSlice at a time, which bounds the wait of other changes, in units of
// planUnit services. The lock is released in between.
const (
	planSlice = 5 * time.Millisecond
	planUnit  = 16
)

// publishPart publishes some of the queued services. It returns whether there are more.
func (p *publisher) publishPart() (more bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	added := time.Now()
	for _, name := range sortedKeys(p.tenants) {
		t := p.tenants[name]
		var parts [clientKinds]batch
		var planned []ir.Diff
		for t.mesh.HasQueued() && time.Since(added) < planSlice {
			d := t.mesh.PlanQueued(p.view, planUnit)
			p.stats.planned.Add(uint64(d.Planned))
			for n, ks := range t.kinds {
				if ks != nil {
					parts[n].add(p.changes(t.mesh, ks, d))
					ks.replanned = true
				}
			}
			planned = append(planned, d)
		}
		for n, ks := range t.kinds {
			if ks != nil {
				p.stepOutbound(&parts[n], t.mesh, ks, registry.Changes{}, planned)
				p.stats.changed.Add(uint64(p.cache.publish(ks.tenant, parts[n])))
			}
		}
		for _, d := range planned {
			p.stepGateways(map[string]ir.Diff{name: d}, registry.Changes{})
		}
		more = more || t.mesh.HasQueued()
	}
	return more
}

// step plans and publishes the changes for every tenant.
func (p *publisher) step(c registry.Changes) {
	now, diffs, all := time.Now(), map[string]ir.Diff{}, registry.Changes{}
	all.Merge(c)
	for _, name := range sortedKeys(p.tenants) {
		t := p.tenants[name]
		ended := t.mesh.Advance(p.view, now)
		all.Merge(ended)
		ended.Merge(c)
		d := t.mesh.Step(p.view, p.reach, ended)
		p.stats.planned.Add(uint64(d.Planned))
		for _, ks := range t.kinds {
			if ks == nil {
				continue
			}
			b := p.observe(ks, c, d)
			b.push = p.push
			if !d.Empty() {
				b.add(p.changes(t.mesh, ks, d))
			}
			p.stepSidecars(&b, t.mesh, ks, ended, d)
			p.stepOutbound(&b, t.mesh, ks, ended, []ir.Diff{d})
			p.stepProxyless(&b, ks, c)
			p.stepTargetPorts(&b, t.mesh, ks, name, c)
			p.stats.changed.Add(uint64(p.cache.publish(ks.tenant, b)))
		}
		diffs[name] = d
	}
	p.stepGateways(diffs, all)
	p.stepMeshGateways(c)
}

func sortedKeys[V any](m map[string]V) []string {
	keys := make([]string, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}

// changes builds the resources that a diff affects.
func (p *publisher) changes(m *ir.Mesh, ks *kindState, d ir.Diff) batch {
	var b batch
	var clusters resources.ClusterBatch
	clusters.Expect(len(d.Clusters))
	for _, name := range d.Clusters {
		if c, ok := m.Cluster(name); ok {
			p.cluster(&b, &clusters, ks, m, c)
			continue
		}
		delete(ks.clusters, name)
		b.drops = append(b.drops, drop{resources.Cluster, ks.kind.name(name)})
		if ks.kind.grpc() {
			b.drops = append(b.drops, drop{resources.Listener, name}, drop{resources.Route, name})
		}
	}
	if p.isProxyless(ks) {
		p.meshClusters(&b, m, ks, d)
		d.Endpoints = nil
	}
	all := make([]*ir.Endpoints, 0, len(d.Endpoints))
	for _, name := range d.Endpoints {
		if e := m.Endpoints(name); e != nil {
			if c, _ := m.Cluster(name); ks.kind.grpc() {
				e = resources.GRPCReachable(c, e)
			}
			if ks.kind.grpc() || !keepsAssignment(e) {
				all = append(all, e)
			}
		} else {
			b.drops = append(b.drops, drop{resources.Endpoint, ks.kind.name(name)})
		}
	}
	p.endpoints(&b, ks, all)
	if ks.kind.grpc() && len(d.Hosts) > 0 {
		p.callRoutes(&b, m, ks, d)
	}
	for _, g := range ks.sortedGroups() {
		for _, c := range d.Hosts {
			if c.Namespace == g.key.namespace {
				p.group(&b, ks, m, g, c)
			}
		}
	}
	return b
}

func (ks *kindState) sortedGroups() []*group {
	groups := make([]*group, 0, len(ks.groups))
	for _, g := range ks.groups {
		groups = append(groups, g)
	}
	slices.SortFunc(groups, func(a, b *group) int {
		if c := strings.Compare(a.key.namespace, b.key.namespace); c != 0 {
			return c
		}
		return strings.Compare(string(a.key.role), string(b.key.role))
	})
	return groups
}

// cluster builds a cluster, and for gRPC clients also the listener and the route to it.
func (p *publisher) cluster(b *batch, clusters *resources.ClusterBatch, ks *kindState, m *ir.Mesh, c ir.Cluster) {
	if ks.kind == envoyClients {
		if p.put(b, resources.Cluster)(clusters.EnvoyCluster(c)) {
			ks.clusters[c.Name] = true
		}
		return
	}
	if p.isProxyless(ks) || p.put(b, resources.Cluster)(resources.GRPCCluster(c, ks.kind == goClients)) { // see meshClusters
		ks.clusters[c.Name] = true
		p.put(b, resources.Route)(resources.GRPCRoutes(c, ks.kind.calls(m.Calls(c))))
		p.put(b, resources.Listener)(resources.GRPCListener(c))
	}
}

// keepsAssignment reports whether Envoy's last EDS assignment stays in place of an empty one. The cluster that replaces
// it has its endpoints inside, but the previous cluster serves until their names are resolved.
func keepsAssignment(e *ir.Endpoints) bool { return e.OnlyHostNames() }

// minParallelBuilds is the number of resources from which they are built on several cores.
const minParallelBuilds = 8

// endpoints builds the endpoints of clusters, the resources that change most often. Each is independent of the
// others.
func (p *publisher) endpoints(b *batch, ks *kindState, all []*ir.Endpoints) {
	build := resources.EnvoyEndpoints
	if ks.kind == javaClients {
		build = resources.JavaEndpoints
	} else if ks.kind.grpc() {
		build = resources.GRPCEndpoints
	}
	built, errs := make([]*resources.Resource, len(all)), make([]error, len(all))
	parallel(len(all), minParallelBuilds, func(n int) { built[n], errs[n] = resources.ByZone(build, all[n]) })
	for n := range all {
		p.put(b, resources.Endpoint)(built[n], errs[n])
	}
}

// put returns a function that adds a built resource to a batch. An invalid one is omitted, so its last valid version
// stays published.
func (p *publisher) put(b *batch, t resources.Type) func(*resources.Resource, error) bool {
	return func(r *resources.Resource, err error) bool {
		p.stats.built.Add(1)
		if err != nil {
			p.stats.invalid.Add(1)
			p.log.Error("xds: a resource is invalid; keeping its last valid version", "type", t.String(), "error", err)
			return false
		}
		p.logMissing(r)
		b.puts = append(b.puts, put{typ: t, res: r})
		return true
	}
}

// group updates what a group shares: the members of its wildcard sets, and the virtual hosts of Envoys.
func (p *publisher) group(b *batch, ks *kindState, m *ir.Mesh, g *group, c ir.HostsChange) {
	types := []resources.Type{resources.Cluster, resources.Endpoint}
	if g.key.role == ir.RoleGRPC {
		types = append(types, resources.Listener, resources.Route)
	} else {
		hostOf := p.hostsOf(m, g.key)
		has := func(cluster string) bool { return ks.clusters[cluster] }
		names := m.Affected(g.key.role, c)
		g.reindex(b, m, names, p.hosts(b, has, g.hosts, g.wildcards[resources.VirtualHost], names, hostOf), c.Clusters)
	}
	for _, name := range c.Clusters {
		in := m.IsMember(g.key.role, g.key.namespace, name)
		led := in || g.key.role == ir.RoleGRPC && m.IsMember(ir.RoleSidecar, g.key.namespace, name) // a target has the routes of sidecars
		for _, t := range types {
			member := in || led && (t == resources.Cluster || t == resources.Endpoint)
			b.members = append(b.members, membership{t, g.wildcards[t], ks.kind.name(name), member})
		}
		if p.isProxyless(ks) {
			b.members = append(b.members, membership{resources.Endpoint, g.wildcards[resources.Endpoint], proxyless.MutualName(name), led})
		}
	}
}
