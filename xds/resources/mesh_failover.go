package resources

import (
	"errors"
	"slices"

	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	commonv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/matcher/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matchingv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/matching/v3"
	compositev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/composite/v3"
	luav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/lua/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"supercluster/xds/envoyconf"
	"supercluster/xds/httpfilters"
	"supercluster/xds/ir"
)

// A sidecar answers 503 when the connection to its application fails, which a caller without a sidecar
// in between would see as a connection error. The sidecar marks these responses with a header, so that
// callers retry and eject as they do for connection errors, and still never because of the
// application's own responses.
const (
	// FailureHeader is that header. A sidecar removes it from the responses of its application.
	FailureHeader = "x-supercluster-failure"
	// failedToConnect means that the application did not receive the request.
	failedToConnect = "connect"
	failedInFlight  = "reset"
)

// markFailures returns the settings with which a sidecar adds FailureHeader to its own responses.
func markFailures() *hcmv3.LocalReplyConfig {
	mapper := func(value string, flags ...string) *hcmv3.ResponseMapper {
		return &hcmv3.ResponseMapper{
			Filter: &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_ResponseFlagFilter{
				ResponseFlagFilter: &accesslogv3.ResponseFlagFilter{Flags: flags},
			}},
			HeadersToAdd: []*corev3.HeaderValueOption{{Header: &corev3.HeaderValue{Key: FailureHeader, Value: value}}},
		}
	}
	return &hcmv3.LocalReplyConfig{Mappers: []*hcmv3.ResponseMapper{mapper(failedInFlight, "UC", "UR"), mapper(failedToConnect, "UF")}}
}

// LeaveOnFailure adds the filter with which a sidecar ends a caller's connection when it cannot reach
// its application. A client that connects through a TCP proxy would otherwise stay on this instance.
//
// Envoy removes a Connection header from its own responses, so this takes a script. The script's
// filter is created only for a failure.
func LeaveOnFailure(m *hcmv3.HttpConnectionManager) error {
	const source = `function envoy_on_response(handle) handle:streamInfo():drainConnectionUponCompletion() end`
	script, scriptErr := envoyconf.Pack(&luav3.Lua{
		DefaultSourceCode: &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{InlineString: source}},
	})
	run, runErr := httpfilters.Execute(httpfilters.Only(script))
	header, headerErr := httpfilters.Extension("header", &matcherv3.HttpResponseHeaderMatchInput{HeaderName: FailureHeader})
	composite, compositeErr := envoyconf.Pack(&compositev3.Composite{})
	config, err := envoyconf.Pack(&matchingv3.ExtensionWithMatcher{
		ExtensionConfig: &corev3.TypedExtensionConfig{Name: "composite", TypedConfig: composite},
		XdsMatcher: &xdsmatcherv3.Matcher{MatcherType: &xdsmatcherv3.Matcher_MatcherTree_{MatcherTree: &xdsmatcherv3.Matcher_MatcherTree{
			Input: header,
			TreeType: &xdsmatcherv3.Matcher_MatcherTree_ExactMatchMap{ExactMatchMap: &xdsmatcherv3.Matcher_MatcherTree_MatchMap{
				Map: map[string]*xdsmatcherv3.Matcher_OnMatch{failedToConnect: run},
			}},
		}}},
	})
	m.HttpFilters = append(m.HttpFilters, &hcmv3.HttpFilter{Name: "leave-on-failure", ConfigType: &hcmv3.HttpFilter_TypedConfig{TypedConfig: config}})
	return errors.Join(scriptErr, runErr, headerErr, compositeErr, err)
}

func anyFailure() *routev3.HeaderMatcher {
	return &routev3.HeaderMatcher{Name: FailureHeader, HeaderMatchSpecifier: &routev3.HeaderMatcher_PresentMatch{PresentMatch: true}}
}

// behindSidecars returns the policies for hosts that lead to sidecars.
func (usual retries) behindSidecars() retries {
	extend := func(p *routev3.RetryPolicy, failure *routev3.HeaderMatcher) *routev3.RetryPolicy {
		p = proto.CloneOf(p)
		p.RetryOn += ",retriable-headers"
		p.RetriableHeaders = []*routev3.HeaderMatcher{failure}
		return p
	}
	unreached := &routev3.HeaderMatcher{Name: FailureHeader, HeaderMatchSpecifier: &routev3.HeaderMatcher_StringMatch{StringMatch: envoyconf.Exactly(failedToConnect)}}
	return retries{any: extend(usual.any, unreached), safe: extend(usual.safe, anyFailure())}
}

func leadsToSidecars(h ir.Host) bool {
	return slices.ContainsFunc(h.Routes, func(r ir.Route) bool { return r.Sidecars })
}

// ejectBehindSidecars makes the default outlier detection count the responses with FailureHeader. That of
// a resilience policy counts every 503 already.
func ejectBehindSidecars(c ir.Cluster, m *clusterv3.Cluster, http *httpv3.HttpProtocolOptions) {
	if !c.Sidecars || ejection(c.Policies.Resilience) != nil {
		return
	}
	m.OutlierDetection.EnforcingConsecutive_5Xx = wrapperspb.UInt32(100)
	http.OutlierDetection = &httpv3.HttpProtocolOptions_OutlierDetection{ErrorMatcher: &commonv3.MatchPredicate{
		Rule: &commonv3.MatchPredicate_HttpResponseHeadersMatch{
			HttpResponseHeadersMatch: &commonv3.HttpHeadersMatch{Headers: []*routev3.HeaderMatcher{anyFailure()}},
		},
	}}
}
