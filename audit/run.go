package audit

import (
	"bytes"
	"context"
	"sync"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

const (
	// batchPause is the least time between writes that no call waits for, during which entries accumulate.
	batchPause = 2 * time.Millisecond
	// signEvery is how often new entries are synced and signed, and a failed disk is tried again.
	signEvery = time.Second
	// summarizeEvery is how often dropped entries are summarized.
	summarizeEvery = 10 * time.Second
	// expireEvery is how often an idle log applies its age limits.
	expireEvery = time.Minute
)

// Run writes the log until ctx ends. The region must be ready.
func (l *Log) Run(ctx context.Context) error {
	defer close(l.stopped)
	lock, err := lockDir(l.cfg.Dir)
	if lock != nil {
		defer func() { _ = lock.Close() }() // nothing is written to it
	}
	var exporters []*exporter
	if err == nil {
		err = l.openAnchored(ctx)
	}
	if err == nil {
		exporters, err = l.exporters()
	}
	if _, ok := fault.As(err); !ok && err != nil {
		err = fault.Wrap(fault.Unavailable, err, "cannot use audit directory %s", l.cfg.Dir).
			WithHint("audit.dir must be a directory on a local disk that is writable by this process")
	}
	if err != nil {
		return err
	}
	close(l.ready)

	writing, stopWriting := context.WithCancel(context.WithoutCancel(ctx))
	var writer, tasks sync.WaitGroup
	writer.Go(func() { l.runWriter(writing) })
	writer.Go(func() { l.runSyncs(writing) })
	tasks.Go(func() { l.maintain(ctx) })
	tasks.Go(func() { l.anchorPeriodically(ctx) })
	for _, e := range exporters {
		tasks.Go(func() { e.run(ctx) })
	}
	tasks.Wait()
	stopWriting()
	writer.Wait()
	l.close()
	l.anchorAtShutdown(ctx)
	return nil
}

func (l *Log) runWriter(ctx context.Context) {
	pause := time.NewTimer(0)
	defer pause.Stop()
	var wake <-chan struct{} // nil during a pause
	for {
		select {
		case <-ctx.Done():
			return
		case request := <-l.requests:
			request()
		case <-l.writeWanted:
			l.writer.flush()
		case <-pause.C:
			wake = l.wake
		case <-wake:
			l.writer.flush()
			wake = nil
			pause.Reset(batchPause)
		}
	}
}

// maintain does the periodic work that must not delay the writer.
func (l *Log) maintain(ctx context.Context) {
	tick := time.NewTicker(signEvery)
	defer tick.Stop()
	var summarized, expired time.Time
	var rotations int64
	for lifecycle.Await(ctx, tick.C) {
		if time.Since(summarized) >= summarizeEvery && l.hasRoom() && l.summarize() {
			summarized = time.Now()
		}
		if _, err := l.checkpoint(ctx); err != nil && ctx.Err() == nil {
			l.setFailure(err)
		}
		if n := l.counts.rotations.Load(); n != rotations || time.Since(expired) >= expireEvery {
			rotations, expired = n, time.Now()
			if err := l.expire(ctx); err != nil && ctx.Err() == nil {
				l.cfg.Log.Warn("cannot delete expired audit files", "error", err)
			}
		}
	}
}

// checkpoint syncs the entries that were recorded so far, and signs them.
func (l *Log) checkpoint(ctx context.Context) (progress, error) {
	p, err := onWriter(ctx, l, l.writer.flush)
	if err != nil {
		return p, err
	}
	if h, _ := l.signer.current(); h.Last == p.written.sequence && (p.unwritten > 0 || l.failure.Load() == nil) {
		return p, nil
	}
	if err := l.sync(p); err != nil {
		return p, err
	}
	if err = l.signer.advance(p.written); err == nil && p.unwritten == 0 {
		l.setFailure(nil)
	}
	return p, err
}

// close writes the remaining entries and signs the final head. Entries that the disk does not
// accept go to the server log instead, and the head stays open so that the next start marks the gap.
func (l *Log) close() {
	w := &l.writer
	l.summarize()
	if w.flush(); w.file != nil {
		w.closeFile()
	}
	for line := range bytes.Lines(w.unwritten) {
		l.cfg.Log.Error("cannot write an audit entry before shutdown", "entry", string(bytes.TrimSpace(line)))
	}
	err := l.signer.update(func(h *head) {
		h.Last, h.Hash, h.Closed = w.written.sequence, string(w.written.hash[:]), len(w.unwritten) == 0
	})
	if err != nil {
		l.cfg.Log.Error("cannot sign the audit log before shutdown", "error", err)
	}
}
