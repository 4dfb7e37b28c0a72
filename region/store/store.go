package store

import (
	"cmp"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	sm "github.com/lni/dragonboat/v4/statemachine"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/noop"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// Config configures a Store.
type Config struct {
	// Dir is the state folder. It is created if it does not exist.
	Dir string
	// Shard and Replica are Dragonboat's ids. A folder belongs to one replica forever.
	Shard   uint64
	Replica uint64
	// FS is the file system; nil for that of the machine.
	FS vfs.FS

	// CacheBytes bounds the cache of newest versions, BlockCacheBytes Pebble's block cache. The default is 32 MiB
	// each.
	CacheBytes      int64
	BlockCacheBytes int64
	// RingEvents and RingBytes bound the recent commits that are kept in memory for followers. The defaults are
	// 16,384 and 64 MiB.
	RingEvents int
	RingBytes  int64
	// DiskMargin is the disk space in bytes that must stay free regardless of the state's size, for the log and
	// Pebble's files. The default is 256 MiB.
	DiskMargin uint64

	// Restored is the index at which the log of a restored region begins; 0 if the region was not restored. Until the
	// log has a later snapshot, Dragonboat recovers from that one at every start, however new the state is, and
	// applies the later entries again.
	Restored uint64

	// Fatal is called once when this replica must stop, before the failing call returns its error to Dragonboat,
	// which then ends the process. It should print the error, which tells users what to do.
	Fatal func(error)
	// Leases, if set, is called with the changes of leases after they are published. It must not block.
	Leases func([]record.LeaseChange)
	// Erased, if set, is called when an entry has destroyed a secret version, which earlier entries of the log still contain.
	Erased func()
	Log    *slog.Logger
	Meter  metric.Meter
}

const (
	defaultCacheBytes      = 32 << 20
	defaultBlockCacheBytes = 32 << 20
	defaultRingEvents      = 1 << 14
	defaultRingBytes       = 64 << 20
	defaultDiskMargin      = 256 << 20
)

// Published is a position of the published state.
type Published struct {
	Positions record.Positions
	// Applied is the index of the last log entry in the state.
	Applied uint64
}

// Store is the state of one replica. It implements Dragonboat's IOnDiskStateMachine.
type Store struct {
	cfg     Config
	folder  folder
	cache   *versionCache
	ring    *ring
	tail    Tail
	metrics *metrics

	view    atomic.Pointer[view] // published state; nil while the store is not open
	applied broadcast            // signalled after each publication
	// overridden is the result of OverridesChanged. It is stored before the state is published.
	overridden atomic.Uint64

	// The following fields are used only by the calls that Dragonboat serialises.
	live     *database
	current  current
	sequence uint64
	overlay  *overlay
	scratch  state.Scratch // memory of Update
	decoder  record.Decoder
	rowCache *rowCache
	leases   []record.LeaseChange

	writing   atomic.Int32   // running flushes and compactions
	databases sync.WaitGroup // open databases, including old ones with readers
	failure   atomic.Pointer[fault.Error]

	mu     sync.Mutex
	pinned map[*view]struct{} // views pinned by PrepareSnapshot until SaveSnapshot uses them
}

var _ sm.IOnDiskStateMachine = (*Store)(nil)

// New checks the configuration. It does not touch the disk: Dragonboat calls Open.
func New(cfg Config) (*Store, error) {
	if cfg.Dir == "" {
		return nil, fault.Field("data-dir", "the store requires a directory")
	}
	if cfg.FS == nil {
		cfg.FS = vfs.Default
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.Meter == nil {
		cfg.Meter = noop.NewMeterProvider().Meter("")
	}
	cfg.CacheBytes = cmp.Or(cfg.CacheBytes, defaultCacheBytes)
	cfg.BlockCacheBytes = cmp.Or(cfg.BlockCacheBytes, defaultBlockCacheBytes)
	cfg.RingEvents = cmp.Or(cfg.RingEvents, defaultRingEvents)
	cfg.RingBytes = cmp.Or(cfg.RingBytes, defaultRingBytes)
	cfg.DiskMargin = cmp.Or(cfg.DiskMargin, defaultDiskMargin)
	s := &Store{
		cfg: cfg,
		folder: folder{
			fs: cfg.FS, dir: cfg.Dir, shard: cfg.Shard, replica: cfg.Replica,
			step: func(string) error { return nil },
		},
		cache:    newVersionCache(cfg.CacheBytes),
		ring:     newRing(cfg.RingEvents, cfg.RingBytes),
		rowCache: newRowCache(),
		pinned:   map[*view]struct{}{},
	}
	s.overlay = newOverlay(s.cache, s.rowCache)
	var err error
	s.metrics, err = newMetrics(cfg.Meter, s)
	return s, err
}

// Open implements statemachine.IOnDiskStateMachine. It opens and publishes the state and returns the index of its
// last entry. It builds nothing in memory.
func (s *Store) Open(stop <-chan struct{}) (uint64, error) {
	if s.view.Load() != nil {
		return 0, fault.New(fault.Internal, "the state is already open")
	}
	c, err := s.folder.prepare()
	if err != nil {
		return 0, s.fail(err)
	}
	if stopped(stop) {
		return 0, sm.ErrOpenStopped
	}
	d, err := s.openDatabase(c)
	if err != nil {
		return 0, s.fail(err)
	}
	summary, err := s.finishOpen(&c, d)
	if err != nil {
		d.release()
		return 0, s.fail(err)
	}
	s.install(c, d, summary)
	return summary.AppliedIndex, nil
}

// finishOpen marks an opened database as created and removes all others in the folder.
func (s *Store) finishOpen(c *current, d *database) (state.Summary, error) {
	if !c.created {
		c.created = true
		if err := s.folder.switchTo(*c); err != nil {
			return state.Summary{}, err
		}
	}
	if err := s.folder.clean(*c); err != nil {
		return state.Summary{}, err
	}
	return summarize(d)
}

// install publishes a database. The state that readers see may skip revisions but never goes back.
func (s *Store) install(c current, d *database, summary state.Summary) {
	s.live, s.current = d, c
	s.rowCache.clear()
	s.tail.reset(summary.AppliedIndex)
	s.sequence++
	s.cache.reset(s.sequence)
	if mayHaveOverrides(d) {
		s.overridden.Store(summary.Positions.Data)
	}
	s.publish(newView(d, Published{Positions: summary.Positions, Applied: summary.AppliedIndex}, s.sequence, &s.rowCache.shared))
	s.ring.reset(summary.Positions)
}

func summarize(d *database) (state.Summary, error) {
	r := &reader{rows: d}
	summary, err := state.Summarize(r)
	if closeErr := r.close(); err == nil {
		err = closeErr
	}
	return summary, err
}

// Lookup implements statemachine.IOnDiskStateMachine. It is not used: readers call the store directly.
func (s *Store) Lookup(any) (any, error) {
	return nil, fault.New(fault.Unsupported, "reads through the Raft library are not supported")
}

// Sync implements statemachine.IOnDiskStateMachine. It makes everything applied durable.
func (s *Store) Sync() error {
	if s.live == nil {
		return errClosed
	}
	if err := s.live.LogData(nil, pebble.Sync); err != nil {
		return s.fail(diskFault(err, "cannot sync the state"))
	}
	return nil
}

// Close implements statemachine.IOnDiskStateMachine. It waits for running reads, and followers end.
func (s *Store) Close() error {
	before := s.view.Swap(nil)
	if before == nil {
		return nil
	}
	s.applied.signal()
	s.ring.wakeAll()
	s.mu.Lock()
	for v := range s.pinned {
		v.release()
	}
	clear(s.pinned)
	s.mu.Unlock()
	before.release()
	s.live.release()
	s.live = nil
	s.databases.Wait()
	return nil
}

// fail stops this replica. The first error is reported once, and every later Update returns it.
func (s *Store) fail(err error) error {
	cause, ok := fault.As(err)
	if !ok {
		cause = fault.Wrap(fault.Internal, err, "the state of this replica failed")
	}
	if s.failure.CompareAndSwap(nil, cause) && s.cfg.Fatal != nil {
		s.cfg.Fatal(err)
	}
	return err
}

func stopped(stop <-chan struct{}) bool {
	select {
	case <-stop:
		return true
	default:
		return false
	}
}
