package schedule

import (
	"context"
	"encoding/hex"
	"log/slog"
	"sync"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
	"supercluster/region/archive"
)

// task is one of the things that a worker repeats. Each has a goroutine, so a long full backup does not delay the changes.
type task int

const (
	taskFull task = iota
	taskChanges
	taskAudit
	tasks
)

const (
	// A failed task is tried again after firstRetry, then twice as late each time, up to lastRetry.
	firstRetry = time.Second
	lastRetry  = time.Minute
	// maxAuditEvery bounds the time between two audits, which is otherwise that of ten files of changes.
	maxAuditEvery = 10 * time.Minute
	// flushLimit bounds the last upload of a node that stops.
	flushLimit = 2 * time.Second
)

// worker runs one version of a schedule while this node leads.
type worker struct {
	*Runner
	schedule *pb.BackupSchedule
	store    Store
	ofGroup  bool
	stop     context.CancelFunc
	log      *slog.Logger

	guard    sync.Mutex
	progress progress

	// positions are those in the archive. moving guards them once the tasks have started.
	moving    sync.Mutex
	positions []archive.Position
}

// progress is what a schedule has in its archive.
type progress struct {
	// full is the newest full backup, and end the file that the next changes continue.
	full, end archive.File
	// chained is false while a new chain must begin.
	chained bool
	// covered: all writes acknowledged before this time are stored.
	covered time.Time
	// system is the newest revision of the system shard that is known to be stored.
	system uint64
	// began is when the worker started.
	began time.Time
	// audited is the newest full backup at the time of the last audit.
	audited archive.File
	// asked counts the audits that callers have requested, and answered is the count at the start of the last one that passed.
	asked, answered uint64

	problems [tasks]string
	// warning is the last one of the archive.
	warning string
	// keyless is set if the backups are plaintext only because there is no key.
	keyless bool
}

// name is the schedule in the names of files. Several regions can back up one group to one location, each with its own chains.
func (w *worker) name() string {
	if w.ofGroup {
		return w.schedule.GetName() + "-" + hex.EncodeToString(w.cfg.RegionID[:4])
	}
	return w.schedule.GetName()
}

// made reports a full backup of the region.
func (w *worker) made(f archive.File, took time.Duration) {
	if !w.ofGroup {
		w.cfg.Made(f.Time, uint64(f.Size), took)
	}
}

func (w *worker) now() progress {
	w.guard.Lock()
	defer w.guard.Unlock()
	return w.progress
}

func (w *worker) update(change func(*progress)) {
	w.guard.Lock()
	defer w.guard.Unlock()
	change(&w.progress)
}

func (w *worker) run(ctx context.Context) {
	every, changes := w.schedule.GetEvery().AsDuration(), w.schedule.GetChangesEvery().AsDuration()
	w.insist(ctx, taskFull, w.resume)
	var all sync.WaitGroup
	defer all.Wait()
	audit := maxAuditEvery
	if changes > 0 {
		audit = min(audit, 10*changes)
		all.Go(func() {
			w.repeat(ctx, taskChanges, w.addChanges, func(p progress, since time.Duration) bool {
				behind, _ := w.store.Tail().Behind(p.end.Last)
				return p.chained && (since >= changes-tick/2 || behind > tailBytes/4)
			})
		})
	}
	all.Go(func() {
		w.repeat(ctx, taskAudit, w.audit, func(p progress, since time.Duration) bool {
			return p.chained && (since >= audit || p.audited != p.full || p.asked != p.answered)
		})
	})
	// Abs: a backup from a clock that was far ahead must not suspend the schedule.
	w.repeat(ctx, taskFull, w.addFull, func(p progress, _ time.Duration) bool { return !p.chained || time.Since(p.full.Time).Abs() >= every })
}

type step func(context.Context, *archive.Archive) error

// repeat runs a task whenever it is due, until ctx ends. due is told how long ago the last run began.
func (w *worker) repeat(ctx context.Context, t task, do step, due func(progress, time.Duration) bool) {
	var last time.Time
	for ctx.Err() == nil {
		if due(w.now(), time.Since(last)) {
			last = time.Now()
			w.insist(ctx, t, do)
		}
		lifecycle.Sleep(ctx, tick)
	}
}

// insist runs a task until it succeeds or ctx ends.
func (w *worker) insist(ctx context.Context, t task, do step) {
	backoff := retry.Backoff{First: firstRetry, Max: lastRetry}
	for ctx.Err() == nil {
		err := w.try(ctx, do)
		if err == nil || ctx.Err() != nil {
			w.update(func(p *progress) { p.problems[t] = "" })
			return
		}
		if w.now().problems[t] != err.Error() {
			w.log.Error("scheduled backup failed; retrying", "error", err)
		}
		w.update(func(p *progress) { p.problems[t] = err.Error() })
		lifecycle.Sleep(ctx, backoff.Next())
	}
}

func (w *worker) try(ctx context.Context, do step) error {
	ctx, cancel := context.WithTimeout(ctx, archive.UploadLimit)
	defer cancel()
	a, err := w.open(w.schedule)
	if err != nil {
		return err
	}
	defer a.Close()
	err = do(ctx, a)
	if warning := a.Warning(); warning != "" && warning != w.now().warning {
		w.log.Warn("the storage of a backup schedule needs attention", "warning", warning)
		w.update(func(p *progress) { p.warning = warning })
	}
	return err
}

// flush stores the last changes of a node that stops.
func (w *worker) flush(ctx context.Context) {
	if w.schedule.GetChangesEvery().AsDuration() == 0 || !w.now().chained {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), flushLimit)
	defer cancel()
	if err := w.try(ctx, w.addChanges); err != nil {
		w.log.Warn("the latest changes were not backed up; the next leader will back them up", "error", err)
	}
}
