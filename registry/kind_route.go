package registry

import (
	"iter"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/policy"
	"supercluster/registry/valid"
	"supercluster/upgrade/normalize"
)

// RouteKey names a route.
type RouteKey struct{ Tenant, Namespace, Name string }

// Route gives the key of a route of the namespace.
func (k NamespaceKey) Route(name string) RouteKey {
	return RouteKey{Tenant: k.Tenant, Namespace: k.Namespace, Name: name}
}

// RouteView is a route as the view shows it.
type RouteView struct {
	Key   RouteKey
	Route *pb.Route // with tenant, namespace and name; never changed
	// Origin is where it came from, nil when it was written here.
	Origin *record.Origin
	Meta
}

func (r *RouteView) in(key NamespaceKey) policyView {
	c := *r
	c.Key, c.Route = key.Route(r.Key.Name), proto.CloneOf(r.Route)
	c.Route.Tenant, c.Route.Namespace = key.Tenant, key.Namespace
	return &c
}

func (r *RouteView) message() placedMessage { return r.Route }

// Routes lists the routes of a namespace by name.
func (v *View) Routes(tenant, namespace string) iter.Seq[*RouteView] {
	return policies[*RouteView](v, record.KindRoute, tenant, namespace)
}

// Route finds a route.
func (v *View) Route(tenant, namespace, name string) (*RouteView, bool) {
	return findPolicy[*RouteView](v, record.KindRoute, tenant, namespace, name)
}

func decodeRoute(r *record.Record, in NamespaceKey) (policyView, bool) {
	p := storedRoute(r)
	if p == nil || !storable(r.Key.Name) {
		return nil, false
	}
	p.Tenant, p.Namespace, p.Name, p.Meta, p.Source = in.Tenant, in.Namespace, r.Key.Name, nil, nil
	return &RouteView{Key: in.Route(r.Key.Name), Route: p, Origin: originOf(r), Meta: metaOf(r)}, true
}

func setRoute(s *step, r *record.Record) bool { return takePolicy(s, r, decodeRoute) }

func validRoute(m *pb.Route) error {
	_, err := NormalRoute(m)
	return inPlace("route", m, err)
}

// PutRouteOp writes a route. expect 0 does not check the revision.
func PutRouteOp(v *View, in *pb.Route, expect uint64, w Write) (record.Op, *pb.Route, error) {
	if err := w.check(); err != nil {
		return record.Op{}, nil, err
	}
	if in == nil {
		return record.Op{}, nil, fault.Field("route", "is missing")
	}
	k, ids, err := v.resolve("route", in.GetTenant(), in.GetNamespace())
	if err != nil {
		return record.Op{}, nil, err
	}
	out, err := NormalRoute(in)
	if err != nil {
		return record.Op{}, nil, err
	}
	out.Tenant, out.Namespace = k.Tenant, k.Namespace
	op, err := putPlaced(ids, record.KindRoute, out.GetName(), out, expect, w)
	return op, out, err
}

// NormalRoute checks a route and gives it as it is stored, but for its tenant and namespace.
func NormalRoute(in *pb.Route) (*pb.Route, error) {
	out := proto.CloneOf(in)
	out.Meta, out.Source = nil, nil
	return out, normalRoute(out)
}

func normalRoute(out *pb.Route) error {
	if err := valid.Label("route.name", out.GetName()); err != nil {
		return err
	}
	normalize.Message(out)
	return policy.NormalizeRoute(out)
}

// storedRoute reads the value of a record; nil: it cannot be decoded.
func storedRoute(r *record.Record) *pb.Route {
	m := new(pb.Route)
	if proto.Unmarshal(r.Value, m) != nil {
		return nil
	}
	normalize.Message(m)
	return m
}

// showRoute gives a route as the resource API does.
func showRoute(_ *View, _ NamespaceKey, r *record.Record) proto.Message {
	if r.Deleted {
		return new(pb.Route)
	}
	if m := storedRoute(r); m != nil {
		return m
	}
	return nil
}
