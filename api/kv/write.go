package kv

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/keyspace"
	"supercluster/internal/base/fault"
	"supercluster/internal/security/redact"
	"supercluster/region/record"
	"supercluster/registry/valid"
)

// quote returns a key as an error shows it.
func quote(key string) string { return valid.Quote(redact.All(key)) }

// conditional is a request for one write.
type conditional interface {
	scoped
	GetCompare() []*pb.KeyCompare
	GetOptions() *pb.WriteOptions
}

// write ends a handler with one operation, which runs if the comparisons of the request hold. See core.ProposeLast for the rules.
func write[R any](
	ctx context.Context, s *KeyService, req conditional, op keyspace.Op, respond func(*pb.WriteHeader, keyspace.Result) (R, error),
) (none R, _ error) {
	conditions, err := comparesOf("compare", req.GetCompare())
	if err != nil {
		return none, err
	}
	w, err := s.space(ctx, req).Truncating(maxResponse).PrepareWrite(ctx, conditions, op, req.GetOptions())
	if err != nil {
		return none, err
	}
	return core.ApplyLast(ctx, w.Store, w.Op, func(applied record.Result, err error) (none R, _ error) {
		result, err := w.Result(ctx, applied, err)
		switch {
		case err != nil:
			return none, err
		case !result.Succeeded:
			return none, errCondition(conditions)
		case len(result.Results) == 0:
			return none, fault.New(fault.Conflict, "the request ID was already used for another operation").
				WithReason(fault.RequestIDReused, nil)
		}
		return respond(s.writeHeader(req, result.Revision, result.Duplicate), result.Results[0])
	})
}

func errCondition(conditions []keyspace.Compare) error {
	if len(conditions) != 1 {
		return fault.New(fault.Conflict, "at least one of the %d conditions does not hold", len(conditions))
	}
	switch c := &conditions[0]; {
	case c.Operator != record.CompareEqual || !c.Single():
	case c.Target == record.CompareLock:
		return fault.New(fault.Conflict, "fencing token %d does not hold lock %s", c.Number, quote(c.From)).
			WithHint("stop the work that the lock protects, and acquire the lock again")
	case c.Target == record.CompareValue || c.Target == record.CompareLease:
	case c.Number == 0:
		return fault.New(fault.Conflict, "key %s already exists", quote(c.From))
	case c.Target == record.CompareModifyRevision:
		return fault.New(fault.Conflict, "key %s is not at revision %d", quote(c.From), c.Number).WithHint("read the key again, and repeat the change")
	}
	return fault.New(fault.Conflict, "the condition on %s does not hold", quote(conditions[0].From))
}

// PutKey writes one key.
func (s *KeyService) PutKey(ctx context.Context, req *pb.PutKeyRequest) (*pb.PutKeyResponse, error) {
	put, err := putOf("put", req.GetPut())
	if err == nil && req.GetKeepFlags() {
		err = s.keepFlags(ctx, req, put)
	}
	if err != nil {
		return nil, err
	}
	return write(ctx, s, req, keyspace.Op{Put: put}, respondToPut)
}

func respondToPut(header *pb.WriteHeader, result keyspace.Result) (*pb.PutKeyResponse, error) {
	resp := &pb.PutKeyResponse{Header: header}
	if len(result.Records) > 0 {
		resp.Previous = keyValue(&result.Records[0])
	}
	return resp, nil
}

// keepFlags copies the flags of a key to a put. The condition on the revision ensures that they do
// not change before the put is applied.
func (s *KeyService) keepFlags(ctx context.Context, req *pb.PutKeyRequest, put *keyspace.Put) error {
	conditions, err := comparesOf("compare", req.GetCompare())
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(conditions, func(c keyspace.Compare) bool {
		return c.Span == keyspace.One(put.Key) && c.Target == record.CompareModifyRevision && c.Operator == record.CompareEqual
	}) {
		return fault.Field("keep_flags", "requires a condition on the modify revision of the key").WithHint("in the CLI, add --if-revision")
	}
	return s.space(ctx, req).KeepFlags(ctx, put)
}

// DeleteKeys deletes a range of keys.
func (s *KeyService) DeleteKeys(ctx context.Context, req *pb.DeleteKeysRequest) (*pb.DeleteKeysResponse, error) {
	del, err := deleteOf("delete", req.GetDelete())
	if err != nil {
		return nil, err
	}
	return write(ctx, s, req, keyspace.Op{Delete: del}, respondToDelete)
}

func respondToDelete(header *pb.WriteHeader, result keyspace.Result) (*pb.DeleteKeysResponse, error) {
	return &pb.DeleteKeysResponse{
		Header: header, Deleted: result.Count, Previous: keyValues(result.Records), Truncated: result.Truncated,
	}, nil
}

// TxnKeys runs a transaction.
func (s *KeyService) TxnKeys(ctx context.Context, req *pb.TxnKeysRequest) (*pb.TxnKeysResponse, error) {
	var reader txnReader
	t, err := reader.txn("txn", req.GetTxn(), 1)
	if err != nil {
		return nil, err
	}
	if reader.comparisons+reader.accesses == 0 { // it would need no permission, and still reveal whether the namespace exists
		return nil, fault.Field("txn", "has no comparison, put, delete or get")
	}
	result, err := s.space(ctx, req).Truncating(maxResponse).Txn(ctx, t, req.GetOptions(), false)
	if err != nil {
		return nil, err
	}
	header := s.writeHeader(req, result.Revision, result.Duplicate)
	resp := &pb.TxnKeysResponse{Header: header, Succeeded: result.Succeeded, Results: resultsOf(result.Results)}
	if !t.Writes() && proto.Size(resp) > maxResponse {
		return nil, errResponseSize("set a limit, or list the keys in pages")
	}
	return resp, nil
}

func resultsOf(results []keyspace.Result) []*pb.KeyResult {
	out := make([]*pb.KeyResult, len(results))
	for i, r := range results {
		out[i] = &pb.KeyResult{
			Kvs: keyValues(r.Records), Count: r.Count, More: r.More, Truncated: r.Truncated,
			Succeeded: r.Succeeded, Results: resultsOf(r.Results),
		}
	}
	return out
}

// CompactKeys makes old revisions of the namespace's keys unreadable.
func (s *KeyService) CompactKeys(ctx context.Context, req *pb.CompactKeysRequest) (*pb.CompactKeysResponse, error) {
	result, err := s.space(ctx, req).Compact(ctx, req.GetRevision(), req.GetOptions())
	if err != nil {
		return nil, err
	}
	return &pb.CompactKeysResponse{Header: s.writeHeader(req, result.Revision, result.Duplicate)}, nil
}

// advanced returns a space of the store whose revision a request raises.
func (s *KeyService) advanced(ctx context.Context, req *pb.AdvanceRevisionRequest) keyspace.Space {
	if req.GetNamespace() == "" {
		return s.space(ctx, req).Regional()
	}
	return s.space(ctx, req)
}

// AdvanceRevision raises the revision of the region, or of the store of a namespace.
func (s *KeyService) AdvanceRevision(ctx context.Context, req *pb.AdvanceRevisionRequest) (*pb.AdvanceRevisionResponse, error) {
	result, err := s.advanced(ctx, req).Advance(ctx, req.GetRevision(), req.GetOptions())
	if err != nil {
		return nil, err
	}
	if req.GetNamespace() == "" {
		return &pb.AdvanceRevisionResponse{Header: core.WriteHeader(result)}, nil
	}
	return &pb.AdvanceRevisionResponse{Header: s.writeHeader(req, result.Revision, result.Duplicate)}, nil
}
