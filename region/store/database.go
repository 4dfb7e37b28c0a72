package store

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/vfs"
	"go.opentelemetry.io/otel/metric"

	"supercluster/internal/base/fault"
)

// formatVersion is Pebble's format version. It is raised by hand and not by upgrading the library, so that a node can
// be downgraded by one version.
const formatVersion = pebble.FormatTableFormatV6

// Sizes for small machines. A region's rows are small and the caches of this package answer most reads, so Pebble
// gets little memory. Memtables of 64 MiB gave no steady gain in puts, and 8 MiB doubles the number of compactions.
const (
	memTableSize = 16 << 20
	memTableStop = 4
	// reservedMemTables is the number of memory tables under load: one that fills and one that is flushed. Pebble
	// deducts them from its block cache, so their size is added to it. Without that, load leaves no room for blocks,
	// and every lookup reads and decompresses three.
	reservedMemTables = 2
	// l0Compaction is the number of level-0 sublevels that starts a compaction, l0Stop the number that blocks writes.
	// They are twice Pebble's defaults, which halves the rewrites of the next level and costs a few more tables per
	// scan and per read of an old revision.
	l0Compaction    = 8
	l0Stop          = 24
	bytesPerSync    = 512 << 10 // spreads writing to disk, since Sync, which blocks Update, would otherwise take long
	maxOpenFiles    = 256
	bloomBitsPerKey = 10
	// blockSize leaves room for what Pebble adds to a cached block. Go's allocator rounds more than 8 KiB up to 9.25 KiB,
	// so without cgo the cache would take a tenth more memory than it counts.
	blockSize = 8<<10 - block.MetadataSize - block.TrailerLen
)

// database is an open Pebble database. It is closed when its last view is released.
type database struct {
	*pebble.DB
	fs   vfs.FS
	path string
	refs atomic.Int64
	// obsolete means that the folder is removed after closing.
	obsolete atomic.Bool
	open     *sync.WaitGroup
	log      *slog.Logger
}

// openDatabase opens a database and creates it if c.created is false. If it was created before, a missing one is an
// error: a replica must not continue with an empty state.
func (s *Store) openDatabase(c current) (*database, error) {
	path := s.folder.path(c.name())
	options := s.pebbleOptions()
	options.ErrorIfNotExists = c.created
	if c.created {
		if err := s.checkManifest(path); err != nil {
			return nil, err
		}
	}
	db, err := pebble.Open(path, options)
	if c.created && (errors.Is(err, pebble.ErrDBDoesNotExist) || isNotExist(err)) {
		return nil, fault.Wrap(fault.Corrupt, err, "database %s is missing files", path).WithHint(replaceHint)
	}
	if err != nil {
		return nil, diskFault(err, "cannot open database %s", path)
	}
	d := &database{DB: db, fs: s.folder.fs, path: path, open: &s.databases, log: s.cfg.Log}
	d.refs.Store(1)
	d.open.Add(1)
	return d, nil
}

// StoredLevel returns the feature level of the state in a folder that no store has open. It changes nothing.
func StoredLevel(dir string, fs vfs.FS) (level uint32, err error) {
	s, err := New(Config{Dir: dir, FS: fs, RingEvents: 1, Fatal: func(error) {}})
	if err != nil {
		return 0, err
	}
	name, _, err := s.folder.read(currentFile)
	if err != nil {
		return 0, err
	}
	options := s.pebbleOptions()
	options.ReadOnly = true
	db, err := pebble.Open(s.folder.path(strings.TrimSpace(name)), options)
	if err != nil {
		return 0, err
	}
	summary, err := summarize(&database{DB: db})
	return summary.FeatureLevel, errors.Join(err, db.Close())
}

func (d *database) retain() { d.refs.Add(1) }

// release drops one reference. The last one, which may be a reader's, closes the database.
func (d *database) release() {
	if d.refs.Add(-1) > 0 {
		return
	}
	defer d.open.Done()
	if err := d.Close(); err != nil {
		d.log.Error("a database did not close cleanly", "path", d.path, "error", err)
	}
	if !d.obsolete.Load() {
		return
	}
	if err := d.fs.RemoveAll(d.path); err != nil {
		d.log.Warn("cannot remove an unused database; will retry at the next start", "path", d.path, "error", err)
	}
}

func (s *Store) pebbleOptions() *pebble.Options {
	logger := &pebbleLog{log: s.cfg.Log, fatal: s.fail, writing: &s.writing, slow: s.metrics.slow}
	options := &pebble.Options{
		FS:                          s.folder.fs,
		Comparer:                    newComparer(),
		FormatMajorVersion:          formatVersion,
		CacheSize:                   s.cfg.BlockCacheBytes + reservedMemTables*memTableSize,
		MemTableSize:                memTableSize,
		MemTableStopWritesThreshold: memTableStop,
		L0CompactionThreshold:       l0Compaction,
		L0StopWritesThreshold:       l0Stop,
		MaxOpenFiles:                maxOpenFiles,
		BytesPerSync:                bytesPerSync,
		WALBytesPerSync:             bytesPerSync,
		CompactionConcurrencyRange:  func() (lower, upper int) { return 1, 2 },
		Logger:                      logger,
		EventListener:               logger.events(),
	}
	// Pebble would keep the separated blocks of older values in memory, at four times their size, until a table is
	// written. That is too much for the benefit, since newest versions come from our cache.
	options.Experimental.SpanPolicyFunc = func([]byte) (pebble.SpanPolicy, []byte, error) {
		return pebble.SpanPolicy{DisableValueSeparationBySuffix: true}, nil, nil
	}
	for i := range options.Levels {
		options.Levels[i].BlockSize = blockSize
		options.Levels[i].FilterPolicy = bloom.FilterPolicy(bloomBitsPerKey)
		options.Levels[i].FilterType = pebble.TableFilter
	}
	options.WithFSDefaults() // Pebble detects a slow disk only with this file system wrapper
	return options
}

// pebbleLog logs the events that an operator can act on. Pebble's other messages are for its developers.
type pebbleLog struct {
	log     *slog.Logger
	fatal   func(error) error
	writing *atomic.Int32 // running flushes and compactions
	slow    metric.Int64Counter
}

// Infof implements pebble.Logger.
func (l *pebbleLog) Infof(string, ...any) {}

// Errorf implements pebble.Logger.
func (l *pebbleLog) Errorf(format string, args ...any) {
	l.log.Error("pebble", "error", fault.New(fault.Internal, format, args...))
}

// Fatalf implements pebble.Logger. Pebble calls it when it cannot continue, such as after a failed write to its log,
// and requires that it does not return.
func (l *pebbleLog) Fatalf(format string, args ...any) {
	panic(l.fatal(fault.New(fault.Internal, format, args...).
		WithHint("the disk of the state directory has failed or is full; fix the disk, then restart this node")))
}

func (l *pebbleLog) events() *pebble.EventListener {
	return &pebble.EventListener{
		BackgroundError: func(err error) {
			l.log.Error("pebble: background work failed; retrying", "error", err.Error())
		},
		DataCorruption: func(info pebble.DataCorruptionInfo) {
			l.log.Error("pebble: corrupt data on disk", "detail", info.String())
			_ = l.fatal(fault.New(fault.Corrupt, "state file %s is corrupt", info.Path).WithHint(replaceHint))
		},
		DiskSlow: func(info pebble.DiskSlowInfo) {
			l.slow.Add(context.Background(), 1)
			l.log.Warn("the disk is slow", "path", info.Path, "operation", info.OpType.String(), "duration", info.Duration.Round(time.Millisecond))
		},
		WriteStallBegin: func(info pebble.WriteStallBeginInfo) {
			l.log.Warn("writes are stalled on the disk", "reason", info.Reason)
		},
		WriteStallEnd:   func() { l.log.Info("writes resumed") },
		CompactionBegin: func(pebble.CompactionInfo) { l.writing.Add(1) },
		CompactionEnd: func(info pebble.CompactionInfo) {
			l.writing.Add(-1)
			l.log.Debug("pebble: compacted", "detail", info.String())
		},
		FlushBegin: func(pebble.FlushInfo) { l.writing.Add(1) },
		FlushEnd: func(info pebble.FlushInfo) {
			l.writing.Add(-1)
			l.log.Debug("pebble: flushed", "detail", info.String())
		},
	}
}
