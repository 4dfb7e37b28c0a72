package replica

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/tasks/reconcile"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/rbac"
)

const (
	// workers is the number of secrets that are reconciled at a time.
	workers = 8
	// stepTimeout limits the work on one secret. The next attempt continues it.
	stepTimeout = time.Minute
	// The pause before the next attempt doubles from firstPause to maxPause.
	firstPause = 100 * time.Millisecond
	maxPause   = 10 * time.Second
)

var followedKinds = []record.Kind{record.KindSecret, record.KindSecretReplica, record.KindCertificate, record.KindCertificateReplica}

// outcome is the state of a secret after it has been reconciled.
type outcome struct {
	// sent is set for a secret that names other regions, and copied for a copy.
	sent, copied bool
	// offered is set if another region names this one for a secret of the name.
	offered bool
	// claimed is set if the home of the secret depends on the takeovers in all namespaces of its tenant.
	claimed bool
	// recorded is set if this region has records for the name, which can be just a tombstone.
	recorded bool
	problem  problem
	// notice is a reason that needs an operator although replication works, or empty.
	notice string
	// elsewhere has the names, separated by NUL, that this region gives other secrets which peers send under this one.
	elsewhere string
}

// term is the work of one leader. It scans the secrets once, and then follows the commits.
type term struct {
	*Runner
	ringChanged chan struct{}

	mu sync.Mutex
	// queue has the secrets that have changed. They are not urgent if only the secret's own record has.
	queue *reconcile.Queue[secretID, record.Commit, record.Positions]
	// placed has the names of the namespaces whose placements have changed. It omits their tenants, for which peers have other IDs.
	placed map[string]bool
	// regions has the documents of the regions that have changed in this term, as regionChanged compares them.
	regions map[record.Key]*pb.Region
	// tracked has the secrets that take part in replication.
	tracked map[secretID]outcome
	// problems counts the tracked secrets that have a problem, by its reason.
	problems map[string]int64
}

func newTerm(r *Runner) *term {
	t := &term{
		Runner: r, tracked: map[secretID]outcome{},
		placed: map[string]bool{}, regions: map[record.Key]*pb.Region{}, problems: map[string]int64{}, ringChanged: make(chan struct{}, 1),
	}
	t.queue = reconcile.New[secretID](reconcile.Config[record.Commit, record.Positions]{
		Lock: &t.mu, Views: r.cfg.Views, Note: t.note, Pass: t.pass, Workers: workers, Period: firstPause, MaxBackoff: maxPause,
	})
	return t
}

func (t *term) run(ctx context.Context) error {
	if err := t.cfg.Store.CatchUp(ctx); err != nil {
		return err
	}
	from, err := t.cfg.Region.Load(ctx, func(rec record.Record) error {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.mark(rec.Key)
		return nil
	}, followedKinds...)
	if err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return t.queue.Run(ctx, from, t.cfg.Region.Follow) })
	g.Go(func() error { return t.watchRejections(ctx) })
	g.Go(func() error { return t.publishRotations(ctx) })
	return g.Wait()
}

// watchRejections marks the copies when a peer starts or stops rejecting this region. A home that has
// removed this region sends nothing that would say so.
func (t *term) watchRejections(ctx context.Context) error {
	for t.cfg.Rejecting != nil && lifecycle.Sleep(ctx, time.Second) {
		if now := t.cfg.Rejecting(); slices.Equal(now, *t.rejecting.Swap(&now)) {
			continue
		}
		t.mu.Lock()
		t.markTracked()
		t.mu.Unlock()
	}
	return nil
}

func (t *term) mark(k record.Key) { t.queue.Mark(idOf(k), k.Kind != record.KindSecret) }

func (t *term) markTracked() {
	for id := range t.tracked {
		t.queue.Mark(id, true)
	}
}

// note marks the secrets that commits affect.
func (t *term) note(commits []record.Commit) {
	all := false
	for i := range commits {
		for j := range commits[i].Events {
			if k := commits[i].Events[j].Record.Key; slices.Contains(followedKinds, k.Kind) {
				t.mark(k)
			} else if k.Kind == record.KindAuthority {
				lifecycle.Wake(t.ringChanged)
			} else if k.Kind == record.KindPlacement {
				_, rest, _ := strings.Cut(k.Name, "/")
				namespace, _, _ := strings.Cut(rest, "/")
				t.placed[namespace] = true
				t.queue.Wake()
			} else if k.Shard == record.ShardSystem && t.affectsAll(&commits[i].Events[j].Record) {
				all = true
			}
		}
	}
	if all {
		t.markTracked()
	}
}

// affectsAll reports whether a system record describes peers, or what this region exchanges with them.
func (t *term) affectsAll(rec *record.Record) bool {
	k := rec.Key
	if k.Kind == record.KindSetting {
		group, _, _ := strings.Cut(k.Name, "/")
		return slices.Contains([]string{"link", "channel", "fence", "healing", "hold"}, group) || strings.HasPrefix(k.Name, rbac.SharingPrefix)
	}
	return k.Kind == record.KindRegion && t.regionChanged(rec)
}

// regionChanged reports whether the document of a region may have changed by more than a drain or a move.
func (t *term) regionChanged(rec *record.Record) bool {
	before, doc := t.regions[rec.Key], &pb.Region{}
	if len(rec.Value) == 0 || proto.Unmarshal(rec.Value, doc) != nil {
		delete(t.regions, rec.Key)
		return true
	}
	doc.Drains = nil
	doc.Milestones = slices.DeleteFunc(doc.Milestones, func(m *pb.RegionMilestone) bool { return strings.HasPrefix(m.GetEvent(), "adoption/") })
	t.regions[rec.Key] = doc
	// The same document arrives again when the peering or the feed changes.
	if before == nil || proto.Equal(before.GetUpdated(), doc.GetUpdated()) {
		return true
	}
	before.Updated = doc.GetUpdated()
	return !proto.Equal(before, doc)
}

// takeDirty returns the secrets that have changed or that depend on a changed placement or twin, and forgets those changes.
// No step may be running, because it could be about to store that its secret is claimed.
func (t *term) takeDirty(namespaceNamed func(tenant, namespace uint32) (registry.NamespaceKey, bool)) map[secretID]bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	dirty := t.queue.Take(math.MaxInt)
	if len(t.placed) > 0 {
		for id, last := range t.tracked {
			if in, ok := namespaceNamed(id.tenant, id.namespace); !ok || last.claimed || t.placed[in.Namespace] {
				dirty[id] = true
			}
		}
	}
	if len(t.tracked) > 0 {
		for _, id := range slices.Collect(maps.Keys(dirty)) {
			for _, name := range twins(id.name) {
				if _, tracked := t.tracked[id.named(name)]; tracked {
					dirty[id.named(name)] = true
				}
			}
		}
	}
	clear(t.placed)
	return dirty
}

// pass reconciles the secrets that have changed.
func (t *term) pass(ctx context.Context) (again bool, _ error) {
	dirty := t.takeDirty(t.cfg.Views.View().NamespaceNamed)
	if err := t.queue.Await(ctx); err != nil {
		return false, err
	}
	maps.DeleteFunc(dirty, func(id secretID, forced bool) bool { return !t.track(id, forced) })
	// Reconcile waits again, because a change of the peers since the first wait has not marked the secrets that are newly tracked.
	return false, t.queue.Reconcile(ctx, maps.Keys(dirty), t.step)
}

// track reports whether a secret may take part in replication. If so, it is tracked from now on.
func (t *term) track(id secretID, forced bool) bool {
	_, m, _ := find(t.cfg.Views.View(), id)
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, tracked := t.tracked[id]; tracked {
		return true
	}
	if forced || m != nil && takesPart(m.Message) {
		t.tracked[id] = outcome{}
		return true
	}
	return false
}

func takesPart(m *pb.Secret) bool {
	status := m.GetStatus()
	return len(m.GetRegions()) > 0 || status.GetHomeId() != "" || status.GetReplicationProblem() != "" || status.GetRestoreProblem() != "" ||
		status.GetSuccessor() != "" || noticeOf(m) != ""
}

// find returns the name of a secret, and the secret or nil. It returns false if there is no such
// namespace.
func find(v *registry.View, id secretID) (registry.Ref, *registry.SecretView, bool) {
	in, ok := v.NamespaceNamed(id.tenant, id.namespace)
	m, _ := v.Secret(in, id.name)
	return registry.Ref{NamespaceKey: in, Kind: record.KindSecret, Name: id.name}, m, ok
}

// step reconciles one secret in both directions.
func (t *term) step(ctx context.Context, id secretID) error {
	limited, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	ref, _, ok := find(t.cfg.Views.View(), id)
	if t.cfg.Views.View().Hold(ref.NamespaceKey) != 0 { // it stays tracked, and is marked again when the hold ends
		return nil
	}
	var in, out outcome
	var inErr, outErr error
	if ok && id.certificate {
		ref.Kind = record.KindCertificate
		out, outErr = t.certificate(limited, id, ref)
	} else if ok {
		out, outErr = t.send(limited, id)
		in, inErr = t.receive(limited, id)
	}
	now := outcome{
		sent: out.sent, recorded: out.recorded, copied: in.copied, offered: in.offered, claimed: in.claimed,
		notice: in.notice, elsewhere: in.elsewhere, problem: cmp.Or(out.problem, in.problem),
	}
	err := errors.Join(outErr, inErr)

	t.mu.Lock()
	defer t.mu.Unlock()
	for name := range strings.SplitSeq(now.elsewhere, "\x00") {
		if _, tracked := t.tracked[id.named(name)]; name != "" && !tracked {
			t.queue.Mark(id.named(name), true)
		}
	}
	before := t.tracked[id]
	if err != nil {
		now.problem = cmp.Or(now.problem, before.problem)
	}
	if now.problem != before.problem && now.problem.text != "" && ctx.Err() == nil {
		t.log(ctx, ref, now.problem, err)
	}
	t.problems[before.problem.reason]--
	t.problems[now.problem.reason]++
	t.problems[before.notice]--
	t.problems[now.notice]++
	if t.tracked[id] = now; err == nil && now == (outcome{}) {
		delete(t.tracked, id)
		t.answers.forget(id)
	}
	return err
}

func (t *term) log(ctx context.Context, ref registry.Ref, p problem, err error) {
	level, args := slog.LevelWarn, []any{"tenant", ref.Tenant, "namespace", ref.Namespace, ref.Kind.Name(), ref.Name, "problem", p.text}
	if err != nil {
		args = append(args, "error", err)
	} else if awaitsKey(p.text) { // expected for the first secret that a region gets
		level = slog.LevelInfo
	}
	t.cfg.Log.Log(ctx, level, "a "+ref.Kind.Name()+" is not replicated", args...)
}
