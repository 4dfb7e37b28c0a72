package audit

import (
	"context"
	"errors"
	"sync/atomic"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
)

// counts are read when metrics are collected.
type counts struct {
	written, dropped, rejected, rotations, size atomic.Int64
	// anchored is the last entry that the head in the store covers.
	anchored atomic.Uint64
	// fileFailing and otlpFailing are 1 while the last attempt of an export failed.
	fileFailing, otlpFailing atomic.Int64
}

func (l *Log) measure(meter metric.Meter) error {
	var errs []error
	observe := func(value func() int64) metric.Int64ObservableOption {
		return metric.WithInt64Callback(func(_ context.Context, o metric.Int64Observer) error {
			o.Observe(value())
			return nil
		})
	}
	counter := func(name, help string, value func() int64) {
		_, err := meter.Int64ObservableCounter("supercluster.audit."+name, metric.WithDescription(help), observe(value))
		errs = append(errs, err)
	}
	gauge := func(name, unit, help string, value metric.Int64ObservableOption) {
		_, err := meter.Int64ObservableGauge("supercluster.audit."+name, metric.WithUnit(unit), metric.WithDescription(help), value)
		errs = append(errs, err)
	}
	counter("entries", "Entries written to the audit log.", l.counts.written.Load)
	counter("dropped", "Failed calls and reads that the audit log counted instead of recording them.", l.counts.dropped.Load)
	counter("rejected", "Calls rejected because the buffer of the audit log was full.", l.counts.rejected.Load)
	gauge("buffered", "By", "Size of the audit entries that wait for the disk.", observe(l.waiting.Load))
	gauge("disk", "By", "Size of the audit files, updated at each rotation and once a minute.", observe(l.counts.size.Load))
	gauge("failing", "", "1 while the audit log cannot be written to its disk.", observe(func() int64 {
		if l.failure.Load() != nil {
			return 1
		}
		return 0
	}))
	gauge("export.failing", "", "1 while the export of the audit log fails, by target: file or otlp.",
		metric.WithInt64Callback(func(_ context.Context, o metric.Int64Observer) error {
			o.Observe(l.counts.fileFailing.Load(), metric.WithAttributes(attribute.String("target", "file")))
			o.Observe(l.counts.otlpFailing.Load(), metric.WithAttributes(attribute.String("target", "otlp")))
			return nil
		}))
	return errors.Join(errs...)
}
