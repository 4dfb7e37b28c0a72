// Package consul serves Consul's HTTP API on top of the registry, keys and leases.
//
// It only assembles the endpoints. Package endpoint does the shared HTTP work, and the other
// subpackages each translate one group of endpoints.
package consul

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"go.opentelemetry.io/otel/metric"

	"supercluster/api/consul/agents"
	"supercluster/api/consul/catalog"
	"supercluster/api/consul/cluster"
	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/intention"
	"supercluster/api/consul/internal/acl"
	"supercluster/api/consul/register"
	"supercluster/api/consul/wire"
	"supercluster/api/core"
	"supercluster/api/internal/inventory"
	"supercluster/api/internal/logins"
	"supercluster/api/keyspace"
	"supercluster/api/mesh"
	"supercluster/dns"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/plan"
)

// Config holds the dependencies of the API.
type Config struct {
	Core     *core.Core
	Keys     *keyspace.Keys
	Region   keyspace.Region
	Views    core.Views
	Follower core.Follower
	// RegionName is the datacenter, and Node the name of this server.
	RegionName string
	Node       string
	Log        *slog.Logger
	Meter      metric.Meter
	// Servers returns the servers of this region.
	Servers func() []wire.Server
	Version string
	Mesh    mesh.Parts
	// DNS, if set, gets the data of Consul's names, and answers the queries of agents.
	DNS *dns.Server
	// Reach orders the other regions by distance. It can be nil.
	Reach func() *plan.Reach
	// ReachChanged returns a channel that is closed when Reach changes. It can be nil.
	ReachChanged func() <-chan struct{}
	// Metrics serves the metrics of the node. It may be nil.
	Metrics http.Handler
	// DeadNodeTimeout is how long the node of a dead agent stays in the catalog. 0 keeps it.
	DeadNodeTimeout time.Duration
	// Logins stores Consul's ACLs.
	Logins *logins.Service
}

// leader is a region that reports when this server leads it.
type leader interface {
	Leads() (bool, <-chan struct{})
}

// API is the Consul API of a server.
type API struct {
	endpoints []endpoint.Endpoint
	tasks     []func(context.Context) error
	logins    *logins.Service
}

// New assembles the API. It starts nothing.
func New(cfg Config) (*API, error) {
	a := &API{logins: cfg.Logins}
	cat, err := catalog.New(catalog.Config{
		Core: cfg.Core, Views: cfg.Views, Follower: cfg.Follower, Servers: cfg.Servers, Node: cfg.Node, Meter: cfg.Meter, InRegion: a.InRegion,
		Reach: cfg.Reach, ReachChanged: cfg.ReachChanged,
	})
	if err != nil {
		return nil, err
	}
	a.endpoints, a.tasks = append(a.endpoints, cat.Endpoints()...), append(a.tasks, cat.Run)
	a.endpoints = append(a.endpoints, cluster.Endpoints(cluster.Config{
		Region: cfg.Region, Servers: cfg.Servers, Datacenter: cfg.RegionName, Version: cfg.Version, CA: cfg.Mesh.CA, Metrics: cfg.Metrics,
		Agents: agentsOf(cat),
	})...)
	a.addQueries(cfg, cat)
	a.endpoints = append(a.endpoints, acl.Endpoints(acl.Config{Logins: cfg.Logins, Views: cfg.Views})...)
	intentions := intention.New(intention.Config{Core: cfg.Core, Views: cfg.Views, Follower: cfg.Follower, Keys: cfg.Keys, CA: cfg.Mesh.CA})
	a.endpoints, a.tasks = append(a.endpoints, intentions.Endpoints()...), append(a.tasks, intentions.Run)
	a.endpoints = append(a.endpoints, agents.Endpoints(agents.Config{Core: cfg.Core, Views: cfg.Views, Datacenter: cfg.RegionName, Servers: cfg.Servers})...)
	registrar := register.New(register.Config{Core: cfg.Core, Views: cfg.Views, Catalog: cat, Datacenter: cfg.RegionName, Node: cfg.Node, Servers: cfg.Servers})
	a.endpoints = append(a.endpoints, registrar.Endpoints()...)
	if region, ok := cfg.Region.(leader); ok && cfg.DeadNodeTimeout > 0 {
		a.tasks = append(a.tasks, register.Reaper{Registrar: registrar, Timeout: cfg.DeadNodeTimeout, Leads: region.Leads, Log: cfg.Log}.Run)
	}
	if err := a.addKeys(cfg, registrar.Plan); err != nil {
		return nil, err
	}
	return a, nil
}

// InRegion returns a caller as it acts on the data of a region.
func (a *API) InRegion(p *access.Principal, region *registry.RegionView) *access.Principal {
	return acl.InRegion(a.logins, p, region)
}

// AnonymousToken returns the token that stands in for a missing credential, or "" if it has no permissions.
// The token may be in the group.
func (a *API) AnonymousToken() string {
	if t, _ := a.logins.WithSecret(acl.AnonymousSecret); acl.IsAnonymous(t.Token) { // authentication reports the error
		return acl.AnonymousSecret
	}
	return ""
}

// Inventory returns the tokens, policies, roles and auth methods for the native API. They exist even if this API is disabled.
func Inventory(service *logins.Service) inventory.Source { return acl.Inventory{Logins: service} }

// Endpoints returns all endpoints.
func (a *API) Endpoints() []endpoint.Endpoint { return a.endpoints }

// Tasks returns the background work of the API. Each function blocks until its context ends.
func (a *API) Tasks() []func(context.Context) error { return a.tasks }
