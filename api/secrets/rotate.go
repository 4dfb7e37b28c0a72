package secrets

import (
	"cmp"
	"context"
	"time"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/secretspec"
	"supercluster/registry/valid"
	"supercluster/secrets/rotation"
)

// RotateSecret has the leader generate a new version.
func (s *Service) RotateSecret(ctx context.Context, req *pb.RotateSecretRequest) (*pb.RotateSecretResponse, error) {
	ref, err := s.authorize(ctx, access.VerbPut, req)
	if err != nil {
		return nil, err
	}
	call := rotation.Request{
		Tenant: ref.Tenant, Namespace: ref.Namespace, Name: ref.Name,
		Actor: core.CallFrom(ctx).Principal.Name, Message: req.GetOptions().GetMessage(), ID: req.GetOptions().GetRequestId(),
	}
	if req.GetOverlap() != nil {
		if err := valid.Duration("overlap", &req.Overlap, 0, 0, secretspec.MaxOverlap); err != nil {
			return nil, err
		}
		call.Overlap = new(req.GetOverlap().AsDuration())
	}
	if err := cmp.Or(
		secretspec.Name("name", ref.Name), valid.Text("options.message", call.Message, registry.MaxDescription),
	); err != nil {
		return nil, err
	}
	if _, err := s.Core.Writes.Recall(ctx, ref.Tenant, req.GetOptions()); err != nil { // the secret itself recognizes a duplicate
		return nil, err
	}
	if s.Rotation == nil {
		return nil, fault.New(fault.Unsupported, "this server does not rotate secrets")
	}
	resp, err := s.Rotation.Rotate(ctx, call)
	if err != nil {
		return nil, s.explainSealedLeader(err)
	}
	s.Core.Writes.Remember(ctx, ref.Tenant, req.GetOptions())
	written := record.Op{Type: record.OpTxn, Txn: &record.Txn{Shard: record.ShardData}}
	s.Core.Writes.Settle(ctx, written, record.Result{Revision: resp.GetHeader().GetRevision()})
	return resp, nil
}

// explainSealedLeader makes the error temporary if the leader of a group cannot decrypt, but this server can. A witness that
// has won an election, or a sealed member, hands over its leadership.
func (s *Service) explainSealedLeader(err error) error {
	if !fault.Is(err, fault.Sealed) || !s.Core.IsGroup() {
		return err
	}
	if _, sealed := s.Core.Secrets().Resolve(""); sealed != nil {
		return err
	}
	return fault.New(fault.Unavailable, "the leader of the group cannot decrypt secrets, and is being replaced").WithRetryAfter(time.Second)
}
