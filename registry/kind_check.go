package registry

import (
	"encoding/hex"
	"slices"
	"strings"
	"time"
	"unicode"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/policy"
	"supercluster/registry/valid"
)

// Defaults and limits of checks.
const (
	DefaultInterval = 2 * time.Second
	DefaultTimeout  = time.Second
	DefaultRise     = 1
	DefaultFall     = 3
	DefaultTTL      = 15 * time.Second

	minInterval = 100 * time.Millisecond
	maxInterval = time.Hour
	minTimeout  = time.Millisecond
	minTTL      = time.Second
	maxTTL      = 24 * time.Hour
	maxChecks   = 16 // per instance
	maxStreak   = 100
	maxDatagram = 1024 // bytes of a UDP check

	// maxConsulDuration bounds the interval and TTL of a check from the Consul API, for which Consul has no limit.
	maxConsulDuration = 100 * 365 * 24 * time.Hour
)

// CheckTypeName is the short name of a type of check: the default id of such a check.
func CheckTypeName(t pb.CheckType) string {
	return strings.ToLower(strings.TrimPrefix(t.String(), "CHECK_TYPE_"))
}

// Probes reports whether checks of a type connect to an address.
func Probes(t pb.CheckType) bool {
	switch t {
	case pb.CheckType_CHECK_TYPE_UNSPECIFIED, pb.CheckType_CHECK_TYPE_TTL, pb.CheckType_CHECK_TYPE_ALIAS,
		pb.CheckType_CHECK_TYPE_EXTERNAL, pb.CheckType_CHECK_TYPE_MAINTENANCE:
		return false
	default:
		return true
	}
}

// normalChecks checks the checks of an instance and gives them with defaults, ordered by id.
func normalChecks(field string, in []*pb.Check) ([]*pb.Check, error) {
	if n := len(in); n > maxChecks {
		return nil, fault.Field(field, "has %d checks, the limit is %d", n, maxChecks)
	}
	out := make([]*pb.Check, 0, len(in))
	at := make(map[string]int, len(in))
	for i, c := range in {
		n, err := normalCheck(valid.Indexed(field, i), c)
		if err != nil {
			return nil, err
		}
		if first, twice := at[n.GetId()]; twice {
			return nil, fault.Field(valid.Indexed(field, i)+".id", "%q is already the id of %s", n.GetId(), valid.Indexed(field, first)).
				WithHint("use a unique id for each check")
		}
		at[n.GetId()] = i
		out = append(out, n)
	}
	slices.SortFunc(out, func(a, b *pb.Check) int { return strings.Compare(a.GetId(), b.GetId()) })
	return out, nil
}

// NormalCheck validates a check as a registration does, and returns a copy with its defaults.
func NormalCheck(in *pb.Check) (*pb.Check, error) { return normalCheck("check", in) }

// normalCheck checks one check and fills in its defaults.
func normalCheck(field string, in *pb.Check) (*pb.Check, error) {
	switch _, known := pb.CheckType_name[int32(in.GetType())]; {
	case !known || in.GetType() == pb.CheckType_CHECK_TYPE_UNSPECIFIED:
		return nil, fault.Field(field+".type", "%d is not a valid check type", in.GetType()).
			WithHint("use http, https, tcp, tls, udp, grpc, h2ping, ttl, alias or external")
	case in.GetType() == pb.CheckType_CHECK_TYPE_MAINTENANCE:
		return nil, fault.Field(field+".type", "a registration cannot add a maintenance check").WithHint("use `supercluster service maintenance`")
	}
	out := proto.CloneOf(in)
	out.ProtoReflect().SetUnknown(nil)
	if out.Id == "" {
		out.Id = CheckTypeName(in.GetType())
	}
	if err := valid.Label(field+".id", out.Id); err != nil {
		return nil, err
	}
	if err := validAlias(field+".alias", out); err != nil {
		return nil, err
	}
	if Probes(out.GetType()) {
		return out, normalProbe(field, out)
	}
	return out, normalPassive(field, out)
}

// normalPassive checks a check that sends no probe. Each of its results decides at once.
func normalPassive(field string, c *pb.Check) error {
	ttl := c.GetType() == pb.CheckType_CHECK_TYPE_TTL
	for _, f := range [...]struct {
		name string
		set  bool
	}{
		{"path", c.GetPath() != ""},
		{"port", c.GetPort() != 0},
		{"host", c.GetHost() != ""},
		{"interval", c.GetInterval() != nil},
		{"timeout", c.GetTimeout() != nil},
		{"rise", c.GetRise() > 1},
		{"fall", c.GetFall() > 1},
		{"warn", c.GetWarn() != 0},
		{"tls", c.GetTls() != nil},
		{"udp", c.GetUdp() != nil},
		{"address", c.GetAddress() != ""},
		{requestField(c), requestField(c) != ""},
		{"ttl", c.GetTtl() != nil && !ttl},
	} {
		if !f.set {
			continue
		}
		err := fault.Field(field+"."+f.name, "is not valid for %s checks", CheckTypeName(c.GetType()))
		if ttl {
			return err.WithHint("a ttl check waits for heartbeats and supports only `ttl`")
		}
		return err
	}
	c.Rise, c.Fall = 1, 1
	switch {
	case !ttl:
		return nil
	case c.GetConsul() != nil:
		return valid.Duration(field+".ttl", &c.Ttl, DefaultTTL, time.Nanosecond, maxConsulDuration)
	default:
		return valid.Duration(field+".ttl", &c.Ttl, DefaultTTL, minTTL, maxTTL)
	}
}

// normalTimes checks the interval and the timeout of a probe.
func normalTimes(field string, c *pb.Check) error {
	shortest, longest := minInterval, maxInterval
	if c.GetConsul() != nil {
		shortest, longest = time.Nanosecond, maxConsulDuration
	}
	if err := valid.Duration(field+".interval", &c.Interval, DefaultInterval, shortest, longest); err != nil {
		return err
	}
	fallback := min(DefaultTimeout, max(c.GetInterval().AsDuration(), minInterval))
	return valid.Duration(field+".timeout", &c.Timeout, fallback, min(minTimeout, shortest), longest)
}

// normalProbe checks a check that probes.
func normalProbe(field string, c *pb.Check) error {
	if c.GetTtl() != nil {
		return fault.Field(field+".ttl", "is only valid for ttl checks").WithHint("use `interval`")
	}
	if err := normalTimes(field, c); err != nil {
		return err
	}
	if err := streak(field+".rise", &c.Rise, DefaultRise); err != nil {
		return err
	}
	if err := streak(field+".fall", &c.Fall, DefaultFall); err != nil {
		return err
	}
	if c.GetWarn() >= c.GetFall() {
		return fault.Field(field+".warn", "%d must be less than `fall`, which is %d", c.GetWarn(), c.GetFall())
	}
	if err := normalProbeAddress(field+".address", c); err != nil {
		return err
	}
	if err := normalRequest(field, c); err != nil {
		return err
	}
	if c.GetPort() != 0 {
		if err := valid.Port(field+".port", c.GetPort()); err != nil {
			return err
		}
	}
	if err := normalTarget(field, c); err != nil {
		return err
	}
	return normalQuestion(field, c)
}

// normalTarget checks what a probe asks for: nothing of it may break out of a request line or header.
func normalTarget(field string, c *pb.Check) error {
	http := c.GetType() == pb.CheckType_CHECK_TYPE_HTTP || c.GetType() == pb.CheckType_CHECK_TYPE_HTTPS
	if http && c.GetPath() == "" {
		c.Path = "/"
	}
	switch {
	case http && !strings.HasPrefix(c.GetPath(), "/"):
		return fault.Field(field+".path", "%s must start with `/`", valid.Quote(c.GetPath()))
	case !http && c.GetType() != pb.CheckType_CHECK_TYPE_GRPC && c.GetPath() != "":
		return fault.Field(field+".path", "is only valid for http, https and grpc checks")
	case !http && c.GetHost() != "":
		return fault.Field(field+".host", "is only valid for http and https checks")
	}
	if err := valid.Line(field+".path", c.GetPath(), valid.MaxPath); err != nil {
		return err
	}
	if strings.ContainsFunc(c.GetPath(), unicode.IsSpace) {
		return fault.Field(field+".path", "%s contains a space", valid.Quote(c.GetPath())).WithHint("encode a space as %%20")
	}
	if h := c.GetHost(); h != "" && !valid.IsHostHeader(h) {
		return fault.Field(field+".host", "%s is not a valid host or host:port", valid.Quote(h))
	}
	return nil
}

// normalQuestion checks how a probe verifies certificates, and the datagram that it sends.
func normalQuestion(field string, c *pb.Check) error {
	tls := slices.Contains([]pb.CheckType{
		pb.CheckType_CHECK_TYPE_HTTPS, pb.CheckType_CHECK_TYPE_TLS, pb.CheckType_CHECK_TYPE_GRPC, pb.CheckType_CHECK_TYPE_H2PING,
	}, c.GetType())
	switch {
	case c.GetTls() != nil && !tls:
		return fault.Field(field+".tls", "is only valid for https, tls, grpc and h2ping checks")
	case c.GetUdp() != nil && c.GetType() != pb.CheckType_CHECK_TYPE_UDP:
		return fault.Field(field+".udp", "is only valid for udp checks")
	case c.GetTls().GetCertificate() != "" || c.GetTls().GetKey() != "":
		return fault.Field(field+".tls.certificate", "checks do not support client certificates").
			WithHint("a tls check passes even if the server requires a client certificate")
	case c.GetTls() != nil:
		return policy.NormalizeTLS(field+".tls", c.GetTls())
	}
	return validDatagram(field+".udp", c.GetUdp())
}

// validDatagram checks what a UDP check sends and wants.
func validDatagram(field string, u *pb.UDPProbe) error {
	if err := valid.Text(field+".expect", u.GetExpect(), maxDatagram); err != nil {
		return err
	}
	if len(u.GetSend()) > maxDatagram {
		return fault.Field(field+".send", "has %d bytes, the limit is %d", len(u.GetSend()), maxDatagram)
	}
	raw, err := hex.DecodeString(u.GetSendHex())
	switch {
	case err != nil:
		return fault.Field(field+".send_hex", "%s is not valid hex", valid.Quote(u.GetSendHex())).WithHint("use two digits for each byte, such as 00ff")
	case len(raw) > maxDatagram:
		return fault.Field(field+".send_hex", "has %d bytes, the limit is %d", len(raw), maxDatagram)
	case len(raw) > 0 && u.GetSend() != "":
		return fault.Field(field+".send_hex", "cannot be combined with `send`, because a check sends only one datagram").WithHint("remove one of them")
	case u.GetOneWay() && u.GetExpect() != "":
		return fault.Field(field+".one_way", "cannot be combined with `expect`, which requires a response").WithHint("remove one of them")
	}
	return nil
}

func streak(field string, n *uint32, fallback uint32) error {
	if *n == 0 {
		*n = fallback
	}
	if *n > maxStreak {
		return fault.Field(field, "%d exceeds the maximum of %d", *n, maxStreak)
	}
	return nil
}
