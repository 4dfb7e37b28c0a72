package native

import (
	"context"
	"fmt"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// checkDuplicate rejects the put of an entry that the first request with its ID has not written. The store takes any request for a
// duplicate if the ID is from before level 9, and so has no hash. In a federated namespace, the revision can be that of a former home.
func (s configService) checkDuplicate(ctx context.Context, done *core.Written) error {
	entry, first := done.Message.(*pb.Config), done.Result.Revision
	in := registry.NamespaceOf(entry.GetTenant(), entry.GetNamespace())
	rec, found, _, unreadable := s.api.cfg.Region.Get(ctx, done.Op.Txn.Then[0].Key, first, record.LevelLocal)
	if unreadable != nil || found && rec.ModifyRevision == first {
		return nil // a revision that is compacted shows nothing
	}
	if s.api.cfg.Federation != nil && s.api.exportsOf(s.api.cfg.Views.View(), in.Tenant).federates(in.Namespace) {
		return nil
	}
	return fault.New(fault.Conflict, "the request ID was already used for a different request, at revision %d", first).
		WithReason(fault.RequestIDReused, fault.Details{"revision": fmt.Sprint(first)}).
		WithHint("nothing was changed; use a new request ID for each write")
}
