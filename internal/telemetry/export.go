package telemetry

import (
	"cmp"
	"context"
	"os"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"golang.org/x/sync/errgroup"

	"supercluster/internal/base/fault"
	"supercluster/internal/telemetry/otelenv"
	"supercluster/internal/telemetry/otlp"
)

// prepareExport sets up the signals that the configuration and the environment ask for.
func (t *Telemetry) prepareExport(runtime prometheus.Gatherer) error {
	t.settings = otelenv.Read(os.Environ(), t.cfg.Endpoint)
	s := &t.settings
	if t.cfg.NoSpans {
		s.Traces = nil
	}
	if !s.Exports() {
		return nil
	}
	res, err := t.resource()
	if err != nil {
		return err
	}
	if s.Traces != nil {
		options, err := sampler(t.cfg.Sample)
		if err != nil {
			return err
		}
		t.tracers = sdktrace.NewTracerProvider(append(options, sdktrace.WithResource(res))...)
	}
	if s.Metrics != nil {
		t.metrics = otlp.NewMetrics(s, res, runtime, t.local)
	}
	if s.Logs != nil {
		t.logs = otlp.NewLogs(s.Logs, res, t.local)
		t.log = t.logs.Log()
	}
	return nil
}

// resource describes the process. The environment can replace the service's name and instance ID.
func (t *Telemetry) resource() (*resource.Resource, error) {
	instance := t.cfg.Region + "/" + t.cfg.Node
	fixed := []attribute.KeyValue{attribute.String("service.version", t.cfg.Version)}
	if t.cfg.Node != "" {
		fixed = append(fixed, attribute.String("supercluster.region", t.cfg.Region), attribute.String("supercluster.node", t.cfg.Node))
	} else {
		host, _ := os.Hostname() // the process ID remains
		instance = host + "/" + strconv.Itoa(os.Getpid())
	}
	defaults := []attribute.KeyValue{
		attribute.String("service.name", cmp.Or(t.cfg.Service, "supercluster")), attribute.String("service.instance.id", instance),
	}
	res, err := resource.New(context.Background(), resource.WithTelemetrySDK(), resource.WithAttributes(defaults...),
		resource.WithAttributes(resource.Environment().Attributes()...), resource.WithAttributes(fixed...))
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot describe the process for OpenTelemetry")
	}
	return res, nil
}

// logExport logs where each signal goes, and the variables that are not honored.
func (t *Telemetry) logExport() {
	for _, w := range t.settings.Warnings {
		t.log.Warn("an OpenTelemetry variable is not honored", "variable", w.Variable, "problem", w.Problem)
	}
	for _, e := range []*otelenv.Exporter{t.settings.Traces, t.settings.Metrics, t.settings.Logs} {
		if e == nil {
			continue
		}
		protocol := "http/protobuf"
		if e.GRPC {
			protocol = "grpc"
		}
		t.log.Info("exporting telemetry over OTLP", "signal", e.Signal, "collector", e.URL.Host, "protocol", protocol, "tls", e.TLS != nil)
	}
}

// Run exports traces and logs until ctx ends, and then flushes them.
func (t *Telemetry) Run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	if t.tracers != nil {
		group.Go(func() error { return otlp.RunTraces(ctx, t.settings.Traces, t.tracers, t.local) })
	}
	if t.logs != nil {
		group.Go(func() error { return t.logs.Run(ctx) })
	}
	<-ctx.Done()
	err := group.Wait()
	if err := t.meters.Shutdown(context.WithoutCancel(ctx)); err != nil {
		t.local.Warn("the metrics exporter did not shut down cleanly", "error", err)
	}
	return err
}

// ExportMetrics exports metrics until ctx ends. It is separate from Run because collecting metrics
// calls into the measured components, so it must start after them and stop before them.
func (t *Telemetry) ExportMetrics(ctx context.Context) error {
	if t.metrics != nil {
		return t.metrics.Run(ctx)
	}
	<-ctx.Done()
	return nil
}
