package store

import (
	"bytes"
	"context"
	"time"

	"github.com/cockroachdb/pebble/v2"
	sm "github.com/lni/dragonboat/v4/statemachine"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// commitOverhead and eventOverhead estimate the memory in bytes of a commit and an event in the ring, beyond the
// bytes of their entry.
const (
	commitOverhead = 150
	eventOverhead  = 300
)

// Update implements statemachine.IOnDiskStateMachine. It applies entries and commits them as one batch without
// waiting for the disk, since the log has them until Sync. Readers and followers see the new state before it returns.
// An error ends the process: no entry is ever skipped.
func (s *Store) Update(entries []sm.Entry) ([]sm.Entry, error) {
	if s.live == nil {
		return nil, errClosed
	}
	if failure := s.failure.Load(); failure != nil {
		return nil, failure
	}
	start := time.Now()
	if err := s.update(entries, start); err != nil {
		return nil, s.fail(err)
	}
	s.metrics.applied(context.Background(), len(entries), time.Since(start))
	return entries, nil
}

func (s *Store) update(entries []sm.Entry, start time.Time) (err error) {
	base := &reader{rows: s.live}
	defer func() {
		if closeErr := base.close(); err == nil {
			err = closeErr
		}
	}()
	now := s.view.Load().Published
	s.overlay.begin(base, now.Positions, s.sequence)
	b := batch{applied: start}
	for i := range entries {
		if err := s.apply(&entries[i], &now, &b); err != nil {
			return err
		}
	}
	b.end = now.Positions
	return s.commit(now, b)
}

// apply applies one entry to the overlay and collects its commits.
func (s *Store) apply(e *sm.Entry, now *Published, b *batch) error {
	if e.Index <= now.Applied {
		return fault.New(fault.Corrupt, "the log delivered entry %d again; entries up to %d are already applied", e.Index, now.Applied).
			WithHint(replaceHint)
	}
	// The commits keep the entry's values, but Dragonboat owns Cmd.
	encoded := bytes.Clone(e.Cmd)
	entry, err := s.decoder.Decode(encoded)
	if err != nil {
		return cannotApply(e.Index, err)
	}
	out, err := s.scratch.Apply(s.overlay, e.Index, entry)
	if err != nil {
		return cannotApply(e.Index, err)
	}
	e.Result = sm.Result{Value: uint64(len(out.Results))}
	if entry.Replica == 0 || entry.Replica == s.cfg.Replica { // only the proposer waits for the results
		e.Result.Data = record.AppendResults(nil, out.Results)
	}
	now.Applied = e.Index
	before := now.Positions.Data
	for i := range out.Commits {
		at := out.Commits[i].Position
		now.Positions = now.Positions.With(at.Shard, at.Revision)
	}
	b.add(out.Commits, len(e.Cmd))
	s.leases = append(s.leases, out.Leases...)
	s.tail.add(record.Applied{Index: e.Index, After: now.Positions, Entry: encoded}, before, entry.Ops, out.Results)
	if out.Erased > 0 {
		s.tail.dropThrough(out.Erased)
		if s.cfg.Erased != nil {
			s.cfg.Erased()
		}
	}
	return nil
}

func cannotApply(index uint64, err error) error {
	cause, ok := fault.As(err)
	if !ok {
		return fault.Wrap(fault.Internal, err, "cannot apply log entry %d", index)
	}
	failed := fault.Wrap(cause.Kind, cause.Err, "cannot apply log entry %d: %s", index, cause.Message)
	failed.Hint = cause.Hint
	return failed
}

// add adds the commits of one entry with an encoded size in bytes.
func (b *batch) add(commits []record.Commit, size int) {
	if len(commits) == 0 {
		return
	}
	if b.commits == nil {
		b.commits = commits
	} else {
		b.commits = append(b.commits, commits...)
	}
	values := 0 // these exceed the entry if it keeps stored values, as the release of a lease does
	for i := range commits {
		b.events += len(commits[i].Events)
		b.bytes += int64(len(commits[i].Events)) * eventOverhead
		for j := range commits[i].Events {
			values += len(commits[i].Events[j].Record.Value)
		}
	}
	b.bytes += int64(max(size, values)) + int64(len(commits))*commitOverhead
}

// commit writes the overlay as one batch, then updates the caches and publishes the state to readers and followers.
func (s *Store) commit(now Published, b batch) error {
	writes := s.live.NewBatchWithSize(s.overlay.size())
	err := s.overlay.fill(writes)
	if err == nil {
		err = diskFault(writes.Commit(pebble.NoSync), "cannot write the state")
	}
	if closeErr := writes.Close(); err == nil {
		err = diskFault(closeErr, "cannot write the state")
	}
	if err != nil {
		return err
	}
	s.sequence++
	s.cache.sequence.Store(s.sequence)
	s.overlay.writeThrough(s.sequence)
	s.noteOverrides(b.commits)
	s.publish(newView(s.live, now, s.sequence, &s.rowCache.shared))
	if len(b.commits) > 0 {
		s.ring.add(b)
	}
	if len(s.leases) > 0 && s.cfg.Leases != nil {
		s.cfg.Leases(s.leases)
	}
	s.leases = nil
	return nil
}
