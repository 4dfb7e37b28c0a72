package policy

import (
	"maps"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

// maxMatched is the maximum number of headers, query parameters or methods that a route matches.
const maxMatched = 16

// maxName is the maximum length of a header or query parameter name, in bytes.
const maxName = 128

// normalMatch checks the match of a route. It moves match.prefix to the route's prefix and removes
// an empty match.
func normalMatch(out *pb.Route) error {
	m := out.GetMatch()
	if m == nil {
		return nil
	}
	if p := m.GetPrefix(); p != "" {
		if out.GetPrefix() != "" && out.GetPrefix() != p {
			return fault.Field("route.match.prefix", "%s conflicts with the route's prefix %s", valid.Quote(p), valid.Quote(out.GetPrefix())).WithHint("specify only one of them")
		}
		out.Prefix, m.Prefix = p, ""
	}
	if m.GetPath()+m.GetRegex()+m.GetStartsWith() != "" {
		if out.GetPrefix() == "/" { // the default
			out.Prefix = ""
		}
		if err := oneOf("route", named{"prefix", out.GetPrefix() != ""}, named{"match.path", m.GetPath() != ""}, named{"match.regex", m.GetRegex() != ""},
			named{"match.starts_with", m.GetStartsWith() != ""}); err != nil {
			return err
		}
	}
	if m.GetPath() != "" {
		if err := CheckPrefix("route.match.path", m.GetPath()); err != nil {
			return err
		}
	}
	if err := valid.Regexp("route.match.regex", m.GetRegex()); err != nil {
		return err
	}
	if err := normalMethods("route.match", m); err != nil {
		return err
	}
	if err := normalValues("route.match", m); err != nil {
		return err
	}
	if err := normalConditions(m); err != nil {
		return err
	}
	if proto.Size(m) == 0 {
		out.Match = nil
	}
	return nil
}

func normalMethods(within string, m *pb.RouteMatch) error {
	if n := len(m.GetMethods()); n > maxMatched {
		return fault.Field(within+".methods", "has %d methods, the limit is %d", n, maxMatched)
	}
	for i, method := range m.GetMethods() {
		method = strings.ToUpper(method)
		if len(method) > 32 || !httpguts.ValidHeaderFieldName(method) {
			return fault.Field(valid.Indexed(within+".methods", i), "%s is not a valid HTTP method", valid.Quote(method))
		}
		m.Methods[i] = method
	}
	slices.Sort(m.Methods)
	m.Methods = slices.Compact(m.Methods)
	return nil
}

// normalValues checks the headers and query parameters that a route matches.
func normalValues(within string, m *pb.RouteMatch) error {
	for _, part := range []struct {
		name     string
		values   *map[string]string
		headers  bool
		patterns bool
	}{
		{"headers", &m.Headers, true, false},
		{"header_patterns", &m.HeaderPatterns, true, true},
		{"query", &m.Query, false, false},
		{"query_patterns", &m.QueryPatterns, false, true},
	} {
		field := within + "." + part.name
		if n := len(*part.values); n > maxMatched {
			return fault.Field(field, "has %d names, the limit is %d", n, maxMatched)
		}
		plain := make(map[string]string, len(*part.values))
		for _, name := range slices.Sorted(maps.Keys(*part.values)) {
			value, at := (*part.values)[name], field+"."+name
			if part.headers {
				name = strings.ToLower(name)
				if err := matchedHeader(at, name); err != nil && (!part.patterns || !isTargetHeader(name)) {
					return err
				}
			} else if err := parameter(at, name); err != nil {
				return err
			}
			if _, twice := plain[name]; twice {
				return fault.Field(at, "is listed twice with different capitalization")
			}
			check := valueOf
			if part.patterns {
				check = somePattern
			}
			if err := check(at, value); err != nil {
				return err
			}
			plain[name] = value
		}
		if *part.values = plain; len(plain) == 0 {
			*part.values = nil
		}
	}
	return nil
}

// isTargetHeader reports whether a name stands for the path with the query, or for the host with the port.
func isTargetHeader(name string) bool { return name == ":path" || name == ":authority" }

func matchedHeader(field, name string) error {
	if name == "host" || name == ":authority" {
		return fault.Field(field, "cannot be matched as a header").WithHint("specify the host in hosts")
	}
	return headerName(field, name)
}

// headerName checks the name of a header.
func headerName(field, name string) error {
	if len(name) > maxName || !httpguts.ValidHeaderFieldName(name) {
		return fault.Field(field, "%s is not a valid header name", valid.Quote(name)).WithHint("use letters, digits and hyphens, such as x-beta")
	}
	return nil
}

func parameter(field, name string) error {
	if name == "" || strings.ContainsAny(name, "&=#") {
		return fault.Field(field, "%s is not a valid query parameter name", valid.Quote(name)).WithHint("specify the part before the `=`, encoded as the client sends it")
	}
	return valid.Line(field, name, maxName)
}

func valueOf(field, value string) error { return valid.Line(field, value, valid.MaxPath) }

func somePattern(field, value string) error {
	if value == "" {
		return fault.Field(field, "is empty").WithHint("use `.*` to match any value")
	}
	return valid.Regexp(field, value)
}
