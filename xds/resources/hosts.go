package resources

import (
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/encoding/protowire"

	"supercluster/registry/policy"
	"supercluster/xds/envoyconf"
	"supercluster/xds/httpfilters"
	"supercluster/xds/ir"
)

// HostWriter builds the virtual hosts of a namespace and role. Envoy subscribes to them apart from their route
// configuration, which never changes. So a changed route costs the same however many there are.
type HostWriter struct {
	routes        string // name of the route configuration
	retry, tiered retries
	// These two are for hosts that lead to sidecars.
	meshRetry, meshTiered retries
	// untrusted are headers that an edge removes from all requests: a service may also have routes without an access policy.
	untrusted []string
	dialect   Dialect
	edge      bool
}

// HostWriter returns the HostWriter of a namespace and role for the Envoys of the dialect.
func (d Dialect) HostWriter(role ir.Role, namespace string) (*HostWriter, error) {
	w := &HostWriter{routes: RouteName(role, namespace), dialect: d, edge: role == ir.RoleEdge}
	if role != ir.RoleSidecar {
		w.untrusted = httpfilters.HeaderSpellings(policy.IdentityHeaders())
	}
	var err error
	if w.retry, err = newRetries(false); err != nil {
		return nil, err
	}
	if w.tiered, err = newRetries(true); err != nil {
		return nil, err
	}
	w.meshRetry, w.meshTiered = w.retry.behindSidecars(), w.tiered.behindSidecars()
	return w, nil
}

// Name returns the name of a virtual host: Envoy takes it for the route configuration that is named before the slash.
func (w *HostWriter) Name(host string) string { return w.routes + "/" + host }

// VirtualHost returns the routes of a host. has reports whether the client has a cluster. Routes to others answer 503.
func (w *HostWriter) VirtualHost(h ir.Host, has func(cluster string) bool) (*Resource, error) {
	return (&HostBatch{writer: w, has: has}).VirtualHost(h)
}

// VirtualHost returns the routes of a host.
func (b *HostBatch) VirtualHost(h ir.Host) (*Resource, error) {
	if r := b.plainHost(h); r != nil {
		return r, nil
	}
	if b.writer.dialect.Workload {
		h = h.ForWorkload(b.writer.edge)
	}
	w, context := b.writer, h.WithRelevant()
	b.missing = 0
	retry, meshRetry := w.retry, w.meshRetry
	if slices.ContainsFunc(h.Routes, func(r ir.Route) bool { return r.Tiered }) {
		retry, meshRetry = w.tiered, w.meshTiered
	}
	sidecars := leadsToSidecars(context)
	if sidecars {
		retry = meshRetry
	}
	m, denied, err := b.virtualHost(h, guardEntries(context), retry)
	if err != nil {
		return nil, err
	}
	m.Routes = withChallenges(h.Challenges, m.GetRoutes())
	if sidecars { // an application that relays the response must not pass for a sidecar
		m.ResponseHeadersToRemove = append(m.ResponseHeadersToRemove, FailureHeader)
	}
	m.Metadata = w.linkOf(h)
	m.Name = w.Name(h.Name) // Envoy removes a host by its own name, not by that of the resource
	r, missing, err := b.encode(m, &h)
	if err != nil {
		return nil, err
	}
	r.Missing = missing | denied
	return r, nil
}

// virtualHost returns the routes of a host for the dialect's engine, and the features that they lack.
func (b *HostBatch) virtualHost(h ir.Host, guards []*routev3.Route, retry retries) (*routev3.VirtualHost, Features, error) {
	d := b.writer.dialect
	h, denied := d.withContent(h)
	if d.Builtin {
		d.markGuards(h.Name, guards)
		m, missing, err := b.builtinHost(h, guards, retry)
		return m, denied | missing, err
	}
	m, err := b.envoyHost(h, guards, retry)
	return m, denied | envoyLacks(h), err
}

// Routes returns the route configuration. Its virtual hosts are resources of the same stream.
func (w *HostWriter) Routes() (*Resource, error) {
	return Encode(Route, w.routes, &routev3.RouteConfiguration{
		Name: w.routes, IgnorePortInHostMatching: true, Vhds: &routev3.Vhds{ConfigSource: configSource()}, InternalOnlyHeaders: w.untrusted,
	})
}

// RoutesWith returns a route configuration that contains its virtual hosts, for Envoys that cannot subscribe to them.
// hosts are encoded VirtualHost messages.
func (w *HostWriter) RoutesWith(hosts [][]byte) *Resource {
	const fieldName, fieldHosts, fieldInternalOnly, fieldIgnorePort = 1, 2, 3, 14
	size := 2*protowire.SizeTag(fieldIgnorePort) + protowire.SizeBytes(len(w.routes))
	for _, h := range hosts {
		size += protowire.SizeTag(fieldHosts) + protowire.SizeBytes(len(h))
	}
	for _, name := range w.untrusted {
		size += protowire.SizeTag(fieldInternalOnly) + protowire.SizeBytes(len(name))
	}
	value := appendString(make([]byte, 0, size), fieldName, w.routes)
	for _, h := range hosts {
		value = protowire.AppendBytes(protowire.AppendTag(value, fieldHosts, protowire.BytesType), h)
	}
	for _, name := range w.untrusted {
		value = appendString(value, fieldInternalOnly, name)
	}
	value = protowire.AppendVarint(protowire.AppendTag(value, fieldIgnorePort, protowire.VarintType), 1)
	return wrap(Route, w.routes, versionOf(value), value)
}

// reservedNames returns the entries that keep calls of missing services from wildcard routes.
func reservedNames(host ir.Host) (all []*routev3.Route) {
	const port = `(:\d*)?`
	reserve := func(names, except string) {
		m := prefix("/")
		m.Headers = []*routev3.HeaderMatcher{
			envoyconf.Header(":authority", envoyconf.Pattern("(?i)"+names+port)),
			unless(":authority", envoyconf.Pattern("(?i)"+except+port)),
		}
		all = append(all, &routev3.Route{Match: m, Action: answering(envoyconf.StatusUnavailable, ir.ReservedBody)})
	}
	for _, names := range host.Reserved {
		reserve(names, ir.Localhost)
	}
	for _, names := range host.ReservedPorts {
		reserve(names, `[!-~]+\.(?:`+ir.PublicEndings+`)`)
	}
	return all
}
