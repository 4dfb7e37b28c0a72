package otlp

import (
	"context"
	"encoding"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/otel/attribute"
	otellog "go.opentelemetry.io/otel/log"
	"go.opentelemetry.io/otel/trace"

	"supercluster/internal/security/redact"
)

const (
	// maxRecordBytes limits the text of one record, and maxValueBytes that of its message or of one
	// attribute.
	maxRecordBytes = 16 << 10
	maxValueBytes  = 8 << 10
)

// handler prints a record through the embedded handler, which also decides the level, and exports it.
type handler struct {
	slog.Handler
	logs   *Logs
	attrs  []attribute.KeyValue
	prefix string // the open groups, each followed by a dot
}

func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	next := &handler{h.Handler.WithAttrs(attrs), h.logs, slices.Clip(h.attrs), h.prefix}
	for _, a := range attrs {
		next.attrs = appendAttr(next.attrs, h.prefix, a)
	}
	return next
}

func (h *handler) WithGroup(name string) slog.Handler {
	return &handler{h.Handler.WithGroup(name), h.logs, h.attrs, h.prefix + name + "."}
}

func (h *handler) Handle(ctx context.Context, r slog.Record) error {
	var out otellog.Record
	out.SetTimestamp(r.Time)
	out.SetObservedTimestamp(r.Time)
	// Both scales have four steps between the named levels.
	out.SetSeverity(min(max(otellog.SeverityInfo+otellog.Severity(r.Level), otellog.SeverityTrace), otellog.SeverityFatal4))
	out.SetSeverityText(r.Level.String())
	message := clean(r.Message, maxValueBytes)
	out.SetBody(attribute.StringValue(message))
	attrs := slices.Clone(h.attrs)
	r.Attrs(func(a slog.Attr) bool {
		attrs = appendAttr(attrs, h.prefix, a)
		return true
	})
	room := maxRecordBytes - len(message)
	for _, a := range attrs {
		size := len(a.Key)
		if a.Value.Type() == attribute.STRING {
			size += len(a.Value.AsString())
		}
		if size <= room {
			room -= size
			out.AddAttributes(a)
		}
	}
	h.logs.emit(trace.SpanContextFromContext(ctx), out)
	return h.Handler.Handle(ctx, r)
}

// appendAttr converts an attribute. Groups are flattened into dotted keys, as in the text format.
func appendAttr(attrs []attribute.KeyValue, prefix string, a slog.Attr) []attribute.KeyValue {
	v := a.Value.Resolve()
	if v.Kind() == slog.KindGroup {
		if a.Key != "" {
			prefix += a.Key + "."
		}
		for _, member := range v.Group() {
			attrs = appendAttr(attrs, prefix, member)
		}
		return attrs
	}
	if a.Key == "" {
		return attrs
	}
	return append(attrs, attribute.KeyValue{Key: attribute.Key(clean(prefix+a.Key, maxValueBytes)), Value: convert(v)})
}

// convert keeps numbers and booleans. Everything else becomes text, so that it can be redacted.
func convert(v slog.Value) attribute.Value {
	switch kind := v.Kind(); {
	case kind == slog.KindBool:
		return attribute.BoolValue(v.Bool())
	case kind == slog.KindInt64:
		return attribute.Int64Value(v.Int64())
	case kind == slog.KindUint64 && v.Uint64() <= math.MaxInt64:
		return attribute.Int64Value(int64(v.Uint64()))
	case kind == slog.KindFloat64:
		return attribute.Float64Value(v.Float64())
	case kind == slog.KindTime:
		return attribute.StringValue(v.Time().Format(time.RFC3339Nano))
	case kind == slog.KindAny:
		return attribute.StringValue(clean(textOf(v.Any()), maxValueBytes))
	default:
		return attribute.StringValue(clean(v.String(), maxValueBytes))
	}
}

// textOf formats a value like the text format of the log.
func textOf(value any) string {
	switch v := value.(type) {
	case []byte:
		return string(v)
	case encoding.TextMarshaler:
		return fmt.Sprint(marshaled{v})
	default:
		return fmt.Sprintf("%+v", v)
	}
}

// marshaled is printed by fmt, which recovers if the method panics on a nil pointer.
type marshaled struct{ value encoding.TextMarshaler }

func (m marshaled) String() string {
	text, err := m.value.MarshalText()
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// clean redacts a text and then truncates it, so that no part of a token remains. It also replaces
// invalid UTF-8, because a single such string would make the whole batch impossible to encode.
func clean(text string, limit int) string {
	text = redact.All(strings.ToValidUTF8(text, "\uFFFD"))
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit-len("…")], "") + "…"
}
