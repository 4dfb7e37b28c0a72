package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"supercluster/internal/base/atomicfile"
)

const (
	exportEvery      = 500 * time.Millisecond
	exportBatchBytes = 1 << 20
	// exportTimeout limits one delivery, and finalExportTimeout all deliveries at shutdown.
	exportTimeout      = 10 * time.Second
	finalExportTimeout = 2 * time.Second
)

// sink receives batches of lines.
type sink interface {
	send(ctx context.Context, batch []byte) error
	close()
}

// exporter follows the log and delivers each entry at least once. A slow sink never delays calls,
// because the entries wait in the files of the log.
type exporter struct {
	log     *Log
	name    string
	sink    sink
	failing *atomic.Int64
	// sent is the position of the last delivered entry. It is kept in a file.
	sent struct {
		Sequence uint64 `json:"sequence"`
		Time     int64  `json:"time"`
	}
}

func (l *Log) exporters() (all []*exporter, err error) {
	if l.cfg.ExportFile != "" {
		all = append(all, &exporter{log: l, name: "file", sink: fileSink(l.cfg.ExportFile), failing: &l.counts.fileFailing})
	}
	if l.cfg.ExportOTLP != "" {
		sink, err := newOTLPSink(&l.cfg)
		if err != nil {
			return nil, err
		}
		all = append(all, &exporter{log: l, name: "otlp", sink: sink, failing: &l.counts.otlpFailing})
	}
	return all, nil
}

func (e *exporter) positionFile() string { return "export-" + e.name + ".json" }

func (e *exporter) run(ctx context.Context) {
	defer e.sink.close()
	if data, err := os.ReadFile(filepath.Join(e.log.cfg.Dir, e.positionFile())); err == nil {
		_ = json.Unmarshal(data, &e.sent) // without a position, the export starts at the oldest entry
	}
	tick := time.NewTicker(exportEvery)
	defer tick.Stop()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-tick.C:
			if err := e.catchUp(ctx); ctx.Err() == nil {
				e.report(err)
			}
		}
	}
	if e.failing.Load() == 0 {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finalExportTimeout)
		defer cancel()
		e.report(e.catchUp(ctx))
	}
}

func (e *exporter) report(err error) {
	if err == nil && e.failing.Swap(0) == 1 {
		e.log.cfg.Log.Info("the export of the audit log works again", "target", e.name)
	} else if err != nil && e.failing.Swap(1) == 0 {
		e.log.cfg.Log.Error("cannot export the audit log; entries are sent when the target recovers", "target", e.name, "error", err)
	}
}

// catchUp delivers the entries that were written before it was called.
func (e *exporter) catchUp(ctx context.Context) error {
	// An entry that is only in memory can be lost, and its sequence number is then used again.
	p, err := onWriter(ctx, e.log, e.log.writer.flush)
	newest := p.written.time
	before := e.sent
	for more := true; more && err == nil && e.sent.Time < newest; {
		more, err = e.sendBatch(ctx, newest)
	}
	if e.sent != before {
		data, _ := json.Marshal(e.sent) // two numbers
		// If this fails, entries are delivered again after a restart.
		_ = atomicfile.Write(filepath.Join(e.log.cfg.Dir, e.positionFile()), data)
	}
	return err
}

func (e *exporter) sendBatch(ctx context.Context, through int64) (more bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, exportTimeout)
	defer cancel()
	var batch []byte
	var first, last link
	err = e.log.scan(ctx, span{after: e.sent.Time, through: through}, func(line []byte, at link) bool {
		if len(batch) == 0 {
			first = at
		}
		batch, last = append(batch, line...), at
		return len(batch) < exportBatchBytes
	})
	if err != nil {
		return false, err
	}
	if len(batch) == 0 { // the entries have expired
		e.sent.Time = through
		return false, nil
	}
	if err := e.sink.send(ctx, batch); err != nil {
		return false, err
	}
	if e.sent.Sequence > 0 && first.sequence > e.sent.Sequence+1 {
		e.log.cfg.Log.Error("audit entries were deleted before they were exported", "target", e.name,
			"first", e.sent.Sequence+1, "last", first.sequence-1)
	}
	e.sent.Sequence, e.sent.Time = last.sequence, last.time
	return true, nil
}

// fileSink appends to a file. It opens the file for each batch, so that another program can rotate
// it without a signal.
type fileSink string

func (fileSink) close() {}

func (path fileSink) send(ctx context.Context, batch []byte) (err error) {
	// O_NONBLOCK keeps a named pipe without a reader from blocking the open.
	f, err := os.OpenFile(string(path), os.O_WRONLY|os.O_CREATE|os.O_APPEND|syscall.O_NONBLOCK, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		defer context.AfterFunc(ctx, func() { _ = f.SetWriteDeadline(time.Now()) })()
		// One write per line keeps other output to the same pipe from splitting an entry.
		for line := range bytes.Lines(batch) {
			if _, err := f.Write(line); err != nil {
				return err
			}
		}
		return nil
	}
	if _, err := f.Write(batch); err != nil {
		return errors.Join(err, f.Truncate(info.Size()))
	}
	return f.Sync()
}
