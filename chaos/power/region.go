package power

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/chaos/check"
	"supercluster/chaos/drive"
	"supercluster/chaos/history"
	"supercluster/chaos/insist"
	"supercluster/chaos/internal/remote"
	"supercluster/chaos/schedule"
	"supercluster/test/testutil/procs"
)

const (
	startFor = 30 * time.Second
	askEvery = 10 * time.Millisecond
	tryFor   = 700 * time.Millisecond
)

// region is the servers of a part of the run and what was written to them.
type region struct {
	*procs.Region
	group  *procs.Group
	conns  []*grpc.ClientConn
	remote *remote.Region
	script drive.Script
	site   *drive.Site
}

// start starts n servers, on data folders of the caller's choice if data is given.
func (r *runner) start(ctx context.Context, n int, data func(int) string) (*region, error) {
	group, err := procs.NewGroup()
	if err != nil {
		return nil, err
	}
	g := &region{group: group}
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
	// The clients never rest, and their values are long enough to fill files. They soon give a write up, so that they stop quickly.
	mix := []schedule.Weight{{Kind: history.CallInsert, Weight: 3}, {Kind: history.CallTxn, Weight: 1}}
	g.script = drive.NewScript(r.seed, schedule.Workload{Clients: 6, Groups: 6, Keys: 2, Padding: 300, Mix: mix},
		drive.Pace{Ask: tryFor, KnowIn: 5 * askEvery, AskAgain: askEvery})
	g.remote = &remote.Region{Run: g.script.Run, Name: "dc1", Nodes: g.Nodes, Conns: g.conns}
	g.site = g.script.Add("dc1", g.remote)
	return g, nil
}

func (g *region) acknowledged() int {
	n, _ := g.site.Writes()
	return n
}

// compare checks that a node has what was acknowledged. The clients must have stopped.
func (g *region) compare(ctx context.Context, node int, consistency pb.Consistency) (check.Result, error) {
	state, err := g.remote.Node(node).State(ctx, consistency)
	if err != nil {
		return check.Result{}, fmt.Errorf("read %s: %w", g.Nodes[node], err)
	}
	return g.script.Kept(g.Nodes[node], state)
}

// judge checks the local state of a node after some faults.
func (r *runner) judge(ctx context.Context, g *region, node int, faults string) {
	kept, err := g.compare(ctx, node, pb.Consistency_CONSISTENCY_LOCAL)
	if err != nil {
		r.Check(false, "after %s: %v", faults, err)
		return
	}
	r.Check(kept.Passed(), "after %s: %s", faults, kept.String())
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
