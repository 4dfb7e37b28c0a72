//go:build integration

package telemetry

import (
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"supercluster/test/testutil/testotlp"
	"supercluster/test/testutil/wait"
)

// More than 4 MiB of one signal is split into requests that a collector accepts.
func TestExport_SplitsLargeBatches(t *testing.T) {
	c := testotlp.Start(t, nil)
	e := export(t, "~ENDPOINT="+c.URL, "OTEL_METRIC_EXPORT_INTERVAL=1000")
	const series, records = 8000, 300
	counter, long := e.counter(t), strings.Repeat("x", 9000)
	for n := range series {
		counter.Add(t.Context(), 1, metric.WithAttributes(attribute.Int("n", n), attribute.String("name", long[:600])))
	}
	wait.For(t, time.Minute, "the log export", func() bool { return len(c.Received().Logs) > 0 })
	for range records {
		e.Log().Info("large", "a", long, "b", long[:7000], "c", long)
	}
	wait.For(t, time.Minute, "every series and record", func() bool { return len(points(c)) >= series && len(logged(c, "large")) == records })
	if strings.Contains(e.output(), "cannot export") {
		t.Error("an export failed")
	}
}
