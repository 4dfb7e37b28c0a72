package node

import (
	"errors"
	"io"
	"strings"
	"testing"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"supercluster/internal/base/fault"
)

// A state may lack the end of the log, and never has more than the log: the log is written first.
func TestGuard_LogReachesTheState(t *testing.T) {
	for entries, states := range map[int]map[uint64]bool{5: {0: true, 4: true, 5: true, 6: false}, 0: {0: true, 1: false}} {
		log := openTan(t, entries, 10).(*tanLog)
		for index, right := range states {
			err := (&guard{tan: log, replica: 1}).reaches(index)
			if right && err != nil || !right && !fault.Is(err, fault.Corrupt) {
				t.Errorf("a state at %d with a log of %d entries: %v", index, entries, err)
			}
			if !right && !strings.Contains(err.Error(), "lost synced data") {
				t.Errorf("%v", err)
			}
		}
	}
}

// failing is a machine that can not give its state away.
type failing struct {
	sm.IOnDiskStateMachine
	err error
}

func (f failing) PrepareSnapshot() (any, error) { return nil, f.err }

func (f failing) SaveSnapshot(any, io.Writer, <-chan struct{}) error { return f.err }

// Dragonboat ends the process with a panic for each error that is not its own: the replica fails with the cause instead.
func TestGuard_StateThatCanNotBeSent(t *testing.T) {
	for _, tt := range []struct {
		err  error
		fail bool
	}{
		{fault.New(fault.Corrupt, "a block is damaged"), true},
		{sm.ErrSnapshotStopped, false},
		{sm.ErrSnapshotAborted, false},
		{sm.ErrSnapshotStreaming, false},
	} {
		var failed []error
		g := sm.IOnDiskStateMachine(&guard{IOnDiskStateMachine: failing{err: tt.err}, fail: func(err error) { failed = append(failed, err) }})
		err := g.SaveSnapshot(nil, io.Discard, nil)
		if tt.fail != (len(failed) == 1 && errors.Is(failed[0], tt.err)) || !tt.fail && !errors.Is(err, tt.err) || tt.fail && !errors.Is(err, sm.ErrSnapshotAborted) {
			t.Errorf("%v: Dragonboat gets %v, the replica fails with %v", tt.err, err, failed)
		}
	}
	var failed error
	g := sm.IOnDiskStateMachine(&guard{IOnDiskStateMachine: failing{err: io.ErrUnexpectedEOF}, fail: func(err error) { failed = err }})
	if _, err := g.PrepareSnapshot(); !errors.Is(err, sm.ErrSnapshotAborted) || !errors.Is(failed, io.ErrUnexpectedEOF) {
		t.Errorf("Dragonboat gets %v, the replica fails with %v", err, failed)
	}
}
