package heal

import (
	"context"
	"encoding/hex"
	"slices"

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
func readAccess(r state.Reader, self [16]byte, t *pb.Tenant, p *pb.PeerSetup) error {
	setting, err := readAccessSetting(r, accessKey(t, p))
	if setting == nil {
		return err
	}
	p.AcceptsAccess[t.GetUid()] = setting.GetAccess().GetAccept()
	if !proto.Equal(setting.GetAccess(), &pb.LinkAccess{Accept: true}) {
		return nil
	}
	// Only its replica recovers a local revocation, so the link must not return without the replicas.
	// The peer may also be the home of this region's own tokens.
	for _, origin := range []string{p.GetId(), hex.EncodeToString(self[:])} {
		key := rbac.Item{Tenant: t.GetId(), Type: rbac.ItemRevocation, Name: origin + "/"}.Key()
		revoked, err := state.ReadRange(r, record.Range{
			Shard: key.Shard, Kind: key.Kind, Scope: key.Scope, From: key.Name, To: record.PrefixEnd(key.Name), Limit: 1,
		}, 0)
		if err != nil || len(revoked.Records) > 0 {
			return err
		}
	}
	p.UnrestrictedAccess = append(p.UnrestrictedAccess, t.GetUid())
	return nil
}

// readAccessSetting returns nil if the link has no setting.
func readAccessSetting(r state.Reader, key record.Key) (*pb.StoredSharingSetting, error) {
	rec, found, err := state.Get(r, key, 0)
	if setting := new(pb.StoredSharingSetting); found && proto.Unmarshal(rec.Value, setting) == nil {
		return setting, err
	}
	return nil, err
}

// recoverAccess lets the links that have no setting here accept shared access again, if the copy lists them as
// unrestricted. Package sharedaccess has no replica of such a setting while the peer shares nothing.
func (s *lostSetup) recoverAccess(ctx context.Context, have, want *pb.PeerSetup) error {
	peer, _ := peering.ParseID(want.GetId())
	// With this time, a recovered replica replaces the setting.
	w := record.RecoveryWriter(s.row.FencedAt)
	for remote, uid := range want.GetLinks() {
		t := s.tenants[uid]
		if t == nil {
			continue
		}
		key := accessKey(t, want)
		var setting *pb.StoredSharingSetting
		err := s.f.here.Read(func(r state.Reader) (err error) {
			setting, err = readAccessSetting(r, key)
			return err
		})
		switch unrestricted := slices.Contains(want.GetUnrestrictedAccess(), uid); {
		case err != nil:
		case unrestricted && setting == nil && have.GetLinks()[remote] == uid:
			id, _ := peering.ParseID(remote)
			err = s.unlessChanged(grants, func() error {
				_, err := s.f.here.Propose(ctx, rbac.AcceptSharedOp(peer, id, t.GetId(), w))
				return err
			}, key, linkKey(want, remote))
		case !unrestricted && setting != nil && setting.GetWritten().AsTime().UnixNano() == w.Time: // it came from an older copy
			txn := &record.Txn{Writer: s.writer(), Then: []record.TxnOp{{Type: record.TxnDelete, Key: key}}}
			err = s.propose(ctx, revokes, record.Op{Type: record.OpTxn, Txn: txn}, key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// withdrawAccess ends each acceptance of shared access that the old data has and the copy lacks. The
// replicas of package sharedaccess cannot show that for a setting that was never sent.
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
