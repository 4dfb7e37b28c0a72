package leaders

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/chaos/tally"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/test/testutil/procs"
)

const (
	writeRate    = 200 // a second
	mostWaiting  = 64  // writes without an answer; further ones are sent late
	longestPause = 2 * time.Second
)

// lifetime is a run in which a region is upgraded and changes its members, by the commands of docs/operations/upgrade.md and docs/operations/members.md.
type lifetime struct {
	runner
	released string

	mu              sync.Mutex // guards the fields below
	doing, pausedIn string
	lastAck         time.Time
	pause           time.Duration
}

// MembersScene upgrades a region, replaces two dead nodes, and goes down to one node and up to three.
func MembersScene(f *flag.FlagSet) func(context.Context) error {
	l := &lifetime{}
	f.StringVar(&l.binary, "binary", "bin/supercluster", "the server to test")
	f.StringVar(&l.released, "released", "bin/supercluster-previous", "the version to upgrade from, as tools/released.sh builds it")
	f.StringVar(&l.envoy, "envoy", "", "the Envoy to use; default: ENVOY_BIN, then .tools/bin/envoy, then PATH")
	return func(ctx context.Context) error { return l.End(l.run(ctx), "chaos members:") }
}

func (l *lifetime) run(ctx context.Context) (err error) {
	for _, path := range []*string{&l.binary, &l.released} { // servers start in another folder
		if *path, err = filepath.Abs(*path); err != nil {
			return err
		}
	}
	first, acts := l.released, []func(context.Context) error{l.upgradeAndBack, l.replaceTwo, l.downAndUp}
	if _, err := os.Stat(first); err != nil {
		fmt.Println("SKIP the upgrade: there is no released version; run `tools/released.sh bin/supercluster-previous`")
		first, acts = l.binary, acts[1:]
	}
	defer l.close()
	if err := l.start(ctx, first, 2); err != nil {
		return err
	}
	if err := l.startEnvoy(ctx, first); err != nil {
		return err
	}
	writing, stop := context.WithCancel(ctx)
	var steady sync.WaitGroup
	steady.Go(func() { l.writeSteadily(writing) })
	err = l.underLoad(ctx, acts...)
	stop()
	steady.Wait()
	if err != nil {
		return err
	}
	l.Check(l.pause <= longestPause, "writes never paused for more than %v (max %v, at: %s)", longestPause, l.pause.Round(time.Millisecond), l.pausedIn)
	_, failed := l.site.Writes()
	l.Check(failed == 0, "%d writes failed for clients that know all three addresses", failed)
	l.proxy.judge(&l.runner)
	return l.script.Judge(ctx, &l.Tally)
}

// writeSteadily writes unique entries at writeRate, and notes the longest time without an acknowledgement.
func (l *lifetime) writeSteadily(ctx context.Context) {
	var writes sync.WaitGroup
	defer writes.Wait()
	began, waiting := time.Now(), make(chan struct{}, mostWaiting)
	l.lastAck = began
	for i := 0; ctx.Err() == nil; i++ {
		time.Sleep(time.Until(began.Add(time.Duration(i) * time.Second / writeRate)))
		waiting <- struct{}{}
		writes.Go(func() {
			defer func() { <-waiting }()
			if !l.site.Insert(ctx) {
				return
			}
			l.mu.Lock()
			defer l.mu.Unlock()
			if pause := time.Since(l.lastAck); pause > l.pause {
				l.pause, l.pausedIn = pause, l.doing
			}
			l.lastAck = time.Now()
		})
	}
}

func (l *lifetime) begin(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.doing = fmt.Sprintf(format, args...)
	fmt.Println("    ", l.doing)
}

// command runs the command line against the region, and gives its output.
func (r *runner) command(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, r.binary, args...)
	cmd.Env = append(os.Environ(), "SUPERCLUSTER_SERVER="+strings.Join(r.region.GRPC, ","))
	return procs.Output(cmd)
}

// upgradeAndBack upgrades all nodes with the feature level held, takes all back, and upgrades them for good.
func (l *lifetime) upgradeAndBack(ctx context.Context) error {
	var old *pb.GetStatusResponse
	// A new region reaches the level of its version shortly after it starts.
	if err := l.awaitNode(ctx, 0, func(s *pb.GetStatusResponse) bool { old = s; return s.GetFeatureLevel() >= s.GetVersionLevel() }); err != nil {
		return err
	}
	for n, round := range []struct {
		what, binary, version string
		level                 uint32
		environment           []string
	}{
		{"upgrade with a manual finish", l.binary, "", old.GetFeatureLevel(), []string{"SUPERCLUSTER_UPGRADE_FINISH=manual"}},
		{"go back", l.released, old.GetVersion(), old.GetFeatureLevel(), nil},
		{"upgrade", l.binary, "", record.FeatureLevel, nil},
	} {
		for range l.region.Nodes {
			if err := l.restartNext(ctx, round.what, round.binary, round.version, round.environment); err != nil {
				return err
			}
		}
		if err := l.awaitNode(ctx, 0, func(s *pb.GetStatusResponse) bool { return s.GetFeatureLevel() == round.level }); err != nil {
			return fmt.Errorf("%s: feature level %d: %w", round.what, round.level, err)
		}
		out, err := l.command(ctx, "upgrade", "check", "--wait", "1m", "--to", round.version)
		l.Check(err == nil && strings.Contains(out, "all nodes run"), "%s: %s", round.what, out[strings.LastIndex(out, "\n")+1:])
		if l.proxy != nil {
			err := l.proxy.followsRoute(ctx, &l.runner, fmt.Sprint("stage-", n))
			l.Check(err == nil, "%s: Envoy, with the released bootstrap, follows a new route%s", round.what, tally.Because(err))
		}
	}
	return nil
}

// restartNext restarts the node that `upgrade check` names.
func (l *lifetime) restartNext(ctx context.Context, what, binary, version string, environment []string) error {
	out, err := l.command(ctx, "upgrade", "check", "--wait", "1m", "--to", version, "-o", "json")
	if err != nil {
		return err
	}
	var verdict struct{ Next string }
	err = json.Unmarshal([]byte(out), &verdict)
	i := slices.Index(l.region.Nodes, verdict.Next)
	if err != nil || i < 0 {
		return fmt.Errorf("upgrade check names no node: %s", out)
	}
	l.begin("%s: %s", what, verdict.Next)
	l.region.Servers[i].Stop()
	if err := l.region.RestartAs(i, binary, environment...); err != nil {
		return err
	}
	return l.awaitNode(ctx, i, func(*pb.GetStatusResponse) bool { return true })
}

// awaitNode waits until a node answers the clients with some status.
func (l *lifetime) awaitNode(ctx context.Context, i int, ok func(*pb.GetStatusResponse) bool) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	conn := l.servers.Conns[i]
	return procs.WaitUntil(ctx, "node "+l.region.Nodes[i], func(ctx context.Context) bool {
		time.Sleep(backOff)
		conn.ResetConnectBackoff()
		status, err := pb.NewClusterServiceClient(conn).GetStatus(ctx, &pb.GetStatusRequest{})
		return err == nil && ok(status)
	}, l.region.Servers[i])
}

// replaceTwo kills the leader and replaces it, then another node.
func (l *lifetime) replaceTwo(ctx context.Context) error {
	leader, err := l.servers.Leader(ctx)
	for n := 0; err == nil && n < 2; n++ {
		i := (leader + n) % len(l.region.Nodes)
		l.begin("kill and replace %s", l.region.Nodes[i])
		if err = l.region.Servers[i].Kill(); err == nil {
			err = l.rejoin(ctx, i, "replace")
		}
	}
	return err
}

// downAndUp removes the leader twice, and adds both machines again.
func (l *lifetime) downAndUp(ctx context.Context) error {
	var gone []int
	for range 2 {
		i, err := l.servers.Leader(ctx)
		if err != nil {
			return err
		}
		l.begin("remove the leader, %s", l.region.Nodes[i])
		out, err := l.command(ctx, "members", "remove", l.region.Nodes[i])
		if err != nil {
			return err
		}
		if !lifecycle.Await(ctx, l.region.Servers[i].Ended()) {
			return ctx.Err()
		}
		l.Check(strings.Contains(l.region.Servers[i].Tail(), "was removed from region"), "it ended and said why: %s", out)
		gone = append(gone, i)
	}
	for _, i := range gone {
		l.begin("add %s", l.region.Nodes[i])
		if err := l.rejoin(ctx, i, "add"); err != nil {
			return err
		}
	}
	return l.waitAll(ctx)
}

func (l *lifetime) rejoin(ctx context.Context, i int, verb string) error {
	if err := l.join(ctx, i, verb); err != nil {
		return err
	}
	return l.awaitNode(ctx, i, func(*pb.GetStatusResponse) bool { return true })
}

// join empties the data folder of a machine whose server has ended, joins with the token of `members VERB`, and waits until it votes.
func (r *runner) join(ctx context.Context, i int, verb string) error {
	name := r.region.Nodes[i]
	token, err := r.command(ctx, "members", verb, name)
	if err != nil {
		return err
	}
	if err := os.RemoveAll(r.region.Folders[i]); err != nil {
		return err
	}
	server, err := r.group.Start("joined-"+name, r.binary, "join", token, "--config", r.region.Configs[i])
	if err != nil {
		return err
	}
	r.region.Servers[i] = server
	conns, err := r.region.Connect(i, 1)
	if err != nil {
		return err
	}
	defer conns[0].Close()
	return procs.WaitUntil(ctx, "the vote of "+name, func(ctx context.Context) bool {
		time.Sleep(backOff)
		conns[0].ResetConnectBackoff()
		list, _ := pb.NewClusterServiceClient(conns[0]).ListMembers(ctx, &pb.ListMembersRequest{})
		return slices.ContainsFunc(list.GetMembers(), func(m *pb.Member) bool { return m.GetSelf() && m.GetRole() == "voter" })
	}, server)
}
