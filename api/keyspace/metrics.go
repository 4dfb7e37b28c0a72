package keyspace

import (
	"context"
	"errors"

	"go.opentelemetry.io/otel/metric"
)

// Measure registers the metrics of watchers.
func (k *Keys) Measure(meter metric.Meter) error {
	all, err1 := meter.Int64ObservableGauge("supercluster.kv.watchers",
		metric.WithDescription("Watchers of keys on this node, including those that wait for locks and blocking queries on keys, sessions and events."))
	slow, err2 := meter.Int64ObservableGauge("supercluster.kv.slow_watchers",
		metric.WithDescription("Watchers of keys that are behind, and read their events from the disk."))
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	_, err := meter.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		watching, behind := k.hub.count()
		o.ObserveInt64(all, int64(watching))
		o.ObserveInt64(slow, int64(behind))
		return nil
	}, all, slow)
	return err
}

func (h *hub) count() (watching, behind int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for s := range h.streams {
		watching, behind = watching+len(s.watchers), behind+len(s.behind)
	}
	for _, x := range h.notices {
		watching += len(x.all())
	}
	return watching, behind
}
