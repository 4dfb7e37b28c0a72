package group

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/registry"
)

// After a change of the members, the full members read each record as a client would. Until they have, a region that leaves keeps its
// files, and the group keeps the root key that a former full member knows. Naming the former members again therefore undoes the change.
// The voters do not wait for the proof, so that a lost region is replaced even if a record is damaged.

const (
	proofName = "survival-proof"
	// proofWithin bounds the proof of one replica.
	proofWithin = 30 * time.Minute
)

// memberProof is the result of the last proof.
type memberProof struct {
	// Version is that of the members.
	Version uint64 `json:"version"`
	Failure string `json:"failure,omitempty"`
}

// pendingProof says why the former members cannot give up their files or their keys yet. It is empty if they can, or if there are none.
func (r *replica) pendingProof(g *pb.Group) string {
	last := r.current().proof
	switch {
	case last == memberProof{Version: g.GetVersion()} || !r.hasFormerMembers(g) || !r.canProve():
		return ""
	case last.Version == g.GetVersion():
		return last.Failure + "; the former members keep their data until that works: run `supercluster doctor` there, and repair or " +
			"delete what it reports"
	}
	return "the members are proving that they can read all records"
}

// hasFormerMembers reports whether a region is leaving, or knows the newest root key although it is no longer a full member.
func (r *replica) hasFormerMembers(g *pb.Group) bool {
	all, err := r.readRoots()
	return err != nil || len(g.GetLeaving()) > 0 ||
		all.Current != "" && slices.ContainsFunc(all.Known, func(zone string) bool { return !registry.HoldsKeys(g, zone) })
}

// prover asks for the proofs during one term of the leader.
type prover struct {
	*replica
	// retryAt keeps repeated failures from using more than a tenth of the time.
	retryAt time.Time
}

func (p *prover) step(ctx context.Context) error {
	g, began := p.members(), time.Now()
	if began.Before(p.retryAt) || p.pendingProof(g) == "" || p.pendingReplicas(g) != "" {
		return nil
	}
	result := memberProof{Version: g.GetVersion(), Failure: p.askMembers(ctx, g)}
	if result.Failure != "" {
		p.retryAt = began.Add(10 * time.Since(began))
	}
	if result == p.current().proof {
		return nil
	}
	value, err := json.Marshal(result)
	if err != nil {
		return err
	}
	txn := &record.Txn{Shard: record.ShardSystem, Writer: writer("federation")}
	txn.Then = []record.TxnOp{{Type: record.TxnPut, Key: settingKey(proofName), Value: value}}
	_, err = p.store.Propose(ctx, record.Op{Type: record.OpTxn, Txn: txn})
	return err
}

// askMembers returns why the proof has failed, or "". It skips a full member that is away, unless that is new or the last one.
func (r *replica) askMembers(ctx context.Context, g *pb.Group) (failure string) {
	failure = "no member other than the witness responds"
	for _, id := range g.GetMembers() {
		if !registry.HoldsKeys(g, id) || !slices.Contains(g.GetJoining(), id) && !slices.ContainsFunc(r.store.Alive(), inZone(id)) {
			continue
		}
		if err := r.askMember(ctx, id); err != nil {
			return fmt.Sprintf("region %s has not proved that it can read all records: %v", r.host.name(id), r.host.withNames(err))
		}
		failure = ""
	}
	return failure
}

// askMember succeeds as soon as one server of a region has proved that it serves the records.
func (r *replica) askMember(ctx context.Context, id string) (failure error) {
	for _, node := range r.store.Alive() {
		if !inZone(id)(node) {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, proofWithin)
		_, failure = r.store.Call(limited, node, noderpc.GroupProof, nil)
		cancel()
		if failure == nil {
			return nil
		}
	}
	return cmp.Or[error](failure, fault.New(fault.Unavailable, "it does not respond"))
}

// handleProof serves askMember.
func (r *replica) handleProof(ctx context.Context, _ string, _ []byte) ([]byte, error) {
	if r.api.Load() == nil {
		return nil, fault.New(fault.Unavailable, "its replica is catching up")
	}
	return nil, r.data.Prove(ctx)
}
