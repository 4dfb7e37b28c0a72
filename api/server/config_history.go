package server

import (
	"context"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

func (s configService) ListConfigHistory(ctx context.Context, req *pb.ListConfigHistoryRequest) (*pb.ListConfigHistoryResponse, error) {
	ns := registry.NamespaceOf(req.GetTenant(), req.GetNamespace())
	h, err := s.s.history(ctx, ns.Config(req.GetName()).Ref(), req)
	if err != nil {
		return nil, err
	}
	resp := &pb.ListConfigHistoryResponse{Header: h.header}
	left := maxAnswer
	for i, version := range h.versions {
		if !req.GetKeysOnly() {
			left -= len(version.Value)
		}
		if resp.NextPageToken = h.endsBefore(i, left); resp.GetNextPageToken() != "" {
			break
		}
		if left < 0 {
			return nil, fault.New(fault.TooLarge, "the combined size of the versions of %q exceeds %s", req.GetName(), fault.Size(maxAnswer)).
				WithHint("use page_size to paginate, limit to request fewer versions, or keys_only to omit the values")
		}
		resp.Versions = append(resp.Versions, &pb.ConfigVersion{Config: configEntry(h.reading, ns, version, req.GetKeysOnly()), Deleted: version.Deleted})
	}
	return resp, nil
}

func (s configService) RollbackConfig(ctx context.Context, req *pb.RollbackConfigRequest) (*pb.RollbackConfigResponse, error) {
	ref := registry.RefTo(record.KindConfig, req.GetTenant(), req.GetNamespace(), req.GetName())
	old, err := resourceService{s: s.s}.version(ctx, ref, req.GetToRevision())
	if err != nil {
		return nil, err
	}
	header, answer, err := s.put(ctx, ref, old.GetConfig(), registry.Condition{ExpectRevision: req.GetExpectRevision()}, req.GetOptions())
	return &pb.RollbackConfigResponse{Header: header, Config: answer}, err
}

func (s configService) Txn(ctx context.Context, req *pb.TxnRequest) (*pb.TxnResponse, error) {
	c := core.CallFrom(ctx)
	for _, r := range core.TxnRequests(req) {
		if err := c.Decide(r); err != nil {
			return nil, err
		}
	}
	dropped := [2][]string{s.droppedFormats(ctx, req, req.GetThen()), s.droppedFormats(ctx, req, req.GetElse())}
	op, res, err := s.s.core.Writes.Txn(ctx, func(v *registry.View) (record.Op, error) {
		return registry.ConfigTxnOp(v, req, s.s.core.Writes.Of(ctx, c.Caller, req.GetOptions()))
	})
	if err != nil {
		return nil, err
	}
	answer := registry.ConfigTxnAnswer(s.s.cfg.RegionName, req, res)
	s.txnSources(ctx, answer, op, res)
	if answer.Warnings = dropped[1]; answer.GetSucceeded() {
		answer.Warnings = dropped[0]
	}
	if res.Duplicate {
		answer.Warnings = nil
	}
	return answer, nil
}

// droppedFormats returns the warnings of the puts of a transaction, before it runs.
func (s configService) droppedFormats(ctx context.Context, req *pb.TxnRequest, ops []*pb.TxnOp) (warnings []string) {
	for _, op := range ops {
		if put := op.GetPut(); put != nil {
			ref := registry.RefTo(record.KindConfig, req.GetTenant(), req.GetNamespace(), put.GetName())
			for _, w := range s.s.droppedFormat(ctx, ref, put.GetFormat()) {
				warnings = append(warnings, "config "+put.GetName()+": "+w)
			}
		}
	}
	return warnings
}

// txnSources says of each entry that a transaction put or read where it was written, and of those put their version. What is read may
// still be another region's, from before it had its home here.
func (s configService) txnSources(ctx context.Context, answer *pb.TxnResponse, op record.Op, res record.Result) {
	v, ran := s.s.core.Reads.Written(), op.Txn.Then
	if !answer.GetSucceeded() {
		ran = op.Txn.Else
	}
	for i, result := range answer.GetResults() {
		c, origin := result.GetConfig(), &record.Origin{}
		if c == nil {
			continue
		}
		if read := res.Txn.Ops[i].Records; len(read) > 0 {
			origin = &read[0].Origin
		} else {
			s.s.core.Records.Version(ctx, c.GetMeta(), ran[i].Key, res.Revision)
		}
		c.Source = v.Placed(origin, c.GetMeta().GetModifyRevision())
	}
}
