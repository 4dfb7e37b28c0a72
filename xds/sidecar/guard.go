package sidecar

import (
	"fmt"
	"maps"
	"slices"

	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	httprbacv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/intention"
	"supercluster/xds/envoyconf"
)

// rbacFilter is the name of the filter that enforces intentions on requests, and the namespace of its
// dynamic metadata. Access logs can read these keys:
//
//   - enforced_engine_result is "denied" if the request was rejected, and
//     enforced_effective_policy_id then is the name of the intention or one of the causes below.
//   - shadow_engine_result is "denied" if `audit` applies to the request. The key is absent if the service
//     audits nothing, and has no meaning for a request that was rejected.
//   - shadow_effective_policy_id then is the name of the intention, or byDefault.
//
// For TCP ports, see connectionTarget.
const rbacFilter = "envoy.filters.http.rbac"

// Causes that stand in for the name of an intention.
const (
	byDefault          = "(default)"
	withoutCertificate = "(mtls)"
	ofAnotherTenant    = "(another-tenant)"
	ofSeveralDomains   = "(ambiguous-certificate)"
)

// GuardRequests adds the filter that enforces intentions. It denies everything unless the virtual host
// has rules. gRPC servers accept it, too.
func GuardRequests(m *hcmv3.HttpConnectionManager) error {
	config, err := envoyconf.Pack(&httprbacv3.RBAC{Rules: &rbacv3.RBAC{}})
	m.HttpFilters = append(m.HttpFilters, &hcmv3.HttpFilter{Name: rbacFilter, ConfigType: &hcmv3.HttpFilter_TypedConfig{TypedConfig: config}})
	return err
}

// GuardHost adds the rules of a policy to a virtual host. gRPC servers accept them, but ignore the audits.
func GuardHost(p intention.Policy, host *routev3.VirtualHost) error {
	config, err := requestRules(p)
	if host.TypedPerFilterConfig == nil {
		host.TypedPerFilterConfig = map[string]*anypb.Any{}
	}
	host.TypedPerFilterConfig[rbacFilter] = config
	return err
}

func requestRules(p intention.Policy) (*anypb.Any, error) {
	rules := p.Effective()
	return envoyconf.Pack(&httprbacv3.RBACPerRoute{Rbac: &httprbacv3.RBAC{Rules: denied(p, rules), ShadowRules: audited(p, rules)}})
}

// Guards are the parts that enforce a policy and are the same for all instances of a service. Each is
// derived once, on first use.
// They are not safe for concurrent use.
type Guards struct {
	policy        intention.Policy
	ofRequests    *anypb.Any
	ofConnections *connectionGuard
	list          *allowList
	byRequest     *bool
}

// NewGuards returns the guards of a policy.
func NewGuards(p intention.Policy) *Guards { return &Guards{policy: p} }

func (g *Guards) requests() (*anypb.Any, error) {
	if g.ofRequests == nil {
		rules, err := requestRules(g.policy)
		if err != nil {
			return nil, err
		}
		g.ofRequests = rules
	}
	return g.ofRequests, nil
}

// readRequests reports whether the policy has HTTP rules. It is valid on nil.
func (g *Guards) readRequests() bool {
	if g != nil && g.byRequest == nil {
		g.byRequest = new(g.policy.ReadsRequests())
	}
	return g != nil && *g.byRequest
}

func (g *Guards) allowList() allowList {
	if g.list == nil {
		g.list = new(allowListOf(g.policy))
	}
	return *g.list
}

func (g *Guards) connections() connectionGuard {
	if g.ofConnections == nil {
		g.ofConnections = new(newConnectionGuard(g.policy))
	}
	return *g.ofConnections
}

// SameGuards reports whether two policies give a sidecar the same rules.
func SameGuards(a, b intention.Policy) bool {
	ofA, ofB := a.Effective(), b.Effective()
	return proto.Equal(denied(a, ofA), denied(b, ofB)) && proto.Equal(audited(a, ofA), audited(b, ofB))
}

// denied returns the RBAC policies that deny calls, each named after its cause.
func denied(p intention.Policy, rules []intention.Rule) *rbacv3.RBAC {
	out := matching(intention.Deny, p, rules)
	for _, veto := range p.Vetoes {
		maps.Copy(out.Policies, matching(intention.Deny, veto, veto.Effective()).GetPolicies())
	}
	if p.Strict { // for the connections that were opened before
		out.Policies[withoutCertificate] = except(not(withCertificate()), nil)
	}
	var invited []*rbacv3.Principal
	for _, r := range rules {
		if r.Action == intention.Allow && r.Rank > intention.RankEveryone && !p.Members.Covers(r.Callers) {
			invited = append(invited, calls(r))
		}
	}
	out.Policies[ofAnotherTenant] = except(allOf(not(callers(p.Members)), withCertificate()), invited)
	if len(p.Domains) > 1 {
		out.Policies[ofSeveralDomains] = except(anyOf(forged(p.Domains)...), nil)
	}
	return out
}

// audited returns the RBAC policies that match audited calls, or nil if there are none.
func audited(p intention.Policy, rules []intention.Rule) *rbacv3.RBAC {
	if out := matching(intention.Audit, p, rules); len(out.GetPolicies()) > 0 {
		return out
	}
	return nil
}

// maxRepeated limits how often the exceptions of one source are repeated, which keeps the size linear.
const maxRepeated = 512

// matching returns an RBAC policy for each rule with an action, which excludes the more specific rules for
// the same callers. Envoy tries the policies in the order of their names, as Policy.Decide does within a rank.
func matching(action pb.IntentionAction, p intention.Policy, rules []intention.Rule) *rbacv3.RBAC {
	out := &rbacv3.RBAC{Action: rbacv3.RBAC_DENY, Policies: map[string]*rbacv3.Policy{}}
	add := func(name string, policy *rbacv3.Policy) { // an intention has a second rule for the stand-ins of its source
		policy.Principals = append(out.Policies[name].GetPrincipals(), policy.GetPrincipals()...)
		out.Policies[name] = policy
	}
	groups := bySource(rules, action)
	if p.DefaultAction == action {
		groups = append(groups, []intention.Rule{{Action: action, Rank: intention.RankEveryone - 1, Callers: intention.Callers{Everyone: true}}})
	}
	for _, same := range groups {
		var exceptions, all []*rbacv3.Principal
		for _, o := range rules {
			if o.Rank > same[0].Rank && (o.Action == action || o.Action == intention.Allow) && o.Overlaps(same[0].Callers) {
				exceptions = append(exceptions, calls(o))
			}
		}
		for _, r := range same {
			if (len(same)-1)*len(exceptions) <= maxRepeated {
				add(nameOf(r), except(calls(r), exceptions))
			} else {
				all = append(all, calls(r))
			}
		}
		if len(all) > 0 {
			add(nameOf(same[0])+"+others", except(anyOf(all...), exceptions))
		}
	}
	return out
}

// bySource groups the rules with an action that have the same rank and callers.
func bySource(rules []intention.Rule, action pb.IntentionAction) (groups [][]intention.Rule) {
	index := map[string]int{}
	for _, r := range rules {
		if r.Action != action {
			continue
		}
		key := fmt.Sprint(r.Rank, r.Callers)
		if _, ok := index[key]; !ok {
			index[key], groups = len(groups), append(groups, nil)
		}
		groups[index[key]] = append(groups[index[key]], r)
	}
	return groups
}

func nameOf(r intention.Rule) string {
	if r.Intention == nil {
		return byDefault
	}
	return r.Intention.GetName()
}

func except(some *rbacv3.Principal, others []*rbacv3.Principal) *rbacv3.Policy {
	if len(others) > 0 {
		some = allOf(some, not(anyOf(others...)))
	}
	return &rbacv3.Policy{Permissions: []*rbacv3.Permission{{Rule: &rbacv3.Permission_Any{Any: true}}}, Principals: []*rbacv3.Principal{some}}
}

// forged returns principals of which one matches a certificate with names in several trust domains. TLS
// verifies only its first URI, whereas RBAC accepts any of its names.
func forged(domains []string) []*rbacv3.Principal {
	if len(domains) < 2 {
		return nil
	}
	left, right := domains[:len(domains)/2], domains[len(domains)/2:]
	both := allOf(callers(intention.Callers{Prefixes: left}), callers(intention.Callers{Prefixes: right}))
	return slices.Concat([]*rbacv3.Principal{both}, forged(left), forged(right))
}
