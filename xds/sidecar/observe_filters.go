package sidecar

import (
	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	logdatav3 "github.com/envoyproxy/go-control-plane/envoy/data/accesslog/v3"
	celv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/access_loggers/filters/cel/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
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

// failedRequests selects the requests with a 5xx status or no response, and on a gRPC port
// those with a status that OpenTelemetry treats as an error of the server.
func failedRequests(protocol pb.Protocol) (logFilter, error) {
	status := func(op accesslogv3.ComparisonFilter_Op, code uint32) logFilter {
		return &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_StatusCodeFilter{StatusCodeFilter: &accesslogv3.StatusCodeFilter{
			Comparison: &accesslogv3.ComparisonFilter{Op: op, Value: &corev3.RuntimeUInt32{DefaultValue: code}},
		}}}
	}
	failed := someFilter(status(accesslogv3.ComparisonFilter_GE, 500), status(accesslogv3.ComparisonFilter_EQ, 0))
	if protocol != pb.Protocol_PROTOCOL_GRPC {
		return failed, nil
	}
	serverError := &accesslogv3.AccessLogFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_GrpcStatusFilter{GrpcStatusFilter: &accesslogv3.GrpcStatusFilter{
		Statuses: []accesslogv3.GrpcStatusFilter_Status{
			accesslogv3.GrpcStatusFilter_UNKNOWN, accesslogv3.GrpcStatusFilter_DEADLINE_EXCEEDED, accesslogv3.GrpcStatusFilter_UNIMPLEMENTED,
			accesslogv3.GrpcStatusFilter_INTERNAL, accesslogv3.GrpcStatusFilter_UNAVAILABLE, accesslogv3.GrpcStatusFilter_DATA_LOSS,
		},
	}}}
	// Envoy assumes UNKNOWN for a response without a status, such as a stream that its caller cancels.
	hasStatus, err := expressionFilter(`response.headers['grpc-status'] != '' || response.trailers['grpc-status'] != ''`)
	return someFilter(failed, everyFilter(serverError, hasStatus)), err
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
