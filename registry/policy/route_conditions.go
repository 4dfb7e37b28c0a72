package policy

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/policy/pattern"
	"supercluster/registry/valid"
)

const (
	maxPriority       = 1_000_000
	maxOrder          = 512
	maxRouteListeners = 64
	maxRouteClients   = 256
	// maxEmptyExceptions bounds the header exceptions that match an empty value, since each doubles
	// the entries of the route in Envoy.
	maxEmptyExceptions = 2
)

// normalScope checks the priority, the order and the listeners of a route.
func normalScope(out *pb.Route) error {
	if p := out.GetPriority(); p < -maxPriority || p > maxPriority {
		return fault.Field("route.priority", "%d must be between %d and %d", p, -maxPriority, maxPriority)
	}
	if err := valid.Line("route.order", out.GetOrder(), maxOrder); err != nil {
		return err
	}
	if out.GetShortNames() && !slices.Contains(out.GetHosts(), "*") {
		return fault.Field("route.short_names", "requires the host `*`")
	}
	if n := len(out.GetListeners()); n > maxRouteListeners {
		return fault.Field("route.listeners", "has %d listeners, the limit is %d", n, maxRouteListeners)
	}
	for i, name := range out.GetListeners() {
		if err := valid.Label(valid.Indexed("route.listeners", i), name); err != nil {
			return err
		}
	}
	slices.Sort(out.Listeners)
	out.Listeners = slices.Compact(out.Listeners)
	return nil
}

// normalConditions checks starts_with, host_pattern, clients and except.
func normalConditions(m *pb.RouteMatch) error {
	const field = "route.match"
	if s := m.GetStartsWith(); s != "" {
		// `/.` is the start of `/.git`, not a dot segment.
		if at := strings.LastIndexByte(s, '/'); at >= 0 && (s[at:] == "/." || s[at:] == "/..") {
			s = s[:at+1]
		}
		if err := CheckPrefix(field+".starts_with", s); err != nil {
			return err
		}
	}
	if err := valid.Regexp(field+".host_pattern", m.GetHostPattern()); err != nil {
		return err
	}
	if err := checkRouteClients(field+".clients", m.GetClients()); err != nil {
		return err
	}
	if proto.Size(m.GetExcept()) == 0 {
		m.Except = nil
		return nil
	}
	return normalExceptions(field+".except", m.GetExcept())
}

func checkRouteClients(field string, clients []string) error {
	if len(clients) > maxRouteClients {
		return fault.Field(field, "has %d entries, the limit is %d", len(clients), maxRouteClients)
	}
	for i, c := range clients {
		if _, ok := pattern.Network(c); !ok {
			return fault.Field(valid.Indexed(field, i), "%s is not a valid IP address or CIDR range", valid.Quote(c)).WithHint("for example, 10.0.0.0/8")
		}
	}
	return nil
}

func normalExceptions(field string, x *pb.RouteExceptions) error {
	for _, part := range []struct {
		name     string
		patterns []string
	}{{field + ".paths", x.GetPaths()}, {field + ".host_patterns", x.GetHostPatterns()}} {
		if n := len(part.patterns); n > maxMatched {
			return fault.Field(part.name, "has %d expressions, the limit is %d", n, maxMatched)
		}
		for i, p := range part.patterns {
			if err := somePattern(valid.Indexed(part.name, i), p); err != nil {
				return err
			}
		}
	}
	same := &pb.RouteMatch{Methods: x.GetMethods(), HeaderPatterns: x.GetHeaderPatterns()}
	if err := normalMethods(field, same); err != nil {
		return err
	}
	if err := normalValues(field, same); err != nil {
		return err
	}
	x.Methods, x.HeaderPatterns = same.GetMethods(), same.GetHeaderPatterns()
	empty := slices.DeleteFunc(slices.Sorted(maps.Values(x.GetHeaderPatterns())), func(p string) bool { return p == ".*" || !MatchesEmpty(p) })
	if len(empty) > maxEmptyExceptions {
		return fault.Field(field+".header_patterns", "has %d expressions other than `.*` that match an empty value, the limit is %d", len(empty), maxEmptyExceptions).
			WithHint("use `.*` to exclude every request that has the header, or require at least one character")
	}
	return checkRouteClients(field+".clients", x.GetClients())
}

// MatchesEmpty reports whether a regular expression matches the empty text.
func MatchesEmpty(regex string) bool {
	matches, err := regexp.MatchString(regex, "")
	return err == nil && matches
}

// Substitution is the part of a rewrite or a redirect that replaces the matches of an expression.
type Substitution interface {
	GetRegex() string
	GetSubstitution() string
	GetAppendQuery() bool
}

func checkAppendQuery(field string, s Substitution) error {
	if !s.GetAppendQuery() {
		return nil
	}
	if !strings.Contains(s.GetSubstitution(), "?") {
		return fault.Field(field+".append_query", "requires a substitution with a query").WithHint("write the parameters after a `?` in the substitution")
	}
	if _, size := pattern.Compact(s.GetRegex()); size > pattern.MaxCompact {
		return fault.Field(field+".regex", "has about %d instructions, the limit with append_query is %d", size, pattern.MaxCompact)
	}
	return nil
}
