package live

import (
	"context"
	"slices"
	"sync"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
	"supercluster/region/record"
	"supercluster/registry"
)

// Waits between attempts to load the view.
const (
	firstRetry = 50 * time.Millisecond
	lastRetry  = time.Second
)

// Run loads the view, then follows the events until ctx ends (nil). If the source is temporarily unavailable it
// retries. If the history is compacted it loads the view again. Any other failure ends Run.
func (r *Runner) Run(ctx context.Context) error {
	m, err := r.measure()
	if err != nil {
		return err
	}
	defer m.stop()
	failures := 0
	for ctx.Err() == nil {
		err := r.loadAndFollow(ctx, m, func() { failures = 0 })
		wait := retry.Pause(firstRetry, lastRetry, failures+1)
		switch kind := fault.KindOf(err); {
		case ctx.Err() != nil:
			return nil
		case err == nil:
			continue // the source ended its stream without an error: load the view again
		case kind == fault.Compacted:
			r.cfg.Log.Info("the registry view fell behind the retained history; rebuilding it", "reason", err)
		case kind.Retryable() || kind == fault.Deadline:
			r.cfg.Log.Warn("the registry view cannot be loaded yet", "error", err, "retry", wait)
		default:
			return err
		}
		lifecycle.Sleep(ctx, wait)
		failures++
	}
	return nil
}

// loadAndFollow builds the view from the store and updates it by events. stable is called after each update, so that
// the backoff starts again after a later failure.
func (r *Runner) loadAndFollow(ctx context.Context, m *meters, stable func()) error {
	began := time.Now()
	b := registry.NewBuilder(r.cfg.Region)
	staged := newStaging(r.cfg.Imports, r.cfg.Log)
	at, err := staged.load(ctx, r.cfg.Source, b.Add)
	if err != nil {
		return err
	}
	v := b.View(at)
	r.publish(v, registry.Changes{All: true})
	m.loaded(ctx)
	r.cfg.Log.Info("registry view loaded", "revision", at.Data, "instances", v.InstanceCount(),
		"undecodable", v.Undecodable(), "took", time.Since(began))
	return r.cfg.Source.Follow(ctx, v.At(), staged.idle(), func(commits []record.Commit, at record.Positions) error {
		commits = staged.filter(commits)
		late, err := staged.release(at.Data)
		if err == nil && len(commits)+len(late) > 0 {
			r.advance(ctx, m, commits, late)
			stable()
		}
		return err
	})
}

// advance publishes the view after some commits and the staged events that are due.
func (r *Runner) advance(ctx context.Context, m *meters, commits []record.Commit, late []record.Event) {
	spans := r.spans(ctx, commits)
	old := r.View()
	v, c := old.NextWithLate(commits, late)
	if r.cfg.Traced != nil && !c.IsEmpty() {
		r.announce(spans)
	}
	r.publish(v, c)
	if len(commits) > 0 {
		m.moved(ctx, commits[len(commits)-1].Writer.Time)
	}
	for _, s := range spans {
		s.End()
	}
	if n := v.Undecodable(); n > old.Undecodable() {
		r.cfg.Log.Warn("records that cannot be decoded are excluded from the registry view", "count", n)
	}
}

// commitSpan is the span of a commit.
type commitSpan struct {
	trace.Span
	commit *record.Commit
}

// viewKinds are the kinds of the records in the view.
var viewKinds = sync.OnceValue(registry.Kinds)

// announce passes the spans of the commits that have records of the view to Config.Traced.
func (r *Runner) announce(spans []commitSpan) {
	for _, s := range spans {
		inView := slices.ContainsFunc(s.commit.Events, func(e record.Event) bool { return slices.Contains(viewKinds(), e.Record.Key.Kind) })
		if inView && s.IsRecording() {
			r.cfg.Traced(s.commit.Position, s.SpanContext())
		}
	}
}

// spans starts a span for each sampled write, from the commit to the published view.
func (r *Runner) spans(ctx context.Context, commits []record.Commit) []commitSpan {
	var spans []commitSpan
	for i := range commits {
		c := &commits[i]
		parent := trace.NewSpanContext(trace.SpanContextConfig{
			TraceID: c.Trace.TraceID, SpanID: c.Trace.SpanID, TraceFlags: trace.TraceFlags(c.Trace.Flags), Remote: true,
		})
		if !parent.IsValid() || !parent.IsSampled() {
			continue
		}
		_, span := r.cfg.Tracer.Start(trace.ContextWithRemoteSpanContext(ctx, parent), "view.publish",
			trace.WithAttributes(
				attribute.Int64("supercluster.shard", int64(c.Position.Shard)),
				attribute.Int64("supercluster.revision", int64(c.Position.Revision)),
				attribute.Int("supercluster.batch", len(commits)),
			))
		spans = append(spans, commitSpan{span, c})
	}
	return spans
}
