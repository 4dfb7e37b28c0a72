package adoption

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
)

// The other regions stop trusting the workload CA of a region that retires, which cuts its mesh off from theirs. Some of its
// proxies may be guests of those regions at that moment.

// KindMeshClient is the kind of a RecordCount that lists sidecars, mesh gateways and gRPC processes in the mesh.
const KindMeshClient = "mesh client"

// KindSilentServer is the kind of a RecordCount that lists the servers whose mesh clients could not be counted.
const KindSilentServer = "silent server"

// meshClientsOf counts by namespace the mesh clients of a region that are connected here, and names the servers that did not
// list theirs. A gateway can do without its identity.
func (a *Adopter) meshClientsOf(ctx context.Context, region [16]byte) (all []*pb.RecordCount) {
	if a.cfg.Proxies == nil {
		return nil
	}
	silent := a.cfg.Proxies(ctx, func(p *pb.Proxy) {
		own := a.cfg.Here.Identity.RegionID
		if p.GetGuestFrom() != "" {
			own, _ = a.cfg.Peers.CurrentOrFormer(p.GetGuestFrom())
		}
		if own == region && p.GetIdentity() != "" && p.GetRole() != "edge" {
			all = addMeshClients(all, &pb.RecordCount{Tenant: p.GetTenant(), Namespace: p.GetNamespace(), Count: 1, Names: []string{p.GetId()}})
		}
	})
	if len(silent) > 0 {
		all = append(all, &pb.RecordCount{
			Kind: KindSilentServer, Count: uint64(len(silent)), Names: silent,
			Reason: "sidecars may be connected to these servers of region " + a.self() + ", which did not respond",
		})
	}
	return all
}

func addMeshClients(all []*pb.RecordCount, more *pb.RecordCount) []*pb.RecordCount {
	if more.GetKind() == KindSilentServer {
		return append(all, more)
	}
	at := slices.IndexFunc(all, func(n *pb.RecordCount) bool {
		return n.GetTenant() == more.GetTenant() && n.GetNamespace() == more.GetNamespace()
	})
	if at < 0 {
		at, all = len(all), append(all, &pb.RecordCount{
			Tenant: more.GetTenant(), Namespace: more.GetNamespace(), Kind: KindMeshClient,
			Reason: "the other regions will reject their workload certificates",
		})
	}
	n := all[at]
	n.Count += more.GetCount()
	n.Names = append(n.Names, more.GetNames()[:min(len(more.GetNames()), maxNames-len(n.GetNames()))]...)
	return all
}

// ownMeshClients counts the mesh clients of this region, wherever they are connected.
func (a *Adopter) ownMeshClients(ctx context.Context) ([]*pb.RecordCount, error) {
	peers, _ := a.cfg.Peers.Locations()
	guests := make([]pb.MoveProgress, len(peers))
	err := inParallel(len(peers), func(i int) error {
		if asked, err := a.askedToRemove(peers[i].ID); err != nil || asked {
			return err
		}
		body, err := a.askPeer(ctx, peers[i].ID, rpc.Leave, []byte{leaveGuests})
		if err == nil && proto.Unmarshal(body, &guests[i]) != nil {
			return fault.New(fault.Invalid, "the response of region %s is malformed", a.cfg.Peers.Name(peers[i].ID))
		}
		return err
	})
	all := a.meshClientsOf(ctx, a.cfg.Here.Identity.RegionID)
	for i := range guests {
		for _, n := range guests[i].GetRemaining() {
			all = addMeshClients(all, n)
		}
	}
	return all, err
}

// AnswerRetiring answers the call rpc.Leave.
func (a *Adopter) AnswerRetiring(ctx context.Context, peer [16]byte, payload []byte) ([]byte, error) {
	if len(payload) == 1 && payload[0] == leaveGuests {
		return local.Encode(&pb.MoveProgress{Remaining: a.meshClientsOf(ctx, peer)})
	}
	return nil, a.AnswerLeave(ctx, peer, payload)
}
