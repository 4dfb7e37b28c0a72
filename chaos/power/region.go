package power

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/chaos/insist"
	"supercluster/test/testutil/procs"
)

const (
	startFor = 30 * time.Second
	askEvery = 10 * time.Millisecond
)

// region is the servers of a part of the run and what was written to them.
type region struct {
	*procs.Region
	group  *procs.Group
	conns  []*grpc.ClientConn
	ledger *ledger
}

// start starts n servers, on data folders of the caller's choice if data is given.
func (r *runner) start(ctx context.Context, n int, data func(int) string) (*region, error) {
	group, err := procs.NewGroup()
	if err != nil {
		return nil, err
	}
	g := &region{group: group, ledger: newLedger()}
	err = within(ctx, startFor, func(ctx context.Context) error {
		g.Region, err = group.StartRegionAt(ctx, r.binary, n, procs.Place{Data: data})
		return err
	})
	if err == nil {
		g.conns, err = g.ConnectEach()
	}
	if err != nil {
		group.Close()
		return nil, err
	}
	return g, nil
}

// close ends the servers; what they left is kept when something failed.
func (g *region) close(r *runner, failedBefore int) {
	for _, c := range g.conns {
		c.Close()
	}
	if r.Failed() > failedBefore {
		to := r.keep
		if to == "" {
			to, _ = os.MkdirTemp("", "supercluster-chaos-")
		}
		for i, folder := range g.Folders {
			_ = procs.CopyData(filepath.Join(to, g.Nodes[i]), folder)
		}
		for _, p := range g.Servers {
			_ = os.WriteFile(filepath.Join(to, p.Name+".log"), []byte(p.Tail()), 0o600)
		}
		fmt.Println("     data and logs are in", to)
	}
	g.group.Close()
}

// back waits until nodes have all that any of them has now, and the first answers a read that needs the leader.
func (g *region) back(ctx context.Context, nodes ...int) error {
	var waited []*procs.Process
	var servers insist.Servers
	for _, i := range nodes {
		waited, servers.Conns = append(waited, g.Servers[i]), append(servers.Conns, g.conns[i])
	}
	return within(ctx, startFor, func(ctx context.Context) error {
		if err := servers.CaughtUp(ctx, waited...); err != nil {
			return err
		}
		return procs.WaitUntil(ctx, "a linearizable read", func(ctx context.Context) bool { return g.linearizable(ctx, nodes[0]) }, waited...)
	})
}

// linearizable reports whether a node answers a read that needs the leader.
func (g *region) linearizable(ctx context.Context, i int) bool {
	ctx, cancel := context.WithTimeout(ctx, tryFor)
	defer cancel()
	_, err := pb.NewConfigServiceClient(g.conns[i]).ListConfigs(ctx, &pb.ListConfigsRequest{
		CountOnly: true, Read: &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LINEARIZABLE},
	})
	return err == nil
}
