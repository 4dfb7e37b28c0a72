package ondemand

import (
	_ "embed" // the script
	"fmt"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	luav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/lua/v3"
	"google.golang.org/protobuf/types/known/durationpb"

	"supercluster/xds/envoyconf"
	"supercluster/xds/httpfilters"
	"supercluster/xds/resources"
)

//go:embed load.lua
var script string

// passedHeader marks a request on its way to the second pass, which removes it.
const passedHeader = "x-supercluster-second-pass"

// CatchAll returns the virtual host for all hosts that a sidecar has not loaded. A request waits at most
// timeout for each answer of the server.
func CatchAll(n Names, timeout time.Duration) (*resources.Resource, error) {
	source := fmt.Sprintf("local loader, timeout = %q, %d\n%s", n.Loader, timeout.Milliseconds(), script)
	load, err := envoyconf.Pack(&luav3.LuaPerRoute{
		Override: &luav3.LuaPerRoute_SourceCode{SourceCode: &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{InlineString: source}}},
	})
	if err != nil {
		return nil, err
	}
	everything := &routev3.RouteMatch_Prefix{}
	unknown := &routev3.Route{
		Match: &routev3.RouteMatch{PathSpecifier: everything, Headers: []*routev3.HeaderMatcher{{
			Name: passedHeader, HeaderMatchSpecifier: &routev3.HeaderMatcher_PresentMatch{PresentMatch: true},
		}}},
		Action: &routev3.Route_DirectResponse{DirectResponse: &routev3.DirectResponseAction{Status: 404}},
	}
	first := &routev3.Route{
		Name: "(on demand)", Match: &routev3.RouteMatch{PathSpecifier: everything},
		Action: &routev3.Route_Route{Route: &routev3.RouteAction{
			ClusterSpecifier: &routev3.RouteAction_Cluster{Cluster: n.SecondPass}, Timeout: durationpb.New(0),
		}},
		RequestHeadersToAdd:  []*corev3.HeaderValueOption{{Header: &corev3.HeaderValue{Key: passedHeader, Value: "1"}}},
		TypedPerFilterConfig: httpfilters.Configs{httpfilters.LuaName: load},
		Metadata:             resources.Unlogged(), // the second pass logs the request
	}
	return resources.Encode(resources.VirtualHost, n.CatchAll, &routev3.VirtualHost{
		Name: n.CatchAll, Domains: []string{"*"}, Routes: []*routev3.Route{unknown, first},
	})
}
