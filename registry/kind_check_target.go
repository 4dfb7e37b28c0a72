package registry

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/netaddr"
	"supercluster/region/record"
	"supercluster/registry/valid"
)

// Limits of the request of an HTTP check.
const (
	maxCheckVerbBytes   = 32
	maxCheckHeaders     = 32
	maxCheckHeaderBytes = 8 << 10
	maxCheckBody        = 8 << 10
)

// normalProbeAddress checks the address of a probe, which is an IP address or a host name.
func normalProbeAddress(field string, c *pb.Check) (err error) {
	if c.GetAddress() == "" {
		return nil
	}
	if strings.ContainsAny(c.GetAddress(), "/@") {
		// The value is not quoted, because a URL may contain a password.
		return fault.Field(field, "is neither an IP address nor a host name").WithHint("specify it without a scheme, port or path")
	}
	c.Address, err = valid.AddressOrHost(field, c.GetAddress())
	return err
}

// requestField returns the name of the first field that a check sets and only HTTP checks support, or "".
func requestField(c *pb.Check) string {
	switch {
	case c.GetMethod() != "":
		return "method"
	case len(c.GetHeaders()) > 0:
		return "headers"
	case c.GetBody() != "":
		return "body"
	case c.GetFollowRedirects():
		return "follow_redirects"
	case len(c.GetExpectStatus()) > 0:
		return "expect_status"
	case c.GetExpectBody() != "":
		return "expect_body"
	}
	return ""
}

// normalRequest checks the request of an HTTP check. Its errors never quote a header or the body, which
// may be secret.
func normalRequest(field string, c *pb.Check) error {
	if f := requestField(c); f != "" && c.GetType() != pb.CheckType_CHECK_TYPE_HTTP && c.GetType() != pb.CheckType_CHECK_TYPE_HTTPS {
		return fault.Field(field+"."+f, "is only valid for http and https checks")
	}
	switch m := c.GetMethod(); {
	case m == "GET":
		c.Method = ""
	case m != "" && (len(m) > maxCheckVerbBytes || !isHTTPToken(m)):
		return fault.Field(field+".method", "%s is not a valid HTTP method", valid.Quote(m))
	}
	if n := len(c.GetBody()); n > maxCheckBody {
		return fault.Field(field+".body", "has %d bytes, the limit is %d", n, maxCheckBody)
	}
	if n := len(c.GetHeaders()); n > maxCheckHeaders {
		return fault.Field(field+".headers", "has %d headers, the limit is %d", n, maxCheckHeaders)
	}
	size := 0
	for i, h := range c.GetHeaders() {
		if err := validCheckHeader(valid.Indexed(field+".headers", i), c, h); err != nil {
			return err
		}
		size += len(h.GetName()) + len(h.GetValue())
	}
	if size > maxCheckHeaderBytes {
		return fault.Field(field+".headers", "has %d bytes, the limit is %d", size, maxCheckHeaderBytes)
	}
	return valid.Expectation(field, c.GetMethod(), c.GetExpectStatus(), c.GetExpectBody())
}

func validCheckHeader(field string, c *pb.Check, h *pb.CheckHeader) error {
	switch name := strings.ToLower(h.GetName()); {
	case !isHTTPToken(h.GetName()):
		return fault.Field(field+".name", "is not a valid header name")
	case strings.ContainsFunc(h.GetValue(), func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f }):
		return fault.Field(field+".value", "contains a control character")
	case name == "host" && c.GetHost() != "":
		return fault.Field(field+".name", "a Host header cannot be combined with `host`").WithHint("remove one of them")
	case name == "host" && !valid.IsHostHeader(h.GetValue()):
		return fault.Field(field+".value", "is not a valid host or host:port")
	case c.GetConsul() == nil && (name == "content-length" || name == "transfer-encoding" || name == "trailer"):
		return fault.Field(field+".name", "%s is determined by the body of the check", name).WithHint("remove the header")
	}
	return nil
}

// isHTTPToken reports whether s is a token of RFC 9110, as methods and header names are.
func isHTTPToken(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r >= 0x7f || strings.ContainsRune(`"(),/:;<=>?@[\]{}`, r) })
}

// validAlias checks the instance that an alias check follows.
func validAlias(field string, c *pb.Check) error {
	switch a, isAlias := c.GetAlias(), c.GetType() == pb.CheckType_CHECK_TYPE_ALIAS; {
	case !isAlias && a != nil:
		return fault.Field(field, "is only valid for alias checks")
	case !isAlias:
		return nil
	case a == nil:
		return fault.Field(field, "is missing").WithHint("specify the service and the instance to follow")
	case a.GetService() != "":
		if err := valid.Label(field+".service", a.GetService()); err != nil {
			return err
		}
	case !strings.Contains(a.GetInstance(), "@"):
		return fault.Field(field+".service", "is missing").WithHint("only an instance with an ID of the form ID@NODE can be found without its service")
	}
	return valid.InstanceID(field+".instance", c.GetAlias().GetInstance())
}

// SameQuestion reports whether a check asks the same in two states of its instance, so that its status
// still counts. Intervals, timeouts and thresholds are not part of the question.
func SameQuestion(was, now *pb.Instance, old, next *pb.Check) bool {
	moved := was.GetAddress() != now.GetAddress() || was.GetPort() != now.GetPort()
	switch t := next.GetType(); {
	case t != old.GetType():
		return false
	case t == pb.CheckType_CHECK_TYPE_TTL:
		return !moved || next.GetConsul() != nil // Consul keeps the status of a check that is registered again
	case !Probes(t):
		return proto.Equal(old.GetAlias(), next.GetAlias())
	case moved && (next.GetAddress() == "" || next.GetPort() == 0):
		return false
	}
	return old.GetAddress() == next.GetAddress() && old.GetPort() == next.GetPort() && old.GetPath() == next.GetPath() &&
		old.GetHost() == next.GetHost() && proto.Equal(old.GetTls(), next.GetTls()) && proto.Equal(old.GetUdp(), next.GetUdp()) &&
		old.GetMethod() == next.GetMethod() && old.GetBody() == next.GetBody() && old.GetFollowRedirects() == next.GetFollowRedirects() &&
		slices.Equal(old.GetExpectStatus(), next.GetExpectStatus()) && old.GetExpectBody() == next.GetExpectBody() &&
		slices.EqualFunc(old.GetHeaders(), next.GetHeaders(), func(a, b *pb.CheckHeader) bool { return proto.Equal(a, b) })
}

// ClipOutput returns the output of a check as it is stored.
func ClipOutput(output string) string { return clip(output, MaxOutput) }

// checkTenantBound is the flag in the attributes of a check record that was written with a
// tenant-bound credential. It is not part of the message, so a client cannot set or clear it.
const checkTenantBound = 1

// restrictChecks marks the checks that a registration writes as tenant-bound, and rejects those that
// would probe the server's loopback. A registration replaces all checks of the instance, so no
// unmarked check can outlive a change of the address.
func restrictChecks(in *pb.Instance, t *record.Txn) error {
	probes := false
	for i, c := range in.GetChecks() {
		if !Probes(c.GetType()) {
			continue
		}
		probes = true
		// Other host names are checked when the probe connects.
		to := cmp.Or(c.GetAddress(), in.GetAddress())
		if addr, err := netip.ParseAddr(to); to != "localhost" && (err != nil || !netaddr.ReachesLoopback(addr)) {
			continue
		}
		denied := fault.New(fault.Denied, "health checks that are written with a tenant-bound credential must not connect to a loopback address such as %s", to).
			WithHint("register an address of the instance's own host, use a ttl check, or register it with a region-wide credential")
		denied.Field = "instance.address"
		if c.GetAddress() != "" {
			denied.Field = valid.Indexed("instance.checks", i) + ".address"
		}
		return denied
	}
	if !probes {
		return nil
	}
	for i := range t.Then {
		if op := &t.Then[i]; op.Type == record.TxnPut && op.Key.Kind == record.KindCheck {
			op.Attributes.Flags = checkTenantBound
		}
	}
	return nil
}

// CheckTenantBound reports whether a check was written with a tenant-bound credential. Such a check
// must not connect to the server's loopback.
func (i *InstanceView) CheckTenantBound(check string) bool {
	at, ok := i.findPart(check)
	return ok && i.parts[at].tenantBound
}
