package policy

import (
	"maps"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

// LogFields lists the fields of an access log line, in addition to `header:NAME` and
// `response:NAME`.
var LogFields = [...]string{
	"time", "method", "path", "query", "protocol", "host", "status", "grpc_status", "flags", "bytes", "received", "duration", "upstream", "route", "service", "tenant",
	"request_id", "trace_id", "user_agent", "referer", "client", "server_name",
}

// Prefixes of the log fields that are followed by a header name.
const (
	LogRequestHeader  = "header:"
	LogResponseHeader = "response:"
)

// Predefined access log formats.
const (
	LogJSON     = "json"
	LogCombined = "combined"
)

// LogPart is one part of an access log format: either literal text or a field.
type LogPart struct{ Text, Field string }

// ParseLogLine parses an access log format, in which fields are enclosed in braces and `{{` is a
// literal brace. Errors are reported against field.
func ParseLogLine(field, format string) ([]LogPart, error) {
	const hint = "enclose fields in braces: {client} \"{method} {path}\" {status}"
	if err := valid.Line(field, format, maxLogLine); err != nil {
		return nil, err
	}
	var parts []LogPart
	var text strings.Builder
	for rest := format; rest != ""; {
		before, after, found := strings.Cut(rest, "{")
		text.WriteString(before)
		if !found {
			break
		}
		if rest, found = strings.CutPrefix(after, "{"); found {
			text.WriteByte('{')
			continue
		}
		name, next, closed := strings.Cut(after, "}")
		if !closed {
			return nil, fault.Field(field, "has an unclosed brace").WithHint("use `{{` for a literal brace")
		}
		name, err := logField(field, name)
		if err != nil {
			return nil, err
		}
		if text.Len() > 0 {
			parts = append(parts, LogPart{Text: text.String()})
			text.Reset()
		}
		parts, rest = append(parts, LogPart{Field: name}), next
	}
	if len(parts) == 0 {
		return nil, fault.Field(field, "%s contains no field", valid.Quote(format)).WithHint(hint)
	}
	if text.Len() > 0 {
		parts = append(parts, LogPart{Text: text.String()})
	}
	return parts, nil
}

// logField checks and normalizes the name of a field.
func logField(field, name string) (string, error) {
	for _, kind := range [...]string{LogRequestHeader, LogResponseHeader} {
		if header, is := strings.CutPrefix(name, kind); is {
			header = strings.ToLower(header)
			return kind + header, headerName(field, header)
		}
	}
	if !slices.Contains(LogFields[:], name) {
		return "", fault.Field(field, "unknown field {%s}", printableName(name)).WithHint("supported fields are %s, header:NAME and response:NAME", strings.Join(LogFields[:], ", "))
	}
	return name, nil
}

// printableName escapes and truncates user input, without adding quotes.
func printableName(name string) string { return strings.Trim(valid.Quote(name), `"`) }

// normalLogFormat checks the format and the fields of an access log.
func normalLogFormat(field string, l *pb.AccessLog) error {
	if f := l.GetFormat(); f != "" && f != LogJSON && f != LogCombined {
		if _, err := ParseLogLine(field+".format", f); err != nil {
			return err
		}
	}
	if n := len(l.GetFields()); n > maxChanges {
		return fault.Field(field+".fields", "has %d entries, the limit is %d", n, maxChanges)
	}
	for _, name := range slices.Sorted(maps.Keys(l.GetFields())) {
		if err := valid.Line(field+".fields", name, valid.MaxHost); err != nil {
			return err
		}
		if name == "" {
			return fault.Field(field+".fields", "has an empty name")
		}
		if value := l.GetFields()[name]; value != "" {
			if _, err := ParseLogLine(field+".fields."+name, value); err != nil {
				return err
			}
		}
	}
	return nil
}
