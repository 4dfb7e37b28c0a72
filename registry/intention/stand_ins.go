package intention

import (
	"cmp"
	"fmt"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/workload"
)

// StandInMetadata marks an instance whose pod has no identity of its own: it runs as the Kubernetes Service that happened
// to select it first, or as the account default. [registry.DeselectedMetadata] implies it.
const StandInMetadata = "supercluster.io/stand-in"

// rankStandIn precedes the allows of a whole namespace, because a deny wins a tie, but no intention that names the identity.
const rankStandIn = rankWorkload - 1

// StandIns returns the other identities under which the Kubernetes pods of a service make their calls, in order.
func StandIns(v *registry.View, k registry.ServiceKey) (all []string) {
	s, ok := v.Service(k)
	if !ok || s.Mesh.Borrowed == 0 {
		return nil
	}
	for _, i := range s.Instances {
		name, marks := i.Instance.GetIdentity(), i.Instance.GetMetadata()
		isPod := marks[registry.ControllerMetadata] != "" || marks[StandInMetadata] == name || marks[registry.DeselectedMetadata] == name
		if name != "" && isPod && !slices.Contains(all, name) {
			all = append(all, name)
		}
	}
	slices.Sort(all)
	return all
}

// DeniedService returns the service of the same tenant whose stand-ins an intention of a namespace covers.
func DeniedService(in registry.NamespaceKey, i *registry.IntentionView) (registry.ServiceKey, workload.Source, bool) {
	if i.Message.GetAction() == Allow {
		return registry.ServiceKey{}, workload.Source{}, false
	}
	s, err := workload.ParseSource("source", i.Message.GetSource())
	named := err == nil && !s.Gateway && s.Name.Name != workload.Any && cmp.Or(s.Tenant, in.Tenant) == in.Tenant
	return registry.ServiceOf(in.Tenant, cmp.Or(s.Namespace, in.Namespace), s.Name.Name), s, named
}

// standInWarnings names the stand-ins of its source to which an intention does not apply.
func standInWarnings(v *registry.View, k registry.ServiceKey, m *pb.Intention) []string {
	source := sourceOf(v, m)
	if source.Gateway || source.Tenant != k.Tenant {
		return nil
	}
	names := StandIns(v, registry.ServiceOf(k.Tenant, source.Namespace, source.Name.Name))
	if len(names) == 0 {
		return nil
	}
	if m.GetAction() == Allow {
		return []string{fmt.Sprintf("it does not allow the pods of service %q that run as %s: use that identity as the source",
			source.Name.Name, listed(names))}
	}
	var allows []string
	for i := range v.IntentionsTo(k) {
		o := sourceOf(v, i.Message)
		if i.Message.GetAction() == Allow && !o.Gateway && o.Tenant == k.Tenant && o.Namespace == source.Namespace &&
			slices.Contains(names, o.Name.Name) {
			allows = append(allows, i.Message.GetName())
		}
	}
	if len(allows) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("pods of service %q run as %s, and an allow that names their identity precedes it: %s",
		source.Name.Name, listed(names), listed(allows))}
}

// standInRule extends the rule of a deny or an audit to the stand-ins of its source, if there are any.
func (r resolver) standInRule(i *registry.IntentionView, rule Rule) (Rule, bool) {
	k, source, ok := DeniedService(r.service.In(), i)
	if !ok {
		return rule, false
	}
	rule.Rank, rule.Callers = rankStandIn, Callers{}
	for _, name := range StandIns(r.view, k) {
		source.Name.Name = name
		rule.IDs = append(rule.IDs, r.callers(source, i.Origin, false).IDs...)
	}
	return rule, !rule.Nobody()
}
