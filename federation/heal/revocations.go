package heal

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/revocations"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/rbac"
)

// Logins can be revoked at a high rate, and each change of the region's document makes work for all
// peers. So beyond a burst, their revocations are published in batches.
const (
	loginBurst = 20
	loginEvery = 5 * time.Second
)

// publishRevocations moves the notes of revoked tokens to this region's document. It returns false if
// they have to wait.
func (f *Healer) publishRevocations(ctx context.Context) (done bool, err error) {
	var noted revocations.List
	var notes []record.Key
	err = f.here.Read(func(r state.Reader) (err error) {
		notes, err = noted.MergeNotes(r)
		return err
	})
	if err != nil || len(notes) == 0 || !noted.HasNamed() && !f.loginPace.Allow() {
		return len(notes) == 0, err
	}
	w := record.Writer{Actor: "federation", Time: f.here.Now().UnixNano()}
	if _, err := f.peers.ChangeSelf(ctx, w, func(doc *pb.Region) error {
		var all revocations.List
		doc.Setup = cmp.Or(doc.GetSetup(), &pb.RegionSetup{})
		all.Merge(doc.GetSetup())
		all.Append(&noted)
		all.Store(doc.GetSetup(), f.here.Now())
		return nil
	}); err != nil {
		return false, err
	}
	return true, f.deleteAll(ctx, w, notes)
}

// deleteAll deletes records that are in the same shard and tenant.
func (f *Healer) deleteAll(ctx context.Context, w record.Writer, keys []record.Key) error {
	for batch := range slices.Chunk(keys, txnRecords) {
		txn := &record.Txn{Shard: batch[0].Shard, Writer: w}
		for _, key := range batch {
			txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnDelete, Key: key})
		}
		if _, err := f.here.Propose(ctx, record.Op{Type: record.OpTxn, Tenant: batch[0].Tenant, Txn: txn}); err != nil {
			return err
		}
	}
	return nil
}

// recoverRevocations revokes the tokens of the old data that the copy lists, and keeps the list.
func (s *lostSetup) recoverRevocations(ctx context.Context) error {
	var list revocations.List
	list.Merge(s.doc.GetSetup())
	if list.Len() == 0 && list.Forgotten == 0 {
		return nil
	}
	tokens, digests, err := s.findRevoked(&list)
	// With its digest, a shared token would count as deleted by an operator, and a later one of the same
	// name would not be recovered.
	for i := 0; err == nil && i < len(digests); i++ {
		err = s.f.deleteAll(ctx, s.writer(), digests[i:i+1])
	}
	if err != nil {
		return err
	}
	for batch := range slices.Chunk(tokens, txnRecords) {
		txn := &record.Txn{Writer: s.writer()}
		for _, t := range batch {
			rbac.RemoveToken(txn, t)
		}
		if result, err := s.f.here.Propose(ctx, record.Op{Type: record.OpTxn, Txn: txn}); err != nil {
			return err
		} else if !result.Txn.Succeeded {
			return errMore
		}
		s.f.here.Log.Warn("revoked tokens again that were revoked after the restored data was saved", "count", len(batch))
	}
	return cmp.Or(s.keepRecovered(ctx, &list), s.putOnce(ctx, list.Note(s.f.here.Now())))
}

// putOnce writes a setting unless it already has the value.
func (h *healing) putOnce(ctx context.Context, put record.TxnOp) error {
	same := false
	err := h.f.here.Read(func(r state.Reader) error {
		old, found, err := state.Get(r, put.Key, 0)
		same = found && slices.Equal(old.Value, put.Value)
		return err
	})
	if err == nil && !same {
		_, err = h.f.here.Propose(ctx, record.Op{Type: record.OpTxn, Txn: &record.Txn{Writer: h.writer(), Then: []record.TxnOp{put}}})
	}
	return err
}

// findRevoked returns the stored tokens that a list has, and the digests of their replicas. It includes
// those of other regions, which this one may have adopted and revoked after the backup.
func (s *lostSetup) findRevoked(list *revocations.List) (tokens []*rbac.Token, digests []record.Key, err error) {
	policy, own, imported := rbac.Empty(""), map[rbac.Item]bool{}, map[string]bool{}
	kinds := []record.Kind{record.KindSetting, record.KindToken, record.KindAccessReplica, record.KindReplicaDigest}
	visit := func(rec record.Record) error {
		switch item, isItem := rbac.ItemOf(rec.Key); {
		case rbac.Holds(rec.Key):
			if m := new(pb.StoredToken); rec.Key.Kind == record.KindToken && proto.Unmarshal(rec.Value, m) == nil && !list.Has(m) {
				return nil
			}
			policy.Put(&rec)
			if t := policy.TokenAt(rec.Key); t != nil && list.Has(t.StoredToken) {
				tokens, own[rbac.Item{Tenant: t.GetTenantId(), Type: rbac.ItemToken, Name: t.GetName()}] = append(tokens, t), true
			}
		case rec.Key.Kind == record.KindReplicaDigest && own[item]:
			digests = append(digests, rec.Key)
		case isItem && item.Type == rbac.ItemToken && rec.Key.Scope > record.ScopeRegion:
			r, ok := rbac.DecodeReplica(item, rec.Value)
			if ok && list.Has(r.Token.StoredToken) && !policy.Revoked(r.Token) && !imported[r.Token.Accessor] {
				tokens, imported[r.Token.Accessor] = append(tokens, r.Token), true
			}
		}
		return nil
	}
	err = s.f.here.Read(func(r state.Reader) (err error) {
		for i := 0; err == nil && i < len(kinds); i++ {
			err = state.Load(r, kinds[i:i+1], visit)
		}
		return err
	})
	return tokens, digests, err
}
