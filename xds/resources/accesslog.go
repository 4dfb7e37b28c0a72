package resources

import (
	"cmp"
	"errors"
	"strings"

	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	filelogv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/access_loggers/file/v3"
	celfilterv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/access_loggers/filters/cel/v3"
	otellogv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/access_loggers/open_telemetry/v3"
	streamlogv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/access_loggers/stream/v3"
	commonv1 "go.opentelemetry.io/proto/otlp/common/v1"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
	"supercluster/xds/envoyconf"
	"supercluster/xds/httpfilters"
)

const (
	stdout = "/dev/stdout"
	stderr = "/dev/stderr"
)

// accessLog builds the loggers of a listener.
type accessLog struct {
	*pb.AccessLog
	tenant, source string // source names the proxies to a collector
	connections    bool   // not requests
	of             string // begins the expression that selects requests; empty: all
}

// loggers returns where a log goes: to a file, to a collector, or both.
func (l accessLog) loggers() ([]*accesslogv3.AccessLog, error) {
	if proto.Size(l.AccessLog) == 0 {
		return nil, nil
	}
	only, err := l.filter()
	if err != nil {
		return nil, err
	}
	var all []*accesslogv3.AccessLog
	add := func(name string, config proto.Message, err error) error {
		if err != nil {
			return err
		}
		packed, err := envoyconf.Pack(config)
		all = append(all, &accesslogv3.AccessLog{Name: name, Filter: only, ConfigType: &accesslogv3.AccessLog_TypedConfig{TypedConfig: packed}})
		return err
	}
	if l.GetOtlp().GetService() != "" {
		config, err := l.otlp()
		if err := add("otlp", config, err); err != nil {
			return nil, err
		}
	}
	if l.GetTo() != "" || len(all) == 0 {
		config, err := l.file()
		if err := add("file", config, err); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// file returns the logger for a file. The streams of Envoy have their own, which also work when they are no files, as with systemd.
func (l accessLog) file() (proto.Message, error) {
	format, err := l.format()
	if err != nil {
		return nil, err
	}
	switch to := cmp.Or(l.GetTo(), stdout); to {
	case stdout:
		return &streamlogv3.StdoutAccessLog{AccessLogFormat: &streamlogv3.StdoutAccessLog_LogFormat{LogFormat: format}}, nil
	case stderr:
		return &streamlogv3.StderrAccessLog{AccessLogFormat: &streamlogv3.StderrAccessLog_LogFormat{LogFormat: format}}, nil
	default:
		return &filelogv3.FileAccessLog{Path: to, AccessLogFormat: &filelogv3.FileAccessLog_LogFormat{LogFormat: format}}, nil
	}
}

func (l accessLog) format() (*corev3.SubstitutionFormatString, error) {
	formatters, err := envoyconf.CELFormatters()
	if err != nil {
		return nil, err
	}
	out := &corev3.SubstitutionFormatString{Formatters: formatters}
	if l.text() != "" {
		line, err := l.line()
		out.Format = &corev3.SubstitutionFormatString_TextFormatSource{TextFormatSource: &corev3.DataSource{
			Specifier: &corev3.DataSource_InlineString{InlineString: line + "\n"},
		}}
		return out, err
	}
	fields := map[string]*structpb.Value{}
	err = l.eachField(inJSON, func(name, value string) { fields[name] = structpb.NewStringValue(value) })
	out.Format, out.OmitEmptyValues = &corev3.SubstitutionFormatString_JsonFormat{JsonFormat: &structpb.Struct{Fields: fields}}, true
	return out, err
}

// text returns the format of a log that is text; empty for JSON.
func (l accessLog) text() string {
	switch l.GetFormat() {
	case "", policy.LogJSON:
		return ""
	case policy.LogCombined:
		return combined
	default:
		return l.GetFormat()
	}
}

func (l accessLog) line() (string, error) {
	line, err := logLine(l.text(), l.tenant)
	if l.GetFormat() == policy.LogCombined {
		line = strings.Replace(line, logFields["time"].value, combinedTime, 1)
	}
	return line, err
}

// inJSON returns Envoy's variable for a field: JSON escapes whatever it is.
func inJSON(f logField) string { return f.value }

// inOTLP returns the same for a message, whose texts must be UTF-8.
func inOTLP(f logField) string {
	if f.free == "" {
		return f.value
	}
	return "%CEL(" + f.text() + ")%"
}

// eachField calls do for the fields of a log that is no text.
func (l accessLog) eachField(write func(logField) string, do func(name, value string)) error {
	names := requestFields
	if l.connections {
		names = connectionFields
	}
	for _, name := range names {
		if _, other := l.GetFields()[name]; !other {
			do(name, write(fieldOf(name, l.tenant)))
		}
	}
	var errs []error
	envoyconf.EachSorted(l.GetFields(), func(name, format string) {
		if format != "" {
			value, err := writeLine(format, l.tenant, func(f logField, _ string) string { return write(f) })
			errs = append(errs, err)
			do(name, value)
		}
	})
	return errors.Join(errs...)
}

// otlp returns the logger for a collector. Envoy buffers 16 KiB and a second, and drops what the collector does not take.
func (l accessLog) otlp() (proto.Message, error) {
	formatters, err := envoyconf.CELFormatters()
	if err != nil {
		return nil, err
	}
	line := accessLog{AccessLog: &pb.AccessLog{Format: cmp.Or(l.text(), "{method} {path} {status}")}, tenant: l.tenant}
	if l.connections && l.text() == "" {
		line.Format = "{client} {service}"
	}
	body, err := line.line()
	if err != nil {
		return nil, err
	}
	fields := map[string]string{}
	if err := l.eachField(inOTLP, func(name, value string) { fields[name] = value }); err != nil {
		return nil, err
	}
	attributes := &commonv1.KeyValueList{}
	envoyconf.EachSorted(fields, func(name, value string) { attributes.Values = append(attributes.Values, attribute(name, value)) })
	return &otellogv3.OpenTelemetryAccessLogConfig{
		GrpcService: collector(l.GetOtlp().GetService()), Formatters: formatters, Body: otelText(body), Attributes: attributes,
		ResourceAttributes: &commonv1.KeyValueList{Values: []*commonv1.KeyValue{attribute("service.name", l.source)}},
	}, nil
}

func attribute(name, value string) *commonv1.KeyValue {
	return &commonv1.KeyValue{Key: name, Value: otelText(value)}
}

func otelText(s string) *commonv1.AnyValue {
	return &commonv1.AnyValue{Value: &commonv1.AnyValue_StringValue{StringValue: s}}
}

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
			RuntimeFilter: &accesslogv3.RuntimeFilter{RuntimeKey: logKey, PercentSampled: httpfilters.Percentage(only.Percent)},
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
	packed, err := envoyconf.Pack(&celfilterv3.ExpressionFilter{Expression: text})
	return &logFilter{FilterSpecifier: &accesslogv3.AccessLogFilter_ExtensionFilter{ExtensionFilter: &accesslogv3.ExtensionFilter{
		Name: "envoy.access_loggers.extension_filters.cel", ConfigType: &accesslogv3.ExtensionFilter_TypedConfig{TypedConfig: packed},
	}}}, err
}
