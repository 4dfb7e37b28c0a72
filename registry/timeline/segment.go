package timeline

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

const (
	suffix        = ".v1"
	snapshotFrame = 32 << 10
	catchUpWithin = 2 * time.Second
)

// segment is one file.
type segment struct{ start, size int64 }

func (r *Recorder) path(s *segment) string {
	return filepath.Join(r.cfg.Dir, fmt.Sprintf("%019d%s", s.start, suffix))
}

// list finds the files of earlier runs. startSegment reports a directory that cannot be used.
func (r *Recorder) list() {
	r.mu.Lock()
	defer r.mu.Unlock()
	entries, _ := os.ReadDir(r.cfg.Dir)
	for _, e := range entries {
		start, _ := strconv.ParseInt(strings.TrimSuffix(e.Name(), suffix), 10, 64)
		info, err := e.Info()
		if s := (&segment{start: start}); err == nil && filepath.Base(r.path(s)) == e.Name() {
			s.size = info.Size()
			r.segments = append(r.segments, s)
		}
	}
}

// splitAhead sets aside the files that start after now, and takes back the others.
func (r *Recorder) splitAhead(now int64) {
	all := slices.Concat(r.segments, r.ahead)
	n, _ := slices.BinarySearchFunc(all, now, func(s *segment, t int64) int { return cmp.Compare(s.start, t) })
	r.segments, r.ahead = all[:n:n], all[n:]
}

// dropOvertaken deletes the files whose start has been recorded again, because they would hide the newer record.
func (r *Recorder) dropOvertaken() {
	for r.active != nil && len(r.ahead) > 0 && r.ahead[0].start <= r.active.complete.until {
		r.remove(r.ahead[0])
		r.ahead = r.ahead[1:]
	}
}

func (r *Recorder) remove(s *segment) {
	if err := os.Remove(r.path(s)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		r.cfg.Log.Warn("cannot delete a timeline file", "error", err)
	}
}

func (r *Recorder) prune(now int64) {
	var total int64
	for _, s := range slices.Concat(r.segments, r.ahead) {
		total += s.size
	}
	for len(r.ahead) > 0 && total > r.cfg.MaxSize {
		r.remove(r.ahead[0])
		total, r.ahead = total-r.ahead[0].size, r.ahead[1:]
	}
	for len(r.segments) > 1 && (total > r.cfg.MaxSize || r.segments[1].start < now-int64(r.cfg.Retention)) {
		r.remove(r.segments[0])
		total, r.segments = total-r.segments[0].size, r.segments[1:]
	}
}

// read treats a file that cannot be opened as empty.
func (r *Recorder) read(ctx context.Context, s *segment, keep filter) contents {
	f, err := os.Open(r.path(s))
	if err != nil {
		return contents{}
	}
	defer f.Close()
	return readFrames(ctx, bufio.NewReaderSize(io.LimitReader(f, s.size), 64<<10), keep)
}

// writer appends to a segment.
type writer struct {
	*segment
	file     *os.File
	snapshot int64 // its size
	marks    int64 // the size of the frames without changes
	// complete is ahead of the time that was written while nothing changes.
	complete mark
	written  int64
}

func (w *writer) write(m mark, changes []change) error {
	return w.writeWith(new(frameEncoder), m, changes)
}

func (w *writer) writeWith(encoder *frameEncoder, m mark, changes []change) error {
	frame, err := encoder.encode(m, changes)
	if err != nil {
		return err
	}
	if _, err := w.file.WriteAt(frame, w.size); err != nil {
		return err
	}
	w.size, w.complete, w.written = w.size+int64(len(frame)), m, m.until
	return nil
}

// markQuiet notes that nothing has changed, and writes that from time to time. age is how far the node may lag.
func (w *writer) markQuiet(m mark, age time.Duration) error {
	if sure := m.until - int64(age); sure-w.written >= int64(markEvery) {
		if err := w.write(mark{sure, m.at}, nil); err != nil {
			return err
		}
		w.marks += frameHeader + frameMark
	}
	w.complete = m
	return nil
}

// close writes the last frame, and removes what a torn write has left after it.
func (w *writer) close(last []change) error {
	err := w.write(mark{max(w.complete.until, w.written), w.complete.at}, last)
	return errors.Join(err, w.file.Truncate(w.size), w.file.Sync(), w.file.Close())
}

// startSegment writes a snapshot and completes the previous segment up to it. The queue was emptied at start.
func (r *Recorder) startSegment(ctx context.Context, start int64) error {
	r.splitAhead(start)
	w := &writer{segment: &segment{start: start}}
	at, err := r.writeSnapshot(ctx, w)
	var before []change
	if err == nil {
		before, err = r.splitQueue(ctx, w, at)
	}
	if err != nil {
		if w.file != nil {
			w.file.Close()
			r.remove(w.segment)
		}
		r.endSegment()
		return err
	}
	if r.active == nil && len(r.segments) > 0 && !r.lastOverlaps(ctx) {
		r.active, before = r.catchUp(ctx, r.segments[len(r.segments)-1], start, at)
	}
	if r.active != nil {
		for i := range before {
			before[i].time = min(before[i].time, start)
		}
		r.active.complete = mark{start, at}
		r.endSegment(before...)
	}
	r.active, r.segments = w, append(r.segments, w.segment)
	return nil
}

// writeSnapshot streams the records from the store into a new file.
func (r *Recorder) writeSnapshot(ctx context.Context, w *writer) (at record.Positions, err error) {
	if err := os.Mkdir(r.cfg.Dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return at, err
	}
	if w.file, err = os.OpenFile(r.path(w.segment), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600); err != nil {
		return at, err
	}
	var events []record.Event
	var size int64
	var encoder frameEncoder
	at, err = r.cfg.Store.Load(ctx, func(rec record.Record) error {
		r.setReady() // the store has fixed the snapshot, so later writes are recorded as changes
		if !isRecorded(&rec.Key) {
			return nil
		}
		events, size = append(events, eventOf(rec)), size+int64(len(rec.Key.Name)+len(rec.Value))
		if w.size+size > r.cfg.MaxSize/4 {
			return fault.New(fault.TooLarge, "the catalog needs more than a quarter of timeline.max-size")
		}
		if size < snapshotFrame {
			return nil
		}
		err := w.writeWith(&encoder, mark{}, []change{{events: events}})
		events, size = events[:0], 0
		return err
	}, slices.Sorted(slices.Values(recordedKinds))...)
	if err == nil {
		err = w.write(mark{w.start, at}, []change{{events: events}, {reach: diffReach(nil, r.reach)}})
	}
	w.snapshot = w.size
	return at, err
}

// splitQueue writes the queued changes that follow the snapshot at a position, and returns those that it includes.
func (r *Recorder) splitQueue(ctx context.Context, w *writer, at record.Positions) (before []change, err error) {
	ctx, cancel := context.WithTimeout(ctx, staleAfter)
	defer cancel()
	if err := r.cfg.Wait(ctx, at); err != nil {
		return nil, err
	}
	b := r.queue.take()
	if b.lost {
		return nil, fault.New(fault.Busy, "changes were missed during the snapshot")
	}
	var after []change
	for _, c := range b.changes {
		if c.at.Revision <= at.Of(c.at.Shard) {
			before = append(before, c)
		} else {
			after = append(after, c)
		}
	}
	if len(after) > 0 {
		err = w.write(b.mark, after)
	}
	return before, err
}

func isPeer(r *record.Record) bool {
	return r.Key.Kind == record.KindRegion && r.Attributes.Flags != uint64(record.ScopeRegion)
}

// lastOverlaps reports whether the last segment was started by a clock that had been set back. Extending it to a
// corrected clock would claim a period that it has not seen.
func (r *Recorder) lastOverlaps(ctx context.Context) bool {
	n := len(r.segments)
	return n > 1 && r.read(ctx, r.segments[n-2], filter{record: isPeer, kind: record.KindRegion}).until > r.segments[n-1].start
}

// catchUp reopens an interrupted segment, and returns what it lacks according to the store's history. It returns
// nil if that history is gone, or if the region has peers, whose states and loads are not in the store.
func (r *Recorder) catchUp(ctx context.Context, s *segment, now int64, to record.Positions) (*writer, []change) {
	hasPeer := func(c change) bool {
		return slices.ContainsFunc(c.events, func(e record.Event) bool { return isPeer(&e.Record) })
	}
	c := r.read(ctx, s, filter{record: isPeer, kind: record.KindRegion})
	if ctx.Err() != nil || c.until == 0 || c.until > now || !to.Covers(c.at) || slices.ContainsFunc(c.changes, hasPeer) {
		return nil, nil
	}
	missed, ok := r.history(ctx, c.mark, to)
	if !ok || slices.ContainsFunc(missed, hasPeer) {
		return nil, nil
	}
	f, err := os.OpenFile(r.path(s), os.O_WRONLY, 0)
	if err != nil {
		return nil, nil
	}
	s.size = c.size
	return &writer{segment: s, file: f}, missed
}

// history returns the changes between two positions, with the times at which they were proposed.
func (r *Recorder) history(ctx context.Context, from mark, to record.Positions) (all []change, complete bool) {
	if from.at == to {
		return nil, true
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpWithin)
	defer cancel()
	latest, total := map[uint32]int64{}, 0
	err := r.cfg.Store.Follow(ctx, from.at, 0, func(commits []record.Commit, at record.Positions) error {
		for i := range commits {
			c, size := changeOf(&commits[i])
			if size == 0 || c.at.Revision > to.Of(c.at.Shard) {
				continue
			}
			if total += size; total > maxQueued || commits[i].Writer.Time == 0 {
				return errors.ErrUnsupported
			}
			c.time = max(commits[i].Writer.Time, latest[c.at.Shard], from.until+1)
			all, latest[c.at.Shard] = append(all, c), c.time
		}
		if complete = at.Covers(to); complete {
			cancel()
		}
		return nil
	})
	slices.SortStableFunc(all, func(a, b change) int { return cmp.Compare(a.time, b.time) })
	return all, complete && err == nil
}
