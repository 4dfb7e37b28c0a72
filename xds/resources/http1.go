package resources

import (
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	preservev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/header_formatters/preserve_case/v3"

	"supercluster/registry/policy"
	"supercluster/xds/envoyconf"
)

// commonUpgrades are what policy.AnyUpgrade means for Envoy, which needs the name of each protocol. They are those of
// Tailscale, Kubernetes and Docker.
var commonUpgrades = []string{"derp", "spdy/3.1", "tailscale-control-protocol", "tcp"}

// envoyUpgrades replaces policy.AnyUpgrade in a list of protocols.
func envoyUpgrades(protocols []string) []string {
	at := slices.Index(protocols, policy.AnyUpgrade)
	if at < 0 {
		return protocols
	}
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(protocols[:at], commonUpgrades, protocols[at+1:]))))
}

// InboundUpgrades returns the protocols besides WebSocket that an Envoy sidecar forwards to its application.
func InboundUpgrades() []*routev3.RouteAction_UpgradeConfig { return upgradeConfigs(commonUpgrades) }

func upgradeConfigs(protocols []string) (all []*routev3.RouteAction_UpgradeConfig) {
	for _, protocol := range protocols {
		all = append(all, &routev3.RouteAction_UpgradeConfig{UpgradeType: protocol})
	}
	return all
}

// KeepHeaderCase makes Envoy remember how the headers that it receives with these options are spelled. It uses that
// spelling when it sends them on. o is nil for HTTP/2.
func KeepHeaderCase(o *corev3.Http1ProtocolOptions, keep bool) error {
	if o == nil || !keep {
		return nil
	}
	config, err := envoyconf.Pack(&preservev3.PreserveCaseFormatterConfig{})
	format := &corev3.Http1ProtocolOptions_HeaderKeyFormat_StatefulFormatter{
		StatefulFormatter: &corev3.TypedExtensionConfig{Name: "envoy.http.stateful_header_formatters.preserve_case", TypedConfig: config},
	}
	o.HeaderKeyFormat = &corev3.Http1ProtocolOptions_HeaderKeyFormat{HeaderFormat: format}
	return err
}
