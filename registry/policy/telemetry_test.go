package policy_test

import (
	"reflect"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"pgregory.net/rapid"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/policy"
)

func TestTelemetry_SaysWhatToDo(t *testing.T) {
	const service = `"target": {"kind": "TARGET_KIND_SERVICE", "name": "web"}`
	for _, tt := range []struct{ telemetry, want string }{
		{`{}`, "set access_log or tracing"},
		{`{"access_log": {}}`, ""}, // takes away what a more general policy says
		{`{"access_log": {"to": "/var/log/envoy/access.log", "format": "json"}}`, ""},
		{`{"access_log": {"to": "/etc/cron.d/x"}}`, "a file under /var/log/"},
		{`{"access_log": {"to": "/var/log/../../etc/cron.d/x"}}`, "a file under /var/log/"},
		{`{"access_log": {"to": "/var/log/"}}`, "a file under /var/log/"},
		{`{"access_log": {"to": "stdout"}}`, "use /dev/stdout"},
		{`{"access_log": {"otlp": {"port": "grpc"}}}`, "telemetry.access_log.otlp.service"},
		{`{"access_log": {"format": "$remote_addr $status"}}`, "contains no field (enclose fields in braces: {client}"},
		{`{"access_log": {"format": "{client} {remote}"}}`, "unknown field {remote} (supported fields are time, method"},
		{`{"access_log": {"format": "{client"}}`, "use `{{` for a literal brace"},
		{`{"access_log": {"format": "{header:x y}"}}`, "is not a valid header name"},
		{`{"access_log": {"format": "{client}\n{client}"}}`, "contains a control character"},
		{`{"access_log": {"fields": {"plan": "{header:X-Plan}", "route": ""}}}`, ""},
		{`{"access_log": {"fields": {"plan": "gold"}}}`, "telemetry.access_log.fields.plan: \"gold\" contains no field"},
		{`{"access_log": {"only": {"status": 5}}}`, "500 matches status 500 and above"},
		{`{"access_log": {"only": {"slower": "0s"}}}`, "below the minimum of 1ms"},
		{`{"access_log": {"only": {"percent": "NaN"}}}`, "must be between 0 and 100"},
		{`{"tracing": {"percent": 101}}`, "must be between 0 and 100"},
		{`{"tracing": {"port": "grpc"}}`, "telemetry.tracing.service"},
		{`{"tracing": {"percent": 1}, ` + service + `}`, ""},
		{`{"access_log": {}, "tracing": {}, ` + service + `}`, ""},
		{`{"access_log": {"to": "/dev/stdout"}, ` + service + `}`, "the listener applies this setting"},
		{`{"tracing": {"service": "collector"}, ` + service + `}`, "move it to a policy for the gateway"},
		{`{"tracing": {"percent": 1}, "locked": ["percent"]}`, "is not a setting of telemetry policies"},
	} {
		m := &pb.Telemetry{}
		if err := protojson.Unmarshal([]byte(tt.telemetry), m); err != nil {
			t.Fatalf("%s: %v", tt.telemetry, err)
		}
		m.Name = "t"
		if m.GetTarget() == nil {
			m.Target = &pb.Target{Kind: pb.TargetKind_TARGET_KIND_GATEWAY, Name: "edge"}
		}
		_, err := registry.Normal(record.KindTelemetry, m)
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q", tt.telemetry, err, tt.want)
		}
	}
}

// What is written of parts is read as these, and whatever is read is written as it was.
func TestParseLogLine_ReadsWhatIsWritten(t *testing.T) {
	written := func(parts []policy.LogPart) string {
		var b strings.Builder
		for _, p := range parts {
			b.WriteString(strings.ReplaceAll(p.Text, "{", "{{"))
			if p.Field != "" {
				b.WriteString("{" + p.Field + "}")
			}
		}
		return b.String()
	}
	rapid.Check(t, func(t *rapid.T) {
		field := rapid.OneOf(rapid.SampledFrom(policy.LogFields[:]), rapid.SampledFrom([]string{"header:x-plan", "response:server"}))
		var parts []policy.LogPart
		for range rapid.IntRange(1, 8).Draw(t, "fields") {
			if text := rapid.StringMatching(`[ "a{}%$\\|]{0,4}`).Draw(t, "text"); text != "" {
				parts = append(parts, policy.LogPart{Text: text})
			}
			parts = append(parts, policy.LogPart{Field: field.Draw(t, "field")})
		}
		if got, err := policy.ParseLogLine("format", written(parts)); err != nil || !reflect.DeepEqual(got, parts) {
			t.Fatalf("%q is read as %q, %v; want %q", written(parts), got, err, parts)
		}
		format := rapid.StringMatching(`([{}" a]|\{time\}|\{header:a\}){0,8}`).Draw(t, "format")
		if got, err := policy.ParseLogLine("format", format); err == nil && written(got) != format {
			t.Fatalf("%q is read as %q", format, got)
		}
	})
}
