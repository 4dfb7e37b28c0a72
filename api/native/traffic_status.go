package native

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/workload"
	"supercluster/xds/ir"
)

// ListTrafficStatus shows whether the clients of all nodes have what records say that configure them.
func (p proxyService) ListTrafficStatus(ctx context.Context, req *pb.ListTrafficStatusRequest) (*pb.ListTrafficStatusResponse, error) {
	kinds, err := statusKinds(req.GetKind())
	if err != nil {
		return nil, err
	}
	if err := core.CallFrom(ctx).Decide(core.On(access.VerbList, access.KindProxy, req.GetTenant(), req.GetNamespace(), "")); err != nil {
		return nil, err
	}
	if req.GetKind() == "" { // roles that were written before these kinds existed keep working
		in := registry.NamespaceOf(req.GetTenant(), req.GetNamespace())
		kinds = slices.DeleteFunc(kinds, func(k record.Kind) bool {
			return (isInbound(k) || k == record.KindFailover) && !visibleTo(ctx, access.VerbList, k).all(in.Tenant, in.Namespace)
		})
	}
	if err := mayListStatus(ctx, kinds, req.GetTenant(), req.GetNamespace(), req.GetName()); err != nil {
		return nil, err
	}
	page, err := pageOf(req.GetPageSize(), req.GetPageToken(), "status", req.GetTenant(), req.GetNamespace(), req.GetKind(), req.GetName())
	if err != nil {
		return nil, err
	}
	p.catchUp(ctx)
	v := p.api.cfg.Views.View()
	ns, err := v.Resolve("", req.GetTenant(), req.GetNamespace())
	if err != nil {
		return nil, err
	}
	all := withCandidates(v, ns, kinds, v.ProxyRecords(ns, kinds))
	if req.GetName() != "" {
		all = slices.DeleteFunc(all, func(r registry.ProxyRecord) bool { return r.Name != req.GetName() })
	}
	if len(all) == 0 && req.GetName() != "" {
		return nil, registry.RefTo(kinds[0], ns.Tenant, ns.Namespace, req.GetName()).Missing(0)
	}
	resp := &pb.ListTrafficStatusResponse{}
	resp.Statuses, resp.NextPageToken = collect(page, 0, slices.Values(all), statusOrder, func(r registry.ProxyRecord) *pb.TrafficStatus {
		return p.statusOf(ctx, v, r, req.GetName() != "")
	})
	resp.SilentNodes = p.countApplied(ctx, v, resp.GetStatuses())
	p.hideForeignRejections(ctx, v, ns.Tenant, resp.GetStatuses())
	return resp, nil
}

// mayListStatus authorizes a list of the status of all records of some kinds, or of those with a name.
func mayListStatus(ctx context.Context, kinds []record.Kind, tenant, namespace, name string) error {
	for _, kind := range kinds {
		r := core.On(access.VerbList, kind, tenant, namespace, name)
		if name != "" {
			r.Match = access.MatchName
		}
		if err := core.CallFrom(ctx).Decide(r); err != nil {
			return err
		}
	}
	return nil
}

// hideForeignRejections removes the details of rejections by the gateways of other tenants. Their
// errors can quote the configuration of any tenant that they serve.
func (p proxyService) hideForeignRejections(ctx context.Context, v *registry.View, tenant string, all []*pb.TrafficStatus) {
	visible := visibleTo(ctx, access.VerbList, access.KindProxy)
	if visible.all("", "") || !v.ServedByOthers(tenant) {
		return
	}
	proxies := sync.OnceValue(func() []*pb.Proxy { return p.allProxies(ctx) })
	for _, x := range all {
		for i, r := range x.GetRejections() {
			same := func(o *pb.Proxy) bool { return o.GetId() == r.GetProxy() && o.GetNode() == r.GetNode() }
			foreign := func(o *pb.Proxy) bool { return same(o) && !visible.some(o.GetTenant()) }
			if !slices.ContainsFunc(proxies(), same) || slices.ContainsFunc(proxies(), foreign) {
				x.Rejections[i] = &pb.TrafficRejection{
					Proxy: "(hidden)", Node: r.GetNode(), Type: r.GetType(), Time: r.GetTime(), HeldBack: r.GetHeldBack(),
					Reason: "the proxy may belong to a shared gateway; a region-wide reader can see the error",
				}
			}
		}
	}
}

// catchUp waits a moment for the writes that other nodes acknowledged. Without a quorum there are none.
func (p proxyService) catchUp(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, p.api.peerTimeout())
	defer cancel()
	if err := p.api.core.Reads.CatchUp(ctx); err != nil {
		p.api.cfg.Log.Debug("reporting traffic status from a stale view", "error", err)
	}
}

// statusKinds lists the kinds of records that configure proxies, or the one of them that is named.
func statusKinds(name string) ([]record.Kind, error) {
	all := registry.ProxyKinds()
	if name == "" {
		return all, nil
	}
	kind, err := registry.ResourceKind(name)
	if err != nil || !slices.Contains(all, kind) {
		var names []string
		for _, k := range all {
			names = append(names, k.Name())
		}
		slices.Sort(names)
		return nil, fault.Field("kind", "%q is not a kind that configures proxies", name).WithHint("use %s", strings.Join(names, ", "))
	}
	return []record.Kind{kind}, nil
}

func statusOrder(r registry.ProxyRecord) string { return r.Kind.Name() + "\x00" + r.Name }

// statusOf says what the view alone tells. To compare a route or an intention with all others takes too long for a list.
func (p proxyService) statusOf(ctx context.Context, v *registry.View, r registry.ProxyRecord, alone bool) *pb.TrafficStatus {
	out := &pb.TrafficStatus{Kind: r.Kind.Name(), Tenant: r.Tenant, Namespace: r.Namespace, Name: r.Name}
	if r.Policy != nil {
		out.State, out.Conflicts = ir.PolicyState(v, time.Now(), r.Policy)
	}
	inbound := registry.KindOf(r.Kind).Inbound
	if inbound != nil && inbound.Destination != nil {
		if _, there := v.Service(r.Service(inbound.Destination(r.Message))); !there {
			out.State = pb.TrafficState_TRAFFIC_STATE_TARGET_MISSING
		}
	}
	if last, ok := v.Rollout(r.Ref); ok && !last.Promoted() {
		out.State, out.Rollout = pb.TrafficState_TRAFFIC_STATE_ROLLED_BACK, last.Summary()
		if last.Running() {
			out.State = pb.TrafficState_TRAFFIC_STATE_ROLLING_OUT
		}
	}
	if alone || r.Kind != record.KindRoute && (inbound == nil || !inbound.Overlapping) {
		out.Warnings = p.api.warningsOf(ctx, v, registry.ResourceOf(r.Kind, r.Message))
	}
	return out
}

// countApplied adds to the statuses what the clients of all nodes say. It returns the nodes that did not answer.
func (p proxyService) countApplied(ctx context.Context, v *registry.View, all []*pb.TrafficStatus) (silent []string) {
	question := make([]*pb.TrafficStatus, 0, len(all))
	for _, x := range all {
		question = append(question, &pb.TrafficStatus{Kind: x.GetKind(), Tenant: x.GetTenant(), Namespace: x.GetNamespace(), Name: x.GetName()})
	}
	payload, err := proto.Marshal(&pb.ListTrafficStatusResponse{Statuses: question})
	if err != nil {
		return p.api.cfg.Region.Alive()
	}
	answered := map[string]bool{}
	take := func(node string, counted []*pb.TrafficStatus) {
		answered[node] = len(counted) == len(all)
		for n := range counted[:min(len(counted), len(all))] {
			all[n].Clients += counted[n].GetClients()
			all[n].Applied += counted[n].GetApplied()
			all[n].Rejections = append(all[n].Rejections, counted[n].GetRejections()...)
		}
	}
	if p.api.cfg.Proxies == nil || p.api.cfg.Proxies.Applied(ctx, question) == nil {
		take(p.api.cfg.Node, question)
	}
	p.api.askPeers(ctx, noderpc.Applied, payload, func(node string, answer []byte) error {
		var list pb.ListTrafficStatusResponse
		if err := proto.Unmarshal(answer, &list); err != nil {
			return err
		}
		take(node, list.GetStatuses())
		return nil
	})
	p.countUnconfirmed(ctx, v, all, answered)
	var down []string
	for _, node := range v.Nodes() {
		if name := node.GetName(); !answered[name] && !slices.Contains(p.api.cfg.Region.Alive(), name) {
			down = append(down, fmt.Sprintf("node %s is down or cut off: clients that are still connected to it are not counted", name))
		}
	}
	for _, x := range all {
		x.State, x.Warnings = stateNow(x), append(x.GetWarnings(), down...)
	}
	return slices.DeleteFunc(p.api.cfg.Region.Alive(), func(node string) bool { return answered[node] })
}

// maxUnconfirmed is the number of instances that a status names.
const maxUnconfirmed = 20

// countUnconfirmed adds the instances that must enforce an intention or a mesh policy, and that no node
// has counted. A sidecar without a stream keeps accepting calls by the rules that it last received.
func (p proxyService) countUnconfirmed(ctx context.Context, v *registry.View, all []*pb.TrafficStatus, answered map[string]bool) {
	connected := sync.OnceValue(func() map[registry.InstanceKey]bool {
		found := map[registry.InstanceKey]bool{}
		for _, proxy := range p.allProxies(ctx) {
			// A gRPC server does not have to state its instance.
			_, name, ok := workload.ParseID(proxy.GetIdentity())
			if ok && answered[proxy.GetNode()] && (proxy.GetInstance() != "" || proxy.GetRole() == string(ir.RoleGRPC)) {
				found[registry.ServiceOf(name.Tenant, name.Namespace, name.Name).Instance(proxy.GetInstance())] = true
			}
		}
		return found
	})
	visible := visibleTo(ctx, access.VerbList, access.KindProxy)
	for x, instances := range enforcers(v, all) {
		for _, i := range instances {
			k := i.Key.Service
			if connected()[i.Key] || i.Instance.GetProxyless() && connected()[k.Instance("")] {
				continue
			}
			if x.Clients++; len(x.GetUnconfirmed()) < maxUnconfirmed && visible.all(k.Tenant, k.Namespace) {
				x.Unconfirmed = append(x.Unconfirmed, k.Namespace+"/"+k.Name+"/"+i.Key.ID)
			}
		}
		x.Clients = max(x.GetClients(), uint32(len(instances))) // some may have connected since they were counted
	}
}

// enforcers returns the serving instances of this region that enforce each intention and mesh policy.
func enforcers(v *registry.View, all []*pb.TrafficStatus) map[*pb.TrafficStatus][]*registry.InstanceView {
	asked := map[registry.Ref]*pb.TrafficStatus{}
	for _, x := range all {
		if kind := record.KindNamed(x.GetKind()); isInbound(kind) {
			asked[registry.RefTo(kind, x.GetTenant(), x.GetNamespace(), x.GetName())] = x
		}
	}
	if len(asked) == 0 {
		return nil
	}
	found, shapers := map[*pb.TrafficStatus][]*registry.InstanceView{}, ir.NewShapers(v, all[0].GetTenant(), time.Now())
	for s := range v.AllServices() {
		if s.Mesh.Sidecars+s.Mesh.Proxyless == 0 || !shapers.Of(s.Key.Tenant) {
			continue
		}
		serving := slices.DeleteFunc(slices.Clone(s.Local()), func(i *registry.InstanceView) bool {
			return i.Health == pb.Health_HEALTH_CRITICAL || i.Instance.GetDraining() || i.Instance.GetSidecarPort() == 0 && !i.Instance.GetProxyless()
		})
		shapers.Inbound(s.Key, func(ref registry.Ref) {
			if x := asked[ref]; x != nil {
				found[x] = append(found[x], serving...)
			}
		})
	}
	return found
}

// stateNow is the state with what clients say.
func stateNow(x *pb.TrafficStatus) pb.TrafficState {
	switch {
	case x.GetState() != pb.TrafficState_TRAFFIC_STATE_UNSPECIFIED:
		return x.GetState()
	case len(x.GetRejections()) > 0:
		return pb.TrafficState_TRAFFIC_STATE_REJECTED
	case x.GetApplied() < x.GetClients():
		return pb.TrafficState_TRAFFIC_STATE_PENDING
	case x.GetClients() == 0:
		return pb.TrafficState_TRAFFIC_STATE_ACCEPTED
	default:
		return pb.TrafficState_TRAFFIC_STATE_APPLIED
	}
}

// HandleApplied tells another node of the region how many clients of this node have applied the records.
func (api *API) HandleApplied(ctx context.Context, from string, payload []byte) ([]byte, error) {
	question := &pb.ListTrafficStatusResponse{}
	if err := proto.Unmarshal(payload, question); err != nil {
		return nil, fault.New(fault.Invalid, "cannot decode a request from node %q", from)
	}
	if api.cfg.Proxies != nil {
		if err := api.cfg.Proxies.Applied(ctx, question.GetStatuses()); err != nil {
			return nil, err
		}
	}
	return proto.Marshal(question)
}
