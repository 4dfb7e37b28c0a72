package policy

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"golang.org/x/net/http/httpguts"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

const (
	proxyCheckField = "resilience.proxy_check"

	maxProbeHeaders = 16
	maxProbeText    = 1024
	maxProbeStreak  = 100
)

// probeMethods are the methods that Envoy's health checks can send.
var probeMethods = []string{"GET", "HEAD", "POST", "PUT", "DELETE", "OPTIONS", "TRACE", "PATCH"}

// normalProxyCheck validates a proxy check. It fills in no defaults, which would override the settings
// of a more general policy.
func normalProxyCheck(c *pb.ProxyCheck) error {
	const field = proxyCheckField
	if proto.Size(c) == 0 { // an empty message disables the check of a more general policy
		return nil
	}
	if err := fitsCheckType(c); err != nil {
		return err
	}
	if c.GetInterval() != nil {
		if err := valid.Duration(field+".interval", &c.Interval, 0, 100*time.Millisecond, longest); err != nil {
			return err
		}
	}
	if c.GetTimeout() != nil {
		if err := valid.Duration(field+".timeout", &c.Timeout, 0, time.Millisecond, longest); err != nil {
			return err
		}
	}
	switch {
	case c.GetRise() > maxProbeStreak:
		return fault.Field(field+".rise", "%d exceeds the maximum of %d", c.GetRise(), maxProbeStreak)
	case c.GetFall() > maxProbeStreak:
		return fault.Field(field+".fall", "%d exceeds the maximum of %d", c.GetFall(), maxProbeStreak)
	case len(c.GetSend()) > maxProbeText:
		return fault.Field(field+".send", "has %d bytes, the limit is %d", len(c.GetSend()), maxProbeText)
	case c.GetPort() != "" && strings.Trim(c.GetPort(), "0123456789") == "":
		return fault.Field(field+".port", "must be the name of a port, not a number").
			WithHint("name the port on the service or its instances, such as ports: [{name: check, port: %s}]", c.GetPort())
	}
	return cmp.Or(valid.OptionalLabel(field+".port", c.GetPort()), probeRequest(c), probeHeaders(c.GetHeaders()),
		valid.Expectation(field, c.GetMethod(), c.GetExpectStatus(), c.GetExpectBody()))
}

// fitsCheckType rejects the settings that do not apply to the type of a check.
func fitsCheckType(c *pb.ProxyCheck) error {
	http, tcp, grpc := c.GetType() == pb.CheckType_CHECK_TYPE_HTTP, c.GetType() == pb.CheckType_CHECK_TYPE_TCP, c.GetType() == pb.CheckType_CHECK_TYPE_GRPC
	if !http && !tcp && !grpc {
		return fault.Field(proxyCheckField+".type", "must be http, tcp or grpc").WithHint("a check uses TLS if the service does")
	}
	for _, s := range []struct {
		name      string
		set, fits bool
	}{
		{"path", c.GetPath() != "", !tcp},
		{"method", c.GetMethod() != "", http},
		{"host", c.GetHost() != "", http},
		{"headers", len(c.GetHeaders()) > 0, http},
		{"expect_status", len(c.GetExpectStatus()) > 0, http},
		{"expect_body", c.GetExpectBody() != "", !grpc},
		{"send", c.GetSend() != "", tcp},
	} {
		if s.set && !s.fits {
			return fault.Field(proxyCheckField+"."+s.name, "is not valid for %s checks", strings.ToLower(strings.TrimPrefix(c.GetType().String(), "CHECK_TYPE_")))
		}
	}
	return nil
}

// probeRequest checks the request line and the host of a check.
func probeRequest(c *pb.ProxyCheck) error {
	const field = proxyCheckField
	c.Method = strings.ToUpper(c.GetMethod())
	switch path := c.GetPath(); {
	case c.GetMethod() != "" && !slices.Contains(probeMethods, c.GetMethod()):
		return fault.Field(field+".method", "%s is not supported", valid.Quote(c.GetMethod())).WithHint("use one of %s", strings.Join(probeMethods, ", "))
	case c.GetType() == pb.CheckType_CHECK_TYPE_HTTP && path != "" && !strings.HasPrefix(path, "/"):
		return fault.Field(field+".path", "%s must start with `/`", valid.Quote(path))
	case strings.ContainsFunc(path, unicode.IsSpace):
		return fault.Field(field+".path", "%s contains a space", valid.Quote(path)).WithHint("encode a space as %%20")
	case !valid.IsHostHeader(c.GetHost()):
		return fault.Field(field+".host", "%s is not a valid host or host:port", valid.Quote(c.GetHost()))
	}
	return valid.Line(field+".path", c.GetPath(), maxProbeText)
}

// probeHeaders checks the headers of a check. Its errors never quote a value, which may be secret.
func probeHeaders(headers map[string]string) error {
	const field = proxyCheckField + ".headers"
	if n := len(headers); n > maxProbeHeaders {
		return fault.Field(field, "has %d headers, the limit is %d", n, maxProbeHeaders)
	}
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		if err := headerName(field, name); err != nil {
			return err
		}
		switch lower, value := strings.ToLower(name), headers[name]; {
		case lower == "host":
			return fault.Field(field, "cannot set the Host header").WithHint("use `host`")
		case lower == "content-length" || lower == "transfer-encoding":
			return fault.Field(field, "cannot set %s, because a check has no body", lower).WithHint("remove the header")
		case len(value) > maxProbeText || !httpguts.ValidHeaderFieldValue(value):
			return fault.Field(field, "the value of %s must have at most %d bytes and no control characters", valid.Quote(name), maxProbeText)
		}
	}
	return nil
}
