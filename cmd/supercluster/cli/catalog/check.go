package catalog

import (
	"cmp"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry"
)

// checkForms lists the values that --check accepts.
const checkForms = "http:/PATH, https:/PATH, tcp[:PORT], tls[:PORT], udp[:PORT], grpc[:SERVICE], h2ping[:PORT], " +
	"TYPE://HOST:PORT[/PATH], ttl:DURATION, alias:SERVICE/ID or external"

// checkOptions are the flags that hold for every check of a registration.
type checkOptions struct {
	interval, timeout time.Duration
	rise, warn, fall  uint32
}

// parseChecks reads every --check of an instance.
func parseChecks(address string, specs []string, o checkOptions) ([]*pb.Check, error) {
	var checks []*pb.Check
	used := map[string]int{}
	for _, spec := range specs {
		c, err := parseCheck(address, spec)
		if err != nil {
			return nil, err
		}
		// Ids are the type's name; the second of a type gets a number, so that a registration can have several.
		c.Id = strings.ToLower(strings.TrimPrefix(c.Type.String(), "CHECK_TYPE_"))
		if used[c.Id]++; used[c.Id] > 1 {
			c.Id += "-" + strconv.Itoa(used[c.Id])
		}
		if registry.Probes(c.GetType()) {
			c.Interval, c.Timeout = cli.OptionalDuration(o.interval), cli.OptionalDuration(o.timeout)
			c.Rise, c.Warn, c.Fall = o.rise, o.warn, o.fall
		}
		checks = append(checks, c)
	}
	return checks, nil
}

// used fails if options were given and no check takes them.
func (o checkOptions) used(checks []*pb.Check) error {
	probes := func(c *pb.Check) bool { return registry.Probes(c.GetType()) }
	if o == (checkOptions{}) || slices.ContainsFunc(checks, probes) {
		return nil
	}
	return fault.Field("--check", "--check-interval, -timeout, -rise, -warn and -fall require an active (non-TTL) check").WithHint("add a check such as --check tcp")
}

func parseCheck(address, spec string) (*pb.Check, error) {
	kind, rest, _ := strings.Cut(spec, ":")
	checkType := pb.CheckType(pb.CheckType_value["CHECK_TYPE_"+strings.ToUpper(kind)])
	if strings.HasPrefix(rest, "//") && registry.Probes(checkType) {
		return parseCheckURL(address, spec, checkType)
	}
	switch kind {
	case "http", "https":
		c := &pb.Check{Type: checkType, Path: cmp.Or(rest, "/")}
		if !strings.HasPrefix(c.Path, "/") {
			return nil, badCheck(spec, "path %q must start with /", c.Path)
		}
		return c, nil
	case "tcp", "tls", "udp", "h2ping":
		c := &pb.Check{Type: checkType}
		if rest != "" {
			port, err := strconv.ParseUint(rest, 10, 16)
			if err != nil || port == 0 {
				return nil, badCheck(spec, "port %q is not between 1 and 65535", rest)
			}
			c.Port = uint32(port)
		}
		return c, nil
	case "grpc":
		if _, err := strconv.ParseUint(rest, 10, 16); err == nil {
			return nil, fault.Field("--check", "%q: grpc: must be followed by a gRPC service name, not a port", spec).
				WithHint("to check another port, use grpc://:%s", rest)
		}
		return &pb.Check{Type: pb.CheckType_CHECK_TYPE_GRPC, Path: rest}, nil
	case "alias":
		service, id, ok := strings.Cut(rest, "/")
		if !ok || service == "" || id == "" {
			return nil, badCheck(spec, "alias: must be followed by SERVICE/ID")
		}
		return &pb.Check{Type: pb.CheckType_CHECK_TYPE_ALIAS, Alias: &pb.CheckAlias{Service: service, Instance: id}}, nil
	case "external":
		if rest != "" {
			return nil, badCheck(spec, "an external check has no argument")
		}
		return &pb.Check{Type: pb.CheckType_CHECK_TYPE_EXTERNAL}, nil
	case "ttl":
		ttl, err := time.ParseDuration(rest)
		if err != nil {
			return nil, badCheck(spec, "%q is not a duration such as 15s", rest)
		}
		return &pb.Check{Type: pb.CheckType_CHECK_TYPE_TTL, Ttl: durationpb.New(ttl)}, nil
	default:
		e := fault.Field("--check", "%q is not a valid check", spec)
		if strings.HasPrefix(spec, "/") {
			return nil, e.WithHint("for an HTTP check, put http: or https: before the path")
		}
		return nil, e.WithHint("use %s", checkForms)
	}
}

// parseCheckURL reads TYPE://HOST:PORT/PATH. Without a host, the check probes the instance. Without a port, it probes
// the instance's port, or the usual port of HTTP or HTTPS on another host.
func parseCheckURL(address, spec string, kind pb.CheckType) (*pb.Check, error) {
	u, err := url.Parse(spec)
	if err != nil { // the URL is not quoted, because it may contain a password
		return nil, fault.Field("--check", "is not a valid URL").WithHint("use %s", checkForms)
	}
	if u.User != nil {
		return nil, fault.Field("--check", "the URL must not contain a user name or password").
			WithHint("send them with --check-header 'Authorization: Basic ...'")
	}
	c := &pb.Check{Type: kind}
	if host := u.Hostname(); host != "" && !sameHost(host, address) {
		c.Address = host
		c.Port = map[pb.CheckType]uint32{pb.CheckType_CHECK_TYPE_HTTP: 80, pb.CheckType_CHECK_TYPE_HTTPS: 443}[kind]
	}
	switch path := strings.TrimPrefix(u.RequestURI(), "/"); {
	case isHTTP(c):
		c.Path = u.RequestURI()
	case kind == pb.CheckType_CHECK_TYPE_GRPC && u.RawQuery == "":
		c.Path = strings.TrimPrefix(u.Path, "/")
	case path != "":
		return nil, badCheck(spec, "only http and https checks have a path and a query")
	}
	if u.Port() != "" {
		port, err := strconv.ParseUint(u.Port(), 10, 16)
		if err != nil || port == 0 {
			return nil, badCheck(spec, "port %q is not between 1 and 65535", u.Port())
		}
		c.Port = uint32(port)
	}
	return c, nil
}

func sameHost(a, b string) bool {
	if addr, err := netip.ParseAddr(a); err == nil {
		other, _ := netip.ParseAddr(b)
		return addr.Unmap() == other.Unmap()
	}
	return strings.EqualFold(a, b)
}

func isHTTP(c *pb.Check) bool {
	return c.GetType() == pb.CheckType_CHECK_TYPE_HTTP || c.GetType() == pb.CheckType_CHECK_TYPE_HTTPS
}

func badCheck(spec, format string, args ...any) error {
	return fault.Field("--check", "%q: "+format, append([]any{spec}, args...)...).WithHint("use %s", checkForms)
}
