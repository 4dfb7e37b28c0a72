package resources

import (
	"bytes"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"supercluster/xds/envoyconf"
)

// SplitFilters moves the filters of an encoded listener's TCP chains into resources of their own,
// which Envoy can replace without closing connections. Their names, and so the chains, change with
// the generation and with the destination. It returns no filters if there are none to move.
//
// Access logs also stay in the listener, so that a proxy which cannot open a log rejects the listener
// and gets Resource.Plain.
func SplitFilters(message []byte, generation uint64) (listener []byte, filters map[string]*Resource, err error) {
	// The short name starts with a rare byte, which makes the search faster than one for the full name.
	if !bytes.Contains(message, []byte(proto.MessageName(&tcpv3.TcpProxy{}).Name())) {
		return message, nil, nil
	}
	var l listenerv3.Listener
	if err := proto.Unmarshal(message, &l); err != nil {
		return nil, nil, err
	}
	filters = map[string]*Resource{}
	for _, chain := range l.GetFilterChains() {
		var proxy tcpv3.TcpProxy
		moved := chain.GetFilters()
		if len(moved) == 0 || moved[len(moved)-1].GetTypedConfig().UnmarshalTo(&proxy) != nil {
			continue
		}
		// Without a default, Envoy closes new connections while it lacks a filter.
		var byDefault *anypb.Any
		identity := []string{l.GetName(), VersionText(generation), proxy.GetCluster()}
		for _, share := range proxy.GetWeightedClusters().GetClusters() {
			identity = append(identity, share.GetName())
			share.Weight = 1 // for the default, which is part of the chain and so must not change with the weights
		}
		switch {
		case len(proxy.GetAccessLog()) == 0:
		case len(moved) > 1: // no policy changes the proxy filter of a sidecar port
			moved = moved[:len(moved)-1]
		default:
			byDefault, err = envoyconf.Pack(&tcpv3.TcpProxy{StatPrefix: proxy.GetStatPrefix(), ClusterSpecifier: proxy.GetClusterSpecifier(), AccessLog: proxy.GetAccessLog()})
			if err != nil {
				return nil, nil, err
			}
			identity = append(identity, string(byDefault.GetValue()))
		}
		for _, f := range moved {
			config := f.GetTypedConfig()
			f.Name = "filter-" + VersionText(digest(append(identity, f.GetName())))
			f.ConfigType = &listenerv3.Filter_ConfigDiscovery{ConfigDiscovery: &corev3.ExtensionConfigSource{
				ConfigSource: configSource(), TypeUrls: []string{config.GetTypeUrl()}, DefaultConfig: byDefault,
			}}
			extension := &corev3.TypedExtensionConfig{Name: f.GetName(), TypedConfig: config}
			if filters[f.GetName()], err = Encode(Filter, f.GetName(), extension); err != nil {
				return nil, nil, err
			}
		}
	}
	listener, err = proto.MarshalOptions{Deterministic: true}.Marshal(&l)
	return listener, filters, err
}
