package audit

import (
	"context"
	"encoding/binary"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/noop"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

// Config describes the log of a node. Dir, Node and the limits are required.
type Config struct {
	Dir string
	// RegionName and Node identify the log.
	RegionName, Node string
	// Proposed, which may be nil, lists the writes that this node has committed since a time, for the entries that a crash has lost.
	Proposed Proposed
	// HostsGroup is set if the node may have a replica of a group, for which it then calls RebuildGroup.
	HostsGroup bool
	// Region anchors the head. It is nil for a log that stands alone.
	Region Region

	// FileSize and FileAge are the size and age at which a file is rotated.
	FileSize int64
	FileAge  time.Duration
	// MaxSize and Retention are the total size and the age beyond which the oldest files are deleted.
	MaxSize   int64
	Retention time.Duration
	// Buffer is how many bytes of entries may wait for the disk before writes are rejected.
	Buffer int64

	// ExportFile is a file, and ExportOTLP the URL of a collector, that receives every entry.
	ExportFile, ExportOTLP string
	// Getenv reads the OTEL_EXPORTER_OTLP_* variables. It may be nil.
	Getenv func(string) string

	Log   *slog.Logger
	Meter metric.Meter
}

const (
	// slowDiskWait is how long a call waits for a disk that works but has fallen behind.
	slowDiskWait = 5 * time.Second
	// recordHeader is the size of the time and the length that precede the fields of a queued entry.
	recordHeader = 12
)

// Log is the audit log of a node.
type Log struct {
	cfg     Config
	limiter limiter
	signer  signer
	writer  writer
	counts  counts

	mu sync.Mutex
	// queue has the entries that the writer has not taken yet.
	queue []byte
	// clock is a time that every later entry exceeds, and newest the time of the newest entry.
	clock, newest int64
	// nextSync is the calls that wait for a sync to start, or nil.
	nextSync *syncGroup
	// nextWrite is closed when the entries in queue have been offered to the file. It is nil unless a call waits for that.
	nextWrite chan struct{}

	// waiting is the size of the entries that are not in a file.
	waiting atomic.Int64
	// failure is why the last write to the disk failed, or nil if it succeeded.
	failure atomic.Pointer[error]

	// syncFailures counts the syncs that failed. Tests replace syncFile.
	syncFailures atomic.Uint64
	syncFile     func(*os.File) error

	wake, writeWanted, syncWanted chan struct{}
	requests                      chan func()
	// scans limits concurrent queries. pinned is held while files must not be deleted.
	scans, pinned  chan struct{}
	ready, stopped chan struct{}
}

// New returns a log. It accepts entries at once, and writes them when it runs.
func New(cfg Config) (*Log, error) {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.Meter == nil {
		cfg.Meter = noop.NewMeterProvider().Meter("")
	}
	l := &Log{
		cfg: cfg, wake: make(chan struct{}, 1), requests: make(chan func()),
		writeWanted: make(chan struct{}, 1), syncWanted: make(chan struct{}, 1), syncFile: (*os.File).Sync,
		scans: make(chan struct{}, 2), pinned: make(chan struct{}, 1),
		ready: make(chan struct{}), stopped: make(chan struct{}),
	}
	l.signer.dir, l.writer = cfg.Dir, writer{log: l, appendTo: (*os.File).Write}
	l.limiter.init()
	if err := l.measure(cfg.Meter); err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot create the audit metrics")
	}
	return l, nil
}

// Ready is closed when the log has been opened.
func (l *Log) Ready() <-chan struct{} { return l.ready }

// Priority is the multiple of the buffer that the entries of a call may fill.
type Priority int64

const (
	// Ordinary is the priority of most writes.
	Ordinary Priority = 1
	// Essential is for calls that free space, or that revoke or obtain access.
	Essential Priority = 3
	// Recovery is for essential calls of the region's operators, so that no tenant can crowd them out.
	Recovery Priority = 4
)

// Admit returns an error if there is no room for the entry of a call, which must then not run.
func (l *Log) Admit(ctx context.Context, p Priority) error {
	if l.waiting.Load() < l.cfg.Buffer*int64(p) {
		return nil
	}
	if l.failure.Load() == nil {
		ctx, cancel := context.WithTimeout(ctx, slowDiskWait)
		defer cancel()
		if _, err := onWriter(ctx, l, l.writer.flush); err == nil && l.failure.Load() == nil {
			return nil
		}
	}
	l.counts.rejected.Add(1)
	return l.unwritable()
}

// unwritable returns the error for a call that cannot be recorded. It omits the path of the log.
func (l *Log) unwritable() error {
	cause := "its disk does not respond"
	if err := l.failure.Load(); err != nil {
		cause = causeOf(*err)
	}
	return fault.New(fault.Exhausted, "node %q cannot write its audit log: %s", l.cfg.Node, cause).
		WithHint("the call was not run; use another node, or free space on the disk of audit.dir, after which the node recovers by itself")
}

// Record adds an entry without waiting for the disk. The caller must first check for room with
// Admit, AllowRead or AllowFailure. Record does not retain e.
func (l *Log) Record(e *Entry) {
	var scratch [512]byte
	for rest := e.Names; ; {
		var names []string
		names, rest = splitNames(rest)
		l.enqueue(e.appendFields(scratch[:0], names))
		if len(rest) == 0 {
			return
		}
	}
}

func (l *Log) enqueue(fields []byte) {
	now := time.Now()
	l.mu.Lock()
	l.clock = max(now.UnixNano(), l.clock+1)
	if l.clock-now.UnixNano() > int64(time.Second) {
		fields = append(now.UTC().AppendFormat(append(fields, `,"clock":"`...), timeLayout), '"')
	}
	first := len(l.queue) == 0
	l.newest = l.clock
	l.queue = binary.LittleEndian.AppendUint64(l.queue, uint64(l.clock))
	l.queue = binary.LittleEndian.AppendUint32(l.queue, uint32(len(fields)))
	l.queue = append(l.queue, fields...)
	l.waiting.Add(int64(recordHeader + len(fields)))
	l.mu.Unlock()
	if first {
		lifecycle.Wake(l.wake)
	}
}

// watermark returns a time that separates the recorded entries from all later ones, and the time of
// the newest entry.
func (l *Log) watermark() (now, newest int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.clock = max(time.Now().UnixNano(), l.clock)
	return l.clock, l.newest
}

// onWriter runs a function on the goroutine that owns the writer. A disk that hangs therefore never
// blocks a caller beyond its deadline.
func onWriter[T any](ctx context.Context, l *Log, fn func() T) (result T, err error) {
	done := make(chan T, 1)
	select {
	case l.requests <- func() { done <- fn() }:
		select {
		case result = <-done:
			return result, nil
		case <-ctx.Done():
		}
	case <-l.stopped:
		return result, fault.New(fault.Unavailable, "node %q is stopping", l.cfg.Node)
	case <-ctx.Done():
	}
	return result, fault.Wrap(fault.KindOf(ctx.Err()), ctx.Err(), "the audit log of node %q did not respond in time", l.cfg.Node)
}

// acquire takes a slot of a semaphore.
func acquire(ctx context.Context, slots chan struct{}) (release func(), err error) {
	select {
	case slots <- struct{}{}:
		return func() { <-slots }, nil
	case <-ctx.Done():
		return nil, fault.Wrap(fault.Busy, ctx.Err(), "the audit log is busy with other requests")
	}
}
