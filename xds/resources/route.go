package resources

import (
	"cmp"
	"fmt"
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	previousv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/retry/host/previous_hosts/v3"
	prioritiesv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/retry/priority/previous_priorities/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/envoyconf"
	"supercluster/xds/httpfilters"
	"supercluster/xds/ir"
)

const prioritiesName = "envoy.retry_priorities.previous_priorities"

// noService is the cluster of a backend with a status. It is not a valid name: the fault filter responds before it is needed.
const noService = "_status"

// envoyHost returns the routes of a host. guards are its guardEntries.
func (b *HostBatch) envoyHost(host ir.Host, guards []*routev3.Route, retry retries) (*routev3.VirtualHost, error) {
	first, last, err := unmatchedEntries(host, guards)
	if err != nil {
		return nil, err
	}
	vh := &routev3.VirtualHost{Name: host.Name, Domains: host.Domains, RetryPolicy: retry.any, Routes: first}
	var guesses []*routev3.Route
	for _, r := range host.Routes {
		entries, err := b.entries(&r, retry, func() (entries []*routev3.Route, _ Features, err error) {
			own, err := retry.of(r)
			if err == nil {
				entries, err = routeEntries(r, own, b.has)
			}
			if err == nil {
				entries, err = completeEntries(entries, r)
			}
			return entries, 0, err
		})
		if err == nil && r.KeepsSlashes {
			guesses, err = httpfilters.AppendGuesses(guesses, entries, r)
		}
		if err != nil {
			return nil, fmt.Errorf("route %q: %w", r.Name, err)
		}
		vh.Routes = append(vh.Routes, entries...)
	}
	vh.Routes = slices.Concat(guesses, vh.Routes, last)
	return vh, cmp.Or(httpfilters.LimitHost(vh, host), httpfilters.RejectUnverified(vh, host))
}

// routeEntries returns the entries of a route in matching order.
func routeEntries(r ir.Route, retry retries, has func(cluster string) bool) ([]*routev3.Route, error) {
	out := route(r, has)
	if out.GetRoute().GetWeightedClusters() != nil {
		// Each backend has the merged transform. Envoy would apply the route's in addition.
		r.Policies.Transform, r.Policies.ExtProc = nil, ""
	}
	if err := httpfilters.Enable(out, r); err != nil {
		return nil, err
	}
	observeRoute(out, r)
	if out.GetRoute() == nil {
		if err := httpfilters.DropPort(out); err != nil {
			return nil, err
		}
		return httpfilters.DirectEntries(out, r)
	}
	var all []*routev3.Route
	for _, entry := range retry.entries(out, r) {
		all = append(append(all, firstVisit(entry)...), entry)
	}
	return append(all, httpfilters.Preflights(out, r)...), nil
}

// route returns the entry of a route.
func route(r ir.Route, has func(string) bool) *routev3.Route {
	out := &routev3.Route{Name: r.Name, Match: match(r), StatPrefix: cmp.Or(r.Figure, r.Name)}
	switch {
	case r.Rule.GetRedirect() != nil:
		out.Action = &routev3.Route_Redirect{Redirect: redirect(r)}
	case r.Rule.GetAnswer() != nil:
		answer(out, r.Rule.GetAnswer())
	case r.OnlyStatus() != 0:
		out.Action = answering(r.OnlyStatus(), "")
	case r.Rule.GetFiles() != nil && r.Rule.GetService() == "":
		out.Action = answering(404, "") // the file server responds first
	case len(r.Backends) == 0 && (r.Cluster == "" || !has(r.Cluster)):
		out.Action = answering(envoyconf.StatusUnavailable, ir.MissingBody(r.Target))
	default:
		out.Action = &routev3.Route_Route{Route: forward(r, has)}
	}
	return out
}

// forward sends requests to the clusters of a route.
func forward(r ir.Route, has func(string) bool) *routev3.RouteAction {
	limits := limits(r)
	action := &routev3.RouteAction{
		ClusterSpecifier: &routev3.RouteAction_Cluster{Cluster: envoyconf.EnvoyName(r.Cluster)},
		Timeout:          durationpb.New(limits.GetTotal().AsDuration()), // 0 is none: the client limits the time of its request
		IdleTimeout:      limits.GetIdle(),
		HashPolicy:       hashed(r.Hashes()),
		UpgradeConfigs:   upgradeConfigs(envoyUpgrades(r.Rule.GetUpgrades())),
	}
	if len(r.Backends) > 0 {
		all := &routev3.WeightedCluster{}
		for _, b := range r.Backends {
			all.Clusters = append(all.Clusters, &routev3.WeightedCluster_ClusterWeight{
				Name: cmp.Or(envoyconf.EnvoyName(b.Target), noService), Weight: wrapperspb.UInt32(b.Weight), // Envoy answers 503 for a cluster that it lacks
			})
		}
		if len(action.GetHashPolicy()) > 0 {
			all.RandomValueSpecifier = &routev3.WeightedCluster_UseHashPolicy{UseHashPolicy: wrapperspb.Bool(true)}
		}
		action.ClusterSpecifier = &routev3.RouteAction_WeightedClusters{WeightedClusters: all}
	}
	r.EachMirror(func(cluster string, rule *pb.Mirror) {
		if has(cluster) {
			action.RequestMirrorPolicies = append(action.RequestMirrorPolicies, &routev3.RouteAction_RequestMirrorPolicy{
				Cluster: envoyconf.EnvoyName(cluster), RuntimeFraction: &corev3.RuntimeFractionalPercent{DefaultValue: httpfilters.Percentage(rule.Percent)},
				DisableShadowHostSuffixAppend: rule.GetKeepHost(),
			})
		}
	})
	rewrite(action, r)
	return action
}

// retries are the policies for a request.
type retries struct {
	any, safe *routev3.RetryPolicy
	// own is set if they differ from those of the virtual host.
	own bool
}

// of returns the policies for a route of a host with the usual ones.
func (usual retries) of(r ir.Route) (retries, error) {
	if r.Backups {
		return usual.toBackups(r.Policies.Resilience.GetRetry())
	}
	return usual, nil
}

func newRetries(tiered bool) (r retries, err error) {
	if r.any, err = retryPolicy(envoyconf.RetryOn, tiered); err == nil {
		r.safe, err = retryPolicy(envoyconf.RetryOnSafe, tiered)
	}
	return r, err
}

func retryPolicy(on string, tiered bool) (*routev3.RetryPolicy, error) {
	previous, err := envoyconf.Pack(&previousv3.PreviousHostsPredicate{})
	if err != nil {
		return nil, err
	}
	p := &routev3.RetryPolicy{
		RetryOn:    on,
		NumRetries: wrapperspb.UInt32(envoyconf.MaxTries),
		RetryHostPredicate: []*routev3.RetryPolicy_RetryHostPredicate{{
			Name:       envoyconf.PreviousHostsName,
			ConfigType: &routev3.RetryPolicy_RetryHostPredicate_TypedConfig{TypedConfig: previous},
		}},
		HostSelectionRetryMaxAttempts: envoyconf.HostAttempts,
	}
	if !tiered {
		return p, nil
	}
	// Envoy validates this message anew for each request, which is 3 % of what one costs: so only where there are several priorities.
	priorities, err := envoyconf.Pack(&prioritiesv3.PreviousPrioritiesConfig{UpdateFrequency: envoyconf.MaxTries})
	p.RetryPriority = &routev3.RetryPolicy_RetryPriority{
		Name:       prioritiesName,
		ConfigType: &routev3.RetryPolicy_RetryPriority_TypedConfig{TypedConfig: priorities},
	}
	return p, err
}

// guardEntries returns the entries that reject requests before any route is tried.
func guardEntries(host ir.Host) []*routev3.Route {
	return slices.Concat(reservedNames(host), pathGuard(host), methodGuard(host))
}

// unmatchedEntries returns the entries before and after the routes of a host. They respond to
// requests that no route handles, so that a transform for all requests applies to them.
func unmatchedEntries(host ir.Host, guards []*routev3.Route) (first, last []*routev3.Route, err error) {
	if host.Unmatched == nil {
		return guards, nil, nil
	}
	for _, guard := range guards {
		entries, err := withoutRoute(guard, host.Unmatched)
		if err != nil {
			return nil, nil, err
		}
		first = append(first, entries...)
	}
	last, err = withoutRoute(&routev3.Route{Match: prefix("/"), Action: answering(404, "")}, host.Unmatched)
	return first, last, err
}

// withoutRoute applies a transform to an entry that belongs to no route. Access policies do not
// guard such an entry, so a script sees only the response.
func withoutRoute(out *routev3.Route, t *pb.Transform) ([]*routev3.Route, error) {
	r := ir.Route{Policies: ir.Policies{Transform: &pb.Transform{Response: t.GetResponse(), Cors: t.GetCors(), ErrorPages: t.GetErrorPages()}}}
	if err := httpfilters.Enable(out, r); err != nil {
		return nil, err
	}
	if t.GetLua() != "" {
		if err := httpfilters.EnableScript(out, httpfilters.LuaName, map[string]any{"response_lua": t.GetLua()}); err != nil {
			return nil, err
		}
	}
	return httpfilters.DirectEntries(out, r)
}
