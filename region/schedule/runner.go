package schedule

import (
	"context"
	"io"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"go.opentelemetry.io/otel/metric"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/archive"
	"supercluster/region/backup"
	"supercluster/region/record"
	"supercluster/region/store"
)

const (
	// tailBytes is the memory for entries that are not in a backup yet. A quarter of it starts an upload before its time.
	tailBytes = 64 << 20
	// tick is how often schedules are read and checked for being due.
	tick = 200 * time.Millisecond
	// maxFull bounds the full backups that run at once, since each pins the state.
	maxFull = 2
)

// Region is this node's part of its region, as package region gives it.
type Region interface {
	Leads() (bool, <-chan struct{})
	Leader() string
	Alive() []string
	Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error)
	Range(ctx context.Context, rng record.Range, revision uint64, level record.Level) (record.RangeResult, record.Freshness, error)
	Store
}

// Store is what a schedule backs up: the region, or the group that it hosts.
type Store interface {
	Linearize(ctx context.Context) (record.Positions, error)
	Tail() *store.Tail
	PinBackup(ctx context.Context, use func(h *backup.Header, write func(io.Writer) error) error) error
}

// Config configures a Runner.
type Config struct {
	Region        Region
	Node, Version string
	Access        archive.Access
	// Group returns this node's replica of the group, or why it has none. Both are nil if there is nothing to back up, and so
	// may be the function.
	Group func() (Store, error)
	// Keys returns those that encrypt the backups of the region or of the group, if it has any. It may be nil.
	Keys func(ctx context.Context, group bool) ([]archive.Key, error)
	// KeyWarning returns what endangers the backups that are encrypted for Keys, or "". It may be nil.
	KeyWarning func() string
	// RegionID distinguishes this region's backups of the group from those of other regions.
	RegionID [16]byte
	// Paused pauses all schedules on this node.
	Paused bool
	// Check reads a full backup to its end and compares its hashes.
	Check func(io.Reader) error
	// Made is told of each full backup that this node made or, with a duration of 0, found when it began to lead.
	Made  func(at time.Time, size uint64, took time.Duration)
	Log   *slog.Logger
	Meter metric.Meter
}

// Runner runs the schedules while this node leads.
type Runner struct {
	cfg   Config
	slots chan struct{} // of full backups
	lost  metric.Int64Counter

	mu      sync.Mutex
	workers map[job]*worker
}

// job identifies a worker.
type job struct {
	schedule string
	group    bool
}

// New returns a Runner that does not run yet.
func New(cfg Config) (*Runner, error) {
	r := &Runner{cfg: cfg, slots: make(chan struct{}, maxFull), workers: map[job]*worker{}}
	return r, r.measure()
}

// Run runs until ctx ends, and then stores the last changes. The region must be ready before, and stop afterwards.
func (r *Runner) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for {
		if all, err := r.schedules(ctx, record.LevelLocal); err == nil {
			r.cfg.Region.Tail().Limit(tailFor(all))
			group, _ := r.group()
			if group != nil {
				group.Tail().Limit(tailFor(all))
			}
			if leads, _ := r.cfg.Region.Leads(); !leads {
				all = nil
			}
			r.reconcile(ctx, all, group, &running)
		}
		if !lifecycle.Await(ctx, ticker.C) {
			return nil
		}
	}
}

func tailFor(all []*pb.BackupSchedule) int64 {
	if slices.ContainsFunc(all, func(s *pb.BackupSchedule) bool { return !s.GetPaused() && s.GetChangesEvery().AsDuration() > 0 }) {
		return tailBytes
	}
	return 0
}

// schedules reads all schedules, by name.
func (r *Runner) schedules(ctx context.Context, level record.Level) (all []*pb.BackupSchedule, err error) {
	found, _, err := r.cfg.Region.Range(ctx, record.Range{Shard: record.ShardSystem, Kind: record.KindBackupSchedule, Scope: record.ScopeRegion}, 0, level)
	for i := range found.Records {
		s := &pb.BackupSchedule{}
		if err := proto.Unmarshal(found.Records[i].Value, s); err != nil {
			return nil, err
		}
		s.Paused = s.GetPaused() || r.cfg.Paused
		all = append(all, s)
	}
	return all, err
}

func (r *Runner) group() (Store, error) {
	if r.cfg.Group == nil {
		return nil, nil
	}
	return r.cfg.Group()
}

// reconcile stops the workers of schedules that changed or are gone, and starts the missing ones. group may be nil.
func (r *Runner) reconcile(ctx context.Context, all []*pb.BackupSchedule, group Store, running *sync.WaitGroup) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for key, w := range r.workers {
		if w.ofGroup && w.store != group || !slices.ContainsFunc(all, func(s *pb.BackupSchedule) bool { return proto.Equal(s, w.schedule) }) {
			w.stop()
			delete(r.workers, key)
		}
	}
	for _, s := range all {
		for ofGroup, store := range map[bool]Store{false: r.cfg.Region, true: group} {
			key := job{s.GetName(), ofGroup}
			if s.GetPaused() || store == nil || r.workers[key] != nil {
				continue
			}
			working, stop := context.WithCancel(ctx)
			w := &worker{Runner: r, schedule: s, store: store, ofGroup: ofGroup, stop: stop, progress: progress{began: time.Now()}}
			w.log, r.workers[key] = r.cfg.Log.With("schedule", w.name()), w
			running.Go(func() {
				w.run(working)
				if ctx.Err() != nil && !ofGroup { // the replica of the group has stopped already
					w.flush(ctx)
				}
			})
		}
	}
}

func (r *Runner) running() map[job]*worker {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.workers)
}

// open opens the archive of a schedule. Each task does that anew, so changed credentials need no restart.
func (r *Runner) open(s *pb.BackupSchedule) (*archive.Archive, error) {
	access := r.cfg.Access
	access.Profile = s.GetProfile()
	return archive.Open(s.GetTo(), access)
}
