package ir

import "supercluster/registry/plan"

// Resolver is what a client can do with a cluster that has host names.
type Resolver uint8

// The resolvers.
const (
	// ResolverEnvoy can verify each host under its own name.
	ResolverEnvoy Resolver = iota
	// ResolverBuiltin can also avoid single addresses of a host, and use Unix sockets in the same cluster.
	ResolverBuiltin
)

// SetResolver sets the resolver of the clients. It must be called before the first Step.
func (m *Mesh) SetResolver(r Resolver) { m.resolver = r }

// serving reports which kinds of addresses the endpoints that get requests have.
func (e *Endpoints) serving() (ips, hosts bool) {
	for _, tier := range e.Tiers {
		for _, l := range tier.Localities {
			for n := range l.Endpoints {
				named := l.Endpoints[n].Host != ""
				ips, hosts = ips || !named && l.Endpoints[n].Socket == "", hosts || named
			}
		}
	}
	return ips, hosts
}

// OnlyHostNames reports whether some endpoints get requests, and all of them are host names.
func (e *Endpoints) OnlyHostNames() bool {
	ips, hosts := e.serving()
	return hosts && !ips
}

// toResolve returns the value of Cluster.Resolved. It has only what Envoy receives, since any difference replaces
// the cluster and its connections.
func (e *Endpoints) toResolve(r Resolver) *Endpoints {
	if _, hosts := e.serving(); !hosts {
		return nil
	}
	tiers := e.Tiers
	if r != ResolverBuiltin {
		tiers = e.WithoutSockets().Tiers
	}
	out := &Endpoints{Resolver: r, Near: e.Near, Backups: e.Backups, Checked: e.Checked, Tiers: make([]plan.Tier, len(tiers))}
	for n, tier := range tiers {
		for _, l := range tier.Localities {
			all := l.Endpoints
			l.Endpoints = make([]plan.Endpoint, len(all))
			for i, ep := range all {
				l.Endpoints[i] = plan.Endpoint{Addr: ep.Addr, Host: ep.Host, Weight: ep.Weight, Mutual: ep.Mutual, CheckPort: ep.CheckPort}
				if r == ResolverBuiltin {
					l.Endpoints[i].Socket, l.Endpoints[i].Failing = ep.Socket, ep.Failing
				}
			}
			out.Tiers[n].Localities = append(out.Tiers[n].Localities, l)
		}
	}
	return out
}
