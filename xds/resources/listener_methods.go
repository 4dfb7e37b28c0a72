package resources

import (
	"slices"

	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	faultv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/fault/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"

	"supercluster/xds/envoyconf"
)

// checkMethods makes a connection manager forward methods that Envoy does not know, and reject those
// with other characters than NGINX accepts. Many applications ignore the case of a method, so `delete`
// would pass a rule that denies DELETE. The check becomes the first filter.
func checkMethods(m *hcmv3.HttpConnectionManager) error {
	const badRequest = 400
	invalid := envoyconf.Header(methodName, envoyconf.Pattern(`[A-Z_-]+`))
	invalid.InvertMatch = true
	config, err := envoyconf.Pack(&faultv3.HTTPFault{
		// The most common methods do not reach the expression.
		Headers: []*routev3.HeaderMatcher{unless(methodName, envoyconf.Exactly("GET")), unless(methodName, envoyconf.Exactly("POST")), invalid},
		Abort: &faultv3.FaultAbort{
			ErrorType: &faultv3.FaultAbort_HttpStatus{HttpStatus: badRequest}, Percentage: &typev3.FractionalPercent{Numerator: 100},
		},
		// Runtime settings that restrict fault injection must not turn the check off.
		AbortPercentRuntime: "supercluster.methods.percent", MaxActiveFaultsRuntime: "supercluster.methods.max_active",
		DisableDownstreamClusterStats: true, // a client could choose their names
	})
	m.HttpProtocolOptions.AllowCustomMethods = true
	m.HttpFilters = slices.Insert(m.HttpFilters, 0, &hcmv3.HttpFilter{Name: "methods", ConfigType: &hcmv3.HttpFilter_TypedConfig{TypedConfig: config}})
	m.LocalReplyConfig = &hcmv3.LocalReplyConfig{Mappers: append(m.GetLocalReplyConfig().GetMappers(), &hcmv3.ResponseMapper{
		Filter: &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_HeaderFilter{HeaderFilter: &accesslogv3.HeaderFilter{Header: invalid}}},
		Body:   &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{InlineString: "invalid method\n"}},
	})}
	return err
}
