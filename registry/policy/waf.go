package policy

import (
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
	"supercluster/waf/rules"
)

// maxFirewall is the maximum size of a WAF policy in bytes. The policy is sent with every inspected
// request.
const maxFirewall = 8 << 10

// NormalizeWAF validates the settings of a WAF policy and converts its methods to uppercase.
func NormalizeWAF(m *pb.Waf) error {
	const field = "waf"
	if name, namespace, other := strings.Cut(m.GetService(), "."); m.GetService() != "" {
		if err := valid.Label(field+".service", name); err != nil {
			return err
		}
		if other {
			if err := valid.Label(field+".service", namespace); err != nil {
				return err
			}
		}
	}
	if m.GetTimeout() != nil {
		if err := valid.Duration(field+".timeout", &m.Timeout, 0, 10*time.Millisecond, maxFilterAt); err != nil {
			return err
		}
	}
	for i, method := range m.GetMethods() {
		m.Methods[i] = strings.ToUpper(method)
		if !httpguts.ValidHeaderFieldName(method) || strings.ContainsAny(method, "'%|") {
			return fault.Field(valid.Indexed(field+".methods", i), "%s is not a valid HTTP method", valid.Quote(method))
		}
	}
	for i, name := range m.GetRuleSets() {
		if err := valid.Label(valid.Indexed(field+".rule_sets", i), name); err != nil {
			return err
		}
	}
	ids := map[uint32]int{}
	for i, r := range m.GetRules() {
		at := valid.Indexed(field+".rules", i)
		if first, twice := ids[r.GetId()]; twice {
			return fault.Field(at+".id", "%d is already used by %s", r.GetId(), valid.Indexed(field+".rules", first))
		}
		ids[r.GetId()] = i
		if err := normalWAFRule(at, r); err != nil {
			return err
		}
	}
	for i, e := range m.GetExceptions() {
		if err := normalWAFException(valid.Indexed(field+".exceptions", i), e); err != nil {
			return err
		}
	}
	if n := proto.Size(m); n > maxFirewall {
		return fault.Field(field, "has %d bytes, the limit is %d because the policy is sent to the firewall with every request", n, maxFirewall).
			WithHint("move the rules to a file of SecRule directives, pass the file to `supercluster waf --rules`, and list it in rule_sets")
	}
	return nil
}

func normalWAFRule(field string, r *pb.WafRule) error {
	if r.GetId() == 0 || r.GetId() > 99_999 {
		return fault.Field(field+".id", "%d must be between 1 and 99999", r.GetId()).WithHint("higher ids are reserved for rule sets")
	}
	if r.GetPattern() == "" {
		return fault.Field(field+".pattern", "is missing")
	}
	if err := valid.Regexp(field+".pattern", r.GetPattern()); err != nil {
		return err
	}
	if _, ok := rules.Place(r.GetIn()); !ok {
		return fault.Field(field+".in", "%s is not a valid request location", valid.Quote(r.GetIn())).
			WithHint("use args, path, headers, cookies or body, or select a single value with arg:NAME, header:NAME or cookie:NAME")
	}
	return nil
}

func normalWAFException(field string, e *pb.WafException) error {
	switch {
	case e.GetRule() == 0 && e.GetTag() == "":
		return fault.Field(field, "requires a rule or a tag").WithHint("set rule to the id shown by `supercluster waf events`, or set a tag such as attack-sqli")
	case e.GetRule() != 0 && e.GetTag() != "":
		return fault.Field(field+".tag", "cannot be combined with rule").WithHint("use two separate exceptions")
	case e.GetTag() != "" && !rules.IsTag(e.GetTag()):
		return fault.Field(field+".tag", "%s is not a valid tag", valid.Quote(e.GetTag()))
	case e.GetArg() != "" && !rules.IsName(e.GetArg()):
		return fault.Field(field+".arg", "%s is not a valid argument name", valid.Quote(e.GetArg())).WithHint("use letters, digits and _ . - [ ]")
	case e.GetPath() != "" && !strings.HasPrefix(e.GetPath(), "/"):
		return fault.Field(field+".path", "%s must start with /", valid.Quote(e.GetPath()))
	case e.GetPath() != "":
		return valid.Line(field+".path", e.GetPath(), valid.MaxPath)
	}
	return nil
}
