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

// StandIns returns the other identities that a deny of a service covers, because its Kubernetes pods call under them, in order.
func StandIns(v *registry.View, k registry.ServiceKey) []string {
	covered, _ := podIdentities(v, k)
	return covered
}

// podIdentities returns the other identities of the Kubernetes pods of a service, in order. Those that are another
// service's own are separate, because a deny of this service must not stop that one.
func podIdentities(v *registry.View, k registry.ServiceKey) (covered, separate []string) {
	s, ok := v.Service(k)
	if !ok || s.Mesh.Borrowed == 0 {
		return nil, nil
	}
	for _, i := range s.Instances {
		name, marks := i.Instance.GetIdentity(), i.Instance.GetMetadata()
		switch {
		case name == "" || slices.Contains(covered, name):
		case marks[StandInMetadata] == name || marks[registry.DeselectedMetadata] == name:
			covered = append(covered, name)
		case marks[registry.ControllerMetadata] == "" || slices.Contains(separate, name):
		case isService(v, k.In().Service(name)):
			separate = append(separate, name)
		default:
			covered = append(covered, name)
		}
	}
	slices.Sort(covered)
	slices.Sort(separate)
	return covered, slices.DeleteFunc(separate, func(name string) bool { return slices.Contains(covered, name) })
}

func isService(v *registry.View, k registry.ServiceKey) bool {
	_, ok := v.Service(k)
	return ok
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

// standInWarnings says how an intention applies to the other identities of the pods of its source.
func standInWarnings(v *registry.View, k registry.ServiceKey, m *pb.Intention) (all []string) {
	source := sourceOf(v, m)
	if source.Gateway || source.Tenant != k.Tenant {
		return nil
	}
	from := registry.ServiceOf(k.Tenant, source.Namespace, source.Name.Name)
	names, separate := podIdentities(v, from)
	if m.GetAction() == Allow {
		if names = slices.Concat(names, separate); len(names) == 0 {
			return nil
		}
		return []string{fmt.Sprintf("it does not allow the pods of service %q that run as %s: use that identity as the source",
			source.Name.Name, listed(names))}
	}
	if len(separate) > 0 {
		all = append(all, fmt.Sprintf("it does not apply to the pods of service %q that run as %s, which is another service: "+
			"give them their own ServiceAccount, or use that identity as the source", source.Name.Name, listed(separate)))
	}
	lenders := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !isService(v, from.In().Service(name)) })
	if len(lenders) > 0 {
		all = append(all, fmt.Sprintf("it also applies to all pods that run as %s, because pods of service %q have no other identity: "+
			"give them their own ServiceAccount", listed(lenders), source.Name.Name))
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
		return all
	}
	return append(all, fmt.Sprintf("pods of service %q run as %s, and an allow that names their identity precedes it: %s",
		source.Name.Name, listed(names), listed(allows)))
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
