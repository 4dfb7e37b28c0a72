package rollouts

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"go.opentelemetry.io/otel/metric"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/canary"
)

// Region is the replicated store and the node channel, as package region gives them.
type Region interface {
	Propose(ctx context.Context, op record.Op) (record.Result, error)
	Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error)
	Alive() []string
}

// Config configures a Runner. Only Group, Log and Meter may be nil.
type Config struct {
	Region Region
	Node   string
	Leader func() string // empty: none
	View   func() *registry.View
	// Sample returns what this node knows of the proxies of a rollout.
	Sample func(registry.RolloutKey) (*pb.RolloutSample, error)
	// Group returns the store and the view of the group whose rollouts this region has copied.
	Group func() (Store, *registry.View, error)
	Log   *slog.Logger
	Meter metric.Meter
}

const (
	// period is the time between two samples. It is well below the 5 s after which a proxy replaces its report.
	period = time.Second
	// callTimeout bounds a question to a node, and a write.
	callTimeout = 2 * time.Second
	// maxActive bounds the rollouts of a tenant that have canaries: a node builds the tenant's resources once more for each combination
	// of candidates that its proxies have.
	maxActive = 4
	// maxParallel bounds the rollouts that are sampled at the same time.
	maxParallel = 16
)

// Runner runs rollouts while its node leads.
type Runner struct {
	cfg Config

	mu    sync.Mutex
	steps map[stepKey]*watched // replaced whole after each round
}

// stepKey identifies a step of a rollout.
type stepKey struct {
	registry.RolloutKey
	step uint32
}

func stepOf(r *registry.RolloutView) stepKey { return stepKey{r.Key(), r.Record.GetStep()} }

// watched is what is known of a step.
type watched struct {
	window canary.Window
	canary.Decision
	// source is what the decision is written to.
	source *source
}

// New creates a Runner without starting it.
func New(cfg Config) *Runner {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	u := &Runner{cfg: cfg}
	u.measure()
	return u
}

// Run judges rollouts until ctx ends.
func (u *Runner) Run(ctx context.Context) error {
	tick := time.NewTicker(period)
	defer tick.Stop()
	for lifecycle.Await(ctx, tick.C) {
		steps := u.round(ctx)
		u.mu.Lock()
		u.steps = steps
		u.mu.Unlock()
	}
	return nil
}

// round judges each running rollout once. Those that wait for a place begin in the order in which they were written.
func (u *Runner) round(ctx context.Context) map[stepKey]*watched {
	v := u.cfg.View()
	if v == nil {
		return nil
	}
	running := v.RunningRollouts()
	if len(running) == 0 || u.cfg.Leader() != u.cfg.Node {
		return nil
	}
	slices.SortStableFunc(running, func(a, b *registry.RolloutView) int { return cmp.Compare(a.Record.GetId(), b.Record.GetId()) })
	steps, active := map[stepKey]*watched{}, map[string]int{}
	for _, r := range running {
		steps[stepOf(r)] = &watched{window: u.watched(r).window}
		if r.Record.GetStep() > 0 {
			active[r.Policy().Tenant]++
		}
	}
	queued := func(r *registry.RolloutView) bool {
		return r.Record.GetStep() == 0 && active[r.Policy().Tenant] >= maxActive
	}
	for part := range slices.Chunk(running, maxParallel) {
		var judging sync.WaitGroup
		for _, r := range part {
			if !queued(r) {
				judging.Go(func() { u.judge(ctx, v, r, steps[stepOf(r)]) })
			}
		}
		judging.Wait()
		for _, r := range part {
			switch w := steps[stepOf(r)]; {
			case queued(r):
				w.Waiting = fmt.Sprintf("the tenant has %d running rollouts; this rollout starts when one of them finishes", maxActive)
			case w.Next != nil:
				u.store(ctx, w)
				if r.Record.GetStep() == 0 {
					active[r.Policy().Tenant]++
				}
			}
		}
	}
	return steps
}

// watched returns what the last round found of a step.
func (u *Runner) watched(r *registry.RolloutView) *watched {
	u.mu.Lock()
	defer u.mu.Unlock()
	return cmp.Or(u.steps[stepOf(r)], &watched{})
}

func (u *Runner) judge(ctx context.Context, v *registry.View, r *registry.RolloutView, w *watched) {
	s, err := u.sourceOf(v, r)
	switch w.source = s; {
	case err != nil:
		w.Waiting = err.Error()
	case s == nil:
	case s.view.WrittenAt(r.Policy()) != s.rollout.Record.GetBase(): // a write in its store would have removed the rollout
		w.Next = s.rollout.Ended(pb.RolloutState_ROLLOUT_STATE_ROLLED_BACK, "another region changed the policy during the rollout")
	default:
		w.window, w.Decision = canary.Decide(s.rollout, w.window, u.observe(ctx, r))
	}
}

// store writes a decision. After a failure the next round decides again.
func (u *Runner) store(ctx context.Context, w *watched) {
	s, next := w.source, w.Next
	r := s.rollout
	err := s.write(ctx, next)
	if fault.Is(err, fault.NotHome) {
		next = r.Ended(pb.RolloutState_ROLLOUT_STATE_ROLLED_BACK, "another region is the home of the policy: apply the policy there")
		err = s.write(ctx, next)
	}
	of := r.Policy()
	log := u.cfg.Log.With("tenant", of.Tenant, "namespace", of.Namespace, "kind", of.Kind.Name(), "name", of.Name, "step", next.GetStep())
	switch {
	case err != nil:
		w.Waiting = "cannot store the decision: " + err.Error()
	case next.GetState() == pb.RolloutState_ROLLOUT_STATE_ROLLED_BACK:
		log.Warn("rolled back a new version of a policy", "reason", next.GetReason())
	case next.GetState() == pb.RolloutState_ROLLOUT_STATE_PROMOTED:
		log.Info("promoted a new version of a policy")
	default:
		log.Info("starting a rollout step", "canaries", len(next.GetCanaries()), "proxies", next.GetProgress().GetProxies())
	}
}

// write writes in the name of the candidate's author, whom the history of the policy then shows.
func (s *source) write(ctx context.Context, next *pb.RolloutRecord) error {
	v, r := s.view, s.rollout
	by := r.Writer()
	by.Time = time.Now().UnixNano()
	op, err := registry.UpdateRolloutOp(v, r, next, registry.Write{Writer: by})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	res, err := s.store.Propose(ctx, op)
	if full := res.Status == record.StatusNoSpace || res.Status == record.StatusQuota; full && next.GetState() == pb.RolloutState_ROLLOUT_STATE_ROLLED_BACK {
		// The store still takes deletes. The canaries must lose the candidate, even if only the log keeps the reason.
		op, err = registry.ControlRolloutOp(v, r.Policy(), pb.RolloutAction_ROLLOUT_ACTION_DISCARD, r.Revision(), registry.Write{Writer: by})
		if err == nil {
			res, err = s.store.Propose(ctx, op)
		}
	}
	if err != nil {
		return err
	}
	return registry.Outcome(op, res)
}
