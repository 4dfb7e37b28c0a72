package imports

import (
	"context"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// metrics count imported records.
type metrics struct {
	in, batches, pulls, repairs metric.Int64Counter
}

// newMetrics creates every counter with 0: Prometheus sees no increase in a counter that appears with 1.
func newMetrics(m metric.Meter) (*metrics, error) {
	var x metrics
	for _, c := range []struct {
		to         *metric.Int64Counter
		name, help string
	}{
		{&x.in, "supercluster.federation.records.imported", "Records imported from other regions."},
		{&x.batches, "supercluster.federation.imports", "Log entries that imported records."},
		{&x.pulls, "supercluster.federation.repulls", "Times a channel had to be pulled again, by reason."},
		{&x.repairs, "supercluster.federation.repairs", "Messages received as a duplicate first, because the original was lost or late."},
	} {
		var err error
		if *c.to, err = m.Int64Counter(c.name, metric.WithDescription(c.help)); err != nil {
			return nil, err
		}
	}
	ctx := context.Background()
	for _, c := range []metric.Int64Counter{x.in, x.batches, x.repairs} {
		c.Add(ctx, 0)
	}
	for _, k := range fault.Kinds() {
		x.pulls.Add(ctx, 0, metric.WithAttributes(attribute.String("reason", k.String())))
	}
	return &x, nil
}

func (x *metrics) imported(op *record.Op) {
	x.batches.Add(context.Background(), 1)
	if op.Import != nil {
		x.in.Add(context.Background(), int64(len(op.Import.Records)))
	}
	if op.Replace != nil {
		x.in.Add(context.Background(), int64(len(op.Replace.Items)))
	}
}

func (x *metrics) repulled(err error) {
	x.pulls.Add(context.Background(), 1, metric.WithAttributes(attribute.String("reason", fault.KindOf(err).String())))
}

func (x *metrics) repaired() { x.repairs.Add(context.Background(), 1) }
