package resources

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	xdscorev3 "github.com/cncf/xds/go/xds/core/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
	"supercluster/xds/cidr"
	"supercluster/xds/envoyconf"
	"supercluster/xds/httpfilters"
	"supercluster/xds/ir"
)

// This file builds the virtual hosts and listeners of the built-in proxy; see docs/internals/wire-formats.md.

const (
	// clientState is the filter state with the address of the client.
	clientState = "supercluster.client"
	// builtinRouteName is the filter configuration with a pb.BuiltinRoute.
	builtinRouteName = "supercluster.route"

	// These are Envoy's defaults.
	tcpIdleTimeout = time.Hour
	udpIdleTimeout = time.Minute
)

// builtinHost is envoyHost for the built-in proxy.
func (b *HostBatch) builtinHost(host ir.Host, guards []*routev3.Route, retry retries) (_ *routev3.VirtualHost, _ Features, err error) {
	vh := &routev3.VirtualHost{Name: host.Name, Domains: host.Domains, RetryPolicy: retry.any, Routes: slices.Clone(guards)}
	for _, r := range host.Routes {
		entries, err := b.entries(&r, retry, func() ([]*routev3.Route, Features, error) { return builtinEntries(r, retry, b.has) })
		if err != nil {
			return nil, 0, fmt.Errorf("route %q: %w", r.Name, err)
		}
		vh.Routes = append(vh.Routes, entries...)
	}
	if host.Unmatched == nil {
		return vh, 0, nil
	}
	last := &routev3.Route{Match: prefix("/"), Action: answering(404, "")}
	if host.Inherited == nil { // otherwise the less specific host has it
		vh.Routes = append(vh.Routes, last)
	}
	if reason := builtinRefusal(host.Unmatched); reason != "" {
		last.Action = answering(envoyconf.StatusUnavailable, reason)
		return vh, FeatureBuiltin, nil
	}
	for _, entry := range append(guards, last) {
		err = cmp.Or(err, httpfilters.EnableBuiltin(entry, ir.Route{Policies: unmatchedPolicies(host.Unmatched)}))
	}
	return vh, 0, err
}

// builtinEntries returns the entries of a route in matching order, and the features that they lack.
func builtinEntries(r ir.Route, retry retries, has func(cluster string) bool) (all []*routev3.Route, missing Features, err error) {
	if retry, err = retry.of(r); err != nil {
		return nil, 0, err
	}
	out := route(r, has)
	if action := out.GetRoute(); action != nil {
		action.UpgradeConfigs = upgradeConfigs(r.Rule.GetUpgrades())
	}
	if reason := builtinRefusal(recordsOf(r)...); reason != "" {
		out.Action, out.ResponseHeadersToAdd, missing = answering(envoyconf.StatusUnavailable, reason), nil, FeatureBuiltin
		r.Policies.Transform, r.Backends = nil, nil
	} else if err := cmp.Or(httpfilters.EnableBuiltin(out, r), addBuiltinEdits(out, r)); err != nil {
		return nil, 0, err
	}
	observeRoute(out, r)
	out.Tracing = nil // it is among the edits
	matchClients(out.GetMatch(), r.Rule.GetMatch().GetClients(), false)
	matchClients(out.GetMatch(), r.Rule.GetMatch().GetExcept().GetClients(), true)
	conditions := sharedConditions(r, false)
	for _, entry := range slices.Concat(retry.entries(out, r), httpfilters.Preflights(out, r)) {
		all = append(all, withConditions(entry, r, conditions)...)
	}
	return all, missing, nil
}

// unmatchedPolicies returns the parts of a transform that apply to a request without a route.
func unmatchedPolicies(t *pb.Transform) ir.Policies {
	return ir.Policies{Transform: &pb.Transform{Response: t.GetResponse(), Cors: t.GetCors(), ErrorPages: t.GetErrorPages()}}
}

// recordsOf returns the rule of a route, and the policies in effect for it and for each backend.
func recordsOf(r ir.Route) []proto.Message {
	all := []proto.Message{r.Rule}
	add := func(p ir.Policies) {
		for _, level := range p.Access.GetLevels() {
			all = append(all, level)
		}
		for _, level := range p.Limit.GetLevels() {
			all = append(all, level)
		}
		all = append(all, p.WAF, p.Transform, p.Fault, p.Resilience, p.Telemetry)
	}
	add(r.Policies)
	for _, b := range r.Backends {
		add(b.Policies)
	}
	return all
}

func matchClients(m *routev3.RouteMatch, clients []string, invert bool) {
	if len(clients) == 0 {
		return
	}
	addresses := &matcherv3.AddressMatcher{InvertMatch: invert}
	for _, r := range cidrRanges(cidr.Networks(clients)) {
		addresses.Ranges = append(addresses.Ranges, &xdscorev3.CidrRange{AddressPrefix: r.GetAddressPrefix(), PrefixLen: r.GetPrefixLen()})
	}
	m.FilterState = append(m.FilterState, &matcherv3.FilterStateMatcher{
		Key: clientState, Matcher: &matcherv3.FilterStateMatcher_AddressMatch{AddressMatch: addresses},
	})
}

// addBuiltinEdits gives an entry the templates and query changes of its rewrite or redirect, and its share of traces.
func addBuiltinEdits(entry *routev3.Route, r ir.Route) error {
	edits, rule := &pb.BuiltinRoute{}, r.Rule
	if t := r.Policies.Telemetry.GetTracing(); t != nil {
		edits.TracePercent = new(t.GetPercent())
	}
	if action, to := entry.GetRoute(), rule.GetRewrite(); action != nil {
		edits.HostTemplate = to.GetHostTemplate()
		if hashes := r.Hashes(); slices.ContainsFunc(hashes, (*pb.Hash).GetPersistent) {
			edits.PersistentCookie = hashes[slices.IndexFunc(hashes, (*pb.Hash).GetPersistent)].GetCookie()
		}
		if edits.Query = querySubstitution(to, to.GetDropQuery()); edits.GetQuery() != nil {
			action.RegexRewrite = nil
		} else if to.GetDropQuery() {
			edits.Query = &pb.Rewrite{DropQuery: true}
		}
	}
	if action, to := entry.GetRedirect(), rule.GetRedirect(); action != nil {
		if to.GetUrl() != "" {
			edits.LocationTemplate = ir.LocationTemplate(to.GetUrl())
		} else if edits.Query = querySubstitution(to, to.GetDropQuery()); edits.GetQuery() != nil {
			action.PathRewriteSpecifier, action.StripQuery = nil, false
		}
	}
	if proto.Size(edits) == 0 {
		return nil
	}
	packed, err := envoyconf.Pack(edits)
	if entry.TypedPerFilterConfig == nil {
		entry.TypedPerFilterConfig = httpfilters.Configs{}
	}
	entry.TypedPerFilterConfig[builtinRouteName] = packed
	return err
}

// querySubstitution returns nil unless a substitution has a query.
func querySubstitution(to policy.Substitution, drop bool) *pb.Rewrite {
	if !ir.AddsQuery(to.GetRegex(), to.GetSubstitution()) {
		return nil
	}
	return &pb.Rewrite{Regex: to.GetRegex(), Substitution: ir.ASCIIPath(to.GetSubstitution()), AppendQuery: to.GetAppendQuery(), DropQuery: drop}
}

// BuiltinListener returns the listener of a built-in proxy without a gateway.
func BuiltinListener(namespace string, listen netip.AddrPort, hops uint32, o Observed) (*Resource, error) {
	return gatewayListener{
		gateway: &pb.Gateway{Namespace: namespace}, name: ListenerName(ir.RoleEdge, namespace, listen.String(), hops), observed: o,
		listener: &pb.GatewayListener{
			Protocol: pb.ListenerProtocol_LISTENER_PROTOCOL_HTTP, Address: listen.Addr().String(), Port: uint32(listen.Port()), TrustedHops: hops,
		},
	}.builtin()
}

// builtinListeners is GatewayListeners for the built-in proxy.
func builtinListeners(g *pb.Gateway, certificate func(string) *Resource, observed func(string) Observed, take func(string, *Resource, error)) {
	for _, l := range g.GetListeners() {
		w := gatewayListener{gateway: g, listener: l, name: GatewayName(g.GetNamespace(), g.GetName()) + l.GetName(), observed: observed(l.GetName())}
		var r *Resource
		err := w.readSecrets(certificate)
		if err == nil {
			r, err = w.builtin()
		}
		take(w.name, r, err)
	}
}

func (w gatewayListener) builtin() (*Resource, error) {
	settings := proto.CloneOf(w.listener)
	w.secrets, settings.Acme = w.allSecrets(), nil
	settings.Certificates, settings.Forward, settings.AllowClients, settings.DenyClients = nil, nil, nil, nil
	l := &pb.BuiltinListener{Settings: settings, Certificates: make([]string, len(w.secrets)), Unavailable: builtinRefusal(w.records()...)}
	for n, s := range w.secrets {
		l.Certificates[n] = s.Name
	}
	l.ReservedCertificates = w.reservedSecrets()
	for _, f := range w.listener.GetForward() {
		l.Forwards = append(l.Forwards, w.builtinForward(f))
	}
	if policy.ServesHTTP(w.listener) {
		l.Clients = builtinClients(ir.Forwarding{}.On(w.listener))
		if settings.GetRedirectHttps() {
			l.Challenges = w.builtinChallenges()
			if l.HttpsPort = w.httpsPort(); w.observed.Unmatched != nil {
				l.Policies = httpfilters.Builtin(unmatchedPolicies(w.observed.Unmatched))
			}
		} else {
			l.Routes = RouteName(ir.RoleEdge, w.gateway.GetNamespace())
		}
	}
	if w.outbound {
		l.Routes, l.Outbound = RouteName(ir.RoleSidecar, w.gateway.GetNamespace()), &pb.BuiltinOutbound{}
	}
	return w.observed.withPlain(func(o Observed) (*Resource, error) {
		l.Logs, l.Tracing = w.as(o).builtinLogs(), nil
		if t := o.GetTracing(); t.GetService() != "" && policy.ServesHTTP(w.listener) {
			l.Tracing = &pb.BuiltinTracing{Cluster: envoyconf.EnvoyName(t.GetService()), Percent: share(t), Source: o.Source, Tenant: o.Tenant}
		}
		return w.encodeBuiltin(l)
	})
}

// records returns the parts of the gateway and of policies that are in effect for the listener.
func (w gatewayListener) records() []proto.Message {
	g := proto.CloneOf(w.gateway)
	g.Listeners = []*pb.GatewayListener{w.listener}
	all := []proto.Message{g, w.observed.Telemetry}
	for _, b := range policy.ForwardedServices(w.listener) {
		all = append(all, w.observed.Forwarding[ir.ForwardKey(b)].Resilience)
	}
	if w.listener.GetRedirectHttps() {
		all = append(all, w.observed.Unmatched)
	}
	return all
}

func (w gatewayListener) isUDP() bool {
	return w.listener.GetProtocol() == pb.ListenerProtocol_LISTENER_PROTOCOL_UDP
}

func (w gatewayListener) builtinForward(f *pb.Forward) *pb.BuiltinForward {
	shares, policies := w.shares(f)
	var tcp tcpv3.TcpProxy
	endureConnections(&tcp, policies.Resilience)
	idle := cmp.Or(w.listener.GetIdleTimeout(), tcp.GetIdleTimeout())
	if w.isUDP() && idle.AsDuration() == 0 { // nothing else ends a session
		idle = durationpb.New(udpIdleTimeout)
	}
	out := &pb.BuiltinForward{
		Hosts: f.GetHosts(), Passthrough: f.GetPassthrough(), Clients: builtinClients(policies), HashSource: w.hashesSource(f),
		Attempts: tcp.GetMaxConnectAttempts().GetValue(), Backoff: tcp.GetBackoffOptions().GetBaseInterval(),
		IdleTimeout: cmp.Or(idle, durationpb.New(tcpIdleTimeout)),
	}
	if len(shares) == 1 {
		out.Cluster = shares[0].Cluster
		return out
	}
	for _, s := range shares {
		out.Shares = append(out.Shares, &pb.BuiltinShare{Cluster: s.Cluster, Weight: s.Weight})
	}
	return out
}

func builtinClients(f ir.Forwarding) *pb.BuiltinClients {
	if !f.Restricted {
		return nil
	}
	return &pb.BuiltinClients{Restricted: true, Allowed: networkTexts(f.Clients), Denied: networkTexts(f.Denied)}
}

func (w gatewayListener) builtinLogs() []*pb.BuiltinLog {
	if w.isUDP() {
		return nil
	}
	o := w.observed
	all := []*pb.BuiltinLog{{Log: o.GetAccessLog(), Tenant: o.Tenant}}
	if policy.ServesHTTP(w.listener) {
		for _, s := range o.Served {
			all = append(all, &pb.BuiltinLog{Log: s.Log, Tenant: s.Tenant, OnlyTenant: s.Tenant, OnlyNamespace: s.Namespace})
		}
	}
	for _, l := range all {
		l.Log, l.Source, l.Shared = proto.CloneOf(l.GetLog()), o.Source, o.Shared
		if to := l.GetLog().GetOtlp(); to != nil {
			to.Service = envoyconf.EnvoyName(to.GetService())
		}
	}
	return slices.DeleteFunc(all, func(l *pb.BuiltinLog) bool { return proto.Size(l.GetLog()) == 0 })
}

func (w gatewayListener) encodeBuiltin(l *pb.BuiltinListener) (*Resource, error) {
	packed, err := envoyconf.Pack(l)
	if err != nil {
		return nil, fmt.Errorf("listener %q: %w", w.name, err)
	}
	address := w.address()
	if w.isUDP() {
		address.GetSocketAddress().Protocol = corev3.SocketAddress_UDP
	}
	api := &listenerv3.ApiListener{ApiListener: packed}
	r, err := Encode(Listener, w.name, &listenerv3.Listener{Name: w.name, Address: address, ApiListener: api})
	if err != nil {
		return nil, err
	}
	marks := Marks{Security: builtinProtection(l)}
	if isOfGateway(w.name) {
		marks.Holds = digest([]string{envoyconf.Deterministic(address)})
	}
	if r = r.marked(Listener, marks).naming(w.secrets); l.GetUnavailable() != "" {
		r.Missing = FeatureBuiltin
	}
	return r, nil
}

// builtinProtection returns a hash of what a listener demands of clients, or 0 if it admits all.
func builtinProtection(l *pb.BuiltinListener) uint64 {
	s := l.GetSettings()
	checks := []string{
		l.GetUnavailable(), envoyconf.Deterministic(l.GetClients()),
		envoyconf.Deterministic(&pb.GatewayListener{
			Clients: s.GetClients(), ClientCas: s.GetClientCas(), MinTlsVersion: s.GetMinTlsVersion(), TrustedNetworks: s.GetTrustedNetworks(),
		}),
	}
	for _, f := range l.GetForwards() {
		if f.GetClients() != nil {
			checks = append(checks, envoyconf.Deterministic(&pb.BuiltinForward{Hosts: f.GetHosts(), Clients: f.GetClients()}))
		}
	}
	return digest(slices.DeleteFunc(checks, func(c string) bool { return c == "" }))
}
