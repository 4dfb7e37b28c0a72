package visitor

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/adoption"
	"supercluster/federation/failover"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// foreign reports whether the limits apply. It accepts nil, as do the methods that begin with it.
func (v *Visit) foreign() bool { return v != nil && v.Visitor != nil }

func (v *Visit) regional(what string) error {
	return failover.Refuse(v.Visitor.Region, "%s cannot fail over to another region", what)
}

// CheckMethod rejects a method that never fails over.
func (v *Visit) CheckMethod(method string) error {
	if !v.foreign() {
		return nil
	}
	secrets := strings.HasPrefix(method, "/"+pb.SecretService_ServiceDesc.ServiceName+"/") // CheckRequest decides
	if v.grouped = failover.InGroup(method); !v.grouped && !secrets && !failover.Allows(method, v.revisions) {
		return v.regional("this call")
	}
	return nil
}

// CheckRequest rejects a request that is not about federated records, or that has a position in another
// region. It adapts the page token and the seen revision to this region.
func (v *Visit) CheckRequest(request any) error {
	if !v.foreign() {
		return nil
	}
	if r := failover.Secrets(request); r != nil {
		return v.checkSecrets(request, r)
	}
	if v.grouped {
		return v.checkKeys(request)
	}
	if r, ok := request.(interface{ GetAllNamespaces() bool }); ok && r.GetAllNamespaces() {
		return v.regional("a request for all namespaces")
	}
	if r, ok := request.(interface{ GetRevision() uint64 }); ok && r.GetRevision() != 0 {
		return v.regional("a read at a revision")
	}
	if r, ok := request.(interface{ GetPageToken() string }); ok && r.GetPageToken() != "" {
		token, issuedHere := strings.CutPrefix(r.GetPageToken(), v.pageMark())
		if !issuedHere {
			return v.regional("the next page of a list")
		}
		setString(request, "page_token", token)
	}
	v.adaptSeen(request)
	return v.checkScope(request)
}

func (v *Visit) adaptSeen(request any) {
	if r, ok := request.(interface{ GetOptions() *pb.WriteOptions }); ok && r.GetOptions().GetSeenRevision() != 0 {
		// The revision is one of the client's region. Unless the request ID is new, it can have any age.
		if r.GetOptions().SeenRevision = core.SeenLongAgo; v.revisions {
			r.GetOptions().SeenRevision = 0
		}
	}
}

func (v *Visit) checkScope(request any) error {
	var scope []registry.NamespaceKey
	switch r := request.(type) {
	case *pb.ListTenantsRequest: // precedes a write; the client discards the response
		return nil
	case *pb.SubscribeRequest:
		scope = append(scope, registry.NamespaceOf(r.GetTenant(), r.GetNamespace()))
		if err := v.checkSubscription(r, scope[0]); err != nil {
			return err
		}
	case *pb.WatchRequest:
		if r.GetKind() == pb.Kind_KIND_UNSPECIFIED || exchanged(r.GetKind()) {
			scope = append(scope, registry.NamespaceOf(r.GetTenant(), r.GetNamespace()))
		}
	default:
		scope = core.FederatedScope(request)
	}
	if len(scope) == 0 {
		return v.regional("this call")
	}
	for _, ns := range slices.Compact(scope) {
		if err := v.checkNamespace(ns); err != nil {
			return err
		}
	}
	return nil
}

func (v *Visit) checkNamespace(ns registry.NamespaceKey) error {
	g, from := v.guard, v.Visitor.Region
	view, with := g.View(), "all its peers"
	var peer [16]byte
	if from != "" {
		r, ok := view.RegionNamed(from)
		if !ok {
			return failover.Refuse(from, "the client's region %q is not a peer of region %q", from, g.Region)
		}
		peer, with = r.ID, "region "+from
	}
	// A caller must not learn which namespaces exist in a tenant that is closed to it.
	if tenant, namespace, ok := view.NamespaceIDs(ns.Tenant, ns.Namespace); ok && g.Peers != nil && v.reaches(ns) {
		if can, err := g.Peers.StandsIn(adoption.Space{Tenant: tenant, Namespace: namespace}, ns.Tenant, peer); can || err != nil {
			return err
		}
	}
	return failover.Refuse(from, "region %s does not share all of namespace %s/%s with %s, or the caller has no access to it there",
		g.Region, ns.Tenant, ns.Namespace, with)
}

// reaches reports whether the caller may use any federated record in a namespace.
func (v *Visit) reaches(ns registry.NamespaceKey) bool {
	return v.Visitor.Secrets || allowsAny(v.principal, ns, append(record.PlacedKinds(), record.KindInstance)...)
}

func allowsAny[K access.Thing](p *access.Principal, ns registry.NamespaceKey, kinds ...K) bool {
	for _, kind := range kinds {
		for _, verb := range []access.Verb{
			access.VerbGet, access.VerbList, access.VerbWatch, access.VerbDiscover, access.VerbCreate, access.VerbPut, access.VerbDelete,
			access.VerbHeartbeat, access.VerbReveal,
		} {
			r := core.On(verb, kind, ns.Tenant, ns.Namespace, "")
			r.Match = access.MatchAny
			if p.Allows(r) {
				return true
			}
		}
	}
	return false
}

// exchanged reports whether regions show each other's records of a kind.
func exchanged(kind pb.Kind) bool {
	k := registry.WatchedAs(kind)
	if k < record.FirstDataKind {
		return false
	}
	row := k.Row()
	return row.Scope == record.ScopePlaced || row.Class == record.ClassEndpoints || row.Class == record.ClassSummaries
}

// pageMark begins the page tokens of visitors, which makes them invalid in every other region.
func (v *Visit) pageMark() string { return v.guard.Region + "~" }

// MarkResponse binds the page token of a response to this region.
func (v *Visit) MarkResponse(response any) {
	if !v.foreign() || v.grouped {
		return
	}
	if r, ok := response.(interface{ GetNextPageToken() string }); ok && r.GetNextPageToken() != "" {
		setString(response, "next_page_token", v.pageMark()+r.GetNextPageToken())
	}
}

func setString(message any, field protoreflect.Name, value string) {
	m := message.(proto.Message).ProtoReflect()
	m.Set(m.Descriptor().Fields().ByName(field), protoreflect.ValueOfString(value))
}

// Explain turns rejected credentials into a refusal, because the client's own region may accept them.
func (v *Visit) Explain(err error) error {
	if !v.foreign() {
		return err
	}
	if e, ok := fault.As(err); ok && e.Kind == fault.Unauthenticated {
		return failover.Refuse(v.Visitor.Region, "the region to fail over to rejects the credentials (%s)", e.Message)
	}
	return err
}
