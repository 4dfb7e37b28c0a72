package node

import (
	"errors"
	"fmt"

	"github.com/lni/dragonboat/v4"

	"supercluster/internal/base/fault"
)

// startFault explains why Dragonboat did not start.
func startFault(dir string, err error) error {
	switch {
	case errors.Is(err, dragonboat.ErrInvalidShardSettings):
		return fault.Wrap(fault.Conflict, err, "the Raft log in %s was created for different members", dir).
			WithHint("identity.json belongs to another data directory: restore the correct file, or replace the node")
	case errors.Is(err, dragonboat.ErrReplicaRemoved):
		return fault.Wrap(fault.Conflict, err, "this node was removed from its region")
	default:
		return fault.Wrap(fault.Internal, err, "cannot open the Raft log in %s%s", dir, emptyLogs(dir)).
			WithHint("a log can only be opened with the settings of the version that created it; the cause shows the mismatch or the corruption. If the log is corrupt, %s", replaceHint)
	}
}

// panicFault turns what Dragonboat panics with into an error.
func panicFault(dir string, cause any) error {
	err, ok := cause.(error)
	if !ok {
		err = fmt.Errorf("%v", cause)
	}
	return fault.Wrap(fault.Internal, err, "cannot open the Raft log in %s%s", dir, emptyLogs(dir)).
		WithHint("see the cause for details; if the log is corrupt, %s", replaceHint)
}

// refusal is why Dragonboat did not take a proposal or a read.
type refusal uint8

const (
	refusedBusy     refusal = iota // too much is queued in the log: try again soon
	refusedNoLeader                // no leader, or not ready: try again when there is one
	refusedStopped                 // this node is stopping
	refusedForGood                 // trying again is useless
)

// refusalOf converts an error of Propose or ReadIndex. With each of them nothing was put into the log.
func refusalOf(err error) refusal {
	switch {
	case errors.Is(err, dragonboat.ErrSystemBusy):
		return refusedBusy
	case errors.Is(err, dragonboat.ErrShardNotReady), errors.Is(err, dragonboat.ErrShardNotInitialized):
		return refusedNoLeader
	case errors.Is(err, dragonboat.ErrShardClosed), errors.Is(err, dragonboat.ErrClosed),
		errors.Is(err, dragonboat.ErrShardNotFound):
		return refusedStopped
	default:
		return refusedForGood
	}
}

var errStopping = fault.New(fault.Unavailable, "this node is stopping").WithHint("retry on another node")
