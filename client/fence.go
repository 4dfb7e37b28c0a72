package client

import (
	"context"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

type fence struct {
	lock  string
	token uint64
}

// Fence makes a write of a key or a config entry fail with [ErrConflict] unless token is the fencing
// token of a current holder of a lock. The lock must be in the namespace of the write.
func Fence(lock string, token uint64) WriteOption {
	return func(o *writeOptions) { o.fence = &fence{lock, token} }
}

// writeFenced runs an operation on a config entry in a transaction that checks the fence.
func (c *Client) writeFenced(ctx context.Context, entry *pb.Config, op *pb.TxnOp, o *writeOptions) (revision uint64, err error) {
	compare := []*pb.Compare{{Name: o.fence.lock, Target: pb.Compare_TARGET_LOCK, Number: o.fence.token}}
	or := ""
	if o.revision != 0 || o.absent {
		compare = append(compare, &pb.Compare{Name: entry.GetName(), Target: pb.Compare_TARGET_MODIFY_REVISION, Number: o.revision})
		or = ", or the entry is at another revision"
	}
	err = c.write(ctx, o.message, func(ctx context.Context, options *pb.WriteOptions) error {
		r, err := pb.NewConfigServiceClient(c).Txn(ctx, &pb.TxnRequest{
			Tenant: entry.GetTenant(), Namespace: entry.GetNamespace(), Compare: compare, Then: []*pb.TxnOp{op}, Options: options,
		})
		switch {
		case err != nil:
			return err
		case !r.GetSucceeded():
			return fault.New(fault.Conflict, "config %q was not changed: token %d does not hold lock %q%s", entry.GetName(), o.fence.token, o.fence.lock, or)
		case op.GetDelete() != nil && len(r.GetResults()) > 0 && r.GetResults()[0].GetDeleted() == 0:
			return fault.New(fault.NotFound, "config %q does not exist", entry.GetName())
		}
		revision = r.GetHeader().GetRevision()
		return nil
	})
	return revision, err
}
