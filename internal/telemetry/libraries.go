package telemetry

import (
	stdlog "log"
	"log/slog"
	"os"
	"strconv"

	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"supercluster/internal/base/fault"
)

// maxSeries limits the series of one metric. The SDK's default of 2,000 is too low: the latency
// metrics have 16 buckets for each of 1,000 services and routes.
const maxSeries = 100_000

// seriesLimit returns the option that raises the limit, unless the SDK's own variable sets it.
func seriesLimit() []sdkmetric.Option {
	if os.Getenv("OTEL_GO_X_CARDINALITY_LIMIT") != "" {
		return nil
	}
	return []sdkmetric.Option{sdkmetric.WithCardinalityLimit(maxSeries)}
}

// sampler returns the option for a share of traces. Without a share the SDK reads
// OTEL_TRACES_SAMPLER, and by default samples every trace that the caller did not exclude.
func sampler(share string) ([]sdktrace.TracerProviderOption, error) {
	if share == "" {
		return nil, nil
	}
	ratio, err := strconv.ParseFloat(share, 64)
	if err != nil || !(ratio >= 0 && ratio <= 1) {
		return nil, fault.Field("otlp.sample", "%q is not a number from 0 to 1", share)
	}
	return []sdktrace.TracerProviderOption{sdktrace.WithSampler(sdktrace.ParentBased(sdktrace.TraceIDRatioBased(ratio)))}, nil
}

// captureStandardLog sends the messages of libraries to log. They would otherwise be plain lines
// on standard error, whatever the log format. This setting is global to the process.
func captureStandardLog(log *slog.Logger) {
	stdlog.SetFlags(0)
	stdlog.SetOutput(slog.NewLogLogger(log.Handler(), slog.LevelWarn).Writer())
}
