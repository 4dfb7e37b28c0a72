package fleet

import (
	"context"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "supercluster/api/gen/supercluster/v1"
	apistatus "supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/wait"
)

// client calls the API of a region.
type client struct {
	conns []*grpc.ClientConn
	// current is the node that receives calls.
	current atomic.Int32
}

func (c *client) close() {
	for _, conn := range c.conns {
		_ = conn.Close()
	}
}

// call makes an idempotent call. Like a client library, it tries the next node after an error that may pass.
func (c *client) call(ctx context.Context, fn func(context.Context, *grpc.ClientConn) error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		node := c.current.Load()
		err := fn(ctx, c.conns[node])
		switch status.Code(err) {
		case codes.Unavailable, codes.DeadlineExceeded, codes.Aborted, codes.Unknown:
		case codes.ResourceExhausted:
			if !fault.Is(apistatus.FromGRPC(err), fault.Busy) {
				return err
			}
		default:
			return err
		}
		c.conns[node].ResetConnectBackoff()
		c.current.CompareAndSwap(node, (node+1)%Nodes)
		if wait.Sleep(ctx, 20*time.Millisecond) != nil {
			return err
		}
	}
}

func (c *client) register(ctx context.Context, instance *pb.Instance) error {
	return c.call(ctx, func(ctx context.Context, conn *grpc.ClientConn) error {
		_, err := pb.NewRegistryServiceClient(conn).RegisterInstance(ctx, &pb.RegisterInstanceRequest{Instance: instance})
		return err
	})
}
