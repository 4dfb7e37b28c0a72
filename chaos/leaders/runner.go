package leaders

import (
	"context"
	"fmt"
	"os"
	"sort"
	"sync"
	"time"

	"supercluster/chaos/drive"
	"supercluster/chaos/history"
	"supercluster/chaos/insist"
	"supercluster/chaos/internal/remote"
	"supercluster/chaos/schedule"
	"supercluster/chaos/tally"
	"supercluster/test/testutil/procs"
)

const (
	tryFor  = 1 * time.Second       // one question about a server
	giveUp  = 8 * time.Second       // after it the outcome of a write is unknown
	backOff = 20 * time.Millisecond // between attempts
	pause   = 4 * time.Millisecond  // between operations of one writer: the run is about faults, not load
)

// runner is one run: what it started and what it found.
type runner struct {
	options
	tally.Tally

	group   *procs.Group
	region  *procs.Region
	servers *insist.Servers
	script  drive.Script
	site    *drive.Site
	proxy   *proxy
	gaps    []time.Duration // from each kill to the first write that was sent after it and acknowledged
}

// start starts a region of three nodes, and prepares its clients. The caller must call close, even after an error.
func (r *runner) start(ctx context.Context, binary string, clients int) (err error) {
	r.servers = &insist.Servers{GiveUp: giveUp}
	if r.group, err = procs.NewGroup(); err != nil {
		return err
	}
	if r.region, err = r.group.StartRegion(ctx, binary, 3); err != nil {
		return err
	}
	if r.servers.Conns, err = r.region.ConnectEach(); err != nil {
		return err
	}
	r.script = drive.NewScript(1, schedule.Workload{Clients: clients, Groups: 12, Keys: 1, Mix: []schedule.Weight{
		{Kind: history.CallPut, Weight: 3},
		{Kind: history.CallGet, Weight: 3},
		{Kind: history.CallCAS, Weight: 2},
		{Kind: history.CallInsert, Weight: 2},
	}}, drive.Pace{Ask: tryFor, KnowIn: giveUp, AskAgain: backOff, RestLeast: pause, RestMost: pause})
	r.site = r.script.Add("dc1", &remote.Region{Run: r.script.Run, Name: "dc1", Nodes: r.region.Nodes, Conns: r.servers.Conns})
	return nil
}

func (r *runner) close() {
	for _, conn := range r.servers.Conns {
		_ = conn.Close()
	}
	if r.group != nil {
		r.group.Close()
	}
}

// startEnvoy starts the proxy with the bootstrap of a binary. Without an Envoy, r.proxy is nil.
func (r *runner) startEnvoy(ctx context.Context, binary string) (err error) {
	if r.proxy, err = startProxy(ctx, r.group, r.region, binary, procs.FindEnvoy(r.envoy, ".")); err != nil {
		return err
	}
	if r.proxy == nil && os.Getenv("SUPERCLUSTER_REQUIRE_CLIENTS") != "" {
		r.Check(false, "there is no Envoy: run `make tools`, or set ENVOY_BIN")
	}
	return nil
}

// underLoad runs steps until one fails, while the clients write and requests go through the proxy.
func (r *runner) underLoad(ctx context.Context, steps ...func(context.Context) error) error {
	loading, stop := context.WithCancel(ctx)
	defer r.script.Write(loading)()
	var requests sync.WaitGroup
	defer requests.Wait()
	defer stop()
	requests.Go(func() { r.proxy.run(loading) })
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (r *runner) run(ctx context.Context) error {
	starting, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	defer r.close()
	if err := r.start(starting, r.binary, r.writers); err != nil {
		return err
	}
	if err := r.startEnvoy(starting, r.binary); err != nil {
		return err
	}
	if err := r.underLoad(ctx, r.killLeaders, r.moveEnvoy); err != nil {
		return err
	}
	r.judgeGaps()
	r.proxy.judge(r)
	return r.script.Judge(ctx, &r.Tally)
}

// killLeaders kills the leader, waits until writes go on, starts it again and waits until it is back.
func (r *runner) killLeaders(ctx context.Context) error {
	for n := range r.kills {
		i, err := r.servers.Leader(ctx)
		if err != nil {
			return err
		}
		killed := time.Now()
		if err := r.region.Servers[i].Kill(); err != nil {
			return err
		}
		gone := func(context.Context) bool { return r.site.WrittenSince(killed) }
		waiting, cancel := context.WithTimeout(ctx, 30*time.Second)
		err = procs.WaitUntil(waiting, "a write after the leader was killed", gone)
		cancel()
		if err != nil {
			return err
		}
		gap := time.Since(killed)
		r.gaps = append(r.gaps, gap)
		fmt.Printf("     kill %2d: %s, writes go on after %v\n", n+1, r.region.Nodes[i], gap.Round(time.Millisecond))
		if err := r.region.Restart(i); err != nil {
			return err
		}
		if err := r.waitAll(ctx); err != nil {
			return err
		}
	}
	return nil
}

// waitAll waits until every node has caught up.
func (r *runner) waitAll(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	return r.servers.CaughtUp(ctx, r.region.Servers...)
}

func (r *runner) judgeGaps() {
	sorted := append([]time.Duration(nil), r.gaps...)
	sort.Slice(sorted, func(i, j int) bool { return sorted[i] < sorted[j] })
	within := sort.Search(len(sorted), func(i int) bool { return sorted[i] > time.Second })
	allowed := len(sorted) / 20
	r.Check(len(sorted)-within <= allowed, "writes go on within 1 s after %d of %d kills (p50 %v)", within, len(sorted), sorted[len(sorted)/2].Round(time.Millisecond))
	r.Check(sorted[len(sorted)-1] <= 2*time.Second, "and never later than 2 s (max %v)", sorted[len(sorted)-1].Round(time.Millisecond))
}
