package ondemand

import (
	"cmp"
	"errors"
	"slices"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	headersv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	ondemandv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/on_demand/v3"
	routerv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/router/v3"
	proxyprotocolv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/listener/proxy_protocol/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"supercluster/xds/envoyconf"
	"supercluster/xds/resources"
)

func internal() *listenerv3.Listener_InternalListener {
	return &listenerv3.Listener_InternalListener{InternalListener: &listenerv3.Listener_InternalListenerConfig{}}
}

func httpFilter(name string, config proto.Message) (*hcmv3.HttpFilter, error) {
	packed, err := envoyconf.Pack(config)
	return &hcmv3.HttpFilter{Name: name, ConfigType: &hcmv3.HttpFilter_TypedConfig{TypedConfig: packed}}, err
}

// Loader returns the listener that subscribes to the host of each request, and responds with 404 once the server
// has answered.
func Loader(n Names) (*resources.Resource, error) {
	demand, demandErr := httpFilter("envoy.filters.http.on_demand", &ondemandv3.OnDemand{})
	router, routerErr := httpFilter("envoy.filters.http.router", &routerv3.Router{})
	manager, err := resources.NetworkFilter("envoy.filters.network.http_connection_manager", &hcmv3.HttpConnectionManager{
		StatPrefix:     resources.SecondPassStats,
		RouteSpecifier: &hcmv3.HttpConnectionManager_Rds{Rds: &hcmv3.Rds{ConfigSource: resources.ConfigSource(), RouteConfigName: n.Routes}},
		HttpFilters:    []*hcmv3.HttpFilter{demand, router},
	})
	if err := errors.Join(demandErr, routerErr, err); err != nil {
		return nil, err
	}
	return resources.Encode(resources.Listener, n.Loader, &listenerv3.Listener{
		Name: n.Loader, ListenerSpecifier: internal(), FilterChains: []*listenerv3.FilterChain{{Filters: []*listenerv3.Filter{manager}}},
	})
}

// LoaderRoutes returns the route configuration of the loader.
func LoaderRoutes(n Names) (*resources.Resource, error) {
	return resources.Encode(resources.Route, n.Routes, &routev3.RouteConfiguration{Name: n.Routes, Vhds: &routev3.Vhds{ConfigSource: resources.ConfigSource()}})
}

// SecondPass returns the internal copy of a sidecar's listener.
func SecondPass(n Names, own *resources.Resource) (*resources.Resource, error) {
	var l listenerv3.Listener
	var manager hcmv3.HttpConnectionManager
	if err := proto.Unmarshal(own.Message, &l); err != nil {
		return nil, err
	}
	filter := l.GetFilterChains()[0].GetFilters()[0]
	if err := filter.GetTypedConfig().UnmarshalTo(&manager); err != nil {
		return nil, err
	}
	unmark, unmarkErr := httpFilter("second_pass", &headersv3.HeaderMutation{Mutations: &headersv3.Mutations{
		RequestMutations: []*mutationv3.HeaderMutation{{Action: &mutationv3.HeaderMutation_Remove{Remove: passedHeader}}},
	}})
	manager.StatPrefix, manager.HttpFilters = resources.SecondPassStats, slices.Insert(manager.GetHttpFilters(), 0, unmark)
	manager.MaxRequestHeadersKb = wrapperspb.UInt32(passingHeaderKiB)
	manager.CommonHttpProtocolOptions = cmp.Or(manager.GetCommonHttpProtocolOptions(), &corev3.HttpProtocolOptions{})
	manager.CommonHttpProtocolOptions.MaxHeadersCount = wrapperspb.UInt32(passingHeaders)
	changed, managerErr := resources.NetworkFilter(filter.GetName(), &manager)
	addresses, err := envoyconf.Pack(&proxyprotocolv3.ProxyProtocol{})
	if err := errors.Join(unmarkErr, managerErr, err); err != nil {
		return nil, err
	}
	r, err := resources.Encode(resources.Listener, n.SecondPass, &listenerv3.Listener{
		Name: n.SecondPass, ListenerSpecifier: internal(), TrafficDirection: l.GetTrafficDirection(),
		PerConnectionBufferLimitBytes: l.GetPerConnectionBufferLimitBytes(),
		ListenerFilters: []*listenerv3.ListenerFilter{{
			Name: "envoy.filters.listener.proxy_protocol", ConfigType: &listenerv3.ListenerFilter_TypedConfig{TypedConfig: addresses},
		}},
		FilterChains: []*listenerv3.FilterChain{{Filters: []*listenerv3.Filter{changed}}},
	})
	if err != nil {
		return nil, err
	}
	if r.Missing = own.Missing; own.Plain != nil {
		r.Plain, err = SecondPass(n, own.Plain)
	}
	return r, err
}
