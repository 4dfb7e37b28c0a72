package heal

import (
	"context"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/peering"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/rbac"
)

func accessKey(t *pb.Tenant, p *pb.PeerSetup) record.Key {
	return rbac.Item{Tenant: t.GetId(), Type: rbac.ItemLink, Name: p.GetId()}.Key()
}

// readAccess adds to the setup of a peer whether the link of a tenant accepts its shared access.
func readAccess(r state.Reader, t *pb.Tenant, p *pb.PeerSetup) error {
	rec, found, err := state.Get(r, accessKey(t, p), 0)
	if setting := new(pb.StoredSharingSetting); found && proto.Unmarshal(rec.Value, setting) == nil {
		p.AcceptsAccess[t.GetUid()] = setting.GetAccess().GetAccept()
	}
	return err
}

// withdrawAccess ends each acceptance of shared access that the old data has and the copy lacks. The
// replicas of package sharedaccess cannot show that for a setting that was never sent. It grants
// nothing, because the copy does not have the ceilings.
func (s *lostSetup) withdrawAccess(ctx context.Context, have, want *pb.PeerSetup) error {
	for remote, uid := range have.GetLinks() {
		accepts, set := want.GetAcceptsAccess()[uid]
		if accepts || !have.GetAcceptsAccess()[uid] || s.doc.GetSetup().GetTenants()[uid] == "" {
			continue
		}
		key := accessKey(s.tenants[uid], have)
		op := record.Op{Type: record.OpTxn, Txn: &record.Txn{Writer: s.writer(), Then: []record.TxnOp{{Type: record.TxnDelete, Key: key}}}}
		if set {
			link := &record.Link{Tenant: s.tenants[uid].GetId(), Writer: s.writer()}
			link.RegionID, _ = peering.ParseID(have.GetId())
			link.Remote, _ = peering.ParseID(remote)
			op = rbac.LinkAccessOp(link, &pb.LinkAccess{})
		}
		if err := s.propose(ctx, revokes, op, key); err != nil {
			return err
		}
	}
	return nil
}
