package resources

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matchingv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/matching/v3"
	bandwidthv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/bandwidth_share/v3"
	compositev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/composite/v3"
	chainv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/filter_chain/v3"
	headersv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	jwtv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/jwt_authn/v3"
	localv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/local_ratelimit/v3"
	globalv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ratelimit/v3"
	setmetadatav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/set_metadata/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"supercluster/xds/envoyconf"
	"supercluster/xds/httpfilters"
	"supercluster/xds/ir"
)

// Dialect is the form of configuration that a group of Envoys understands. Resources are built for
// NewestEnvoy, the zero value, and then translated.
//
// Before 1.40 a route cannot instantiate the filters for tokens, global rates and bandwidth.
// Before 1.39 there is no filter_chain filter, set_metadata has no configuration for
// routes, and composite filters take their matcher through ExtensionWithMatcher.
type Dialect struct {
	// Minor is the minor version of Envoy if that is older than NewestEnvoy. All versions before
	// OldestEnvoy count as OldestEnvoy-1.
	Minor uint32
	// NamedSecrets makes listeners name their certificates instead of slots. The state-of-the-world
	// protocol cannot tell Envoy that a slot is empty.
	NamedSecrets bool
	// Workload is set for clients with a workload identity, which call sidecars with mutual TLS.
	Workload bool
	// Paths are the directories in which the Envoys may use files and Unix sockets.
	Paths envoyconf.AllowedPaths
	// Stats is what the Envoys count.
	Stats StatsLevel
	// Origin is the ID of the clients' region, if that is a peer of this one.
	Origin string
	// Guest is set if they have failed over from that region.
	Guest bool
	// Builtin is set for built-in proxies, whose virtual hosts and listeners have no filters.
	Builtin bool
	// LinksHosts is set for those whose virtual hosts can refer to the routes of others; see Linker.
	LinksHosts bool
}

// DialectOf returns the dialect of a version of Envoy, such as 1.39.3. An unknown version counts as
// the newest.
func DialectOf(version string) Dialect {
	rest, first := strings.CutPrefix(version, "1.")
	text, _, whole := strings.Cut(rest, ".")
	minor, err := strconv.ParseUint(text, 10, 32)
	if !first || !whole || err != nil || minor >= NewestEnvoy {
		return Dialect{}
	}
	return Dialect{Minor: max(uint32(minor), OldestEnvoy-1)}
}

// Resolver returns what the clients can do with host names.
func (d Dialect) Resolver() ir.Resolver {
	if d.Builtin {
		return ir.ResolverBuiltin
	}
	return ir.ResolverEnvoy
}

// Supported reports whether the dialect is that of a supported version.
func (d Dialect) Supported() bool { return !d.before(OldestEnvoy) }

func (d Dialect) before(minor uint32) bool { return d.Minor != 0 && d.Minor < minor }

// links returns the number of composite filters that stand in for a filter_chain filter.
func links(chain string) int {
	if chain == httpfilters.AccessName {
		return 32
	}
	return 4
}

func linkName(chain string, n int) string { return chain + "-" + strconv.Itoa(n) }

// manager translates the filters of a listener.
func (d Dialect) manager(m *hcmv3.HttpConnectionManager) error {
	if err := errors.Join(d.allowFiles(m), d.Stats.router(m)); err != nil || !d.before(40) {
		return err
	}
	if err := httpfilters.ListContentTypes(m.GetHttpFilters()); err != nil || !d.before(39) {
		return err
	}
	return d.linkFilters(m)
}

// AddInboundAccess adds the filter for access policies to an inbound port of a sidecar.
func (d Dialect) AddInboundAccess(m *hcmv3.HttpConnectionManager) error {
	filter, err := httpfilters.InboundFilter()
	m.HttpFilters = append(m.HttpFilters, filter)
	if err != nil || !d.before(39) {
		return err
	}
	return d.linkFilters(m)
}

// InboundHost translates the virtual host of an inbound port in place. A route that the dialect cannot protect is closed.
func (d Dialect) InboundHost(vh *routev3.VirtualHost) error {
	_, err := d.host(vh)
	return err
}

// linkFilters replaces the filters that routes cannot configure before Envoy 1.39.
func (d Dialect) linkFilters(m *hcmv3.HttpConnectionManager) error {
	var all []*hcmv3.HttpFilter
	for _, f := range m.GetHttpFilters() {
		names, config := []string{f.GetName()}, f.GetTypedConfig()
		switch {
		case config.MessageIs(&setmetadatav3.Config{}):
			config, _ = envoyconf.Pack(&compositev3.Composite{}) // an empty message always encodes
		case config.MessageIs(&chainv3.FilterChainConfig{}):
			names = nil
			for n := range links(f.GetName()) {
				names = append(names, linkName(f.GetName(), n))
			}
			config, _ = envoyconf.Pack(&compositev3.Composite{})
		case !config.MessageIs(&compositev3.Composite{}):
			all = append(all, f)
			continue
		}
		wrapped, err := envoyconf.Pack(&matchingv3.ExtensionWithMatcher{ExtensionConfig: &corev3.TypedExtensionConfig{Name: "composite", TypedConfig: config}})
		if err != nil {
			return err
		}
		for _, name := range names {
			all = append(all, &hcmv3.HttpFilter{Name: name, Disabled: f.GetDisabled(), ConfigType: &hcmv3.HttpFilter_TypedConfig{TypedConfig: wrapped}})
		}
	}
	m.HttpFilters = all
	return nil
}

// configsOf returns the configurations of a route, then those of each of its backends.
func configsOf(r *routev3.Route) []httpfilters.Configs {
	all := []httpfilters.Configs{r.GetTypedPerFilterConfig()}
	for _, c := range r.GetRoute().GetWeightedClusters().GetClusters() {
		all = append(all, c.GetTypedPerFilterConfig())
	}
	return all
}

// translation translates one virtual host.
type translation struct {
	Dialect
	missing Features // what the host uses and the dialect lacks
	closes  bool     // the current route must not be served without what it lacks
}

// host translates a virtual host in place, and returns the features that it had to leave out.
func (d Dialect) host(vh *routev3.VirtualHost) (Features, error) {
	if d.Minor == 0 {
		return 0, nil
	}
	t := &translation{Dialect: d}
	for _, r := range vh.GetRoutes() {
		t.closes = false
		for _, configs := range configsOf(r) {
			for _, name := range slices.Sorted(maps.Keys(configs)) {
				if err := t.filter(configs, name); err != nil {
					return 0, fmt.Errorf("route %q: %w", r.GetName(), err)
				}
			}
		}
		if t.closes {
			closeRoute(r)
		}
	}
	err := t.localRates(vh.GetTypedPerFilterConfig())
	return t.missing, err
}

func (t *translation) lacks(f Features, closes bool) {
	t.missing, t.closes = t.missing|f, t.closes || closes
}

func (t *translation) localRates(configs httpfilters.Configs) (err error) {
	var limit localv3.LocalRateLimit
	if configs[httpfilters.LimitName] == nil {
		return nil
	}
	if err := configs[httpfilters.LimitName].UnmarshalTo(&limit); err != nil {
		return err
	}
	t.lacks(FeatureRetryAfter, false)
	limit.EnableRetryAfterHeader = false
	configs[httpfilters.LimitName], err = envoyconf.Pack(&limit)
	return err
}

// filter translates the configuration of one filter.
func (t *translation) filter(configs httpfilters.Configs, name string) error {
	if isSecurityFilter(name) && !t.Supported() {
		t.lacks(FeatureSecurity, true)
	}
	config, err := configs[name].UnmarshalNew()
	switch config := config.(type) {
	case *chainv3.FilterChainConfigPerRoute:
		delete(configs, name)
		return t.chain(configs, name, config.GetFilterChain())
	case *compositev3.CompositePerRoute:
		delete(configs, name)
		return t.composite(configs, name, config.GetMatcher())
	case *headersv3.HeaderMutationPerRoute:
		return t.keepCase(configs, name, config)
	case *setmetadatav3.Config:
		if t.before(39) {
			return t.always(configs, name, configs[name])
		}
	}
	return err
}

func (t *translation) chain(configs httpfilters.Configs, name string, chain *chainv3.FilterChain) (err error) {
	chain.Filters = slices.DeleteFunc(chain.Filters, func(f *corev3.TypedExtensionConfig) bool { return !t.instantiates(f.GetTypedConfig()) })
	if err := httpfilters.UnshareScripts(chain.GetFilters()); err != nil {
		return err
	}
	switch {
	case len(chain.GetFilters()) == 0:
	case !t.before(39):
		configs[name], err = envoyconf.Pack(&chainv3.FilterChainConfigPerRoute{FilterChain: chain})
	case len(chain.GetFilters()) > links(name):
		t.lacks(FeatureManyChecks, true)
	default:
		for n, f := range chain.GetFilters() {
			err = errors.Join(err, t.always(configs, linkName(name, n), f.GetTypedConfig()))
		}
	}
	return err
}

// always makes a composite filter run another one for every request.
func (t *translation) always(configs httpfilters.Configs, name string, filter *anypb.Any) error {
	run, err := httpfilters.Execute(httpfilters.Only(filter))
	if err != nil {
		return err
	}
	return t.composite(configs, name, &xdsmatcherv3.Matcher{OnNoMatch: run})
}

func (t *translation) composite(configs httpfilters.Configs, name string, m *xdsmatcherv3.Matcher) (err error) {
	outcomes := []*xdsmatcherv3.Matcher_OnMatch{m.GetOnNoMatch()}
	for _, field := range m.GetMatcherList().GetMatchers() {
		outcomes = append(outcomes, field.GetOnMatch())
	}
	var config proto.Message = &compositev3.CompositePerRoute{Matcher: m}
	for _, o := range outcomes {
		var run compositev3.ExecuteFilterAction
		if o.GetAction().GetTypedConfig().UnmarshalTo(&run) == nil && !t.instantiates(run.GetTypedConfig().GetTypedConfig()) {
			return nil
		}
	}
	if t.before(39) {
		config = &matchingv3.ExtensionWithMatcherPerRoute{XdsMatcher: m}
	}
	configs[name], err = envoyconf.Pack(config)
	return err
}

// instantiates reports whether a route can instantiate a filter, and notes the feature otherwise.
func (t *translation) instantiates(filter *anypb.Any) bool {
	var rates globalv3.RateLimit
	switch {
	case filter.MessageIs(&jwtv3.JwtAuthentication{}):
		t.lacks(FeatureTokens, true)
	case filter.MessageIs(&rates):
		t.lacks(FeatureGlobalRates, filter.UnmarshalTo(&rates) != nil || rates.GetFailureModeDeny())
	case filter.MessageIs(&bandwidthv3.BandwidthShare{}):
		t.lacks(FeatureBandwidth, false)
	default:
		return true
	}
	return false
}

// keepCase adapts header mutations to an Envoy that cannot convert a host to lower case.
func (t *translation) keepCase(configs httpfilters.Configs, name string, filter *headersv3.HeaderMutationPerRoute) (err error) {
	m := filter.GetMutations()
	if len(m.GetFormatters()) == 0 {
		return nil
	}
	t.lacks(FeatureLowerHost, false)
	m.Formatters = nil
	for _, mutation := range slices.Concat(m.GetRequestMutations(), m.GetResponseMutations()) {
		if httpfilters.ConvertsCase(mutation) {
			h := mutation.GetAppend().GetHeader()
			h.Value = strings.Replace(h.GetValue(), httpfilters.ToLower, "", 1)
		}
	}
	configs[name], err = envoyconf.Pack(filter)
	return err
}
