package core

import (
	"cmp"
	"reflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// placedResource is placedOf for the calls that take every kind.
func placedResource(msg any) (placed, bool) {
	switch m := msg.(type) {
	case *pb.PutResourceRequest:
		ref, err := registry.ResourceRef(m.GetResource())
		if err != nil || !hasHome(ref.Kind) {
			return placed{}, false // the handler says what is wrong
		}
		tenant, namespace := placeIn(m.GetResource())
		staged := registry.WantsRollout(m.GetResource())
		return placed{
			tenant: tenant, namespace: namespace, kind: ref.Kind, verb: putVerb(m.GetCreateOnly()), name: ref.Name,
			content: contentOf(ref.Kind, m.GetResource()), write: &m.Options, staged: staged,
		}, true
	case *pb.DeleteResourceRequest:
		return ofKind(m.GetKind(), placed{tenant: &m.Tenant, namespace: &m.Namespace, verb: access.VerbDelete, name: m.Name, write: &m.Options})
	case *pb.RollbackResourceRequest:
		return ofKind(m.GetKind(), placed{tenant: &m.Tenant, namespace: &m.Namespace, verb: access.VerbPut, name: m.Name, write: &m.Options, rollback: true})
	case *pb.GetResourceRequest:
		return ofKind(m.GetKind(), placed{tenant: &m.Tenant, namespace: &m.Namespace, verb: access.VerbGet, name: m.Name, read: m.Read})
	case *pb.ListResourcesRequest:
		return ofKind(m.GetKind(), placed{tenant: &m.Tenant, namespace: &m.Namespace, verb: access.VerbList, name: m.Prefix, prefix: true, read: m.Read})
	case *pb.ListResourceHistoryRequest:
		return ofKind(m.GetKind(), placed{tenant: &m.Tenant, namespace: &m.Namespace, verb: access.VerbList, name: m.Name, exact: true, read: m.Read})
	case *pb.ControlRolloutRequest:
		return ofKind(m.GetKind(), placed{tenant: &m.Tenant, namespace: &m.Namespace, verb: access.VerbPut, name: m.Name, write: &m.Options})
	case *pb.ListRolloutsRequest: // homes do not depend on the kind, so one stands for all
		return ofKind(cmp.Or(m.GetKind(), record.KindResilience.Name()),
			placed{tenant: &m.Tenant, namespace: &m.Namespace, verb: access.VerbList, name: m.Name, prefix: m.Name == "", exact: m.Name != "", read: m.Read})
	default:
		return placed{}, false
	}
}

func ofKind(name string, p placed) (placed, bool) {
	kind, err := registry.ResourceKind(name)
	p.kind = kind
	return p, err == nil && hasHome(kind)
}

// hasHome reports whether the records of a kind have a home, which may be another region.
func hasHome(k record.Kind) bool {
	return k >= record.FirstDataKind && k.Row().Scope == record.ScopePlaced
}

// calledResource is called for the answers of those calls.
func calledResource(resp any, tenant string) bool {
	call := func(r *pb.Resource) {
		if r.GetValue() != nil {
			there, _ := placeIn(r)
			*there = tenant
		}
	}
	switch m := resp.(type) {
	case *pb.PutResourceResponse:
		call(m.GetResource())
	case *pb.RollbackResourceResponse:
		call(m.GetResource())
	case *pb.GetResourceResponse:
		call(m.GetResource())
	case *pb.ListResourcesResponse:
		for _, r := range m.GetResources() {
			call(r)
		}
	case *pb.ListResourceHistoryResponse:
		for _, v := range m.GetVersions() {
			call(v.GetResource())
		}
	case *pb.ListRolloutsResponse:
		for _, r := range m.GetRollouts() {
			call(r.GetCandidate())
		}
	default:
		return false
	}
	return true
}

// placeIn gives the fields of a resource's message that name its tenant and namespace. Every kind that has a home has them, see the test.
func placeIn(r *pb.Resource) (tenant, namespace *string) {
	message := reflect.ValueOf(r.GetValue()).Elem().Field(0).Elem()
	return message.FieldByName("Tenant").Addr().Interface().(*string), message.FieldByName("Namespace").Addr().Interface().(*string)
}
