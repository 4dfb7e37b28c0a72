package drain

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	"golang.org/x/sync/semaphore"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/tasks/leading"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/plan"
)

const (
	// every is the pause between the leader's rounds, and roundTimeout bounds one.
	every, roundTimeout = 250 * time.Millisecond, 10 * time.Second
)

// Region is what a Controller needs from package region.
type Region interface {
	Leads() (bool, <-chan struct{})
	Propose(ctx context.Context, op record.Op) (record.Result, error)
	Get(ctx context.Context, k record.Key, revision uint64, level record.Level) (record.Record, bool, record.Freshness, error)
	Range(ctx context.Context, rng record.Range, revision uint64, level record.Level) (record.RangeResult, record.Freshness, error)
	Alive() []string
	Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error)
}

// Views is what it needs from package live.
type Views interface {
	View() *registry.View
	Wait(ctx context.Context, at record.Positions) error
}

// Proxies is what it needs from package xds.
type Proxies interface {
	Traffic(by pb.TrafficBy) []*pb.Traffic
	ResponsesSince(from time.Time) []*pb.Traffic
	Rates() map[registry.ServiceKey]float64
	DrainCalls() (drained, others []*pb.Traffic)
}

// Federation is what it needs from package federation.
type Federation interface {
	SharedNamespaces(region [16]byte, tenant uint32) []string
	PublishDrains(ctx context.Context, old, drains []*pb.Drain) error
	AskDrain(ctx context.Context, region [16]byte, question []byte) ([]byte, error)
}

// Config holds the dependencies of a Controller. Only Federation may be nil.
type Config struct {
	Node       string
	Region     Region
	Views      Views
	Proxies    Proxies
	Federation Federation
	Reach      func() *plan.Reach
	// Audit records that this region begins to follow an order, or stops one.
	Audit func(method string, d *pb.Drain)
	Log   *slog.Logger
	Meter metric.Meter
}

// Controller is the part of one node.
type Controller struct {
	cfg Config
	// busy serializes the changes of the state, and guards watches.
	busy *semaphore.Weighted
	// watches has the reports that the leader is collecting, by the ID of their drains.
	watches map[string]*watch
}

// New returns a Controller that takes no steps until Run is called.
func New(cfg Config) *Controller {
	return &Controller{cfg: cfg, busy: semaphore.NewWeighted(1), watches: map[string]*watch{}}
}

// Run takes the steps of drains while this node leads, until ctx ends.
func (c *Controller) Run(ctx context.Context) error {
	if _, err := c.cfg.Meter.Int64ObservableGauge("supercluster.drain.percent", metric.WithInt64Callback(c.observe),
		metric.WithDescription("Percentage of the traffic that is moved away from a region or zone. Absent without a drain.")); err != nil {
		return fault.Wrap(fault.Internal, err, "cannot create the metrics of drains")
	}
	leading.While(ctx, c.cfg.Region.Leads, c.lead)
	return nil
}

func (c *Controller) observe(_ context.Context, o metric.Int64Observer) error {
	v := c.cfg.Views.View()
	for _, d := range slices.Backward(registry.DrainsOf(v)) {
		if r, ok := plan.DrainedRegion(v, d); ok && d.GetPercent() > 0 {
			o.Observe(int64(d.GetPercent()), metric.WithAttributes(attribute.String("drained_region", r.Name), attribute.String("zone", d.GetZone())))
		}
	}
	return nil
}

func (c *Controller) lead(ctx context.Context) {
	defer func() {
		_ = c.locked(context.WithoutCancel(ctx), func(context.Context) error { clear(c.watches); return nil }) // every holder has a timeout
	}()
	var seen uint64
	for failing := false; ctx.Err() == nil; lifecycle.Sleep(ctx, every) {
		v := c.cfg.Views.View()
		running := slices.ContainsFunc(registry.DrainsOf(v), func(d *pb.Drain) bool { return !finished(d, time.Now()) })
		if !failing && !running && (v.At().System == seen || !inUse(v)) {
			continue
		}
		err := c.locked(ctx, func(ctx context.Context) error { return c.round(ctx) })
		if err != nil && !failing && ctx.Err() == nil {
			c.cfg.Log.Warn("cannot update the drains; retrying", "error", err)
		}
		seen, failing = v.At().System, err != nil
	}
}

// inUse reports whether any region has ever been drained.
func inUse(v *registry.View) bool {
	for r := range v.Regions() {
		if len(r.Region.GetDrains()) > 0 {
			return true
		}
	}
	return len(registry.DrainsOf(v)) > 0
}

func (c *Controller) locked(ctx context.Context, fn func(context.Context) error) error {
	if err := c.busy.Acquire(ctx, 1); err != nil {
		return err
	}
	defer c.busy.Release(1)
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	return fn(ctx)
}

// step brings the state up to date, with a new order unless that is nil.
func (c *Controller) step(ctx context.Context, order *pb.Drain) error {
	stored := &pb.DrainState{}
	revision, err := c.load(ctx, registry.DrainKey, stored)
	if err != nil {
		return err
	}
	v, all := c.cfg.Views.View(), clone(stored.GetDrains())
	c.measure(ctx, v, all)
	if order != nil {
		all = append(all, order)
	}
	all = advance(v, all, c.members(v), time.Now())
	c.keepReports(ctx, v, all)
	if equal(all, stored.GetDrains()) {
		return nil
	}
	if err := c.storeState(ctx, all, revision); err != nil {
		return err
	}
	for _, d := range all {
		if was := find(stored.GetDrains(), d); was == nil || was.GetPercent() != d.GetPercent() || was.GetPausedBy() != d.GetPausedBy() {
			shown := describe(v, d, nil)
			c.cfg.Log.Info("a drain changed", "id", d.GetId(), "place", Place(shown), "state", shown.GetState(), "percent", d.GetPercent(),
				"principal", d.GetPrincipal(), "ordered_in", shown.GetAuthor())
			if was == nil && d != order {
				c.cfg.Audit("Drain/Follow", shown)
			} else if was.GetPausedBy() != d.GetPausedBy() {
				shown.Principal, shown.Author = "system", shown.GetPausedBy()
				c.cfg.Audit("Drain/Pause", shown)
			}
		}
	}
	return nil
}

// round takes a step, and publishes the result.
func (c *Controller) round(ctx context.Context) error {
	doc := selfOf(c.cfg.Views.View()).Region
	if err := c.step(ctx, nil); err != nil {
		return err
	}
	all := published(registry.DrainsOf(c.cfg.Views.View()))
	if c.cfg.Federation == nil || doc == nil || equal(doc.GetDrains(), all) {
		return nil
	}
	return c.cfg.Federation.PublishDrains(ctx, doc.GetDrains(), all)
}

// members returns the peers that have the grant for a namespace.
func (c *Controller) members(v *registry.View) (all []member) {
	for r := range v.Regions() {
		if r.IsLocal() || c.cfg.Federation == nil {
			continue
		}
		m := member{RegionView: r}
		for _, t := range selfOf(v).Region.GetSharedTenants() {
			number, _ := v.PolicyTenant("", t.GetName()) // a deleted tenant has no namespaces
			for _, namespace := range c.cfg.Federation.SharedNamespaces(r.ID, number) {
				m.scope = append(m.scope, plan.DrainScope(v, registry.NamespaceOf(t.GetName(), namespace)))
			}
		}
		if slices.Sort(m.scope); len(m.scope) > 0 {
			all = append(all, m)
		}
	}
	return all
}
