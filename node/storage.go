package node

import (
	"context"
	"path/filepath"
	"time"

	"go.opentelemetry.io/otel/trace"

	"supercluster/api/server"
	"supercluster/internal/base/election"
	"supercluster/internal/base/lifecycle"
	"supercluster/region"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/live"
	"supercluster/registry/rbac"
	"supercluster/registry/timeline"
)

// newStorage creates the replicated store, the view, and the timeline, through which the view follows the store.
func newStorage(p *process, later *late) (env, feature) {
	c, cfg := p.config, p.memberConfig()
	cfg.Listener, cfg.Bootstrap, cfg.Dev = p.listeners.raft, p.bootstrap, p.dev
	cfg.GRPC, cfg.HTTP = advertised(c.Advertise.GRPC, c.Listen.GRPC), advertised(c.Advertise.HTTP, c.Listen.HTTP)
	cfg.Federation, cfg.Probe, cfg.Vault, cfg.Etcd = p.federationAddress(), p.probeAddress(), p.compatAddress(vaultAPI), p.etcdURL()
	cfg.CurrentKeyID = func() string { return later.ring.JoinKeyID() }
	if p.refounds() {
		cfg.Refound = func() error { return p.mayRefound(later.federation) }
	}
	cfg.Log, cfg.Meter = p.log("region"), p.meter("region")
	r, err := region.New(cfg)
	if err != nil {
		return env{}, feature{err: err}
	}
	e := env{process: p, region: r, gated: gatedRegion{r, later}}
	recorder := timeline.New(timeline.Config{
		Enabled: c.Timeline.Enabled, Retention: c.Timeline.Retention, MaxSize: c.Timeline.MaxSize,
		Dir: filepath.Join(c.DataDir, "timeline"), Node: c.Node, Store: r,
		View:  func() *registry.View { return e.live.View() },
		Wait:  func(ctx context.Context, at record.Positions) error { return e.live.Wait(ctx, at) },
		Reach: later.Reach, ReachChanged: later.ReachChanged, Now: time.Now, Log: p.log("timeline"),
	})
	e.live = live.New(live.Config{
		Source: recorder.Source(), Region: c.Region, Imports: r,
		Log: p.log("live"), Meter: p.meter("live"), Tracer: p.telemetry.Tracer("live"),
		Traced: func(at record.Position, span trace.SpanContext) { later.xds.TraceCommit(at, span) },
	})
	return e, feature{
		parts: []lifecycle.Part{
			{Name: "region", Run: r.Run, Ready: r.CaughtUp(), StopWithin: election.Of(r).Extend(15*time.Second, 4)},
			{Name: "live view", Run: e.live.Run, Ready: e.live.Ready()},
			{Name: "timeline", Run: recorder.Run, Ready: recorder.Ready()},
		},
		rpcs: rpcs{noderpc.Timeline: recorder.Handle},
		api: func(c *server.Config) {
			c.Region, c.Members, c.Views, c.NotReady, c.Timeline = e.apiRegion(), r.Members(), e.live, e.notReady, recorder
			c.Reach, c.ReachChanged = later.Reach, later.ReachChanged
		},
	}
}

func (e env) policy() *rbac.Policy { return e.live.View().Policy() }

// synced reports whether the view holds what the region had when this node joined it.
func (e env) synced() bool { return len(e.notReady()) == 0 }

// recent is what the view holds once it shows every write that was acknowledged in the region before the call. A node that
// cannot learn of those in time goes by what it has.
func (e env) recent(ctx context.Context) record.Positions {
	if at, err := e.region.Linearize(ctx); err == nil {
		_ = e.live.Wait(ctx, at) // fails only with ctx
	}
	return e.live.Notified()
}

// notReady lists what this node still waits for.
func (e env) notReady() []string {
	var waits []string
	for _, one := range []struct {
		what  string
		ready <-chan struct{}
	}{{"the region has not caught up", e.region.Ready()}, {"the registry view is not built", e.live.Ready()}} {
		select {
		case <-one.ready:
		default:
			waits = append(waits, one.what)
		}
	}
	return waits
}
