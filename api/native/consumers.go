package native

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/rpc"
	"supercluster/federation/outdated"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/registry"
	"supercluster/registry/access"
)

const (
	// consumersPerMessage keeps a message below 2 MiB: a consumer has at most 4 KiB.
	consumersPerMessage = 500
	// followLeaderless is how long a node without a leader keeps its followers. Other nodes may know of revoked keys by then.
	followLeaderless = 5 * time.Second
)

// ProxyConsumers returns the rows of the service that feeds built-in proxies. Package xds implements it, because it knows their routes.
func ProxyConsumers() rpc.Service {
	return rpc.Service{Desc: &pb.ProxyConsumerService_ServiceDesc, Methods: []rpc.Method{
		rpc.Row("FollowProxyConsumers", access.VerbDiscover, access.KindConsumer, core.ClassOpen, rpc.Batch, slog.LevelDebug),
	}}
}

// consumerService feeds `supercluster auth`.
type consumerService struct {
	pb.UnimplementedConsumerServiceServer
	api *API
}

func (c consumerService) FollowConsumers(req *pb.FollowConsumersRequest, stream grpc.ServerStreamingServer[pb.FollowConsumersResponse]) error {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := core.UntilStop(stream.Context(), c.api.cfg.Stopping, nil)
	defer cancel()
	gate, keeps := outdated.GateOf(c.api.cfg.Region), false
	if gate.Enroll(ctx, "auth") && req.GetResume() {
		gate.Suspect(ctx)
	}
	if req.GetResume() {
		if keeps = outdated.Checked(ctx, gate).Doubtful(); keeps {
			running.Go(func() { outdated.Await(ctx, gate, outdated.Phase.Doubtful); cancel() })
		}
		if err := c.api.core.Reads.CatchUp(ctx); err != nil {
			return err
		}
	}
	running.Go(func() { c.awaitLeaderless(ctx); cancel() })
	var who *access.Principal
	var sent *registry.View
	if err := c.api.cfg.Views.Follow(ctx, func(v *registry.View, changes registry.Changes) error {
		// With other roles, the follower must drop the consumers that it may no longer see.
		if now := core.CallFrom(ctx).Current(); now != who {
			who, changes.All = now, true
		}
		before := sent
		sent = v
		switch {
		case keeps && before == nil: // the follower keeps its list, and receives only later changes
			return stream.Send(&pb.FollowConsumersResponse{})
		case keeps && changes.All:
			changes = outdated.All(v).Changes(before, v)
		}
		return sendConsumers(stream, who, v, changes)
	}); err != nil || stream.Context().Err() != nil {
		return err
	}
	return fault.New(fault.Unavailable, "this node is stopping or has no leader, or its region has healed").WithHint("connect to another node")
}

// sendConsumers sends a list or a change, as far as the follower may see it.
func sendConsumers(
	stream pb.ConsumerService_FollowConsumersServer, who *access.Principal, v *registry.View, changes registry.Changes,
) error {
	replace := changes.All
	list := slices.DeleteFunc(consumersIn(v, changes), func(m *pb.Consumer) bool {
		return !who.Allows(core.On(access.VerbDiscover, access.KindConsumer, m.GetTenant(), m.GetNamespace(), m.GetName()))
	})
	for replace || len(list) > 0 {
		n := min(len(list), consumersPerMessage)
		if err := stream.Send(&pb.FollowConsumersResponse{Replace: replace, Consumers: list[:n], More: n < len(list)}); err != nil {
			return err
		}
		replace, list = false, list[n:]
	}
	return nil
}

// awaitLeaderless returns when ctx ends or the node has had no leader for followLeaderless.
func (c consumerService) awaitLeaderless(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for lifecycle.Await(ctx, tick.C) {
		if c.api.cfg.Region.Leaderless() >= followLeaderless {
			return
		}
	}
}

// consumersIn lists all consumers of a view, or those that changed. A deleted one has only its names.
func consumersIn(v *registry.View, changes registry.Changes) (list []*pb.Consumer) {
	if changes.All {
		for t := range v.Tenants() {
			for ns := range v.Namespaces(t.GetName()) {
				for c := range v.Consumers(registry.NamespaceOf(t.GetName(), ns.GetName())) {
					list = append(list, c.Message)
				}
			}
		}
		return list
	}
	for k := range changes.Consumers {
		if c, ok := v.Consumer(k); ok {
			list = append(list, c.Message)
		} else {
			list = append(list, &pb.Consumer{Tenant: k.Tenant, Namespace: k.Namespace, Name: k.Name})
		}
	}
	return list
}
