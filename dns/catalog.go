package dns

import (
	"net/netip"
	"time"

	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/plan"
)

// Catalog provides the data behind Consul's names. It must be safe for concurrent use, and must not block.
type Catalog interface {
	Lookup(v *registry.View, l *Lookup) Result
}

// LookupKind is the kind of thing that a name of Consul identifies.
type LookupKind uint8

// The kinds of lookups.
const (
	LookupService LookupKind = iota + 1 // the instances of a service that are not critical
	LookupConnect                       // likewise, its proxies and native instances in Consul's mesh
	LookupNode                          // a node, whatever its health
	LookupQuery                         // the result of a prepared query
	LookupAddress                       // the node with an address, or else a service with it
)

// Client is the origin of a query.
type Client struct {
	// Namespace has the tenant whose names are served, and the namespace of the names that specify none.
	Namespace registry.NamespaceKey
	// Addr is the address of the client, and Node its node. Prepared queries order their results by them.
	Addr netip.Addr
	Node string
	// Principal limits the response to what it may discover. nil sees the whole tenant.
	Principal *access.Principal
	// CrossTenant takes the place of Principal in the other tenants of Config.Tenants. nil sees
	// nothing of them.
	CrossTenant *access.Principal
	// OnlyPassing omits the instances that have a warning from Consul's names of services.
	OnlyPassing bool
}

// outside reports whether the client belongs to another tenant. Those of the listener have none.
func (c *Client) outside(tenant string) bool {
	return c.Namespace.Tenant != "" && c.Namespace.Tenant != tenant
}

// seesNamespace reports whether the client may learn that a namespace exists.
func (c *Client) seesNamespace(ns registry.NamespaceKey) bool {
	return !c.outside(ns.Tenant) || c.CrossTenant != nil && c.CrossTenant.Allows(access.Request{
		Verb: access.VerbDiscover, Kind: access.KindService, Tenant: ns.Tenant, Namespace: ns.Namespace, Match: access.MatchAny,
	})
}

func (c *Client) sees(k registry.ServiceKey) bool {
	p := c.Principal
	if c.outside(k.Tenant) {
		if p = c.CrossTenant; p == nil {
			return false
		}
	}
	return p == nil || p.Allows(access.Request{
		Verb: access.VerbDiscover, Kind: access.KindService, Tenant: k.Tenant, Namespace: k.Namespace, Name: k.Name,
	})
}

// Lookup is a question to a Catalog. Names are in lower case.
type Lookup struct {
	Kind      LookupKind
	Namespace registry.NamespaceKey
	Region    *registry.RegionView
	Name, Tag string
	// Addr is only set for LookupAddress.
	Addr   netip.Addr
	Client Client
	Reach  *plan.Reach
}

// Result is the answer of a Catalog. The name does not exist if there are no targets.
type Result struct {
	Targets []Target
	// Unavailable is set if there are no targets because their region is lost. The response is then SERVFAIL.
	Unavailable bool
	// Nearest is the number of targets, at the start of the list, that precede the others in responses.
	Nearest int
	// Namespace and Region contain the targets. They differ from those of the lookup after a failover.
	Namespace registry.NamespaceKey
	Region    *registry.RegionView
	// TTL replaces that of the configuration, unless it is nil.
	TTL *time.Duration
	// Personal is set if the result depends on the address or the node of the client.
	Personal bool
	// Current reports whether a view gives the same result. If it is nil, the result is not cached.
	Current func(*registry.View) bool
}

// Target is a node, or an instance of a service on a node.
type Target struct {
	Node        string
	NodeAddress Addresses
	NodeMeta    map[string]string
	// Service is empty for a node. Address is empty if the instance uses that of its node.
	Service      string
	Address      Addresses
	Port, Weight uint16
}

// Addresses are an IP address or host name, and the optional tagged addresses of each family.
type Addresses struct{ Default, IPv4, IPv6 string }

// forType returns the address for a type of record.
func (a Addresses) forType(kind uint16) string {
	switch {
	case kind != typeA && a.IPv6 != "":
		return a.IPv6
	case kind != typeAAAA && a.IPv4 != "":
		return a.IPv4
	}
	return a.Default
}

// SetCatalog provides the data behind Consul's names. Until it is called, they get SERVFAIL.
func (s *Server) SetCatalog(c Catalog) { s.catalog.Store(&c) }

// ServesConsul reports whether the listener serves Consul's names.
func (s *Server) ServesConsul() bool { return s.cfg.Consul }

// Exchange returns the response to a query as it would be sent over TCP, or nil if the packet is not a query. It serves
// Consul's names even if the listener does not. Listen must have succeeded.
func (s *Server) Exchange(packet []byte, c Client) []byte {
	if len(packet) > maxQuery {
		return nil
	}
	work := newScratch()
	work.client = c
	return s.exchange.answer(work, packet, viaHTTP)
}
