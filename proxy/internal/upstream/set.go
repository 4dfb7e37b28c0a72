// Package upstream executes xDS clusters for the built-in proxy: it chooses endpoints, tracks their health, and owns
// the connections to them.
//
// It follows Envoy's semantics for the settings that xds/resources generates, and rejects all others. An endpoint in
// the mesh is never called in plaintext. No configuration change interrupts a request. A cluster without traffic,
// checks, host names or dead endpoints has no goroutine and no timer. Beyond Envoy, endpoints that do not connect or
// respond are avoided by default.
//
// Everything is safe for concurrent use, except that a Conn has one user at a time. Locks are taken in the order
// Set, queue, Cluster, pool.
package upstream

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/proxy/internal/certs"
	"supercluster/proxy/internal/failures"
	"supercluster/proxy/internal/stats"
	"supercluster/xds/resources"
	"supercluster/xds/sidecar"
)

// Set holds the clusters of a proxy.
type Set struct {
	// Admin is the address of the proxy's admin interface, if it has one. It must be set before the first cluster.
	Admin netip.AddrPort
	// DialAdmin, if set, returns a Unix socket that takes the place of Admin for HTTP requests.
	DialAdmin func() (net.Conn, error)
	// Failures, if set, receives the failures of requests and connections. It must be set before the first cluster.
	Failures *failures.Log
	// InMesh makes connections to the instances of services behave as with WatchPeer. It must be set before the first cluster.
	InMesh bool
	// Region is that of the proxy. It must be set before the first cluster too.
	Region string
	// Relays is set for a mesh gateway. It forwards the mutual TLS of its callers, so it adds none to reach the mesh.
	Relays bool
	// Withheld, if set, returns the instances of a cluster that are not among its endpoints, with their Address, State and Reason.
	Withheld func(cluster string) []Backend

	secrets *certs.Store
	stats   *stats.Registry
	log     *slog.Logger
	tasks   *tasks
	lookup  func(context.Context, dnsConfig, string) ([]netip.Addr, error)
	saved   savedAddresses

	clusters sync.Map // name to *Cluster

	mu          sync.Mutex             // orders changes
	assignments map[string]*assignment // from EDS; one may arrive before its cluster
	// multiplexed has the open HTTP/2 connections as its keys.
	multiplexed sync.Map
}

// NewSet returns a set without clusters.
func NewSet(secrets *certs.Store, counts *stats.Registry, log *slog.Logger) *Set {
	return &Set{secrets: secrets, stats: counts, log: log, tasks: newTasks(), lookup: lookupHost, assignments: map[string]*assignment{}}
}

// Run looks for stalls until ctx ends. It then removes all clusters, and closes idle connections and those of HTTP/2. So ctx
// must outlast the draining of listeners and the last flush of access logs.
func (s *Set) Run(ctx context.Context) error {
	for lifecycle.Sleep(ctx, stallInterval) {
		s.sampleStalls()
		s.saveAddresses()
	}
	s.awaitUploads()
	s.tasks.stop()
	for name := range s.clusters.Range {
		s.Remove(name.(string))
	}
	return nil
}

// Requests returns the number of HTTP attempts in flight.
func (s *Set) Requests() (n int64) {
	for _, c := range s.clusters.Range {
		n += c.(*Cluster).requests.Load()
	}
	return n
}

// Get returns a cluster, or nil if it is missing.
func (s *Set) Get(name string) *Cluster {
	found, _ := s.clusters.Load(name)
	c, _ := found.(*Cluster)
	return c
}

// Put adds or changes a cluster. After an error the previous configuration stays in use. A cluster that has to wait
// for an assignment or for DNS keeps its previous endpoints until then.
func (s *Set) Put(m *clusterv3.Cluster) error {
	name := m.GetName()
	cfg, err := parseCluster(m, s.secrets)
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "cannot use cluster %q", name)
	}
	if s.Relays {
		cfg.transports[meshLabel] = cfg.transports[""]
	}
	if s.InMesh && !sidecar.IsInbound(name) && m.GetAltStatName() != resources.PassStatName {
		cfg.options.userTimeout, cfg.options.keepalive = cmp.Or(cfg.options.userTimeout, int(peerTimeout.Milliseconds())), peerKeepalive
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	wanted := s.assignments[name]
	if cfg.inline != nil {
		wanted = cfg.inline
		delete(s.assignments, name)
	}
	c := s.Get(name)
	if statName := cmp.Or(m.GetAltStatName(), name); c == nil || c.statName != statName {
		if c != nil {
			defer c.remove()
		}
		c = newCluster(s, name, statName)
	}
	c.update(cfg, wanted)
	s.clusters.Store(name, c)
	return nil
}

// PutEndpoints replaces the endpoints of a cluster. After an error the previous ones stay in use.
func (s *Set) PutEndpoints(m *endpointv3.ClusterLoadAssignment) error {
	name := m.GetClusterName()
	a, err := parseAssignment(m, false)
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "cannot use the endpoints of cluster %q", name)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.assignments[name] = a
	if c := s.Get(name); c != nil && c.config.Load().inline == nil {
		c.update(c.config.Load(), a)
	}
	return nil
}

// Remove removes a cluster and its endpoints. Requests that already use it can finish.
func (s *Set) Remove(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.assignments, name)
	if c := s.Get(name); c != nil {
		s.clusters.Delete(name)
		c.remove()
	}
}

// Warm reports whether a cluster has its endpoints or first DNS answers, its first check results and its secrets.
// Endpoints that are added to a warm cluster do not change the result.
func (s *Set) Warm(name string) bool {
	c := s.Get(name)
	if c == nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.warm && c.discovered() {
		c.warm = !slices.ContainsFunc(c.endpoints, func(e *Endpoint) bool { return e.probe != nil && e.probe.first })
	}
	return c.warm && s.secrets.Has(c.config.Load().secrets...)
}

// Needs returns what a proxy must subscribe to for a cluster: the assignment with the cluster's name, and secrets.
func Needs(m *clusterv3.Cluster) (eds bool, secrets []string) {
	secrets = secretsOfSocket(m.GetTransportSocket())
	for _, match := range m.GetTransportSocketMatches() {
		secrets = append(secrets, secretsOfSocket(match.GetTransportSocket())...)
	}
	slices.Sort(secrets)
	return m.GetType() == clusterv3.Cluster_EDS, slices.Compact(secrets)
}
