package retirement

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/audit"
	"supercluster/federation"
	"supercluster/federation/adoption"
	"supercluster/federation/transfer"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/tasks/leading"
	"supercluster/region"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/secrets/keyring"
)

const (
	// abandonedAfter is how long the work and the freeze outlast the last call of their command.
	abandonedAfter = 30 * time.Second
	reviewEvery    = time.Second
)

// Config has the dependencies of a Mover.
type Config struct {
	Region     *region.Region
	Federation *federation.Federation
	// Ring is the key ring of the region, and Data its store with those keys.
	Ring *keyring.Ring
	Data transfer.Store
	Log  *slog.Logger
	// Audit is nil if the audit log is off.
	Audit *audit.Log
	// ExceedsParent reports whether a Vault token has a permission that its parent lacks.
	ExceedsParent func(accessor string) bool
}

// Mover implements adoption.Data.
type Mover struct {
	cfg Config
	// freezing is held by the job that writes, and while a freeze ends.
	freezing sync.Mutex
	// receiving is held in the new home while it answers a call, or makes copies its own.
	receiving sync.Mutex
	running   sync.WaitGroup
	doubts    doubts
	// interrupted is the last time at which a call that writes may have been left without an answer.
	interrupted atomic.Pointer[time.Time]

	mu sync.Mutex
	// begin starts a job in the leader's term. It is nil outside one.
	begin func(*job)
	jobs  map[jobKey]*job
	// wanted is the time of the last call that was no dry run, or the start of the term.
	wanted time.Time
}

type jobKey struct {
	to            [16]byte
	principal     string
	dryRun, write bool
}

// New returns a Mover. It starts nothing.
func New(cfg Config) *Mover {
	m := &Mover{cfg: cfg, jobs: map[jobKey]*job{}}
	m.interrupted.Store(new(time.Now()))
	return m
}

// Run runs the jobs and ends abandoned freezes while this node is the leader, until ctx ends.
func (m *Mover) Run(ctx context.Context) error {
	leading.While(ctx, m.cfg.Region.Leads, m.lead)
	return nil
}

func (m *Mover) lead(ctx context.Context) {
	m.interrupted.Store(new(time.Now()))
	m.running.Go(func() { m.tidy(ctx) })
	m.mu.Lock()
	m.wanted, m.begin = time.Now(), func(j *job) {
		var during context.Context
		during, j.stop = context.WithCancel(ctx)
		m.running.Go(func() { j.finish(j.run(during)) })
	}
	m.mu.Unlock()
	for lifecycle.Sleep(ctx, reviewEvery) {
		m.mu.Lock()
		m.drop(func(j *job) bool { return time.Since(j.asked) > abandonedAfter })
		if time.Since(m.wanted) > abandonedAfter && m.cfg.Data.View().HasHolds() {
			if err := m.thaw(ctx); err != nil {
				m.cfg.Log.Debug("cannot end the freeze of a retirement; retrying", "error", err)
			}
		}
		m.mu.Unlock()
	}
	m.mu.Lock()
	m.begin = nil
	m.drop(func(*job) bool { return true })
	m.mu.Unlock()
	m.running.Wait()
}

// drop stops and forgets some jobs. It requires mu.
func (m *Mover) drop(selected func(*job) bool) {
	for key, j := range m.jobs {
		if selected(j) {
			j.stop()
			delete(m.jobs, key)
		}
	}
}

// Moves implements adoption.Data.
func (*Mover) Moves(rec *record.Record) bool { return transfer.Merges(rec) }

// Work implements adoption.Data.
func (m *Mover) Work(o adoption.DataOrder, progress *pb.MoveProgress) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.begin == nil {
		return fault.New(fault.Busy, "the leader is changing")
	}
	if !o.DryRun {
		m.wanted = time.Now()
	}
	if leaving, err := m.cfg.Federation.Adopter().Leaving(); err != nil || leaving {
		return cmp.Or(err, m.checkMoved())
	}
	key := jobKey{o.Region, o.Principal, o.DryRun, o.Write}
	j := m.jobs[key]
	if j == nil {
		j = &job{Mover: m, DataOrder: o, doing: "checking the data", result: &pb.MoveProgress{}, ended: make(chan struct{})}
		m.jobs[key] = j
		m.begin(j)
	}
	j.asked = time.Now()
	select {
	case <-j.ended:
	default:
		return fault.New(fault.Busy, "%s", j.status())
	}
	err := j.err
	if err == nil && o.Write {
		err = m.checkFrozen()
	}
	if err != nil {
		m.drop(func(other *job) bool { return other == j })
	} else if !o.Write {
		proto.Merge(progress, j.result)
	}
	return err
}

// checkFrozen is Busy if a namespace has been created or has left the group since the freeze.
func (m *Mover) checkFrozen() error {
	all, err := m.namespaces()
	if err != nil {
		return err
	}
	held, err := m.frozen()
	if err == nil && len(held) != len(all) {
		return fault.New(fault.Busy, "the namespaces have changed")
	}
	return err
}

// End implements adoption.Data.
func (m *Mover) End(ctx context.Context, dryRun, thaw bool) error {
	var err error
	m.mu.Lock()
	m.drop(func(j *job) bool { return j.DryRun == dryRun })
	if thaw {
		err = m.thaw(ctx)
	}
	m.mu.Unlock()
	if thaw && err == nil {
		_, err = m.withdraw(ctx)
	}
	return err
}

func (m *Mover) frozen() (all []record.Hold, _ error) {
	rows, release, err := m.cfg.Region.Pin()
	if err != nil {
		return nil, err
	}
	defer release()
	err = state.EachHold(rows, func(tenant, namespace uint32, epoch uint64) error {
		if epoch == adoption.RetirementHold {
			all = append(all, record.Hold{Tenant: tenant, Namespace: namespace, Epoch: epoch})
		}
		return nil
	})
	return all, err
}

// checkMoved fails if the region has begun to leave without its data. Such a run ends any freeze first.
func (m *Mover) checkMoved() error {
	held, err := m.frozen()
	if err != nil || len(held) > 0 {
		return err
	}
	if all, err := m.namespaces(); err != nil || len(all) == 0 { // all of them survive their region
		return err
	}
	return fault.New(fault.Conflict, "this region has begun to leave without its data, which can no longer move").
		WithHint("join the federation again first, or repeat the command without --move-data")
}

// thaw ends the freeze, unless the region has left. It requires mu.
func (m *Mover) thaw(ctx context.Context) error {
	m.drop(func(j *job) bool { return j.Write })
	m.freezing.Lock()
	defer m.freezing.Unlock()
	held, err := m.frozen()
	if err != nil || len(held) == 0 {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, abandonedAfter)
	defer cancel()
	if _, err := m.cfg.Region.Linearize(ctx); err != nil {
		return err
	}
	if leaving, err := m.cfg.Federation.Adopter().Leaving(); err != nil || leaving {
		m.wanted = time.Now() // there is no need to look again soon
		return err
	}
	m.cfg.Log.Warn("the retirement has stopped, so this region serves its data again, and withdraws any copies from the new home")
	for _, hold := range held {
		hold.Release, hold.Writer = true, writer("federation")
		_, failed := m.cfg.Region.Propose(ctx, record.Op{Type: record.OpHold, Hold: &hold})
		err = errors.Join(err, failed)
	}
	return err
}

func writer(actor string) record.Writer {
	return record.Writer{Time: time.Now().UnixNano(), Actor: actor, Message: "the region retires"}
}
