package native

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
	"supercluster/registry"
	"supercluster/registry/access"
)

// previewTimeout bounds how long the nodes plan. The largest tenant that they plan takes them 2 s of a core.
const previewTimeout = 5 * time.Second

// PreviewTraffic says what would change for the clients of all nodes if some records were written.
func (p proxyService) PreviewTraffic(ctx context.Context, req *pb.PreviewTrafficRequest) (*pb.PreviewTrafficResponse, error) {
	question, err := p.previewable(ctx, req)
	if err != nil {
		return nil, err
	}
	payload, err := proto.Marshal(question)
	if err != nil {
		return nil, err
	}
	resp, answered := &pb.PreviewTrafficResponse{}, map[string]bool{p.api.cfg.Node: true}
	p.addPreview(ctx, resp, p.api.preview(ctx, question))
	p.api.askPeersWithin(ctx, previewTimeout, noderpc.Preview, payload, func(node string, answer []byte) error {
		var of pb.PreviewTrafficResponse
		if err := proto.Unmarshal(answer, &of); err != nil {
			return err
		}
		answered[node] = true
		p.addPreview(ctx, resp, &of)
		return nil
	})
	resp.SilentNodes = slices.DeleteFunc(p.api.cfg.Region.Alive(), func(node string) bool { return answered[node] })
	return resp, nil
}

// previewable authorizes the resources that configure proxies, and returns those that can have any.
func (p proxyService) previewable(ctx context.Context, req *pb.PreviewTrafficRequest) (*pb.PreviewTrafficRequest, error) {
	c, v, question := core.CallFrom(ctx), p.api.cfg.Views.View(), &pb.PreviewTrafficRequest{}
	for _, r := range req.GetResources() {
		ref, err := registry.ResourceRef(r)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(registry.ProxyKinds(), ref.Kind) {
			continue
		}
		if err := c.Decide(core.On(access.VerbList, access.KindProxy, ref.Tenant, ref.Namespace, "")); err != nil {
			return nil, err
		}
		m, _ := registry.ResourceRecord(r).(proto.Message)
		if err := core.MayRehearse(c.Caller, registry.Item{Ref: ref, Message: m}); err != nil {
			return nil, err
		}
		if _, exists := v.Namespace(ref.Tenant, ref.Namespace); exists { // nobody is in a new one
			question.Resources = append(question.Resources, r)
		}
	}
	return question, nil
}

// addPreview adds what one node says. The same change for clients of several nodes is one. Clients
// that the caller may not list, such as those of a shared gateway, are only counted.
func (p proxyService) addPreview(ctx context.Context, to, of *pb.PreviewTrafficResponse) {
	if to.GetNotComputed() == "" {
		to.NotComputed = of.GetNotComputed()
	}
	for _, c := range of.GetChanges() {
		if !visibleTo(ctx, access.VerbList, access.KindProxy).all(c.GetTenant(), c.GetNamespace()) {
			c.Tenant, c.Namespace, c.Gateway = "", "", ""
		}
		clients := c.GetClients()
		c.Clients = 0
		at := slices.IndexFunc(to.GetChanges(), func(o *pb.TrafficChange) bool {
			o = proto.CloneOf(o)
			o.Clients = 0
			return proto.Equal(o, c)
		})
		if at < 0 {
			at = len(to.GetChanges())
			to.Changes = append(to.Changes, c)
		}
		to.Changes[at].Clients += clients
	}
}

// preview says what would change for the clients of this node.
func (api *API) preview(ctx context.Context, req *pb.PreviewTrafficRequest) *pb.PreviewTrafficResponse {
	resp, tenants := &pb.PreviewTrafficResponse{}, map[string][]*pb.Resource{}
	for _, r := range req.GetResources() {
		ref, _ := registry.ResourceRef(r)
		tenants[ref.Tenant] = append(tenants[ref.Tenant], r)
	}
	for _, tenant := range slices.Sorted(maps.Keys(tenants)) {
		if api.cfg.Proxies == nil {
			break
		}
		changes, err := api.cfg.Proxies.Preview(ctx, tenant, tenants[tenant])
		if e, ok := fault.As(err); ok {
			resp.NotComputed = e.Text()
		} else if err != nil {
			resp.NotComputed = fmt.Sprint(err)
		}
		resp.Changes = append(resp.Changes, changes...)
	}
	return resp
}

// HandlePreview tells another node of the region how the records would affect this node's clients.
func (api *API) HandlePreview(ctx context.Context, from string, payload []byte) ([]byte, error) {
	req := &pb.PreviewTrafficRequest{}
	if err := proto.Unmarshal(payload, req); err != nil {
		return nil, fault.New(fault.Invalid, "cannot decode a request from node %q", from)
	}
	return proto.Marshal(api.preview(ctx, req))
}
