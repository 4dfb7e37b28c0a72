package rbac

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/access"
)

// RoleWarnings reports rules that can never match a request.
func RoleWarnings(r *pb.Role) (all []string) {
	for i, rule := range r.GetRules() {
		kinds := rule.GetKinds()
		if slices.Contains(rule.GetVerbs(), string(access.VerbHeartbeat)) && !slices.Contains(kinds, access.KindInstance.Name()) &&
			!slices.Contains(kinds, access.KindLease.Name()) && !slices.Contains(kinds, access.Wildcard) {
			all = append(all, fmt.Sprintf("rules[%d]: the verb heartbeat applies only to the kind instance and the kind lease", i))
		}
		if slices.Contains(kinds, access.KindLease.Name()) && len(rule.GetNames()) > 0 && !slices.Contains(rule.GetNames(), access.Wildcard) {
			all = append(all, fmt.Sprintf("rules[%d]: leases have no names, so the kind lease requires a rule without names", i))
		}
		if slices.Contains(rule.GetVerbs(), string(access.VerbReveal)) && !slices.Contains(kinds, access.KindSecret.Name()) && !slices.Contains(kinds, access.Wildcard) {
			all = append(all, fmt.Sprintf("rules[%d]: the verb reveal applies only to the kind secret", i))
		}
		if slices.Contains(rule.GetVerbs(), string(access.VerbAssume)) && !slices.Contains(kinds, access.KindWorkload.Name()) && !slices.Contains(kinds, access.Wildcard) {
			all = append(all, fmt.Sprintf("rules[%d]: the verb assume applies only to the kind workload", i))
		}
	}
	return all
}

// SubjectWarnings reports subjects of a binding that probably match no caller.
func (p *Policy) SubjectWarnings(b *pb.Binding) (all []string) {
	for i, s := range b.GetSubjects() {
		issuer := cmp.Or(s.GetOidc().GetIssuer(), s.GetKubernetes().GetCluster())
		if _, exists := p.Setting(IssuerPrefix + issuer); issuer != "" && !exists {
			all = append(all, fmt.Sprintf("subjects[%d]: this region has no issuer %q", i, issuer))
		}
		name := cmp.Or(s.GetOidc().GetGroup(), s.GetOidc().GetUser(), s.GetRegion().GetGroup(), s.GetRegion().GetCaller())
		if strings.TrimSpace(name) != name {
			all = append(all, fmt.Sprintf("subjects[%d]: %q starts or ends with a space, and names must match exactly", i, name))
		}
	}
	return all
}
