package resources

import (
	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	celfilterv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/access_loggers/filters/cel/v3"
)

const (
	// logKey names the values of Envoy's runtime that would override those of a policy. Nothing sets them.
	logKey = "supercluster.access_log"
	// isLogged holds unless the route says otherwise. A request may have none.
	isLogged = "!(has(xds.route_metadata) && '" + routeMetadata + "' in xds.route_metadata.filter_metadata)"
	// failedCall holds for gRPC calls that failed for a reason of the server, whose HTTP status is 200. Envoy makes up a gRPC status for
	// other requests.
	failedCall = "request.headers['content-type'].startsWith('application/grpc') && response.grpc_status in [2, 4, 12, 13, 14, 15]"
)

type logFilter = accesslogv3.AccessLogFilter

// filter returns what is logged: not the requests of routes that say so, and of the others those that one part of `only` holds for.
func (l accessLog) filter() (*logFilter, error) {
	some, err := l.some()
	if err != nil || l.connections {
		return anyOf(some), err
	}
	logged, err := expression(l.of + isLogged)
	if only := anyOf(some); only != nil {
		return &logFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_AndFilter{AndFilter: &accesslogv3.AndFilter{Filters: []*logFilter{logged, only}}}}, err
	}
	return logged, err
}

// some returns a filter for each part of `only`.
func (l accessLog) some() (all []*logFilter, err error) {
	only := l.GetOnly()
	if only.GetStatus() != 0 && l.connections {
		all = append(all, &logFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_ResponseFlagFilter{ResponseFlagFilter: &accesslogv3.ResponseFlagFilter{}}})
	} else if only.GetStatus() != 0 {
		calls, err := expression(failedCall)
		if err != nil {
			return nil, err
		}
		all = append(all, calls, &logFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_StatusCodeFilter{
			StatusCodeFilter: &accesslogv3.StatusCodeFilter{Comparison: atLeast(only.GetStatus())},
		}})
	}
	if d := only.GetSlower(); d != nil {
		all = append(all, &logFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_DurationFilter{
			DurationFilter: &accesslogv3.DurationFilter{Comparison: atLeast(uint32(d.AsDuration().Milliseconds()))},
		}})
	}
	if only != nil && only.Percent != nil {
		// By the id of a request, so that all proxies on its way log it.
		all = append(all, &logFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_RuntimeFilter{
			RuntimeFilter: &accesslogv3.RuntimeFilter{RuntimeKey: logKey, PercentSampled: percentage(only.Percent)},
		}})
	}
	return all, nil
}

func atLeast(n uint32) *accesslogv3.ComparisonFilter {
	return &accesslogv3.ComparisonFilter{Op: accesslogv3.ComparisonFilter_GE, Value: &corev3.RuntimeUInt32{DefaultValue: n, RuntimeKey: logKey}}
}

// anyOf returns a filter that holds when one of some does; nil, which always holds, for none.
func anyOf(some []*logFilter) *logFilter {
	switch len(some) {
	case 0:
		return nil
	case 1:
		return some[0]
	default:
		return &logFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_OrFilter{OrFilter: &accesslogv3.OrFilter{Filters: some}}}
	}
}

// expression returns a filter that holds when a CEL expression is true; an error in it is false.
func expression(text string) (*logFilter, error) {
	packed, err := pack(&celfilterv3.ExpressionFilter{Expression: text})
	return &logFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_ExtensionFilter{ExtensionFilter: &accesslogv3.ExtensionFilter{
		Name: "envoy.access_loggers.extension_filters.cel", ConfigType: &accesslogv3.ExtensionFilter_TypedConfig{TypedConfig: packed},
	}}}, err
}
