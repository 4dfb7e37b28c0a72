package sharedaccess

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/revocations"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/registry/rbac"
)

// recovered returns the newest replica, or nil.
func (s *step) recovered() (value []byte) {
	for _, c := range s.copies {
		if c.exists() && (value == nil || c.healed()) {
			value = c.replica.Value
		}
	}
	return value
}

// loadEnded finds out whether a healed item was revoked, or was given to another region.
func (s *step) loadEnded(rows state.Reader) error {
	if s.item.IsSetting() || !slices.ContainsFunc(s.copies, stored.healed) {
		return nil
	}
	if s.item.Type != rbac.ItemToken {
		return s.loadReleased(rows)
	}
	r, ok := rbac.DecodeReplica(s.item, s.recovered())
	if !ok {
		return nil
	}
	revoked, err := revokedHere(s.view, rows)
	s.ended = revoked.Has(r.Token.StoredToken) || s.item.Label() == "" && s.view.Policy().Superseded(s.item.Tenant, r.Token.GetShared())
	return err
}

// revokedHere lists the tokens that this region has revoked.
func revokedHere(view *registry.View, rows state.Reader) (*revocations.List, error) {
	revoked := &revocations.List{}
	if self, known := view.RegionAt(record.ScopeRegion); known {
		revoked.Merge(self.Region.GetSetup())
	}
	_, err := revoked.MergeNotes(rows)
	return revoked, err
}

// loadReleased ends a withdrawn binding if this region was taken over. As a local binding, it would give
// permissions that the new home has removed to the next token of the same name.
func (s *step) loadReleased(rows state.Reader) (err error) {
	self, known := s.view.RegionAt(record.ScopeRegion)
	if !known || s.item.Type != rbac.ItemBinding || s.value == nil || s.recovered() != nil {
		return nil
	}
	// The setting of the adoption may not be recovered yet, but its replica is.
	const prefix = rbac.ItemAdoption + "/"
	for i := 0; err == nil && !s.ended && i < len(s.spaces); i++ {
		err = state.EachRecord(rows, record.Range{
			Shard: record.ShardData, Tenant: s.item.Tenant, Namespace: s.spaces[i], Kind: record.KindAccessReplica,
			Scope: record.ScopeRegion, From: prefix, To: record.PrefixEnd(prefix),
		}, 0, func(r *record.Record) bool {
			m := &pb.StoredSharingSetting{}
			s.ended = proto.Unmarshal(r.Value, m) == nil && slices.Index(m.GetAdoption().GetHomes(), self.Region.GetId()) == 0
			return !s.ended
		})
	}
	return err
}

// repair returns the changes that the record itself needs: those that a restore has lost, unless it was
// written or deleted since, or the removal of a setting without a link.
func (s *step) repair() ([]record.TxnOp, error) {
	deleted := s.source.ModifyRevision == 0 && slices.ContainsFunc(s.copies, stored.sent)
	if slices.ContainsFunc(s.copies, stored.healed) && !deleted && s.written <= s.federation.FencedAt {
		recovered := s.recovered()
		if s.ended && s.item.Type == rbac.ItemBinding {
			return []record.TxnOp{{Type: record.TxnDelete, Key: s.item.Key()}}, nil
		} else if s.ended {
			recovered = nil
		}
		if !bytes.Equal(recovered, s.source.Value) && (recovered != nil || s.value != nil || s.item.Type == rbac.ItemLink) {
			if ops, err := s.item.Recover(&s.source, recovered); err != nil || len(ops) > 0 {
				return ops, err
			}
		}
	}
	// The replicas go first, because a healed one would bring the setting back.
	if s.unlinked && !slices.ContainsFunc(s.copies, stored.exists) {
		return []record.TxnOp{{Type: record.TxnDelete, Key: s.item.Key()}}, nil
	}
	return nil, nil
}

// unverifiable reports whether a record is from before a restore, and neither the backup nor the peers
// had its replica.
func (s *step) unverifiable() bool {
	return s.value != nil && !s.item.IsSetting() && s.federation.FencedAt != 0 && s.written <= s.federation.FencedAt &&
		!slices.ContainsFunc(s.copies, func(c stored) bool { return c.sent() || c.exists() })
}
