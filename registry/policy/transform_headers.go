package policy

import (
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

// maxHeaderValue is the maximum length of a header value that a transform sets, in bytes.
const maxHeaderValue = 4096

// kept lists the headers that describe the connection or the message length. Proxies manage these
// headers themselves.
var kept = [...]string{"connection", "content-length", "keep-alive", "proxy-connection", "te", "trailer", "transfer-encoding", "upgrade"}

// normalHeaderChange checks header changes and converts the header names to lowercase.
func normalHeaderChange(field string, h *pb.HeaderChange, response bool) error {
	for i, name := range h.GetRemove() {
		h.Remove[i] = strings.ToLower(name)
		if err := changedHeader(valid.Indexed(field+".remove", i), h.Remove[i]); err != nil {
			return err
		}
	}
	if h == nil {
		return nil
	}
	for _, part := range []struct {
		name   string
		values *map[string]string
	}{{field + ".set", &h.Set}, {field + ".add", &h.Add}, {field + ".set_template", &h.SetTemplate}, {field + ".add_template", &h.AddTemplate}} {
		plain := make(map[string]string, len(*part.values))
		for _, name := range slices.Sorted(maps.Keys(*part.values)) {
			value, low := (*part.values)[name], strings.ToLower(name)
			at := part.name + "." + low
			if err := changedHeader(at, low); err != nil {
				return err
			}
			if _, twice := plain[low]; twice {
				return fault.Field(at, "is listed twice with different capitalization")
			}
			if err := valid.Line(at, value, maxHeaderValue); err != nil {
				return err
			}
			plain[low] = value
		}
		if *part.values = plain; len(plain) == 0 {
			*part.values = nil
		}
	}
	if err := normalHeaderTemplates(field, h, response); err != nil {
		return err
	}
	if n := max(len(h.GetRemove()), len(h.GetSet()), len(h.GetAdd()), len(h.GetSetTemplate()), len(h.GetAddTemplate())); n > maxChanges {
		return fault.Field(field, "lists %d headers, the limit is %d", n, maxChanges)
	}
	return nil
}

// changedHeader checks the name of a header that a policy changes.
func changedHeader(field, name string) error {
	switch {
	case name == "host" || name == ":authority":
		return fault.Field(field, "cannot be changed as a header").WithHint("change the host in a route: rewrite: {host: ...}")
	case name == ":path":
		return fault.Field(field, "cannot be changed as a header").WithHint("change the path in a route: rewrite: {prefix: ...}")
	case strings.HasPrefix(name, ":"):
		return fault.Field(field, "is a pseudo-header and cannot be changed")
	case strings.HasPrefix(name, ScratchHeaderPrefix):
		return fault.Field(field, "is reserved for the proxy").WithHint("use another name")
	case slices.Contains(kept[:], name):
		return fault.Field(field, "is a connection header that the proxy manages").WithHint("remove it")
	}
	return headerName(field, name)
}

// normalCors checks CORS settings. If begins is set, no more general policy can supply missing
// fields.
func normalCors(field string, c *pb.Cors, begins bool) error {
	if c == nil {
		return nil
	}
	if begins && len(c.GetOrigins()) == 0 {
		return fault.Field(field+".origins", "is empty").WithHint("specify the origins that are allowed to read responses, such as https://a.example")
	}
	for i, s := range c.GetOrigins() {
		got, err := webOrigin(valid.Indexed(field+".origins", i), s)
		if err != nil {
			return err
		}
		c.Origins[i] = got
	}
	if c.GetCredentials() && !c.GetAnyOriginCredentials() && slices.Contains(c.GetOrigins(), "*") {
		return fault.Field(field+".credentials", "cannot be combined with the origin `*`, which would let any website act on behalf of a logged-in user").WithHint("list the allowed origins explicitly, or set any_origin_credentials to accept that")
	}
	for i, method := range c.GetMethods() {
		if c.Methods[i] = strings.ToUpper(method); len(method) > 32 || !httpguts.ValidHeaderFieldName(method) {
			return fault.Field(valid.Indexed(field+".methods", i), "%s is not a valid HTTP method", valid.Quote(method))
		}
	}
	for _, part := range []struct {
		name string
		list []string
	}{{field + ".headers", c.GetHeaders()}, {field + ".expose", c.GetExpose()}} {
		for i, name := range part.list {
			part.list[i] = strings.ToLower(name)
			if err := headerName(valid.Indexed(part.name, i), name); err != nil {
				return err
			}
		}
	}
	if c.GetMaxAge() == nil {
		return nil
	}
	return valid.Duration(field+".max_age", &c.MaxAge, 0, 0, 24*time.Hour)
}

// webOrigin checks an origin and returns it as browsers send it: scheme, host and any non-default
// port.
func webOrigin(field, s string) (string, error) {
	if s == "*" {
		return s, nil
	}
	if err := valid.Line(field, s, valid.MaxPath); err != nil {
		return "", err
	}
	wrong := func(format string, args ...any) (string, error) {
		return "", fault.Field(field, "%s is not a valid origin", valid.Quote(s)).WithHint(format, args...)
	}
	scheme, rest, ok := strings.Cut(strings.ToLower(s), "://")
	if !ok || !isScheme(scheme) {
		return wrong("specify the scheme and host, such as https://%s", strings.TrimSuffix(s, "/"))
	}
	if at := strings.IndexAny(rest, "/?#"); at >= 0 {
		return wrong("an origin cannot have a path: use %s://%s", scheme, rest[:at])
	}
	name, port := rest, ""
	if at := strings.LastIndexByte(rest, ':'); at > strings.LastIndexByte(rest, ']') {
		name, port = rest[:at], rest[at:]
		if !isPort(port[1:]) {
			return wrong("%s is not a valid port", valid.Quote(port[1:]))
		}
	}
	if scheme == "https" && port == ":443" || scheme == "http" && port == ":80" {
		port = ""
	}
	name = valid.CanonicalHost(name)
	if name == "*" || !valid.IsHostName(strings.TrimPrefix(name, "*.")) && !valid.IsBracketedIPv6(name) {
		return wrong("use a host, such as https://a.example, or https://*.b.example for all of its subdomains")
	}
	return scheme + "://" + name + port, nil
}

func isScheme(s string) bool {
	return s != "" && s[0] >= 'a' && s[0] <= 'z' && strings.Trim(s, "abcdefghijklmnopqrstuvwxyz0123456789+.-") == ""
}

func isPort(s string) bool {
	return s != "" && len(s) <= 5 && strings.Trim(s, "0123456789") == "" && s[0] != '0' && (len(s) < 5 || s <= "65535")
}

// normalCompress checks compression settings.
func normalCompress(field string, c *pb.Compress, begins bool) error {
	if c == nil {
		return nil
	}
	if begins && len(c.GetWith()) == 0 {
		return fault.Field(field+".with", "is empty").WithHint("specify one or more of zstd, brotli and gzip, in order of preference")
	}
	for i, t := range c.GetTypes() {
		main, sub, _ := strings.Cut(strings.ToLower(t), "/")
		if !httpguts.ValidHeaderFieldName(main) || !httpguts.ValidHeaderFieldName(sub) {
			return fault.Field(valid.Indexed(field+".types", i), "%s is not a valid content type", valid.Quote(t)).WithHint("for example, application/json, or text/* for all text types")
		}
		c.Types[i] = main + "/" + sub
	}
	return nil
}
