package sidecar

import (
	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	logdatav3 "github.com/envoyproxy/go-control-plane/envoy/data/accesslog/v3"
	celv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/access_loggers/filters/cel/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"supercluster/xds/envoyconf"
)

// logFilter selects the calls that an access logger sees.
type logFilter = *accesslogv3.AccessLogFilter

// sampleKey is the runtime key with which an operator logs only a percentage of the calls.
const sampleKey = "supercluster.mesh.log_percent"

func everyFilter(filters ...logFilter) logFilter {
	return &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_AndFilter{AndFilter: &accesslogv3.AndFilter{Filters: filters}}}
}

func someFilter(filters ...logFilter) logFilter {
	return &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_OrFilter{OrFilter: &accesslogv3.OrFilter{Filters: filters}}}
}

// whileOpen selects either the periodic events of open calls, or all others.
func whileOpen(open bool) logFilter {
	return &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_LogTypeFilter{LogTypeFilter: &accesslogv3.LogTypeFilter{
		Types: []logdatav3.AccessLogType{logdatav3.AccessLogType_DownstreamPeriodic, logdatav3.AccessLogType_TcpPeriodic}, Exclude: !open,
	}}}
}

// resultIs selects the calls for which an RBAC filter has recorded a result. No result counts as allowed.
func resultIs(filter, key, result string) logFilter {
	return &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_MetadataFilter{MetadataFilter: &accesslogv3.MetadataFilter{
		MatchIfKeyNotFound: wrapperspb.Bool(result == resultAllowed),
		Matcher: &matcherv3.MetadataMatcher{
			Filter: filter,
			Path:   []*matcherv3.MetadataMatcher_PathSegment{{Segment: &matcherv3.MetadataMatcher_PathSegment_Key{Key: key}}},
			Value: &matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_StringMatch{
				StringMatch: &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Exact{Exact: result}},
			}},
		},
	}}}
}

// expressionFilter selects by a CEL expression. It is too slow to run for each request.
func expressionFilter(text string) (logFilter, error) {
	config, err := envoyconf.Pack(&celv3.ExpressionFilter{Expression: text})
	return &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_ExtensionFilter{ExtensionFilter: &accesslogv3.ExtensionFilter{
		Name: "envoy.access_loggers.extension_filters.cel", ConfigType: &accesslogv3.ExtensionFilter_TypedConfig{TypedConfig: config},
	}}}, err
}

// withoutFilterChain selects the connections that a listener has no filter chain for.
func withoutFilterChain() logFilter {
	return &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_ResponseFlagFilter{
		ResponseFlagFilter: &accesslogv3.ResponseFlagFilter{Flags: []string{"NR"}},
	}}
}

// worthALine selects the end of a call, and the first periodic event of one that stays open.
func worthALine() logFilter {
	young := &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_DurationFilter{DurationFilter: &accesslogv3.DurationFilter{
		Comparison: &accesslogv3.ComparisonFilter{Op: accesslogv3.ComparisonFilter_LE, Value: &corev3.RuntimeUInt32{
			DefaultValue: uint32(2*OpenInterval.Milliseconds() - 100), RuntimeKey: "supercluster.mesh.log_open_ms",
		}},
	}}}
	sampled := &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_RuntimeFilter{RuntimeFilter: &accesslogv3.RuntimeFilter{
		RuntimeKey: sampleKey, PercentSampled: &typev3.FractionalPercent{Numerator: 100}, UseIndependentRandomness: true,
	}}}
	return everyFilter(someFilter(whileOpen(false), young), sampled)
}
