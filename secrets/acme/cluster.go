package acme

import (
	"cmp"
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/registry"
)

const nodeTimeout = 2 * time.Second

// Node is this node's part of its region. Package region implements it.
type Node interface {
	Propose(ctx context.Context, op record.Op) (record.Result, error)
	Alive() []string
	Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error)
}

// Views provides the view of a node. Package registry/live implements it.
type Views interface {
	View() *registry.View
	Wait(ctx context.Context, at record.Positions) error
}

// Cluster is the Region of a server.
type Cluster struct {
	Node
	Views
}

// Commit implements Region.
func (c Cluster) Commit(ctx context.Context, op record.Op) (bool, error) {
	res, err := c.Propose(ctx, op)
	if err != nil {
		return false, err
	}
	if res.Status != record.StatusOK {
		return false, registry.Outcome(op, res)
	}
	return res.Txn != nil && res.Txn.Succeeded, c.Wait(ctx, record.Positions{Data: res.Revision})
}

// Proxies implements Region. With an error, the counts are those of the nodes that responded.
func (c Cluster) Proxies(ctx context.Context, gateway registry.GatewayKey) (connected, current int, failure error) {
	question, err := proto.Marshal(&pb.ListTrafficStatusResponse{Statuses: []*pb.TrafficStatus{StatusOf(gateway)}})
	if err != nil {
		return 0, 0, err
	}
	for _, node := range c.Alive() {
		limited, cancel := context.WithTimeout(ctx, nodeTimeout)
		encoded, err := c.Call(limited, node, noderpc.Applied, question)
		cancel()
		var counts pb.ListTrafficStatusResponse
		failure = cmp.Or(failure, err, proto.Unmarshal(encoded, &counts))
		for _, s := range counts.GetStatuses() {
			connected, current = connected+int(s.GetClients()), current+int(s.GetApplied())
		}
	}
	return connected, current, failure
}

// StatusOf returns an empty traffic status, in which an xDS server counts the proxies of a gateway.
func StatusOf(gateway registry.GatewayKey) *pb.TrafficStatus {
	return &pb.TrafficStatus{Kind: record.KindGateway.Name(), Tenant: gateway.Tenant, Namespace: gateway.Namespace, Name: gateway.Name}
}
