package node

import (
	"context"
	"path/filepath"
	"time"

	"supercluster/internal/global/timeline"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/registry"
)

// newTimeline creates the recorder. The live view follows its Source, and so is created after it.
func newTimeline(p *process) *timeline.Recorder {
	c := p.config
	r := timeline.New(timeline.Config{
		Enabled: c.Timeline.Enabled, Retention: c.Timeline.Retention, MaxSize: c.Timeline.MaxSize,
		Dir: filepath.Join(c.DataDir, "timeline"), Node: c.Node, Store: p.region,
		View:  func() *registry.View { return p.live.View() },
		Wait:  func(ctx context.Context, at record.Positions) error { return p.live.Wait(ctx, at) },
		Reach: p.reaches().Reach, ReachChanged: p.reaches().ReachChanged,
		Now: time.Now, Log: p.telemetry.Log().With("part", "timeline"),
	})
	p.region.Handle(noderpc.Timeline, r.Handle)
	return r
}
