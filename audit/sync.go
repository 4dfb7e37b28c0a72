package audit

import (
	"context"
	"errors"
	"os"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

// syncGroup is the calls of RecordSync that share one sync of the file.
type syncGroup struct {
	done chan struct{}
	// durable is set before done is closed.
	durable bool
}

// RecordSync adds an entry and waits until it is on disk. It is for calls, such as the read of a
// secret, that must not respond if they cannot be recorded. Concurrent calls share a sync.
func (l *Log) RecordSync(ctx context.Context, e *Entry) error {
	if err := l.Admit(ctx, Ordinary); err != nil {
		return err
	}
	// The kernel reports a failed write-back once, to any sync of the file.
	failures := l.syncFailures.Load()
	l.Record(e)
	group, timeout := l.joinSync(), time.NewTimer(slowDiskWait)
	defer timeout.Stop()
	select {
	case <-group.done:
		if group.durable && l.syncFailures.Load() == failures {
			return nil
		}
	case <-timeout.C:
	case <-l.stopped:
		return fault.New(fault.Unavailable, "node %q is stopping", l.cfg.Node)
	case <-ctx.Done():
		return fault.Wrap(fault.KindOf(ctx.Err()), ctx.Err(), "the audit log of node %q did not respond in time", l.cfg.Node)
	}
	l.counts.rejected.Add(1)
	return l.unwritable()
}

// Flush waits until the entries that were recorded so far are in the file, where they outlast a crash of the process. Concurrent
// calls share a write. It has no result, because the call that it delays has already taken effect: if the disk fails, the entries
// wait in memory, and Admit limits their number.
func (l *Log) Flush() {
	if l.waiting.Load() == 0 || l.failure.Load() != nil {
		return
	}
	l.mu.Lock()
	if l.nextWrite == nil {
		l.nextWrite = make(chan struct{})
		lifecycle.Wake(l.writeWanted)
	}
	written := l.nextWrite
	l.mu.Unlock()
	timeout := time.NewTimer(slowDiskWait)
	defer timeout.Stop()
	select {
	case <-written:
	case <-l.stopped:
	case <-timeout.C:
		l.setFailure(errDiskHangs) // later calls do not wait until a write has succeeded
	}
}

var errDiskHangs = errors.New("the disk does not respond")

// joinSync returns the group of the next sync that starts.
func (l *Log) joinSync() *syncGroup {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.nextSync == nil {
		l.nextSync = &syncGroup{done: make(chan struct{})}
		l.syncWanted <- struct{}{} // it is emptied before nextSync is cleared, so this does not block
	}
	return l.nextSync
}

// runSyncs serves one group at a time. The next one forms while the disk is busy.
func (l *Log) runSyncs(ctx context.Context) {
	for lifecycle.Await(ctx, l.syncWanted) {
		l.mu.Lock()
		group := l.nextSync
		l.nextSync = nil
		l.mu.Unlock()
		p, err := onWriter(ctx, l, l.writer.flush)
		if err != nil {
			return // the group learns that the log has stopped
		}
		if p.unwritten == 0 {
			if err = l.sync(p); err != nil {
				l.setFailure(err)
			}
			group.durable = err == nil
		}
		close(group.done)
	}
}

// sync makes the written entries durable. A file that was closed meanwhile has been synced.
func (l *Log) sync(p progress) error {
	if p.file == nil {
		return nil
	}
	err := l.syncFile(p.file)
	if err == nil || errors.Is(err, os.ErrClosed) {
		return nil
	}
	l.syncFailures.Add(1)
	return err
}
