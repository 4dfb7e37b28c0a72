package registry

import (
	"math"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

// A group has no proxies. One of its members therefore stores copies of the group's rollouts, which name its canaries.

// copiedBase is the base of a copy. No policy has this revision, so a region can never promote a copy in its own store.
const copiedBase = math.MaxUint64

// IsCopy reports whether the rollout belongs to a group, and not to this store.
func (r *RolloutView) IsCopy() bool { return r.Record.GetBase() == copiedBase }

// Copies reports whether r is an up-to-date copy of a rollout.
func (r *RolloutView) Copies(original *RolloutView) bool {
	return proto.Equal(r.Record, original.copied())
}

func (r *RolloutView) copied() *pb.RolloutRecord {
	m := proto.CloneOf(r.Record)
	m.Base, m.Revision = copiedBase, r.Revision()
	return m
}

// CopyRolloutOp replaces the rollout of a policy with a copy of a group's, or deletes it if original is nil. It fails if the
// rollout differs from the view.
func CopyRolloutOp(v *View, of Ref, original *RolloutView, w Write) (record.Op, error) {
	policy, err := ResourceKey(v, of)
	if err != nil {
		return record.Op{}, err
	}
	key := rolloutKey(policy)
	change := remove(key)
	if original != nil {
		stored, err := encode(original.copied())
		if err != nil {
			return record.Op{}, err
		}
		change = put(key, stored)
	}
	op := w.txn(key.Tenant, record.ShardData, nil, []record.TxnOp{change}, nil)
	guard(op.Txn, key, v.WrittenAt(Ref{of.NamespaceKey, record.KindRollout, key.Name}))
	return op, nil
}
