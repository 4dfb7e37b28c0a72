package meshca

import (
	"cmp"
	"context"
	"errors"
	"math"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
)

// write is the author of a change. The region applies at most one change for each request ID.
type write struct {
	record.Writer
	requestID string
	hash      record.RequestHash
	seen      uint64
}

func writeOf(req *pb.RotateMeshCARequest, w record.Writer) write {
	if req.GetCsr() || req.GetOptions().GetRequestId() == "" { // repeating a CSR returns a request for the same key
		return write{Writer: w}
	}
	hash := registry.DigestRequest(req).Hash(nil) // the certificate determines the private key
	if req.GetForce() {                           // here it selects another change
		hash.Content++
	}
	return write{w, req.GetOptions().GetRequestId(), hash, cmp.Or(req.GetOptions().GetSeenRevision(), math.MaxUint64)}
}

// repeatedError means that the request ID of a change was applied at a revision.
type repeatedError struct{ revision uint64 }

func (repeatedError) Error() string { return "the request has already been applied" }

// checkFirstRun returns a repeatedError if a request ID has been applied. It asks with a comparison that
// fails, which the region does not remember.
func (a *Authority) checkFirstRun(ctx context.Context, w write) error {
	if w.requestID == "" {
		return nil
	}
	if _, err := a.swap(ctx, math.MaxInt64, nil, w); errors.As(err, &repeatedError{}) {
		return err
	}
	return nil
}

// firstID returns the ID in the response to a request that was applied at a revision. If that version of
// the record has been compacted, the current one stands in for it.
func (a *Authority) firstID(ctx context.Context, req *pb.RotateMeshCARequest, revision uint64, current *pb.StoredMeshCA) string {
	at := func(revision uint64) *pb.StoredMeshCA {
		if rec, found, _, err := a.cfg.Region.Get(ctx, recordKey, revision, record.LevelLinearizable); err == nil && found {
			ca, _ := decode(rec) // nil if it is damaged
			return ca
		}
		return nil
	}
	switch {
	case req.GetCancel():
		before := at(revision - 1)
		return cmp.Or(inState(before, published), inState(before, prepared)).GetAuthority().GetId()
	case req.GetDistrust() && !req.GetForce():
		return ""
	default:
		after := cmp.Or(at(revision), current)
		return cmp.Or(inState(after, published), inState(after, active)).GetAuthority().GetId()
	}
}
