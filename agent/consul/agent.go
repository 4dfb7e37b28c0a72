// Package consul replaces the Consul agent of a host. It serves the Consul API and DNS, with the host as
// the node.
//
// The endpoints for the node's services and checks use the state in package local, which package
// antientropy syncs to the catalog. Other requests go to the servers, or to the cache while those are down.
//
// Invariants:
//
//	I1 a request has only the rights of its own token, or those that the operator has made the default
//	I2 an invalid configuration changes nothing
//	I3 connections, request bodies and caches are bounded
//
// An Agent is safe for concurrent use. Run may be called once.
package consul

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"supercluster/agent"
	"supercluster/agent/consul/antientropy"
	"supercluster/agent/consul/cache"
	"supercluster/agent/consul/checks"
	"supercluster/agent/consul/internal/watch"
	"supercluster/agent/consul/local"
	"supercluster/agent/consul/upstream"
	"supercluster/api/consul/agents"
	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
	"supercluster/federation/failover"
	"supercluster/registry"
)

const (
	// startTimeout is how long clients wait for the first contact with the servers.
	startTimeout = 2 * time.Second
	leaveTimeout = 5 * time.Second
	// datacenterFile lets /v1/agent/self name the datacenter before a server has responded.
	datacenterFile = "datacenter"
)

// Options connect an agent to its surroundings.
type Options struct {
	// Load returns the settings. It is called again for each reload.
	Load func() (agent.Consul, error)
	// Servers has the credentials and the way to discover the servers.
	Servers upstream.Config
	// Routes are addresses of servers. The default address of the node is the one that reaches them.
	Routes []string
	// Tenant and Namespace are empty for those of the credentials.
	Tenant, Namespace string
	Version           string
	// Environ is the environment of scripts.
	Environ []string
	Log     *slog.Logger
	Metrics *Metrics
	// Scrape serves the metrics. It can be nil.
	Scrape http.Handler
	// ComparePeriod is the time between full comparisons with the catalog, if not the default.
	ComparePeriod time.Duration
}

// Agent is the agent of one node.
type Agent struct {
	options Options
	// initial has the settings that a reload does not change, and settings the others.
	initial  *settings
	settings atomic.Pointer[settings]
	// membership is the last response to a heartbeat, or what is known without one.
	membership    atomic.Pointer[agents.Membership]
	id, advertise string
	recursors     []string
	// process and stopped are those of the heartbeats.
	process agents.Process
	stopped string
	// admitted is closed by the first successful heartbeat.
	admitted chan struct{}
	admit    func()

	directory *local.Directory
	servers   *upstream.Servers
	checks    *checks.Host
	state     *local.State
	syncer    *antientropy.Syncer
	cache     *cache.Cache
	authority authority
	listeners listeners
	watches   *watch.Set
	// lockWatchdog guards the reads with the parameter consistent, and readWatchdog the others.
	lockWatchdog, readWatchdog *watchdog

	reloading sync.Mutex
	// leaving is closed by a request to leave.
	leaving chan struct{}
	leave   func()
}

// Open reads the configuration, locks the data directory and opens the ports. The caller must call Close.
func Open(ctx context.Context, options Options) (_ *Agent, err error) {
	s, err := loadSettings(options.Load)
	if err != nil {
		return nil, err
	}
	a := &Agent{options: options, initial: s, advertise: s.Advertise, cache: cache.New(s.CacheMiB << 20), leaving: make(chan struct{})}
	a.leave = sync.OnceFunc(func() { close(a.leaving) })
	a.admitted = make(chan struct{})
	a.admit = sync.OnceFunc(func() { close(a.admitted) })
	a.settings.Store(s)
	a.membership.Store(&agents.Membership{Partition: options.Tenant, Namespace: options.Namespace})
	servers := options.Servers
	region, own, others := failover.ByRegion(s.HTTPServers)
	servers.Addresses, servers.Others, servers.Region, servers.Log = own, others, cmp.Or(region, servers.Region), options.Log
	servers.Default = func() upstream.Credential { return a.settings.Load().fallback }
	a.servers = upstream.New(servers)
	a.lockWatchdog, a.readWatchdog = newWatchdogs(s.NodeTTL, a.reachesLeader)
	a.checks = &checks.Host{Node: s.Node, Servers: a.servers, Request: a.request, Environ: options.Environ}
	a.watches = watch.NewSet(watch.Config{Servers: a.servers, Request: a.request, Environ: options.Environ, Log: options.Log}, s.files.Watches)
	if err := a.open(ctx); err != nil {
		a.Close()
		return nil, err
	}
	a.syncer = antientropy.New(antientropy.Config{
		Servers: a.servers, State: a.state, Node: a.node, TTL: s.NodeTTL, Request: a.request, Joined: a.joined,
		Process: a.process, Stopped: a.stopped,
		ComparePeriod: cmp.Or(options.ComparePeriod, antientropy.ComparePeriod), Count: options.Metrics.countSync, Log: options.Log,
	})
	options.Metrics.agent.Store(a)
	return a, nil
}

func (a *Agent) open(ctx context.Context) error {
	s, log := a.initial, a.options.Log
	defined, err := a.define(s, nil)
	if err != nil {
		return err
	}
	a.logWarnings(s)
	if a.recursors, err = s.resolveRecursors(ctx); err != nil {
		return err
	}
	if a.advertise == "" {
		_, own, _ := failover.ByRegion(s.HTTPServers)
		if a.advertise, err = routeTo(slices.Concat(own, a.options.Routes)); err != nil {
			return err
		}
	}
	if s.DataDir == "" {
		log.Warn("without --data-dir, a restart loses the node ID and what the API has registered")
	} else if a.directory, err = local.OpenDirectory(s.DataDir); err != nil {
		return err
	}
	if a.id, err = nodeID(s.files.NodeID, a.directory); err != nil {
		return err
	}
	if err := a.identify(); err != nil {
		return err
	}
	a.authority = newAuthority(a)
	saved, err := a.directory.Read(datacenterFile)
	if err != nil {
		return err
	}
	a.membership.Load().Datacenter = strings.ToLower(cmp.Or(s.files.Datacenter, string(saved)))
	if err := a.listeners.open(ctx, s); err != nil {
		return err
	}
	a.state, err = local.New(local.Config{Node: s.Node, NodeTTL: s.NodeTTL, Directory: a.directory, Runner: a.runner, Log: log}, defined.services, defined.checks)
	return err
}

// Close releases the ports, the connections and the data directory.
func (a *Agent) Close() {
	a.listeners.close()
	a.servers.Close()
	a.directory.Close()
}

// Run serves until ctx ends, a client asks the agent to leave, or another agent has the node name. A value
// from reread reloads the configuration. It calls ready once it serves requests.
func (a *Agent) Run(ctx context.Context, reread <-chan os.Signal, ready func()) error {
	handler, err := a.handler()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	group, running := errgroup.WithContext(ctx)
	group.Go(func() error { a.state.Run(running); return nil })
	group.Go(func() error { return a.syncer.Run(running) })
	group.Go(func() error { a.authority.keepSaved(running); return nil })
	group.Go(func() error { a.lockWatchdog.run(running); return nil })
	group.Go(func() error { a.readWatchdog.run(running); return nil })
	group.Go(func() error { a.reportTokens(running); return nil })
	select {
	case <-a.syncer.Attempted():
	case <-time.After(startTimeout):
	case <-running.Done():
	}
	if running.Err() == nil {
		a.serve(running, group, handler)
		group.Go(func() error { a.watches.Run(running); return nil })
		a.options.Log.Info("serving the Consul API", "node", a.initial.Node, "advertise", a.advertise, "http", a.HTTPAddress(), "dns", a.DNSAddress())
		ready()
	}
	leave := false
	for running.Err() == nil {
		select {
		case <-running.Done():
		case <-a.leaving:
			leave = true
			cancel()
		case <-reread:
			_ = a.reload(running) // it logs the error
		}
	}
	if err := group.Wait(); err != nil {
		return err
	}
	a.release()
	if leave || *a.settings.Load().LeaveOnTerminate {
		a.state.Leave()
		a.leaveCatalog(ctx)
	}
	return nil
}

func (a *Agent) leaveCatalog(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaveTimeout)
	defer cancel()
	if err := a.syncer.Leave(ctx); err != nil {
		a.options.Log.Warn("cannot remove the node from the catalog; its services become critical instead", "error", err)
	} else {
		a.options.Log.Info("removed the node from the catalog")
	}
}

// reload reads the configuration again. If that is invalid, nothing changes.
func (a *Agent) reload(ctx context.Context) error {
	a.reloading.Lock()
	defer a.reloading.Unlock()
	s, err := loadSettings(a.options.Load)
	var defined *definitions
	if err == nil {
		var registered []*wire.Service
		for _, v := range a.state.Snapshot().Services {
			registered = append(registered, v.Service)
		}
		defined, err = a.define(s, registered)
	}
	if err == nil {
		err = a.checkTokens(ctx, s)
	}
	if err == nil {
		err = a.state.ReplaceFiles(defined.services, defined.checks)
	}
	if a.options.Metrics.countReload(err); err != nil {
		a.options.Log.Error("cannot reload the definitions; keeping the previous ones", "error", err)
		return err
	}
	before, after := a.initial.fixed(), s.fixed()
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if before[name] != after[name] {
			s.files.Warnings = append(s.files.Warnings, "the change of "+name+" requires a restart")
		}
	}
	a.logWarnings(s)
	a.settings.Store(s)
	a.watches.Replace(s.files.Watches)
	a.syncer.Announce()
	a.options.Log.Info("reloaded the definitions", "services", len(defined.services), "checks", len(defined.checks))
	return nil
}

func (a *Agent) logWarnings(s *settings) {
	for _, warning := range s.files.Warnings {
		a.options.Log.Warn(warning)
	}
}

func (a *Agent) runner(c local.Check) (checks.Runner, error) {
	return a.checks.Runner(c.Definition, c.File, c.Credential)
}

// node returns the node as it is registered.
func (a *Agent) node() *wire.Node {
	s := a.settings.Load()
	return &wire.Node{
		ID: a.id, Node: a.initial.Node, Address: a.advertise, Datacenter: a.initial.files.Datacenter,
		Meta: s.NodeMeta, TaggedAddresses: taggedAddresses(a.advertise, s.files.TaggedAddresses),
	}
}

func (a *Agent) joined(m agents.Membership) {
	a.admit()
	a.lockWatchdog.answered()
	a.readWatchdog.answered()
	if before := a.membership.Swap(&m); before.Datacenter != m.Datacenter {
		if err := a.directory.Write(datacenterFile, []byte(m.Datacenter)); err != nil {
			a.options.Log.Warn("cannot save the name of the datacenter", "error", err)
		}
	}
}

func (a *Agent) datacenter() string { return a.membership.Load().Datacenter }

func (a *Agent) namespace() registry.NamespaceKey {
	m := a.membership.Load()
	return registry.NamespaceOf(m.Partition, m.Namespace)
}

func (a *Agent) checkNamespace(ns registry.NamespaceKey) error {
	if own := a.namespace(); ns != own {
		return endpoint.Errorf(http.StatusBadRequest, "The services of this agent are in the partition %q and the namespace %q; start another agent with --tenant and --namespace",
			own.Tenant, own.Namespace)
	}
	return nil
}

// request returns a request from this node, in the namespace of the agent.
func (a *Agent) request(c upstream.Credential) upstream.Request {
	m, header := a.membership.Load(), http.Header{endpoint.NodeHeader: {a.initial.Node}}
	if m.Partition != "" {
		header.Set(partitionHeader, m.Partition)
	}
	if m.Namespace != "" {
		header.Set(namespaceHeader, m.Namespace)
	}
	return upstream.Request{Credential: c, Header: header}
}

// isRejection reports whether the servers have judged a request, rather than failed to.
func isRejection(err error) bool {
	e, ok := errors.AsType[*endpoint.Error](err)
	return ok && e.Status < http.StatusInternalServerError && e.Status != http.StatusTooManyRequests
}
