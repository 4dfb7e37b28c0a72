// Package sharedaccess sends tokens, roles and bindings to the regions that they name, and changes their home.
//
// The leader copies each such record to an access replica in a federated namespace of its tenant, and
// the config channels carry it. The other regions write nothing: package rbac evaluates their imported
// replicas in the view of each node.
//
// A digest, which never leaves the region, is written together with each replica. After a restore,
// healing recovers the replica from the peers but leaves the digest as it was in the backup. If the
// two differ, the replica is newer than the restored record, and replaces it.
//
// A region adopts the records of a lost or retiring one by storing them as NAME@ORIGIN and sending them
// like its own, followed by an rbac.Adoption. A region that follows stores and sends that adoption too.
//
// While a tenant's namespace `default` survives its region, the group also stores an rbac.Version of each item of its members.
// They store those versions too, and prefer them to the replicas, which are still sent. A region that has left the group
// exchanges its own items with it until it has taken them out.
//
// Invariants:
//
//	I1 a record that is in step causes no write
//	I2 a restored region does not send again what its peers know was withdrawn
//	I3 an access setting is removed when its tenant link or its peer is
//	I4 an adopted token never exceeds the ceiling of any of its homes, and the record of its origin never applies again
//	I5 a write of an item that the group stores is acknowledged only after the group has committed it
//	I6 no item with a version that its home lacks leaves the group, and a deletion wins over a concurrent change
//
// A Sender is safe for concurrent use.
package sharedaccess

import (
	"context"
	"encoding/hex"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/metric"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/tasks/leading"
	"supercluster/internal/tasks/reconcile"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/registry/rbac"
)

const (
	actor   = "replication"
	workers = 16
	// maxRechecks limits the unchanged items of one pass, so that they do not delay a revocation.
	maxRechecks = 256
	retryPause  = 250 * time.Millisecond
	stepTimeout = 10 * time.Second
)

// Region is the replicated store. Package region implements it.
type Region interface {
	Propose(ctx context.Context, op record.Op) (record.Result, error)
	Linearize(ctx context.Context) (record.Positions, error)
	Pin() (rows state.Reader, release func(), err error)
	Load(ctx context.Context, fn func(record.Record) error, kinds ...record.Kind) (record.Positions, error)
	Follow(ctx context.Context, from record.Positions, idle time.Duration, fn func([]record.Commit, record.Positions) error) error
	Leads() (leads bool, changed <-chan struct{})
}

// Views provides the view. Package registry/live implements it.
type Views interface {
	View() *registry.View
	Wait(ctx context.Context, at record.Positions) error
}

// Config configures a Sender. All fields are required.
type Config struct {
	Region Region
	Views  Views
	Group  Group
	Log    *slog.Logger
	Meter  metric.Meter
	// Self is the ID of this region.
	Self [16]byte
	// Silence returns how long a peer has not been heard, and false if it never was.
	Silence func(region [16]byte) (time.Duration, bool)
	// Operator reports whether a principal of a peer may change the homes of a tenant.
	Operator func(region [16]byte, principal string, tenant uint32) bool
}

// Sender maintains the access replicas while its node is the leader.
type Sender struct {
	cfg  Config
	self string
	// caughtUp has the time of the region's last fence once that has ended, and this server has compared all items with the group.
	caughtUp atomic.Pointer[int64]
	// checked is set while shared tokens need not wait for the group. began is when FollowGroup did, or -1 if there was no group.
	checked atomic.Bool
	began   atomic.Int64

	mu sync.Mutex
	// tracked has the items that are shared or have replicas, with the namespaces that may have these.
	tracked map[rbac.Item][]uint32
	// queue has the items to reconcile. They are urgent if the item itself has changed.
	queue    *reconcile.Queue[rbac.Item, record.Commit, record.Positions]
	problems map[rbac.Item]string
	// review is set if the adoptions may need maintenance.
	review bool
}

// New returns a Sender.
func New(cfg Config) (*Sender, error) {
	s := &Sender{cfg: cfg, self: hex.EncodeToString(cfg.Self[:])}
	s.reset()
	_, err := cfg.Meter.Int64ObservableGauge("supercluster.access.unsent",
		metric.WithDescription("Tokens, roles, bindings, local revocations and link settings that are not sent to all regions that they name. Reported by the leader while there are any."),
		metric.WithInt64Callback(func(_ context.Context, o metric.Int64Observer) error {
			s.mu.Lock()
			defer s.mu.Unlock()
			if len(s.problems) > 0 { // most regions share nothing
				o.Observe(int64(len(s.problems)))
			}
			return nil
		}))
	return s, err
}

func (s *Sender) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tracked, s.problems = map[rbac.Item][]uint32{}, map[rbac.Item]string{}
	s.review = true
	s.queue = reconcile.New[rbac.Item](reconcile.Config[record.Commit, record.Positions]{
		Lock: &s.mu, Views: s.cfg.Views, Note: s.note, Pass: s.pass, Workers: workers, Period: retryPause, PerFailure: time.Millisecond,
	})
}

// Problems reports the records that are not sent. It does not name them, because its readers may not
// be allowed to list them. It works on a nil Sender.
func (s *Sender) Problems() []*pb.FederationProblem {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.problems) == 0 {
		return nil
	}
	return []*pb.FederationProblem{{
		Code: "access-unsent", Command: "supercluster federation channel ls",
		Summary: fmt.Sprintf("%d of the shared tokens, roles, bindings, local revocations and link settings cannot be sent: %s", len(s.problems), slices.Min(slices.Collect(maps.Values(s.problems)))),
	}}
}

// Run sends records whenever this node is the leader, until ctx ends.
func (s *Sender) Run(ctx context.Context) error {
	leading.While(ctx, s.cfg.Region.Leads, func(ctx context.Context) {
		for again := true; again; again = lifecycle.Sleep(ctx, retryPause) {
			if err := s.lead(ctx); ctx.Err() == nil && lasting(err) {
				s.cfg.Log.Warn("cannot follow the changes of shared access; starting again", "error", err)
			}
		}
	})
	return nil
}

func lasting(err error) bool {
	return err != nil && !fault.KindOf(err).Retryable() && !fault.Is(err, fault.Conflict)
}

func (s *Sender) lead(ctx context.Context) error {
	defer s.reset()
	if _, err := s.cfg.Region.Linearize(ctx); err != nil {
		return err
	}
	from, err := s.cfg.Region.Load(ctx, func(r record.Record) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.mark(&r, false)
		return nil
	}, record.KindSetting, record.KindRole, record.KindBinding, record.KindToken, record.KindAccessReplica, record.KindReplicaDigest)
	if err != nil {
		return err
	}
	return s.queue.Run(ctx, from, s.cfg.Region.Follow)
}

// mark schedules the item of a record, unless it is not shared. The caller holds the lock.
func (s *Sender) mark(r *record.Record, changed bool) {
	item, regions := rbac.SharedItem(r.Key, r.Value)
	_, isItem := rbac.ItemOf(r.Key)
	spaces, tracked := s.tracked[item]
	carried := r.Key.Shard == record.ShardData
	shared := len(regions) > 0 || isItem && (tracked || carried || item.IsSetting())
	if r.Key.Scope != record.ScopeRegion || !shared {
		return
	}
	if carried && !slices.Contains(spaces, r.Key.Namespace) {
		spaces = append(slices.Clip(spaces), r.Key.Namespace)
	}
	s.tracked[item] = spaces
	s.queue.Mark(item, changed)
}

func (s *Sender) note(commits []record.Commit) {
	all, settings := false, false
	for i := range commits {
		for j := range commits[i].Events {
			if r := &commits[i].Events[j].Record; r.Key.Shard == record.ShardSystem || r.Key.Kind == record.KindAccessReplica {
				s.mark(r, r.Key.Shard == record.ShardSystem)
				all, settings = all || affectsAll(r.Key), settings || r.Key.Scope > record.ScopeRegion
				item, _ := rbac.ItemOf(r.Key)
				all = all || item.Type == rbac.ItemAdoption
				if item.IsSetting() || r.Key.Kind == record.KindRegion {
					s.review = true
					s.queue.Wake()
				}
			}
		}
	}
	if all || settings {
		for item := range s.tracked {
			if all || item.IsSetting() {
				s.queue.Mark(item, false)
			}
		}
	}
}

// affectsAll reports whether a record describes peers, or what this region exchanges with them.
func affectsAll(k record.Key) bool {
	group, _, _ := strings.Cut(k.Name, "/")
	return k.Kind == record.KindRegion || k.Kind == record.KindPlacement || k.Kind == record.KindSetting && (group == "link" || group == "channel")
}

// settled reports whether no item is waiting, so that the repairs after a restore are complete.
func (s *Sender) settled() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.queue.Settled(func(err error) bool { return !lasting(err) && !fault.Is(err, fault.Exhausted) })
}

// pass reconciles all changed items and some of the other dirty ones. It then maintains the adoptions, if they may need it.
func (s *Sender) pass(ctx context.Context) (again bool, _ error) {
	s.mu.Lock()
	steps := map[rbac.Item]*step{}
	for item := range s.queue.Take(maxRechecks) {
		steps[item] = &step{item: item, spaces: slices.Clone(s.tracked[item])}
	}
	review := s.review
	s.review = false
	s.mu.Unlock()
	err := s.queue.Reconcile(ctx, maps.Keys(steps), func(ctx context.Context, item rbac.Item) error {
		err := steps[item].run(ctx, s)
		if ctx.Err() == nil {
			s.finish(steps[item], err)
		}
		return err
	})
	if err != nil || !review {
		return false, err
	}
	waits, err := s.maintain(ctx)
	if lasting(err) && ctx.Err() == nil {
		s.cfg.Log.Warn("cannot apply a takeover of shared access", "error", err)
	}
	again = !lasting(err) && (waits || err != nil)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.review = s.review || again
	return again, nil
}

func (s *Sender) finish(st *step, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil && st.unused() && !s.queue.IsDirty(st.item) {
		delete(s.tracked, st.item)
	}
	if lasting(err) {
		st.problem = fmt.Sprintf("the write failed with an error of the kind %s", fault.KindOf(err))
	}
	if st.problem == "" || st.defaultLink {
		delete(s.problems, st.item)
	} else if st.problem != s.problems[st.item] {
		s.problems[st.item] = st.problem
		tenant, _ := s.cfg.Views.View().Policy().TenantName(st.item.Tenant)
		s.cfg.Log.Warn("shared access is not sent", "tenant", tenant, "kind", st.item.Type, "name", st.item.Name, "problem", st.problem, "error", err)
	}
}
