package sidecar

import (
	"context"
	"errors"
	"log/slog"
	"strings"

	"google.golang.org/grpc/status"

	"supercluster/internal/base/fault"
)

// plainErrors is a log handler that omits the gRPC status from the error of a server, because the status
// repeats the message.
type plainErrors struct{ slog.Handler }

func (h plainErrors) Handle(ctx context.Context, r slog.Record) error {
	plain := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	for attr := range r.Attrs {
		if err, ok := attr.Value.Any().(error); ok {
			attr = slog.String(attr.Key, withoutStatus(err))
		}
		plain.AddAttrs(attr)
	}
	return h.Handler.Handle(ctx, plain)
}

func (h plainErrors) WithAttrs(attrs []slog.Attr) slog.Handler {
	return plainErrors{h.Handler.WithAttrs(attrs)}
}

func (h plainErrors) WithGroup(name string) slog.Handler {
	return plainErrors{h.Handler.WithGroup(name)}
}

func withoutStatus(err error) string {
	var cause interface {
		error
		GRPCStatus() *status.Status
	}
	if e, ok := fault.As(err); ok && errors.As(e.Err, &cause) {
		return strings.Replace(err.Error(), ": "+cause.Error(), "", 1)
	}
	return err.Error()
}
