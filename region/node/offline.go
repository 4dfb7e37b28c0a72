package node

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	"github.com/lni/dragonboat/v4"
	pb "github.com/lni/dragonboat/v4/raftpb"
	sm "github.com/lni/dragonboat/v4/statemachine"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

const (
	// replayPoll is the time between two checks of a replay's progress.
	replayPoll = 10 * time.Millisecond
	// replayStall is how long a replay may apply nothing. Loading a snapshot counts as one step.
	replayStall = 10 * time.Minute
)

// NewOffline prepares a replica that has no connection to other members, for Replay.
func NewOffline(f *Folder, machine sm.IOnDiskStateMachine) (*Node, error) {
	return New(Config{
		Node: f.id.Node, Folder: f, Machine: machine, Transport: noTransport{},
		Reachable: func() []string { return nil }, Quiet: func(context.Context) {},
	})
}

// Replay runs the replica until its state has every entry that its log knows to be committed, calls
// use, and stops. The state is not synced on each write, so after a crash it ends before the log.
// applied returns the index of the last entry in the state.
func (n *Node) Replay(ctx context.Context, applied func() uint64, use func() error) error {
	running, stop := context.WithCancel(ctx)
	defer stop()
	ended := make(chan error, 1)
	go func() {
		ended <- n.Run(running)
		stop()
	}()
	err := n.awaitCommitted(running, applied)
	if err == nil {
		err = use()
	}
	stop()
	return cmp.Or(<-ended, err)
}

func (n *Node) awaitCommitted(ctx context.Context, applied func() uint64) error {
	if !lifecycle.Await(ctx, n.running) {
		return ctx.Err()
	}
	log, err := n.host.GetLogReader(shard)
	if err != nil {
		return startFault(n.cfg.Folder.RaftDir(), err)
	}
	target, err := lastCommand(log)
	if err != nil {
		return startFault(n.cfg.Folder.RaftDir(), err)
	}
	for at, since := uint64(0), time.Now(); ; {
		// A snapshot that the log begins with is loaded before the replica counts as initialized.
		_, err := n.host.StaleRead(shard, nil)
		if now := applied(); now != at {
			at, since = now, time.Now()
		}
		if !errors.Is(err, dragonboat.ErrShardNotInitialized) && at >= target {
			return nil
		}
		if time.Since(since) > replayStall {
			return fault.New(fault.Unavailable, "the state is stuck at entry %d, but the Raft log has entries up to %d", at, target).
				WithHint("start the node to see the error, or use another node")
		}
		if !lifecycle.Sleep(ctx, replayPoll) {
			return ctx.Err()
		}
	}
}

// lastCommand returns the index of the last committed entry that reaches the state machine, or 0 if
// none follows the snapshot.
func lastCommand(log dragonboat.ReadonlyLogReader) (uint64, error) {
	state, _ := log.NodeState()
	first, last := log.GetRange()
	for index := min(state.Commit, last); index >= max(first, 1); index-- {
		entries, err := log.Entries(index, index+1, math.MaxUint64)
		if err != nil {
			return 0, err
		}
		if len(entries) > 0 && entries[0].Type != pb.ConfigChangeEntry && len(entries[0].Cmd) > 0 {
			return index, nil
		}
	}
	return 0, nil
}
