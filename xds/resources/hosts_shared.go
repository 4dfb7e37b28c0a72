package resources

import (
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

// HostBatch builds several virtual hosts for clients with the same clusters. It builds, validates and encodes the routes of
// wildcard hosts once, and copies their bytes into each host. It is not safe for concurrent use.
type HostBatch struct {
	writer *HostWriter
	has    func(cluster string) bool
	// routes is nil if nothing is shared.
	routes map[sharedKey]*sharedRoute
	// protection has the result of protectionParts for each entry in routes.
	protection map[*routev3.Route][]string
	// hashes has the hash of each limit and transform that rulesMark has seen.
	hashes map[proto.Message]string
	// missing are the features that the shared routes of the current host lack.
	missing Features
	plain   shapes[ir.Host]
}

type sharedKey struct {
	rule   *pb.Route
	prefix string
	retry  *routev3.RetryPolicy
}

type sharedRoute struct {
	from ir.Route
	// entries have their whole encoding as unknown fields, which protobuf writes as they are.
	entries []*routev3.Route
	missing Features
}

// Batch returns a HostBatch. has is as for VirtualHost.
func (w *HostWriter) Batch(has func(cluster string) bool) *HostBatch {
	return &HostBatch{writer: w, has: has, routes: map[sharedKey]*sharedRoute{}, protection: map[*routev3.Route][]string{}}
}

// entries returns the result of build, or an encoded form of it that other hosts share.
func (b *HostBatch) entries(r *ir.Route, retry retries, build func() ([]*routev3.Route, Features, error)) ([]*routev3.Route, error) {
	key := sharedKey{r.Rule, r.Prefix, retry.any}
	// Content depends on the other routes of the host, and the entries for kept slashes are derived from decoded ones.
	shares := b.routes != nil && r.Policies.Content == nil && !r.KeepsSlashes
	if s := b.routes[key]; shares && s != nil && s.from.Same(*r) {
		b.missing |= s.missing
		return s.entries, nil
	}
	entries, missing, err := build()
	b.missing |= missing
	if err != nil || !shares || !slices.ContainsFunc(r.Rule.GetHosts(), func(host string) bool { return strings.HasPrefix(host, "*") }) {
		return entries, err
	}
	lacks, err := b.writer.adapt(&routev3.VirtualHost{Routes: entries})
	if err != nil {
		return nil, err
	}
	s := &sharedRoute{from: *r, missing: missing | lacks}
	for _, entry := range entries {
		if err := entry.ValidateAll(); err != nil {
			return nil, err
		}
		encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(entry)
		if err != nil {
			return nil, err
		}
		opaque := &routev3.Route{}
		opaque.ProtoReflect().SetUnknown(encoded)
		s.entries, b.protection[opaque] = append(s.entries, opaque), protectionParts(entry)
	}
	b.routes[key], b.missing = s, b.missing|lacks
	return s.entries, nil
}

// encode completes a virtual host, of whose entries only the shared ones are ready.
func (b *HostBatch) encode(m *routev3.VirtualHost, h *ir.Host) (*Resource, Features, error) {
	all := m.GetRoutes()
	m.Routes = slices.DeleteFunc(slices.Clone(all), func(entry *routev3.Route) bool {
		_, shared := b.protection[entry]
		return shared
	})
	missing, err := b.writer.adapt(m)
	if err == nil {
		err = validate(VirtualHost, m.GetName(), m)
	}
	if err != nil {
		return nil, 0, err
	}
	m.Routes = all
	var parts []string
	for _, entry := range all {
		own, shared := b.protection[entry]
		if !shared {
			own = protectionParts(entry)
		}
		parts = append(parts, own...)
	}
	r, err := encodeValid(VirtualHost, m.GetName(), m)
	if err != nil {
		return nil, 0, err
	}
	return r.marked(VirtualHost, Marks{Security: digest(parts), Holds: b.rulesMark(h)}), missing | b.missing, nil
}

// rulesMark returns Marks.Holds of a virtual host. It covers the policies and not their filters, which also change with instances.
func (b *HostBatch) rulesMark(h *ir.Host) uint64 {
	var parts []string
	add := func(route string, p *ir.Policies) {
		if p.Limit != nil || p.Transform != nil {
			parts = append(parts, route, b.hashOf(p.Limit), b.hashOf(p.Transform))
		}
	}
	for n := range h.Routes {
		r := &h.Routes[n]
		add(r.Name, &r.Policies)
		for at := range r.Backends {
			add(r.Name, &r.Backends[at].Policies)
		}
	}
	return digest(parts)
}

func (b *HostBatch) hashOf(policy proto.Message) string {
	if b.hashes == nil {
		b.hashes = map[proto.Message]string{}
	}
	if b.hashes[policy] == "" {
		b.hashes[policy] = VersionText(digest([]string{envoyconf.Deterministic(policy)}))
	}
	return b.hashes[policy]
}

// adapt translates a virtual host in place for the dialect, and returns the features that it had to leave out.
func (w *HostWriter) adapt(m *routev3.VirtualHost) (Features, error) {
	if w.dialect.Stats != StatsRoutes {
		for _, r := range m.GetRoutes() {
			r.StatPrefix = ""
		}
	}
	return w.dialect.host(m)
}
