package telemetry

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	stdlog "log"
	"net/http/httptest"
	"strings"
	"testing"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
)

func TestMetrics_KeepEverySeriesOfAThousandServices(t *testing.T) {
	tel := make1(t, Config{})
	counter, err := tel.Meter("test").Int64Counter("latency")
	if err != nil {
		t.Fatal(err)
	}
	const series = 1000 * 16
	for i := range series {
		counter.Add(t.Context(), 1, metric.WithAttributes(attribute.Int("service", i/16), attribute.Int("le", i%16)))
	}
	page := httptest.NewRecorder()
	tel.Metrics().ServeHTTP(page, httptest.NewRequest("GET", "/metrics", nil))
	if got := strings.Count(page.Body.String(), "\nlatency_total{le="); got != series {
		t.Errorf("%d of %d series are exported", got, series)
	}
}

func TestTraces_Sampling(t *testing.T) {
	for _, tt := range []struct {
		share, variable string
		least, most     int
	}{
		{"", "parentbased_always_on", 1000, 1000},
		{"", "always_off", 0, 0},
		{"0", "always_on", 0, 0},
		{"0.5", "always_off", 300, 700},
	} {
		t.Setenv("OTEL_TRACES_SAMPLER", tt.variable)
		tracer := make1(t, Config{Endpoint: "http://127.0.0.1:1", Sample: tt.share}).Tracer("test")
		sampled := 0
		for range 1000 {
			if _, span := tracer.Start(t.Context(), "call"); span.SpanContext().IsSampled() {
				sampled++
			}
		}
		if sampled < tt.least || sampled > tt.most {
			t.Errorf("%+v: %d of 1,000 traces are sampled", tt, sampled)
		}
	}
}

func TestLog_HasTheMessagesOfLibraries(t *testing.T) {
	var out bytes.Buffer
	make1(t, Config{Output: &out})
	otel.Handle(context.Canceled) // a shutdown has interrupted a collection, which is not worth a line
	otel.Handle(errors.New("traces export: no collector"))
	stdlog.Print("a plain line")
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	for i, want := range []string{"no collector", "a plain line"} {
		if len(lines) != 2 || !json.Valid([]byte(lines[i])) || !strings.Contains(lines[i], want) {
			t.Fatalf("want a JSON line with %q, got %q", want, lines)
		}
	}
}
