package resource

import (
	"cmp"
	"context"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// reasonToKeep explains why a resource that the set wrote must stay, or returns the empty string.
func (p *pruner) reasonToKeep(x *candidate) string {
	if permissionDependsOnContent(x) && writtenBy(x.stored) != p.r.set.path() {
		return "it was changed outside the set; review it, and use `supercluster delete`"
	}
	switch m := x.Message.(type) {
	case *pb.Tenant:
		return "its tokens, roles and keys would be lost; use `supercluster tenant delete`"
	case *pb.Placement:
		return "it decides the home of other records; use `supercluster delete placement`"
	case *pb.Secret:
		if m.GetStatus().GetVersion() != 0 {
			return "it has values; use `supercluster secret delete` or `secret destroy`"
		}
	case *pb.TLSCertificate:
		return p.reasonToKeepCertificate(x.Ref)
	case *pb.Namespace:
		if x.Name == registry.DefaultNamespace {
			return "it can only be deleted with its tenant"
		}
		return "the histories in it would be lost; use `supercluster namespace delete`"
	case registry.TrafficPolicy, *pb.Intention:
		if p.rolling {
			return "a policy that may replace it is still rolling out; apply again afterwards"
		}
	}
	return ""
}

// permissionDependsOnContent reports whether a change may have put a resource beyond the permissions of
// the caller who added it to the set.
func permissionDependsOnContent(x *candidate) bool {
	switch m := x.Message.(type) {
	case *pb.Role, *pb.Binding, *pb.Discovery:
		return true
	case registry.TrafficPolicy:
		return m.GetTarget().GetKind() == pb.TargetKind_TARGET_KIND_TENANT
	default:
		return false
	}
}

func routeOrGateway(in registry.NamespaceKey, t *pb.Target) registry.Ref {
	switch t.GetKind() {
	case pb.TargetKind_TARGET_KIND_ROUTE:
		return registry.Ref{NamespaceKey: in, Kind: record.KindRoute, Name: t.GetName()}
	case pb.TargetKind_TARGET_KIND_GATEWAY, pb.TargetKind_TARGET_KIND_LISTENER:
		return registry.Ref{NamespaceKey: in, Kind: record.KindGateway, Name: cmp.Or(t.GetGateway(), t.GetName())}
	default:
		return registry.Ref{}
	}
}

// followTarget keeps or releases a policy together with a former member that it may protect.
func (p *pruner) followTarget(ctx context.Context, x *candidate) error {
	policy, isPolicy := x.Message.(registry.TrafficPolicy)
	if x.result != "" || !isPolicy && x.Kind != record.KindIntention {
		return nil
	}
	for _, other := range p.exposed {
		if x.result != resultReleased && registry.Protects(x.Item, other.Item) {
			x.decide(other.result, "it may protect "+p.title(other.Ref)+", which was not deleted")
		}
	}
	if x.result != "" || !isPolicy {
		return nil
	}
	// A target that has moved to another set is no longer listed as a member.
	target := routeOrGateway(x.NamespaceKey, policy.GetTarget())
	if target.Kind == 0 || p.isObsolete(target) || p.documents[target] {
		return nil
	}
	versions, err := p.history(ctx, target)
	if fault.Is(err, fault.Denied) {
		x.decide(resultKept, "you may not read "+p.title(target)+", which it may protect")
		return nil
	}
	switch {
	case len(versions) == 0 || versions[0].GetDeleted():
	case slices.ContainsFunc(versions, func(v *pb.ResourceVersion) bool { return writtenBy(v.GetResource()) == p.r.set.path() }):
		x.decide(resultReleased, "it protects "+p.title(target)+", which has left the set")
	case isRecovered(versions[len(versions)-1].GetResource()): // peers return only the last version
		x.decide(resultKept, "it protects "+p.title(target)+", which may have left the set in a restore; use `supercluster delete`")
	}
	return err
}

// isRecovered reports whether a version is one that peers returned to a restored region.
func isRecovered(r *pb.Resource) bool {
	text, _ := registry.CutSetMark(r.GetMessage())
	w := record.Writer{Actor: r.GetAuthor(), Message: text}
	return w.Recovers()
}
