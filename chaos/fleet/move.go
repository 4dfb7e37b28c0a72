package fleet

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/test/testutil/procs"
)

// Trusting returns sites of n nodes that accept the operators of each other.
func Trusting(names []string, n int) (sites []Site) {
	var operators []string
	for _, name := range names {
		operators = append(operators, "*@"+name)
		sites = append(sites, Site{Name: name, Nodes: n, Adjust: func(p *procs.Place) { p.Settings = map[string]any{"operators": operators} }})
	}
	return sites
}

// Call makes a call on a random node, and converts its error to a fault.
func (r *Region) Call(ctx context.Context, do func(context.Context, *grpc.ClientConn) error) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := do(ctx, r.Conns[rand.IntN(len(r.Conns))]); err != nil {
		return status.FromGRPC(err)
	}
	return nil
}

// Temporary reports whether a client would repeat a call after an error.
func Temporary(err error) bool {
	return err != nil && (fault.KindOf(err).Retryable() || fault.Is(err, fault.Deadline))
}

// Move moves a prefix of the default namespace, and waits until that is done.
func (r *Region) Move(ctx context.Context, prefix, to string) error {
	var progress *pb.MoveProgress
	for {
		err := r.Call(ctx, func(ctx context.Context, conn *grpc.ClientConn) error {
			got, err := pb.NewMoveServiceClient(conn).MoveHome(ctx, &pb.MoveHomeRequest{Prefix: prefix, To: to, Id: cmp.Or(progress.GetPlacements()...).GetId()})
			progress = cmp.Or(got.GetProgress(), progress)
			return err
		})
		if progress.GetDone() || err != nil && !Temporary(err) {
			return err
		}
		if !lifecycle.Sleep(ctx, 100*time.Millisecond) {
			return fmt.Errorf("%s: %w", progress.GetWaiting(), cmp.Or(err, ctx.Err()))
		}
	}
}
