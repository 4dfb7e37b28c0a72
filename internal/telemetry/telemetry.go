package telemetry

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	otelprometheus "go.opentelemetry.io/otel/exporters/prometheus"
	"go.opentelemetry.io/otel/metric"
	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/exemplar"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"supercluster/internal/base/fault"
	"supercluster/internal/telemetry/otelenv"
	"supercluster/internal/telemetry/otlp"
)

// Config says what goes where.
type Config struct {
	// Level is debug, info, warn or error; Format text or json.
	Level  string
	Format string
	Output io.Writer
	// Endpoint is the URL of an OTLP/gRPC collector for traces. If it is empty, the OTEL_* variables
	// decide, as they do for metrics and logs.
	Endpoint string
	// Sample is the share of new traces to sample, from 0 to 1; empty: OTEL_TRACES_SAMPLER decides.
	Sample string
	// NoSpans is set by a process that creates no spans, so that it does not export traces.
	NoSpans bool
	// Service is the default service.name; empty means "supercluster".
	Service string
	// Version, Region and Node name the process in exported telemetry.
	Version, Region, Node string
	// Further writes more metrics in Prometheus text; nil: none.
	Further func(io.Writer)
}

// Telemetry is the log, metrics and traces of a process.
type Telemetry struct {
	cfg      Config
	log      *slog.Logger
	local    *slog.Logger // printed, but not exported
	level    *slog.LevelVar
	registry *prometheus.Registry
	meters   meterProvider

	settings otelenv.Settings
	// Each is nil if its signal is not exported.
	tracers *sdktrace.TracerProvider
	metrics *otlp.Metrics
	logs    *otlp.Logs

	mu          sync.Mutex
	instruments map[string]Instrument
}

// meterProvider hides the generic types of the SDK, whose methods every importer of this package would compile again.
type meterProvider interface {
	metric.MeterProvider
	Shutdown(context.Context) error
}

// Instrument is a metric that something of the process registered, whether it has a value yet or not.
type Instrument struct {
	// Name is as in Prometheus text.
	Name string
	// Kind is counter, gauge or histogram.
	Kind string
	Help string
}

// New makes the telemetry of a process; it starts nothing.
func New(cfg Config) (*Telemetry, error) {
	level := new(slog.LevelVar)
	log, err := newLog(cfg, level)
	if err != nil {
		return nil, err
	}
	otlp.CaptureSDKLog(log)
	t := &Telemetry{cfg: cfg, log: log, local: log, level: level, registry: prometheus.NewRegistry(), instruments: map[string]Instrument{}}
	runtime := prometheus.NewRegistry()
	for _, r := range []*prometheus.Registry{t.registry, runtime} {
		r.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	}
	otlp.Quietly(func() {
		if err = t.prepareExport(runtime); err == nil {
			err = t.makeMeters()
		}
	})
	if err != nil {
		return nil, err
	}
	captureStandardLog(t.log)
	t.logExport()
	return t, nil
}

func (t *Telemetry) makeMeters() error {
	exporter, err := otelprometheus.New(otelprometheus.WithRegisterer(t.registry), otelprometheus.WithoutScopeInfo(), otelprometheus.WithoutTargetInfo())
	if err != nil {
		return fault.Wrap(fault.Internal, err, "cannot create the metrics exporter")
	}
	options := append(seriesLimit(), sdkmetric.WithReader(exporter), sdkmetric.WithView(t.note),
		// Prometheus text has no exemplars, and looking for a span costs every measurement.
		sdkmetric.WithExemplarFilter(exemplar.AlwaysOffFilter))
	if t.metrics != nil {
		options = append(options, sdkmetric.WithReader(t.metrics.Reader))
	}
	t.meters = sdkmetric.NewMeterProvider(options...)
	return nil
}

// NewLog returns only the log, for a command that has no metrics or traces. It uses Level, Format and
// Output.
func NewLog(cfg Config) (*slog.Logger, error) { return newLog(cfg, new(slog.LevelVar)) }

func newLog(cfg Config, level *slog.LevelVar) (*slog.Logger, error) {
	if err := setLevel(level, cfg.Level); err != nil {
		return nil, err
	}
	options := &slog.HandlerOptions{Level: level}
	switch cfg.Format {
	case "text":
		return slog.New(slog.NewTextHandler(redacted{cfg.Output}, options)), nil
	case "json":
		return slog.New(slog.NewJSONHandler(visible{redacted{cfg.Output}}, options)), nil
	default:
		return nil, fault.Field("log.format", "%q is not one of text, json", cfg.Format)
	}
}

// visible escapes what of a JSON line moves the terminal of who reads the log; the text form has it escaped.
type visible struct{ to io.Writer }

func (v visible) Write(line []byte) (int, error) {
	if _, err := v.to.Write(fault.VisibleJSON(line)); err != nil {
		return 0, err
	}
	return len(line), nil
}

func setLevel(level *slog.LevelVar, text string) error {
	if err := level.UnmarshalText([]byte(text)); err != nil {
		return fault.Field("log.level", "%q is not one of debug, info, warn, error", text)
	}
	return nil
}

// SetLevel changes what is logged from now on: debug, info, warn or error.
func (t *Telemetry) SetLevel(text string) error { return setLevel(t.level, text) }

// Log is the log of the process.
func (t *Telemetry) Log() *slog.Logger { return t.log }

// Meter makes instruments for one area.
func (t *Telemetry) Meter(area string) metric.Meter { return t.meters.Meter("supercluster/" + area) }

// Tracer makes spans for one area; nil when traces go nowhere.
func (t *Telemetry) Tracer(area string) trace.Tracer {
	if t.tracers == nil {
		return nil
	}
	return t.tracers.Tracer("supercluster/" + area)
}

// Metrics serves all metrics as Prometheus text.
func (t *Telemetry) Metrics() http.Handler {
	// Uncompressed text only, so that more text can follow.
	inner := promhttp.HandlerFor(t.registry, promhttp.HandlerOpts{DisableCompression: true})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r = r.Clone(r.Context())
		r.Header.Del("Accept")
		inner.ServeHTTP(w, r)
		if t.cfg.Further != nil {
			t.cfg.Further(w)
		}
	})
}
