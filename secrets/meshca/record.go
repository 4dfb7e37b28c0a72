package meshca

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// recordKey is outside the prefixes of the key ring, which shares the kind.
var recordKey = record.Key{Shard: record.ShardSystem, Kind: record.KindAuthority, Scope: record.ScopeRegion, Name: "mesh-ca"}

// maxAttempts limits how often a change is tried while other nodes change the record.
const maxAttempts = 16

func decode(rec record.Record) (*pb.StoredMeshCA, error) {
	ca := &pb.StoredMeshCA{}
	if proto.Unmarshal(rec.Value, ca) != nil {
		return nil, fault.New(fault.Corrupt, "the record of the workload CA is damaged").WithHint("restore a backup")
	}
	return ca, nil
}

// update changes the record by compare-and-swap, and returns the state afterwards. It may call change
// several times.
func (a *Authority) update(ctx context.Context, w write, change func(ca *pb.StoredMeshCA, now time.Time) error) (*snapshot, error) {
	for range maxAttempts {
		rec, _, _, err := a.cfg.Region.Get(ctx, recordKey, 0, record.LevelLinearizable)
		if err != nil {
			return nil, err
		}
		before, err := decode(rec)
		if err != nil {
			return nil, err
		}
		ca, now := proto.CloneOf(before), time.Now()
		if err := a.inherit(ctx, ca, now); err != nil {
			return nil, err
		}
		if err := change(ca, now); err != nil {
			return nil, err
		}
		if proto.Equal(before, ca) && w.requestID == "" { // otherwise a retry could find something to change
			return a.refresh()
		}
		if !sameRoots(before, ca) {
			// The time keeps a restored region from reusing a number that peers have acknowledged.
			ca.Sequence = max(ca.GetSequence()+1, uint64(max(now.UnixMilli(), 0)))
		}
		w.Time = now.UnixNano()
		if applied, err := a.swap(ctx, rec.ModifyRevision, ca, w); err != nil {
			return nil, err
		} else if applied {
			a.logStages(before, ca)
			return a.refresh()
		}
	}
	return nil, fault.New(fault.Unavailable, "other nodes keep changing the workload CA").WithHint("retry")
}

func (a *Authority) swap(ctx context.Context, revision uint64, ca *pb.StoredMeshCA, w write) (applied bool, err error) {
	value, err := proto.Marshal(ca)
	if err != nil {
		return false, fault.Wrap(fault.Internal, err, "cannot encode the workload CA")
	}
	op := record.Op{Type: record.OpTxn, RequestID: w.requestID, RequestHash: w.hash, Seen: w.seen, Txn: &record.Txn{
		Shard: record.ShardSystem, Writer: w.Writer,
		Compare: []record.Compare{{Key: recordKey, Target: record.CompareModifyRevision, Operator: record.CompareEqual, Number: revision}},
		Then:    []record.TxnOp{{Type: record.TxnPut, Key: recordKey, Value: value}},
	}}
	res, err := a.cfg.Region.Propose(ctx, op)
	if err == nil {
		err = res.Fault(&op)
	}
	if err == nil && res.Duplicate {
		return false, repeatedError{res.Revision}
	}
	return err == nil && res.Txn != nil && res.Txn.Succeeded, err
}

func (a *Authority) logStages(before, after *pb.StoredMeshCA) {
	for _, s := range after.GetAuthorities() {
		if now := s.GetAuthority(); withID(before, now.GetId()).GetAuthority().GetState() != now.GetState() {
			a.cfg.Log.Info("a certificate of the workload CA changed its state", "id", now.GetId(), "state", now.GetState().String(), "trust_domain", now.GetTrustDomain())
		}
	}
	for _, s := range before.GetAuthorities() {
		if id := s.GetAuthority().GetId(); withID(after, id) == nil {
			a.cfg.Log.Info("a certificate of the workload CA was removed", "id", id)
		}
	}
}

// domain returns the trust domain for a new certificate of the CA. A node without an identity keeps
// the current domain, which a node with one may have chosen.
func (a *Authority) domain(ca *pb.StoredMeshCA) string {
	if a.cfg.RegionID != "" {
		return a.cfg.RegionID + "." + a.cfg.Domain
	}
	if s := inState(ca, active); s != nil {
		return s.GetAuthority().GetTrustDomain()
	}
	if ca.GetLocalId() == "" {
		var id [16]byte
		_, _ = rand.Read(id[:]) // crypto/rand does not fail
		ca.LocalId = hex.EncodeToString(id[:])
	}
	return ca.GetLocalId() + "." + a.cfg.Domain
}
