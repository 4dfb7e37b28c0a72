package ondemand

import (
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/types/known/structpb"

	"supercluster/xds/resources"
)

// builtinMetadata is the filter metadata that marks the catch-all host of a built-in sidecar.
const builtinMetadata = "supercluster.on-demand"

// BuiltinCatchAll is CatchAll for a built-in sidecar, which subscribes by itself. It needs none of the other resources.
func BuiltinCatchAll(n Names, timeout time.Duration) (*resources.Resource, error) {
	settings := &structpb.Struct{Fields: map[string]*structpb.Value{
		"routes": structpb.NewStringValue(n.Routes), "timeout_ms": structpb.NewNumberValue(float64(timeout.Milliseconds())),
	}}
	return resources.Encode(resources.VirtualHost, n.CatchAll, &routev3.VirtualHost{
		Name: n.CatchAll, Domains: []string{"*"},
		Metadata: &corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{builtinMetadata: settings}},
	})
}

// Loading says how a built-in sidecar loads the hosts that it lacks.
type Loading struct {
	// Timeout bounds the wait of a request for the answer of the server.
	Timeout time.Duration
	names   Names
}

// LoadingOf returns nil unless a host is a result of BuiltinCatchAll.
func LoadingOf(host *routev3.VirtualHost) *Loading {
	fields := host.GetMetadata().GetFilterMetadata()[builtinMetadata].GetFields()
	if fields == nil {
		return nil
	}
	return &Loading{
		Timeout: time.Duration(fields["timeout_ms"].GetNumberValue()) * time.Millisecond, names: Names{Routes: fields["routes"].GetStringValue()},
	}
}

// Resource returns the name to subscribe to for a host name in lower case.
func (l *Loading) Resource(host string) string {
	host, _ = l.names.Asked(l.names.Routes + "/" + host)
	return l.names.Routes + "/" + host
}
