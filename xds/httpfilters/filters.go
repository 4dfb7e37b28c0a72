package httpfilters

import (
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	compositev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/composite/v3"
	corsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/cors/v3"
	faultv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/fault/v3"
	chainv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/filter_chain/v3"
	headersv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	localv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/local_ratelimit/v3"
	routerv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/router/v3"
	setmetadatav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/set_metadata/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

// httpFilter is a filter of HTTP requests. Every listener has all of them, each disabled; a route enables those that its
// policies ask for. So a policy changes routes and never a listener, which would end connections.
type httpFilter struct {
	name string
	// idle is the configuration in the listener; nil if only some dialects have the filter.
	idle proto.Message
	// of returns the configuration for a route; nil leaves the filter disabled. Without the function the virtual host or the route configures it.
	of func(p ir.Policies) (proto.Message, error)
	// grpc: gRPC clients know it, too.
	grpc bool
}

// httpFilters are in the order in which requests pass them. Compression is outside of all that
// changes bodies, or they would pass compressed and unchanged.
var httpFilters = append(compressFilters(), []httpFilter{
	{corsName, &corsv3.Cors{}, corsOf, false}, // before what refuses requests: preflights have no credentials
	{ratesName, &setmetadatav3.Config{}, ratesOf, false},
	{LimitName, &localv3.LocalRateLimit{StatPrefix: LimitName}, nil, false}, // before what costs more
	{bodyLimitName, &compositev3.Composite{}, bodyLimitOf, false},           // before what reads bodies
	{cacheFactsName, &headersv3.HeaderMutation{}, cacheFactsOf, false},      // before access, which removes credentials
	{AccessName, &chainv3.FilterChainConfig{}, accessOf, false},
	{quotaName, &chainv3.FilterChainConfig{}, quotaOf, false}, // after access, which knows the consumer
	{WAFName, &compositev3.Composite{}, wafOf, false},         // before what changes requests, and so hides what a client sent
	{bufferName, &compositev3.Composite{}, bufferOf, false},   // after what refuses requests
	{LuaName, luaIdle(), luaOf, false},
	{extProcName, &compositev3.Composite{}, extProcOf, false},
	{headersName, &headersv3.HeaderMutation{}, headersOf, false},
	{faultName, &faultv3.HTTPFault{}, faultOf, true},
	{redirectName, scriptFilter(editScript), nil, false},
	{ContentName, ContentFilter(envoyconf.AllowedPaths{}), contentOf, false},
	{errorFactsName, &headersv3.HeaderMutation{}, errorFactsOf, false},
	{FileServerName, nil, fileServerOf, false}, // see allowFiles
}...)

const faultName = "envoy.filters.http.fault"

// ListenerFilters returns the filters of a listener. The router is always last. gRPC clients refuse a listener with a filter
// that they do not know unless it is optional.
func ListenerFilters(grpc bool) ([]*hcmv3.HttpFilter, error) {
	var all []*hcmv3.HttpFilter
	add := func(name string, config proto.Message, router bool) error {
		packed, err := envoyconf.Pack(config)
		if err != nil {
			return err
		}
		all = append(all, &hcmv3.HttpFilter{
			Name: name, ConfigType: &hcmv3.HttpFilter_TypedConfig{TypedConfig: packed},
			Disabled: !router && !grpc, IsOptional: !router && grpc,
		})
		return nil
	}
	for _, f := range httpFilters {
		if grpc && !f.grpc || f.idle == nil {
			continue
		}
		if err := add(f.name, f.idle, false); err != nil {
			return nil, err
		}
	}
	return all, add(routerName, &routerv3.Router{}, true)
}

// Enable sets the filters of a route for Envoy, and those of each of its backends.
func Enable(out *routev3.Route, r ir.Route) (err error) {
	r.Policies.GRPC = r.GRPC()
	bufferForFirewall(out, r)
	bufferForRetries(out, r)
	if out.TypedPerFilterConfig, err = Enabled(r.Policies, false); err != nil {
		return err
	}
	for n, c := range out.GetRoute().GetWeightedClusters().GetClusters() {
		p := r.Backends[n].Policies
		p.GRPC = r.GRPC()
		if c.TypedPerFilterConfig, err = Enabled(p, false); err != nil {
			return err
		}
	}
	return nil
}

// Enabled returns the filters that policies ask for; of gRPC clients those that they know.
func Enabled(p ir.Policies, grpc bool) (map[string]*anypb.Any, error) {
	var all map[string]*anypb.Any
	if p.Content == nil {
		p.Content = noContent
	}
	for _, f := range httpFilters {
		if grpc && !f.grpc || f.of == nil {
			continue
		}
		config, err := f.of(p)
		if err != nil {
			return nil, err
		}
		if config == nil {
			continue
		}
		packed, err := envoyconf.Pack(config)
		if err != nil {
			return nil, err
		}
		if all == nil {
			all = map[string]*anypb.Any{}
		}
		all[f.name] = packed
	}
	return all, nil
}

const routerName = "envoy.filters.http.router"

// EnableScript enables a Lua filter of the listener for an entry.
func EnableScript(out *routev3.Route, filter string, context map[string]any) error {
	config, err := scriptContext(context)
	if err != nil {
		return err
	}
	if out.TypedPerFilterConfig == nil {
		out.TypedPerFilterConfig = map[string]*anypb.Any{}
	}
	out.TypedPerFilterConfig[filter], err = envoyconf.Pack(config)
	return err
}

// Configs are the filter configurations of a route or backend, by the name of the filter.
type Configs = map[string]*anypb.Any
