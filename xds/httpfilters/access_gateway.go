package httpfilters

import (
	"fmt"
	"maps"
	"slices"

	rbacconfigv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy/pattern"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
)

// GatewayAccess is InboundAccess for the requests of a gateway.
//
// The gateway has not applied p. Its rules must hold for the gateway's client, and for the peer too, because on a forwarded
// connection the client writes the headers. applied is the policy that the gateway has applied, or nil. It saw the path
// before any rewrite, so its rules with paths are repeated. forgeable is [ir.InboundAccess.Forgeable].
func GatewayAccess(p ir.Policies, applied *pb.Access, forgeable, appendPeer bool) (Configs, error) {
	unapplied, err := accessFilters(p)
	if err != nil {
		return nil, err
	}
	var filters []proto.Message
	paths := slices.DeleteFunc(slices.Clone(applied.GetDeny()), func(r *pb.AccessRule) bool { return len(r.GetPaths()) == 0 })
	if len(paths) > 0 {
		rules := denying(&pb.Access{Name: applied.GetName(), Deny: paths, LiteralPaths: applied.GetLiteralPaths()})
		useGatewayClient(rules, forgeable)
		filters = append(filters, rules)
	}
	if slices.ContainsFunc(applied.GetAllow(), func(r *pb.AccessRule) bool { return len(r.GetPaths()) > 0 }) {
		rules := allowing(withoutCredentials(applied, forgeable), identity{})
		useGatewayClient(rules, forgeable)
		filters = append(filters, rules)
	}
	for _, f := range unapplied {
		filters = append(filters, f)
		if rules, ok := f.(*rbacv3.RBAC); ok {
			if rules = proto.CloneOf(rules); useGatewayClient(rules, forgeable) {
				filters = append(filters, rules)
			}
		}
	}
	return inboundChain(filters, appendPeer)
}

// withoutCredentials returns the allow rules of a policy without the conditions that only the gateway could check.
func withoutCredentials(p *pb.Access, forgeable bool) *pb.Access {
	out := &pb.Access{Name: p.GetName(), LiteralPaths: p.GetLiteralPaths()}
	for _, r := range p.GetAllow() {
		rule := &pb.AccessRule{Methods: r.GetMethods(), Paths: r.GetPaths()}
		if !forgeable {
			rule.Clients = r.GetClients()
		}
		out.Allow = append(out.Allow, rule)
	}
	return out
}

// useGatewayClient makes rules take the client from ir.GatewayClient, and reports whether they have any addresses.
// If the header is missing or forgeable, a request matches the addresses of every deny rule, and those of no allow rule.
func useGatewayClient(f *rbacv3.RBAC, forgeable bool) (changed bool) {
	policies := f.GetRules().GetPolicies()
	for _, name := range slices.Sorted(maps.Keys(policies)) {
		eachNetwork(policies[name].GetPrincipals(), func(p *rbacconfigv3.Principal) {
			changed = true
			if forgeable {
				everyone := &rbacconfigv3.Principal{Identifier: &rbacconfigv3.Principal_Any{Any: true}}
				p.Identifier = everyone.GetIdentifier()
				if f.GetRules().GetAction() != rbacconfigv3.RBAC_DENY {
					p.Identifier = &rbacconfigv3.Principal_NotId{NotId: everyone}
				}
				return
			}
			network := fmt.Sprintf("%s/%d", p.GetRemoteIp().GetAddressPrefix(), p.GetRemoteIp().GetPrefixLen().GetValue())
			cases := []*rbacconfigv3.Principal{sending(envoyconf.Header(ir.GatewayClient, envoyconf.Pattern(pattern.Networks([]string{network}))))}
			if f.GetRules().GetAction() == rbacconfigv3.RBAC_DENY {
				absent := &routev3.HeaderMatcher{Name: ir.GatewayClient, HeaderMatchSpecifier: &routev3.HeaderMatcher_PresentMatch{}}
				cases = append(cases, sending(absent))
			}
			p.Identifier = &rbacconfigv3.Principal_OrIds{OrIds: &rbacconfigv3.Principal_Set{Ids: cases}}
		})
	}
	return changed
}

func sending(header *routev3.HeaderMatcher) *rbacconfigv3.Principal {
	return &rbacconfigv3.Principal{Identifier: &rbacconfigv3.Principal_Header{Header: header}}
}
