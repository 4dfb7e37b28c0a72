package registry

import (
	"encoding/hex"
	"slices"
	"strings"
	"time"
	"unicode"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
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
	maxStreak   = 10
	maxDatagram = 1024 // bytes of a UDP check
)

// CheckTypeName is the short name of a type of check: the default id of such a check.
func CheckTypeName(t pb.CheckType) string {
	return strings.ToLower(strings.TrimPrefix(t.String(), "CHECK_TYPE_"))
}

// normalChecks checks the checks of an instance and gives them with defaults, ordered by id.
func normalChecks(field string, in []*pb.Check) ([]*pb.Check, error) {
	if len(in) > maxChecks {
		return nil, fault.Field(field, "has %d checks, the limit is %d", len(in), maxChecks)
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

// normalCheck checks one check and fills in its defaults.
func normalCheck(field string, in *pb.Check) (*pb.Check, error) {
	out := &pb.Check{
		Id: in.GetId(), Type: in.GetType(), Path: in.GetPath(), Port: in.GetPort(), Host: in.GetHost(),
		Interval: in.GetInterval(), Timeout: in.GetTimeout(), Rise: in.GetRise(), Fall: in.GetFall(), Ttl: in.GetTtl(),
		Tls: proto.CloneOf(in.GetTls()), Udp: proto.CloneOf(in.GetUdp()),
	}
	if _, known := pb.CheckType_name[int32(in.GetType())]; !known || in.GetType() == pb.CheckType_CHECK_TYPE_UNSPECIFIED {
		return nil, fault.Field(field+".type", "%d is not a valid check type", in.GetType()).
			WithHint("use http, https, tcp, tls, udp, grpc or ttl")
	}
	if out.Id == "" {
		out.Id = CheckTypeName(in.GetType())
	}
	if err := valid.Label(field+".id", out.Id); err != nil {
		return nil, err
	}
	if in.GetType() == pb.CheckType_CHECK_TYPE_TTL {
		return out, normalTTL(field, out)
	}
	return out, normalProbe(field, out)
}

// normalTTL checks a TTL check: it has a time to live and nothing that belongs to probes. One late heartbeat
// is enough, and so is one in time.
func normalTTL(field string, c *pb.Check) error {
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
		{"tls", c.GetTls() != nil},
		{"udp", c.GetUdp() != nil},
	} {
		if f.set {
			return fault.Field(field+"."+f.name, "is not valid for ttl checks").
				WithHint("a ttl check waits for heartbeats and supports only `ttl`")
		}
	}
	c.Rise, c.Fall = 1, 1
	return valid.Duration(field+".ttl", &c.Ttl, DefaultTTL, minTTL, maxTTL)
}

// normalProbe checks a check that probes.
func normalProbe(field string, c *pb.Check) error {
	if c.GetTtl() != nil {
		return fault.Field(field+".ttl", "is only valid for ttl checks").WithHint("use `interval`")
	}
	if err := valid.Duration(field+".interval", &c.Interval, DefaultInterval, minInterval, maxInterval); err != nil {
		return err
	}
	interval := c.GetInterval().AsDuration()
	if err := valid.Duration(field+".timeout", &c.Timeout, min(DefaultTimeout, interval), minTimeout, maxInterval); err != nil {
		return err
	}
	if timeout := c.GetTimeout().AsDuration(); timeout > interval {
		return fault.Field(field+".timeout", "%v is longer than the interval of %v", timeout, interval)
	}
	if err := streak(field+".rise", &c.Rise, DefaultRise); err != nil {
		return err
	}
	if err := streak(field+".fall", &c.Fall, DefaultFall); err != nil {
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

// isNewCheck reports whether nodes need LevelBackendTLS to run a check.
func isNewCheck(c *pb.Check) bool { return c.GetType() >= pb.CheckType_CHECK_TYPE_HTTPS }

// normalQuestion checks how a probe verifies certificates, and the datagram that it sends.
func normalQuestion(field string, c *pb.Check) error {
	tls := c.GetType() == pb.CheckType_CHECK_TYPE_HTTPS || c.GetType() == pb.CheckType_CHECK_TYPE_TLS
	switch {
	case c.GetTls() != nil && !tls:
		return fault.Field(field+".tls", "is only valid for https and tls checks")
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
