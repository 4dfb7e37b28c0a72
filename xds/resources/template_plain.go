package resources

import (
	"cmp"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"supercluster/registry"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

// A server that starts builds a cluster and a virtual host for every service. Those of services without policies and routes differ
// only in their names, which the registry has validated, so they are copied from templates.

const (
	// plainAfter is the number of resources that a batch builds before a template is worth its cost.
	plainAfter = 16
	// packFrom is the size of a batch whose copies get their bytes only to be sent. Most sidecars of such a mesh need few of them.
	packFrom  = 1000
	maxShapes = 16
	maxSNI    = 255
)

// shapes has the templates of one batch. A sample is the source of a resource, with placeholders instead of its names.
type shapes[T any] struct {
	built     int
	packs     bool
	samples   []T
	templates []*Template // nil if none fits the sample
}

// due counts a resource, and reports whether the batch is large.
func (s *shapes[T]) due() bool {
	s.built++
	return s.built > plainAfter
}

// with returns the resource whose name is the first value, or nil if no template fits.
func (s *shapes[T]) with(t Type, sample T, placeholders, values []string, build func(T) (*Resource, error)) *Resource {
	at := slices.IndexFunc(s.samples, func(known T) bool { return reflect.DeepEqual(known, sample) })
	if at < 0 && len(s.samples) < maxShapes {
		var template *Template
		// Marks would be hashes of the placeholders.
		if r, err := build(sample); err == nil && r.Marks == (Marks{}) && r.Missing == 0 && len(r.Secrets) == 0 {
			template, _ = NewTemplate(t, r, placeholders) // nil if a name is only part of a field
		}
		at, s.samples, s.templates = len(s.samples), append(s.samples, sample), append(s.templates, template)
	}
	if at < 0 || s.templates[at] == nil || slices.Contains(values, "") {
		return nil
	}
	r := s.templates[at].With(values[0], values)
	if s.packs {
		return r
	}
	return r.Expand()
}

// numbered returns placeholders for a list.
func numbered(n int) []string {
	all := make([]string, n)
	for i := range all {
		all[i] = "sample-item-" + strconv.Itoa(i)
	}
	return all
}

// ClusterBatch builds several clusters for Envoy. The zero value is ready to use. It is not safe for concurrent use.
type ClusterBatch struct{ plain shapes[ir.Cluster] }

// Expect announces the number of clusters. If it is large, they may have Resource.Expand instead of bytes.
func (b *ClusterBatch) Expect(n int) { b.plain.packs = n >= packFrom }

// Expect announces the number of virtual hosts. If it is large, they may have Resource.Expand instead of bytes.
func (b *HostBatch) Expect(n int) { b.plain.packs = n >= packFrom }

// EnvoyCluster is like the function EnvoyCluster.
func (b *ClusterBatch) EnvoyCluster(c ir.Cluster) (*Resource, error) {
	_, copied := ir.CutCopy(c.Name)
	if !b.plain.due() || copied || c.Resolved != nil || c.TLS != nil || c.Connection != nil || !c.Policies.Same(ir.Policies{}) ||
		c.Peer != nil && len(c.Peer.ServerName) > maxSNI {
		return EnvoyCluster(c)
	}
	name, sample := envoyconf.EnvoyName(c.Name), c
	sample.Name, sample.Service, sample.Port = "sample-cluster", registry.ServiceKey{}, ""
	placeholders, values := []string{sample.Name}, []string{name}
	if strings.Contains(name, ".") {
		sample.Name = "sample.cluster"
		placeholders, values = []string{sample.Name, statName(sample.Name)}, []string{name, statName(name)}
	}
	if c.Peer != nil {
		sample.Peer = &ir.Peer{ServerName: "sample-server", IDs: numbered(len(c.Peer.IDs))}
		placeholders = append(append(placeholders, sample.Peer.ServerName), sample.Peer.IDs...)
		values = append(append(values, c.Peer.ServerName), c.Peer.IDs...)
	}
	if r := b.plain.with(Cluster, sample, placeholders, values, EnvoyCluster); r != nil {
		return r, nil
	}
	return EnvoyCluster(c)
}

// plainHost returns the virtual host of a service that has only its implicit route, or nil.
func (b *HostBatch) plainHost(h ir.Host) *Resource {
	if !b.plain.due() || len(h.Routes) != 1 || h.Inherited != nil || h.Unmatched != nil || len(h.Challenges) > 0 {
		return nil
	}
	r := h.Routes[0]
	if r.Rule != nil || r.Name != "" || r.Figure != "" || cmp.Or(r.Target, r.Cluster) != r.Cluster || !b.has(r.Cluster) ||
		!r.Policies.Same(ir.Policies{}) {
		return nil
	}
	values := append([]string{b.writer.Name(h.Name), envoyconf.EnvoyName(r.Cluster)}, h.Domains...)
	r.Cluster = "sample-cluster"
	if r.Target != "" {
		r.Target = r.Cluster
	}
	h.Name, h.Domains, h.Routes = "sample-host", numbered(len(h.Domains)), []ir.Route{r}
	placeholders := append([]string{b.writer.Name(h.Name), r.Cluster}, h.Domains...)
	return b.plain.with(VirtualHost, h, placeholders, values, func(sample ir.Host) (*Resource, error) {
		return b.writer.VirtualHost(sample, func(string) bool { return true })
	})
}
