package federation

import (
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/upgrade/floor"
)

// unfinishedPeers calls report for each peer that has not finished its upgrade to release 0.5.0.
func (f *Federation) unfinishedPeers(report func(name string, why *fault.Error)) {
	peers, _ := f.peers.List()
	for _, p := range peers {
		if why := floor.CheckDocument(p.Published(), f.here.Now()); why != nil {
			report(f.peers.Name(p.ID), why)
		}
	}
}

func (f *Federation) unfinishedProblems(state.Reader) (all []*pb.FederationProblem, _ error) {
	f.unfinishedPeers(func(name string, why *fault.Error) {
		all = append(all, &pb.FederationProblem{Code: "peer-unfinished", Region: name, Summary: why.Text(), Command: "supercluster upgrade check"})
	})
	return all, nil
}

// CheckExport rejects the write of a federated access policy that the older members of such a peer would enforce only in part.
func (f *Federation) CheckExport(op *record.Op) (err error) {
	misread := func(w record.TxnOp) bool {
		if w.Type != record.TxnPut || w.Key.Kind != record.KindAccess || !f.peers.Federated(w.Key.Tenant, w.Key.Namespace) {
			return false
		}
		m := &pb.Access{}
		return proto.Unmarshal(w.Value, m) == nil && floor.IsMisread(m)
	}
	if op.Txn != nil && slices.ContainsFunc(op.Txn.Then, misread) {
		f.unfinishedPeers(func(_ string, why *fault.Error) {
			err = fault.New(why.Kind, "%s, which would ignore a part of this access policy", why.Message).WithHint("%s", why.Hint)
		})
	}
	return err
}
