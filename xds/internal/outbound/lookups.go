package outbound

import (
	"sync"

	"supercluster/registry"
	"supercluster/xds/addressing"
	"supercluster/xds/ir"
	"supercluster/xds/naming"
)

// Lookups reads the addresses of a tenant's services from a view, at most once for all tables.
type Lookups struct {
	view      *registry.View
	frontends func() []frontend
	virtual   map[string][]claim // by cluster
}

// frontend is a destination with the clusters of its port and of its service's default port.
type frontend struct {
	addressing.Destination
	cluster, defaultCluster string
}

// NewLookups returns the lookups for a view.
func NewLookups(v *registry.View, tenant string) *Lookups {
	return &Lookups{view: v, virtual: map[string][]claim{}, frontends: sync.OnceValue(func() (all []frontend) {
		for _, d := range addressing.Frontends(v, tenant) {
			k := d.Service
			all = append(all, frontend{d, naming.Name(k.Name, k.Namespace, d.PortName), naming.Name(k.Name, k.Namespace, "")})
		}
		return all
	})}
}

func (l *Lookups) virtualClaims(c ir.Cluster) []claim {
	claims, ok := l.virtual[c.Name]
	if !ok {
		claims = virtualClaims(l.view, c)
		l.virtual[c.Name] = claims
	}
	return claims
}
