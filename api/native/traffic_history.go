package native

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
	"supercluster/registry/access"
	"supercluster/xds/figures"
)

// trafficHistoryService combines the traffic histories of the region's nodes.
type trafficHistoryService struct {
	pb.UnimplementedTrafficHistoryServiceServer
	api *API
}

func (s trafficHistoryService) GetTrafficHistory(ctx context.Context, req *pb.GetTrafficHistoryRequest) (*pb.GetTrafficHistoryResponse, error) {
	// As for ListTraffic, the permission must cover all proxies of the namespace.
	scope := core.On(access.VerbList, access.KindProxy, req.GetTenant(), req.GetNamespace(), "")
	scope.Match = access.MatchPrefix
	if err := core.CallFrom(ctx).Decide(scope); err != nil {
		return nil, err
	}
	req.Tenant, req.Namespace, req.By = scope.Tenant, scope.Namespace, cmp.Or(req.GetBy(), pb.TrafficBy_TRAFFIC_BY_SERVICE)
	question, err := proto.Marshal(req)
	if err != nil {
		return nil, err
	}
	parts, answered := []*pb.GetTrafficHistoryResponse{s.api.ownHistory(req)}, map[string]bool{s.api.cfg.Node: true}
	s.api.askPeers(ctx, noderpc.TrafficHistory, question, func(node string, answer []byte) error {
		part := &pb.GetTrafficHistoryResponse{}
		if err := proto.Unmarshal(answer, part); err != nil {
			return err
		}
		parts, answered[node] = append(parts, part), true
		return nil
	})
	resp := figures.MergeHistory(parts, time.Now())
	resp.SilentNodes = slices.DeleteFunc(s.api.cfg.Region.Alive(), func(node string) bool { return answered[node] })
	return resp, nil
}

// HandleTrafficHistory returns this node's part of a traffic history to another node of the region.
func (api *API) HandleTrafficHistory(_ context.Context, from string, payload []byte) ([]byte, error) {
	req := &pb.GetTrafficHistoryRequest{}
	if err := proto.Unmarshal(payload, req); err != nil {
		return nil, fault.New(fault.Invalid, "cannot decode a request from node %q", from)
	}
	return proto.Marshal(api.ownHistory(req))
}

func (api *API) ownHistory(req *pb.GetTrafficHistoryRequest) *pb.GetTrafficHistoryResponse {
	if api.cfg.Proxies == nil {
		return &pb.GetTrafficHistoryResponse{}
	}
	return api.cfg.Proxies.TrafficHistory(req)
}
