package core

import (
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// placed is what a request says of the records with one home that it is about.
type placed struct {
	tenant, namespace *string
	kind              record.Kind
	verb              access.Verb
	name              string // or the prefix of names
	prefix            bool
	exact             bool            // a list of the versions or the status of one record
	rollback          bool            // the write also reads the record
	content           proto.Message   // of a put, if it can imply further permissions
	txn               *pb.TxnRequest  // names more than one
	items             []registry.Item // of a request with several documents; the fields above name the first
	// regional: the records are of the region that the request names, not of a home.
	regional bool
	region   string

	write **pb.WriteOptions // nil for reads
	read  *pb.ReadOptions
	// staged: the write starts a rollout. That is a record of this region, so the store would not refuse it.
	staged bool
}

// placedOf finds out whether a request is about records with one home, or of one region.
func placedOf(msg any) (placed, bool) {
	switch m := msg.(type) {
	case *pb.PutConfigRequest:
		if m.Config == nil {
			return placed{}, false
		}
		return placed{
			tenant: &m.Config.Tenant, namespace: &m.Config.Namespace, kind: access.KindConfig, verb: putVerb(m.GetCreateOnly()),
			name: m.Config.GetName(), write: &m.Options,
		}, true
	case *pb.DeleteConfigRequest:
		return placed{tenant: &m.Tenant, namespace: &m.Namespace, kind: access.KindConfig, verb: access.VerbDelete, name: m.Name, write: &m.Options}, true
	case *pb.RollbackConfigRequest:
		return placed{tenant: &m.Tenant, namespace: &m.Namespace, kind: access.KindConfig, verb: access.VerbPut, name: m.Name, write: &m.Options, rollback: true}, true
	case *pb.TxnRequest:
		return placed{tenant: &m.Tenant, namespace: &m.Namespace, kind: access.KindConfig, txn: m, write: &m.Options}, true
	case *pb.ApplyResourcesRequest:
		return placedDocuments(m.Documents, &m.Options)
	case *pb.PutRouteRequest:
		if m.Route == nil {
			return placed{}, false
		}
		return placed{
			tenant: &m.Route.Tenant, namespace: &m.Route.Namespace, kind: access.KindRoute, verb: access.VerbPut,
			name: m.Route.GetName(), content: m.Route, write: &m.Options,
		}, true
	case *pb.DeleteRouteRequest:
		return placed{tenant: &m.Tenant, namespace: &m.Namespace, kind: access.KindRoute, verb: access.VerbDelete, name: m.Name, write: &m.Options}, true
	case *pb.PutServiceRequest:
		if m.Service == nil {
			return placed{}, false
		}
		return placed{
			tenant: &m.Service.Tenant, namespace: &m.Service.Namespace, kind: access.KindService, verb: access.VerbPut,
			name: m.Service.GetName(), write: &m.Options,
		}, true
	case *pb.DeleteServiceRequest:
		return placed{tenant: &m.Tenant, namespace: &m.Namespace, kind: access.KindService, verb: access.VerbDelete, name: m.Name, write: &m.Options}, true
	default:
		if p, ok := placedResource(msg); ok {
			return p, true
		}
		return placedRead(msg)
	}
}

func placedRead(msg any) (placed, bool) {
	switch m := msg.(type) {
	case *pb.GetConfigRequest:
		return placed{tenant: &m.Tenant, namespace: &m.Namespace, kind: access.KindConfig, verb: access.VerbGet, name: m.Name, read: m.Read}, true
	case *pb.ListConfigsRequest:
		return placed{
			tenant: &m.Tenant, namespace: &m.Namespace, kind: access.KindConfig, verb: access.VerbList, name: m.Prefix, prefix: true, read: m.Read,
		}, true
	case *pb.ListConfigHistoryRequest:
		return placed{tenant: &m.Tenant, namespace: &m.Namespace, kind: access.KindConfig, verb: access.VerbList, name: m.Name, exact: true, read: m.Read}, true
	case *pb.EvaluateFlagRequest:
		return placed{tenant: &m.Tenant, namespace: &m.Namespace, kind: record.KindFlag, verb: access.VerbGet, name: m.Name, read: m.Read}, true
	case *pb.EvaluateFlagsRequest: // the home cannot filter by the caller's permissions in this region
		return placed{tenant: &m.Tenant, namespace: &m.Namespace, kind: record.KindFlag, verb: access.VerbList, name: m.Prefix, prefix: true, read: m.Read}, true
	case *pb.GetRouteRequest:
		return placed{tenant: &m.Tenant, namespace: &m.Namespace, kind: access.KindRoute, verb: access.VerbGet, name: m.Name, read: m.Read}, true
	case *pb.ListRoutesRequest:
		return placed{tenant: &m.Tenant, namespace: &m.Namespace, kind: access.KindRoute, verb: access.VerbList, prefix: true, read: m.Read}, true
	case *pb.GetServiceRequest:
		return placed{tenant: &m.Tenant, namespace: &m.Namespace, kind: access.KindService, verb: access.VerbGet, name: m.Name, read: m.Read}, true
	case *pb.ListServicesRequest:
		return placed{tenant: &m.Tenant, namespace: &m.Namespace, kind: access.KindService, verb: access.VerbList, prefix: true, read: m.Read}, true
	case *pb.ListInstancesRequest:
		return placed{
			tenant: &m.Tenant, namespace: &m.Namespace, kind: access.KindInstance, verb: access.VerbList, name: m.Service, regional: true,
			region: m.Region, read: m.Read,
		}, true
	case *pb.ExplainRequest:
		return placed{
			tenant: &m.Tenant, namespace: &m.Namespace, kind: access.KindService, verb: access.VerbGet, name: m.Service, regional: true,
			region: m.Region, read: m.Read,
		}, true
	case *pb.ExplainRouteRequest:
		return placed{tenant: &m.Tenant, namespace: &m.Namespace, kind: access.KindRoute, verb: access.VerbList, prefix: true, read: m.Read}, true
	case *pb.LookupRequest:
		return placed{
			tenant: &m.Tenant, namespace: &m.Namespace, kind: access.KindService, verb: access.VerbDiscover, name: m.Service, regional: true,
			region: m.Region, read: m.Read,
		}, true
	default:
		return placed{}, false
	}
}

// authorize decides a request as its handler does, for a call that another region may answer.
func (p *placed) authorize(c *Caller, v *registry.View) error {
	if p.txn != nil {
		return c.DecideTxn(v, p.txn)
	}
	for i, x := range p.items {
		if err := MayWrite(c, v, x); err != nil {
			return registry.InDocument(i, err)
		}
	}
	ref := registry.RefTo(p.kind, *p.tenant, *p.namespace, p.name)
	switch {
	case p.items != nil:
		return nil
	case p.kind == access.KindInstance:
		return c.Decide(InstancesOf(ref.Tenant, ref.Namespace, p.name))
	case p.exact:
		return c.Decide(ListOne(ref))
	}
	if err := mayWrite(c, p.verb, ref, p.content); err != nil || p.write == nil {
		return err
	}
	if p.rollback {
		if err := c.Decide(About(access.VerbGet, ref)); err != nil {
			return err
		}
	}
	return mayReplace(c, v, p.verb, ref)
}

// TxnRequests lists what a transaction may touch, in either of its branches: a comparison reads.
func TxnRequests(req *pb.TxnRequest) []access.Request {
	var all []access.Request
	add := func(verb access.Verb, name string) {
		all = append(all, On(verb, access.KindConfig, req.GetTenant(), req.GetNamespace(), name))
	}
	for _, cmp := range req.GetCompare() {
		if !isFence(cmp) {
			add(access.VerbGet, cmp.GetName())
			continue
		}
		contenders := On(access.VerbList, record.KindKV, req.GetTenant(), req.GetNamespace(), cmp.GetName()+"/")
		contenders.Match = access.MatchPrefix
		all = append(all, contenders)
	}
	for _, list := range [][]*pb.TxnOp{req.GetThen(), req.GetElse()} {
		for _, op := range list {
			switch op := op.GetOp().(type) {
			case *pb.TxnOp_Put_:
				add(access.VerbPut, op.Put.GetName())
			case *pb.TxnOp_Get_:
				add(access.VerbGet, op.Get.GetName())
			case *pb.TxnOp_Delete_:
				add(access.VerbDelete, op.Delete.GetName())
			}
		}
	}
	if len(all) == 0 { // even an empty transaction reveals whether its namespace exists
		add(access.VerbPut, "")
		all[0].Match = access.MatchAny
	}
	return all
}

// isFence reports whether a comparison names a lock instead of a config entry.
func isFence(c *pb.Compare) bool { return c.GetTarget() == pb.Compare_TARGET_LOCK }

// fenced reports whether the request checks a lock. Locks belong to a region, so it cannot be forwarded.
func (p *placed) fenced() bool { return slices.ContainsFunc(p.txn.GetCompare(), isFence) }

// names lists the names of the records.
func (p *placed) names() []string {
	if p.txn == nil {
		return []string{p.name}
	}
	var all []string
	for _, c := range p.txn.GetCompare() {
		if !isFence(c) {
			all = append(all, c.GetName())
		}
	}
	for _, list := range [][]*pb.TxnOp{p.txn.GetThen(), p.txn.GetElse()} {
		for _, op := range list {
			switch op := op.GetOp().(type) {
			case *pb.TxnOp_Put_:
				all = append(all, op.Put.GetName())
			case *pb.TxnOp_Get_:
				all = append(all, op.Get.GetName())
			case *pb.TxnOp_Delete_:
				all = append(all, op.Delete.GetName())
			}
		}
	}
	return all
}

// called gives an answer of another region the name that the tenant has here.
func called(resp any, tenant string) {
	config := func(c *pb.Config) {
		if c != nil {
			c.Tenant = tenant
		}
	}
	switch m := resp.(type) {
	case *pb.PutConfigResponse:
		config(m.Config)
	case *pb.RollbackConfigResponse:
		config(m.Config)
	case *pb.GetConfigResponse:
		config(m.Config)
	case *pb.ListConfigsResponse:
		for _, c := range m.Configs {
			config(c)
		}
	case *pb.ListConfigHistoryResponse:
		for _, v := range m.Versions {
			config(v.GetConfig())
		}
	case *pb.TxnResponse:
		for _, r := range m.Results {
			config(r.GetConfig())
		}
	default:
		if !calledResource(resp, tenant) {
			calledCatalogue(resp, tenant)
		}
	}
}

func calledCatalogue(resp any, tenant string) {
	route := func(r *pb.Route) {
		if r != nil {
			r.Tenant = tenant
		}
	}
	service := func(s *pb.Service) {
		if s != nil {
			s.Tenant = tenant
		}
	}
	instances := func(all []*pb.Instance) {
		for _, i := range all {
			i.Tenant = tenant
		}
	}
	switch m := resp.(type) {
	case *pb.PutRouteResponse:
		route(m.Route)
	case *pb.GetRouteResponse:
		route(m.Route)
	case *pb.ListRoutesResponse:
		for _, r := range m.Routes {
			route(r)
		}
	case *pb.PutServiceResponse:
		service(m.Service)
	case *pb.GetServiceResponse:
		service(m.Service)
		instances(m.Instances)
	case *pb.ListServicesResponse:
		for _, s := range m.Services {
			s.Tenant = tenant
		}
	case *pb.ListInstancesResponse:
		instances(m.Instances)
	}
}
