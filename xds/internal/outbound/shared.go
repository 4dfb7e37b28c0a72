package outbound

import (
	"slices"

	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// Shared has the ports that are the same for the tables of several namespaces, by the name of their cluster.
type Shared map[string]*port

// intern returns the shared port that equals p. If there is none, p becomes it, unless it belongs to one namespace.
func (s Shared) intern(p *port) *port {
	if p == nil || !p.foreign() {
		return p
	}
	if _, unrouted := ir.ServiceHost(p.host.Name); !unrouted {
		return p
	}
	known := s[p.cluster.Name]
	if known == nil || !known.same(p) {
		s[p.cluster.Name] = p
	}
	return s[p.cluster.Name]
}

// same compares two ports whose only route is the direct one.
func (p *port) same(o *port) bool {
	return p.cluster.Same(o.cluster) && p.direct.Same(o.direct) && p.listensLike(o) && slices.Equal(p.instances, o.instances)
}

// namePlaceholder is the name of a cluster in its template.
const namePlaceholder = "outbound:placeholder"

// clusterTemplate is the cluster of a target without its name, which contains the namespace of the callers.
type clusterTemplate struct {
	message *resources.Template
	secrets []*resources.Resource
}

// clusterNamed returns the cluster of a target. It is built once for all tables that have the port.
func (p *port) clusterNamed(name string, to target) (*resources.Resource, error) {
	t, ok := p.templates[to]
	if !ok {
		sample, err := p.buildCluster(namePlaceholder, to)
		if err != nil {
			return nil, err
		}
		if t.message, err = resources.NewTemplate(resources.Cluster, sample, []string{namePlaceholder}); err != nil {
			return p.buildCluster(name, to) // a setting contains the placeholder
		}
		t.secrets = sample.Secrets
		if p.templates == nil {
			p.templates = map[target]clusterTemplate{}
		}
		p.templates[to] = t
	}
	r := t.message.With(name, []string{name})
	r.Secrets = t.secrets
	return r, nil
}
