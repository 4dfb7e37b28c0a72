package policy

import (
	"path"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

const (
	maxLogLine = 2048 // bytes of a format
	// logDirectory confines access log files. Proxies would otherwise append to any file that they
	// can write, including keys and programs.
	logDirectory = "/var/log/"
)

// forRequests reports whether a target is a service or route, rather than a set of listeners.
func forRequests(t *pb.Target) bool {
	return t.GetKind() == pb.TargetKind_TARGET_KIND_SERVICE || t.GetKind() == pb.TargetKind_TARGET_KIND_ROUTE
}

// NormalizeTelemetry validates the settings of a telemetry policy.
func NormalizeTelemetry(m *pb.Telemetry) error {
	if m.GetAccessLog() == nil && m.GetTracing() == nil {
		return fault.Field("telemetry", "has no settings").WithHint("set access_log or tracing")
	}
	if len(m.GetLocked()) > 0 && m.GetTarget().GetKind() == pb.TargetKind_TARGET_KIND_LISTENER {
		return fault.Field("telemetry.locked", "is not valid for a listener, because all listeners of a gateway share the same services and routes").WithHint("lock the setting in a policy for the gateway")
	}
	if forRequests(m.GetTarget()) {
		if err := telemetryOfRequests(m); err != nil {
			return err
		}
	}
	if err := NormalizeAccessLog("telemetry.access_log", m.GetAccessLog()); err != nil {
		return err
	}
	t := m.GetTracing()
	if t == nil {
		return nil
	}
	if err := valid.Percentage("telemetry.tracing.percent", t.Percent); err != nil {
		return err
	}
	if t.GetService() == "" && t.GetPort() == "" {
		return nil // a more general policy specifies the collector
	}
	return destination("telemetry.tracing", t.GetService(), "", t.GetPort())
}

// telemetryOfRequests rejects the settings that a listener applies to all of its requests.
func telemetryOfRequests(m *pb.Telemetry) error {
	for _, part := range []named{
		{"access_log", proto.Size(m.GetAccessLog()) > 0},
		{"tracing.service", m.GetTracing().GetService() != ""},
		{"tracing.port", m.GetTracing().GetPort() != ""},
	} {
		if part.there {
			return fault.Field("telemetry."+part.name, "is not valid for a %s, because the listener applies this setting before it routes a request", TargetKindName(m.GetTarget().GetKind())).
				WithHint("move it to a policy for the gateway or the namespace; this target supports only `access_log: {}`, which disables logging, and tracing.percent")
		}
	}
	return nil
}

// NormalizeAccessLog validates the settings of an access log. Errors are reported below field.
func NormalizeAccessLog(field string, l *pb.AccessLog) error {
	if err := logFile(field+".to", l.GetTo()); err != nil {
		return err
	}
	if o := l.GetOtlp(); proto.Size(o) > 0 {
		if err := destination(field+".otlp", o.GetService(), "", o.GetPort()); err != nil {
			return err
		}
	}
	if err := normalLogFormat(field, l); err != nil || l.GetOnly() == nil {
		return err
	}
	only := l.GetOnly()
	if s := only.GetStatus(); s != 0 && (s < 100 || s > 599) {
		return fault.Field(field+".only.status", "%d is not a valid HTTP status", s).WithHint("for example, 500 matches status 500 and above")
	}
	if only.GetSlower() != nil {
		if err := valid.Duration(field+".only.slower", &only.Slower, 0, time.Millisecond, longest); err != nil {
			return err
		}
	}
	return valid.Percentage(field+".only.percent", only.Percent)
}

func logFile(field, file string) error {
	const hint = "use /dev/stdout, /dev/stderr, or a file under " + logDirectory
	if err := valid.Line(field, file, valid.MaxPath); err != nil {
		return err
	}
	switch {
	case file == "" || file == "/dev/stdout" || file == "/dev/stderr":
		return nil
	case !strings.HasPrefix(file, logDirectory) || path.Clean(file) != file:
		return fault.Field(field, "%s is not an allowed log destination", valid.Quote(file)).WithHint(hint)
	}
	return nil
}
