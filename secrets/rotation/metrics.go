package rotation

import (
	"context"
	"errors"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"supercluster/internal/base/fault"
)

// stepRotate labels the attempts to add a version.
const stepRotate = "rotate"

func attemptLabels(step, outcome string) metric.AddOption {
	return metric.WithAttributes(attribute.String("step", step), attribute.String("outcome", outcome))
}

func (r *Runner) registerMetrics() error {
	var errs [2]error
	r.attempts, errs[0] = r.cfg.Meter.Int64Counter("supercluster.secrets.rotation.attempts",
		metric.WithDescription("Attempts to rotate a secret or to retire its old credentials, by step (rotate or retire) and outcome (ok or failed)."))
	_, errs[1] = r.cfg.Meter.Int64ObservableGauge("supercluster.secrets.rotation.failing",
		metric.WithDescription("Secrets whose rotation or retirement is overdue because it fails, by tenant and namespace. Reported by the leader."),
		metric.WithInt64Callback(r.observeFailing))
	if err := errors.Join(errs[:]...); err != nil {
		return fault.Wrap(fault.Internal, err, "cannot create the rotation metrics")
	}
	for _, step := range []string{stepRotate, stepRetire} {
		r.attempts.Add(context.Background(), 0, attemptLabels(step, "ok"))
		r.attempts.Add(context.Background(), 0, attemptLabels(step, "failed"))
	}
	return nil
}

func (j *job) count(step string, err error) {
	switch {
	case err == nil:
		j.attempts.Add(j.ctx, 1, attemptLabels(step, "ok"))
	case j.ctx.Err() == nil && !errors.Is(err, errSuperseded):
		j.attempts.Add(j.ctx, 1, attemptLabels(step, "failed"))
	}
}

func (r *Runner) observeFailing(_ context.Context, o metric.Int64Observer) error {
	t := r.term.Load()
	if t == nil {
		return nil
	}
	failing := map[[2]string]int64{{"default", "default"}: 0} // the metric exists on every leader
	t.mu.Lock()
	for _, e := range t.queue.byKey {
		if e.failing {
			failing[[2]string{e.ref.Tenant, e.ref.Namespace}]++
		}
	}
	t.mu.Unlock()
	for in, n := range failing {
		o.Observe(n, metric.WithAttributes(attribute.String("tenant", in[0]), attribute.String("namespace", in[1])))
	}
	return nil
}
