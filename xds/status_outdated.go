package xds

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// tooOld returns a message if the client is an Envoy of an unsupported version.
func (c *client) tooOld() string {
	if c.dialect.Supported() {
		return ""
	}
	return fmt.Sprintf("Envoy %s is not supported, and routes with an access or waf policy return 503 on it: upgrade it to 1.%d or later",
		c.version, resources.OldestEnvoy)
}

// OutdatedProxies returns the versions of the connected Envoys that are older than the newest
// supported one: one entry for each namespace and version, without other fields. The built-in proxies of
// a namespace have an entry with a client instead of a version.
func (s *Server) OutdatedProxies() (all []*pb.Proxy) {
	type key struct {
		in      registry.NamespaceKey
		version string
	}
	seen := map[key]bool{}
	for _, st := range s.snapshot() {
		c := st.session.Load().client
		if k := (key{c.namespace, c.version}); (c.dialect.Minor != 0 || c.dialect.Builtin) && !seen[k] {
			seen[k] = true
			p := &pb.Proxy{Tenant: k.in.Tenant, Namespace: k.in.Namespace, Version: k.version}
			if c.dialect.Builtin {
				p.Client = resources.BuiltinClient
			}
			all = append(all, p)
		}
	}
	return all
}

// logMissing logs the features that a resource lacks in the publisher's dialect, each only once.
func (p *publisher) logMissing(r *resources.Resource) {
	if r.Missing&^p.logged&resources.FeaturePaths != 0 {
		p.log.Warn("xds: routes or error pages name files that connected proxies do not allow; see `supercluster proxy status`", "resource", r.Name)
		p.logged |= resources.FeaturePaths
		p.cache.lacking.Store(true)
	}
	if r.Missing&^p.logged&resources.FeatureQueues != 0 {
		p.log.Warn("xds: connected Envoys lack a field that requires the built-in proxy; see `supercluster proxy status`", "resource", r.Name)
		p.cache.lacking.Store(true)
	}
	if r.Missing&^p.logged&resources.FeatureBuiltin != 0 {
		p.log.Warn("xds: connected built-in proxies do not support a policy, and return 503; see `supercluster proxy status`", "resource", r.Name)
	}
	for text := range (r.Missing &^ p.logged).Requirements() {
		p.log.Warn("xds: connected proxies are too old for a policy: "+text, "envoy", fmt.Sprintf("1.%d", p.dialect.Minor), "resource", r.Name)
	}
	p.logged |= r.Missing
}

// needs finds the policies that use features which proxies lack. It remembers what it found in its
// view, so it serves one question and is not safe for concurrent use.
type needs struct {
	view     *registry.View
	now      time.Time
	shapers  map[string]*ir.Shapers // by tenant
	features map[registry.Ref]resources.Features
	found    map[audienceKey]map[registry.Ref]shortfall
	// policies are those that featuresOf has seen.
	policies map[registry.Ref]proto.Message
}

func newNeeds(v *registry.View, now time.Time) *needs {
	return &needs{
		view: v, now: now, shapers: map[string]*ir.Shapers{}, features: map[registry.Ref]resources.Features{},
		found: map[audienceKey]map[registry.Ref]shortfall{}, policies: map[registry.Ref]proto.Message{},
	}
}

// shortfall is what a proxy lacks of one record.
type shortfall struct {
	resources.Features
	// engine is the warning for FeatureBuiltin or FeatureQueues.
	engine string
	// flags are the warnings about the flags that a built-in proxy lacks.
	flags []string
}

// reason says why the record does not take effect on a proxy.
func (f shortfall) reason(c *client) string {
	all := slices.Collect(f.Essential().Requirements())
	if f.Features&resources.FeatureBuiltin != 0 {
		all = append(all, f.engine)
	}
	text := strings.Join(append(all, f.flags...), "; ")
	if f.Essential()&c.dialect.Lacks() != 0 {
		return "the proxy runs Envoy " + c.version + ": " + text
	}
	return text
}

// unmet returns the features that each policy lacks on a proxy. The caller holds placeMu.
func (q *needs) unmet(s *session) map[registry.Ref]shortfall {
	if s.client.dialect.Minor == 0 && !s.client.dialect.Builtin && !s.cache.lacking.Load() {
		return nil
	}
	s.mu.Lock()
	key := audienceKey{wildcards: s.wildcards, own: s.own, gateway: s.gateway, hosts: s.needsHosts(), flags: s.client.flags}
	s.mu.Unlock()
	if q.found[key] != nil {
		return q.found[key]
	}
	v := q.view
	if len(s.variant.keys()) > 0 { // with its candidates
		q = newNeeds(s.variant.publisher.latest.Load(), q.now)
		v = q.view
	}
	unmet := map[registry.Ref]shortfall{}
	for _, p := range s.list(inventory.gets, nil) {
		flags := key.flags.missingOn(p.host)
		if p.missing == 0 && len(flags) == 0 {
			continue
		}
		for _, tenant := range tenantsOf(s, p.host) {
			if q.shapers[tenant] == nil {
				q.shapers[tenant] = ir.NewShapers(v, tenant, q.now)
			}
			note := func(ref registry.Ref) {
				q.note(unmet, ref, p.missing, s.client.dialect)
				key.flags.eachMissing(q.policies[ref], func(text string) {
					if found := unmet[ref]; flags[text] && !slices.Contains(found.flags, text) {
						found.flags = append(found.flags, text)
						unmet[ref] = found
					}
				})
			}
			p.eachShaper(&s.subscriber, q.shapers[tenant], note)
			if p.missing&resources.FeatureBuiltin != 0 {
				q.shapers[tenant].Unmatched(s.client.namespace, s.client.gateway, note)
			}
		}
	}
	q.found[key] = unmet
	return unmet
}

// note adds a record to unmet if it uses some of the features that a resource is missing.
func (q *needs) note(unmet map[registry.Ref]shortfall, ref registry.Ref, missing resources.Features, d resources.Dialect) {
	found := unmet[ref]
	found.Features |= (q.featuresOf(ref) | q.deniedFiles(ref, d)) & missing
	feature, warning := resources.FeatureQueues, resources.EnvoyWarning
	if d.Builtin {
		feature, warning = resources.FeatureBuiltin, resources.BuiltinWarning
	}
	if missing&^found.Features&feature != 0 {
		if found.engine = warning(q.record(ref)); found.engine != "" {
			found.Features |= feature
		}
	}
	if found.Features != 0 {
		unmet[ref] = found
	}
}

// record returns a route, a gateway, or a policy for which featuresOf has been called. Otherwise it returns nil.
func (q *needs) record(ref registry.Ref) proto.Message {
	if r, ok := q.view.Route(ref.Tenant, ref.Namespace, ref.Name); ok && ref.Kind == record.KindRoute {
		return r.Route
	}
	if g, ok := q.view.Gateway(registry.GatewayKey{NamespaceKey: ref.NamespaceKey, Name: ref.Name}); ok && ref.Kind == record.KindGateway {
		return g.Message
	}
	return q.policies[ref]
}

// tenantsOf returns the tenants whose policies shape a resource: the proxy's, and one that it serves.
func tenantsOf(s *session, source *hostSource) []string {
	all := []string{s.client.namespace.Tenant}
	if source != nil && len(source.host.Routes) > 0 && source.host.Routes[0].Rule != nil {
		all = append(all, registry.NamespaceOf(source.host.Routes[0].Rule.GetTenant(), "").Tenant)
	}
	return slices.Compact(all)
}

// featuresOf returns the features that a record may use.
func (q *needs) featuresOf(ref registry.Ref) resources.Features {
	if g, ok := q.view.Gateway(registry.GatewayKey{NamespaceKey: ref.NamespaceKey, Name: ref.Name}); ok && ref.Kind == record.KindGateway {
		return resources.FeaturesOf(g.Message)
	}
	all := registry.Ref{NamespaceKey: ref.NamespaceKey, Kind: ref.Kind}
	if _, listed := q.features[all]; !listed && slices.Contains(registry.TrafficKinds(), ref.Kind) {
		q.features[all] = 0
		for p := range q.view.TrafficPolicies(ref.Kind, ref.Tenant, ref.Namespace) {
			f := resources.FeaturesOf(p.Policy)
			if f&resources.FeatureSecurity != 0 {
				f |= resources.FeatureManyChecks
			}
			at := registry.Ref{NamespaceKey: ref.NamespaceKey, Kind: ref.Kind, Name: p.Policy.GetName()}
			q.features[at], q.policies[at] = f, p.Policy
		}
	}
	return q.features[ref]
}

// maxWarnings bounds the warnings about one proxy.
const maxWarnings = 20

// warnings says what a proxy does not enforce or serve, and because of which record.
func (q *needs) warnings(s *session) (all []string) {
	s.placeMu.RLock()
	defer s.placeMu.RUnlock()
	if text := s.client.tooOld(); text != "" {
		all = append(all, text)
	}
	all = append(all, s.sidecarWarnings(q.view)...)
	all = append(all, s.workingSetWarnings()...)
	all = append(all, s.rejectionWarnings()...)
	all = append(all, s.socketWarnings(q.view)...)
	all = append(all, s.serverWarnings(s.latest.Load())...)
	all = append(all, s.targetWarnings(s.latest.Load())...)
	unmet := q.unmet(s)
	for _, ref := range slices.SortedFunc(maps.Keys(unmet), func(a, b registry.Ref) int { return strings.Compare(a.String(), b.String()) }) {
		if text := unmet[ref].engine; text != "" {
			all = append(all, recordTextIn(s.client.namespace, ref)+": "+text)
		}
		for _, text := range append(slices.Collect(unmet[ref].Requirements()), unmet[ref].flags...) {
			all = append(all, fmt.Sprintf("%s: %s", recordTextIn(s.client.namespace, ref), text))
		}
	}
	if more := len(all) - maxWarnings; more > 0 {
		all = append(all[:maxWarnings], fmt.Sprintf("and %d more", more))
	}
	return all
}

// recordTextIn is recordText, with the namespace if that is another one.
func recordTextIn(in registry.NamespaceKey, r registry.Ref) string {
	if r.NamespaceKey == in {
		return recordText(r)
	}
	return fmt.Sprintf("%s of %s/%s", recordText(r), r.Tenant, r.Namespace)
}

// rejectionWarnings names the resources that a proxy rejects, unless they are held back, and what it
// does instead.
func (s *session) rejectionWarnings() (all []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cache.mu.RLock()
	defer s.cache.mu.RUnlock()
	for _, t := range []resources.Type{resources.Listener, resources.Route, resources.VirtualHost, resources.Cluster} {
		sub := &s.subscriptions[t]
		s.acceptance.enforced.eachFallback(s.tenant, t, func(e *entry, f *fallback) {
			all = append(all, fmt.Sprintf("%s %s is rejected%s: %s", t, e.name, probably(e), f.effect(t)))
		})
		for _, e := range slices.SortedFunc(maps.Keys(sub.rejected), compareEntries) {
			if t != resources.Route && sub.rejects(e) && e.held == nil && s.acceptance.enforced.fallbackOf(t, e) == nil {
				all = append(all, fmt.Sprintf("%s %s is rejected%s", t, e.name, probably(e)))
			}
		}
	}
	return all
}

func (f *fallback) effect(t resources.Type) string {
	switch {
	case t == resources.Listener && f.step == withdrawn:
		return "it is closed, because its previous version lacks the current protection"
	case t == resources.Listener:
		return "it runs without logs and traces"
	case t == resources.Route:
		return "the sidecar denies all requests, because the previous version lacks the current intentions"
	case f.step == resources.CloseHost:
		return "all its routes return 503, because its previous version lacks the current protection"
	case f.step == resources.SkipExpressions:
		return "it is served without the new routes that use a regular expression"
	default:
		return "routes whose access or waf policies are not in effect return 503"
	}
}
