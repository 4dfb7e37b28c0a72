//go:build integration

package server

import (
	"context"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
)

// proxiesWithHistory has one point, for the service `web` in the default namespace.
type proxiesWithHistory struct {
	fixedProxies
	at time.Time
}

func (p proxiesWithHistory) TrafficHistory(req *pb.GetTrafficHistoryRequest) *pb.GetTrafficHistoryResponse {
	if !proto.Equal(req, webHistory) {
		return &pb.GetTrafficHistoryResponse{}
	}
	return &pb.GetTrafficHistoryResponse{Points: []*pb.TrafficPoint{{Time: timestamppb.New(p.at), Answers: []float64{0, 3, 0, 0, 1}}}}
}

var webHistory = &pb.GetTrafficHistoryRequest{By: pb.TrafficBy_TRAFFIC_BY_SERVICE, Tenant: "default", Namespace: "default", Name: "web"}

func TestTrafficHistory_CombinesNodesAndNamesSilentOnes(t *testing.T) {
	h := newHarness(t, func(c *Config) { c.Proxies = proxiesWithHistory{at: time.Now().Add(-time.Minute)} })
	question, err := proto.Marshal(webHistory)
	if err != nil {
		t.Fatal(err)
	}
	h.region.mu.Lock()
	h.region.peers["n2"], h.region.peers["old"] = nil, nil
	h.region.call = func(ctx context.Context, node string, method uint8) ([]byte, error) {
		if node == "old" || method != noderpc.TrafficHistory {
			return nil, fault.New(fault.Unsupported, "method %d", method)
		}
		return h.HandleTrafficHistory(ctx, "n1", question)
	}
	h.region.mu.Unlock()
	histories := pb.NewTrafficHistoryServiceClient(h.conn)
	got, err := histories.GetTrafficHistory(t.Context(), &pb.GetTrafficHistoryRequest{Name: "web"})
	if err != nil || len(got.GetPoints()) == 0 {
		t.Fatalf("%v, %v", got, err)
	}
	if p := got.GetPoints()[0]; p.GetRequestsPerSecond() != 8 || p.GetErrorPercent() != 25 || !slices.Equal(got.GetSilentNodes(), []string{"old"}) {
		t.Errorf("want the sum of two nodes and one silent node: %v", got)
	}
	if _, err := histories.GetTrafficHistory(t.Context(), &pb.GetTrafficHistoryRequest{}); err == nil {
		t.Error("a request without a name is accepted")
	}
}
