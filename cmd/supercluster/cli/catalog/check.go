package catalog

import (
	"cmp"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/fault"
)

// checkForms lists the values that --check accepts.
const checkForms = "http:/PATH, https:/PATH, tcp[:PORT], tls[:PORT], udp[:PORT], grpc[:SERVICE] or ttl:DURATION"

// checkOptions are the flags that hold for every check of a registration.
type checkOptions struct {
	interval, timeout time.Duration
	rise, fall        uint32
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
		if c.Type != pb.CheckType_CHECK_TYPE_TTL {
			c.Interval, c.Timeout = cli.OptionalDuration(o.interval), cli.OptionalDuration(o.timeout)
			c.Rise, c.Fall = o.rise, o.fall
		}
		checks = append(checks, c)
	}
	return checks, nil
}

// used fails if options were given and no check takes them.
func (o checkOptions) used(checks []*pb.Check) error {
	probes := func(c *pb.Check) bool { return c.GetType() != pb.CheckType_CHECK_TYPE_TTL }
	if o == (checkOptions{}) || slices.ContainsFunc(checks, probes) {
		return nil
	}
	return fault.Field("--check", "--check-interval, -timeout, -rise and -fall require an active (non-TTL) check").WithHint("add a check such as --check tcp")
}

func parseCheck(address, spec string) (*pb.Check, error) {
	kind, rest, _ := strings.Cut(spec, ":")
	switch kind {
	case "http":
		return parseHTTPCheck(address, spec, rest, pb.CheckType_CHECK_TYPE_HTTP)
	case "https":
		return parseHTTPCheck(address, spec, rest, pb.CheckType_CHECK_TYPE_HTTPS)
	case "tcp", "tls", "udp":
		c := &pb.Check{Type: pb.CheckType(pb.CheckType_value["CHECK_TYPE_"+strings.ToUpper(kind)])}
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
				WithHint("to check another port, `apply` an instance with checks: [{type: grpc, port: %s}]", rest)
		}
		return &pb.Check{Type: pb.CheckType_CHECK_TYPE_GRPC, Path: rest}, nil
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

// parseHTTPCheck takes http:/path, and http://address:port/path when the address is the instance's own; the same with https.
func parseHTTPCheck(address, spec, rest string, kind pb.CheckType) (*pb.Check, error) {
	c := &pb.Check{Type: kind, Path: cmp.Or(rest, "/")}
	if !strings.HasPrefix(rest, "//") {
		if !strings.HasPrefix(c.Path, "/") {
			return nil, badCheck(spec, "path %q must start with /", c.Path)
		}
		return c, nil
	}
	u, err := url.Parse(spec)
	if err != nil {
		return nil, badCheck(spec, "not a valid URL")
	}
	if own, other := net.ParseIP(address), net.ParseIP(u.Hostname()); own == nil || !own.Equal(other) {
		return nil, badCheck(spec, "a check must use the instance's own address, %s", address)
	}
	if u.User != nil {
		return nil, fault.Field("--check", "the URL must not contain a user name or password, because checks do not send them").WithHint("omit the flag")
	}
	c.Path = cmp.Or(u.RequestURI(), "/")
	if u.Port() != "" {
		port, err := strconv.ParseUint(u.Port(), 10, 16)
		if err != nil || port == 0 {
			return nil, badCheck(spec, "port %q is not between 1 and 65535", u.Port())
		}
		c.Port = uint32(port)
	}
	return c, nil
}

func badCheck(spec, format string, args ...any) error {
	return fault.Field("--check", "%q: "+format, append([]any{spec}, args...)...).WithHint("use %s", checkForms)
}
