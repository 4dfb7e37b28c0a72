package native

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
	"supercluster/registry/access"
	"supercluster/xds/figures"
)

// mostTraffic is how many rows a caller gets who does not say.
const mostTraffic = 1000

func (p proxyService) ListTraffic(ctx context.Context, req *pb.ListTrafficRequest) (*pb.ListTrafficResponse, error) {
	visible, err := visibleIn(ctx, access.VerbList, access.KindProxy, req.GetTenant(), req.GetNamespace())
	if err != nil {
		return nil, err
	}
	if req.GetBy() == pb.TrafficBy_TRAFFIC_BY_UNSPECIFIED {
		req.By = pb.TrafficBy_TRAFFIC_BY_SERVICE
	}
	question, err := proto.Marshal(req)
	if err != nil {
		return nil, err
	}
	all := p.ownTraffic(req)
	p.api.askPeers(ctx, noderpc.Traffic, question, func(_ string, answer []byte) error {
		var list pb.ListTrafficResponse
		err := proto.Unmarshal(answer, &list)
		all = append(all, list.GetTraffic()...)
		return err
	})
	all = figures.Merge(slices.DeleteFunc(all, func(t *pb.Traffic) bool { return !visible.all(t.GetTenant(), t.GetNamespace()) }))
	most := int(req.GetLimit())
	if most == 0 {
		most = mostTraffic
	}
	return &pb.ListTrafficResponse{Traffic: all[:min(len(all), most)]}, nil
}

// HandleTraffic returns the traffic metrics of this node's Envoys to another node of the region.
func (api *API) HandleTraffic(_ context.Context, from string, payload []byte) ([]byte, error) {
	req := &pb.ListTrafficRequest{}
	if err := proto.Unmarshal(payload, req); err != nil {
		return nil, fault.New(fault.Invalid, "cannot decode a request from node %q", from)
	}
	return proto.Marshal(&pb.ListTrafficResponse{Traffic: proxyService{api: api}.ownTraffic(req)})
}

// ownTraffic is that of this node's Envoys.
func (p proxyService) ownTraffic(req *pb.ListTrafficRequest) []*pb.Traffic {
	if p.api.cfg.Proxies == nil {
		return nil
	}
	return slices.DeleteFunc(p.api.cfg.Proxies.Traffic(req.GetBy()), func(t *pb.Traffic) bool {
		return req.GetTenant() != "" && t.GetTenant() != req.GetTenant() || req.GetNamespace() != "" && t.GetNamespace() != req.GetNamespace()
	})
}
