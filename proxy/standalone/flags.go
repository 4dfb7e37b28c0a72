package standalone

import (
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// checkFlags rejects a policy that depends on a flag which the proxy lacks.
func (p Proxy) checkFlags(r *pb.Resource) error {
	if r.GetAccess().GetLogin() != nil && !p.HasSecrets {
		return fault.Field("login", "requires a session key").WithHint("start the proxy with --secrets")
	}
	for _, name := range r.GetWaf().GetRuleSets() {
		if !slices.Contains(p.RuleSets, name) {
			return fault.Field("rule_sets", "the proxy has no rule set %q", name).WithHint("start it with --rules %s=FILE", name)
		}
	}
	return nil
}
