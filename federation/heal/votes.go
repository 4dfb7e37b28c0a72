package heal

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/peering"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/secretspec"
)

// A region that forgot its vote on a takeover could give it to a second candidate. A vote on a placement is recovered with
// the placement. Votes on secrets are settings, so the region publishes them in its setup.

// maxVotes bounds the votes in a setup. The newest ones are published.
const maxVotes = 256

// readVotes adds this region's votes on secrets to its setup.
func readVotes(r state.Reader, setup *pb.RegionSetup) error {
	votes, err := state.ReadRange(r, secretspec.Votes(), 0)
	if err != nil || len(votes.Records) == 0 {
		return err
	}
	slices.SortStableFunc(votes.Records, func(a, b record.Record) int { return cmp.Compare(b.ModifyRevision, a.ModifyRevision) })
	values, lost := map[record.Key][]byte{}, map[string]bool{}
	for _, rec := range votes.Records[:min(len(votes.Records), maxVotes)] {
		vote := &pb.AdoptionStep{}
		if err := proto.Unmarshal(rec.Value, vote); err != nil {
			return err
		}
		values[rec.Key], lost[hex.EncodeToString(vote.GetFrom())] = rec.Value, true
	}
	setup.SecretVotes = map[string][]byte{}
	return state.EachFederated(r, func(tenant, namespace uint32, ns *record.FederatedNamespace) error {
		for id := range lost {
			if value, found := values[secretspec.VoteKey(id, tenant, namespace)]; found {
				setup.SecretVotes[fmt.Sprintf("%s/%x/%s", id, ns.Tenant, ns.Namespace)] = bytes.Clone(value)
			}
		}
		return nil
	})
}

// recoverVotes restores the votes on secrets, and the takeovers that this region has won with them. It deletes no vote:
// one that has ended is deleted again when this region hears the lost one.
func (s *lostSetup) recoverVotes(ctx context.Context) error {
	var spaces map[space]*localSpace
	if err := s.f.here.Read(func(r state.Reader) (err error) {
		spaces, err = readSpaces(r)
		return err
	}); err != nil {
		return err
	}
	var puts []record.TxnOp
	for name, value := range s.doc.GetSetup().GetSecretVotes() {
		lost, rest, _ := strings.Cut(name, "/")
		tenant, namespace, _ := strings.Cut(rest, "/")
		uid, _ := peering.ParseID(tenant)
		in, vote := spaces[space{uid, namespace}], &pb.AdoptionStep{}
		if in == nil || bytes.Equal(value, s.local.GetSecretVotes()[name]) || proto.Unmarshal(value, vote) != nil {
			continue
		}
		puts = append(puts, record.TxnOp{Type: record.TxnPut, Key: secretspec.VoteKey(lost, in.tenant, in.namespace), Value: value})
		if vote.GetKind() != pb.AdoptionStep_KIND_UNSPECIFIED {
			puts = append(puts, record.TxnOp{Type: record.TxnPut, Key: secretspec.TakeoverKey(lost, in.tenant, in.namespace), Value: value})
		}
	}
	if len(puts) == 0 {
		return nil
	}
	_, err := s.f.here.Propose(ctx, record.Op{Type: record.OpTxn, Txn: &record.Txn{Then: puts, Writer: s.writer()}})
	return err
}
