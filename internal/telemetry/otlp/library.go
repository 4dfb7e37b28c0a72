package otlp

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"

	"github.com/go-logr/logr"
	"go.opentelemetry.io/otel"
)

// muted counts the running calls of Quietly. It is global because the log of the SDK is.
var muted atomic.Int32

// Quietly calls a function that constructs parts of the SDK, and discards the messages of the SDK
// meanwhile. Its constructors log invalid variables with their values, including those of headers.
// Package otelenv reports the same problems without them.
func Quietly(construct func()) {
	muted.Add(1)
	defer muted.Add(-1)
	construct()
}

// CaptureSDKLog sends the messages of the SDK to a log, for the whole process. The log must not be
// exported, because a message about the export of logs would cause the next one.
func CaptureSDKLog(local *slog.Logger) {
	log := slog.New(mutable{local.Handler()})
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) {
		// A shutdown cancels the periodic collection of metrics, and then collects them once more.
		if !errors.Is(err, context.Canceled) {
			log.Warn("OpenTelemetry reported an error", "error", err)
		}
	}))
	otel.SetLogger(logr.FromSlogHandler(log.Handler()))
}

// mutable is a handler that Quietly turns off.
type mutable struct{ slog.Handler }

func (m mutable) Handle(ctx context.Context, r slog.Record) error {
	if muted.Load() > 0 {
		return nil
	}
	return m.Handler.Handle(ctx, r)
}

func (m mutable) WithAttrs(attrs []slog.Attr) slog.Handler {
	return mutable{m.Handler.WithAttrs(attrs)}
}

func (m mutable) WithGroup(name string) slog.Handler { return mutable{m.Handler.WithGroup(name)} }
