package otlp

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/url"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	sdklog "go.opentelemetry.io/otel/sdk/log"
	"go.uber.org/goleak"

	"supercluster/internal/telemetry/otelenv"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/testotlp"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// unused returns a collector whose connection the test never opens.
func unused(t *testing.T, out *bytes.Buffer) *collector {
	t.Helper()
	c, err := connect(&otelenv.Exporter{Signal: "logs", URL: &url.URL{}, Timeout: time.Hour}, slog.New(slog.NewTextHandler(out, nil)))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestReport_IsRateLimited(t *testing.T) {
	for name, tt := range map[string]struct {
		fails               func(second int) bool
		warnings, recovered int
	}{
		"down":     {func(int) bool { return true }, 12, 0},
		"flapping": {func(second int) bool { return second%2 == 0 }, 12, 12},
		"returns":  {func(second int) bool { return second < 100 }, 1, 1},
	} {
		var out bytes.Buffer
		c := unused(t, &out)
		for second := range 3600 {
			var err error
			if tt.fails(second) {
				err = errors.New("connection refused")
			}
			c.report(err, time.Unix(int64(second), 0))
		}
		if w, r := strings.Count(out.String(), "WARN"), strings.Count(out.String(), "recovered"); w != tt.warnings || r != tt.recovered {
			t.Errorf("%s: %d warnings and %d recoveries in an hour, want %d and %d", name, w, r, tt.warnings, tt.recovered)
		}
	}
}

func TestFlush_DoesNotWaitForAStalledCollector(t *testing.T) {
	for failing, want := range map[bool]time.Duration{false: FlushWithin, true: flushFailing} {
		bubble.Test(t, func(t *testing.T) {
			c, began := unused(t, &bytes.Buffer{}), time.Now()
			c.failing = failing
			c.flush(func(ctx context.Context) error {
				for range 3 {
					c.export(ctx, func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
				}
				return nil
			})
			if took := time.Since(began); took != want {
				t.Errorf("failing=%v: the flush took %v, want %v", failing, took, want)
			}
		})
	}
}

func TestExport_RetriesARefusedConnection(t *testing.T) {
	receiver := testotlp.Start(t, nil)
	u, err := url.Parse(receiver.URL + "/v1/logs")
	if err != nil {
		t.Fatal(err)
	}
	c := unused(t, &bytes.Buffer{})
	defer c.disconnect()
	c.URL, c.Retry = u, true
	var dials atomic.Int64
	c.client.Transport.(retryDials).DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		if dials.Add(1) == 1 {
			return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	exporter, err := c.logExporter(t.Context())
	if err == nil {
		err = exporter.Export(t.Context(), make([]sdklog.Record, 1))
	}
	if got := len(receiver.Received().Logs); err != nil || got != 1 {
		t.Errorf("%d records arrived after %d attempts: %v", got, dials.Load(), err)
	}
}
