package xds

import (
	"log/slog"
	"sync/atomic"

	"golang.org/x/time/rate"

	"supercluster/xds/pushtrace"
)

// The log has one line per rejection, up to a rate: 10 at once and one more every 10 s for each stream, 100 at once
// and 10 per second for all streams together.
const (
	streamBurst = 10
	serverBurst = 100
	// namesShown bounds the resources that one line names.
	namesShown = 5
	// maxReason bounds the logged part of a client's error message, in bytes.
	maxReason = 1024
)

// rejectionLog logs the responses that clients reject.
type rejectionLog struct {
	log     *slog.Logger
	limiter *rate.Limiter
	skipped atomic.Uint64 // lines over the rate since the last one written
}

func newRejectionLog(log *slog.Logger) *rejectionLog {
	return &rejectionLog{log: log, limiter: rate.NewLimiter(10, serverBurst)}
}

// rejectionReporter logs the rejections of one stream. Only the goroutine that receives its requests uses it.
type rejectionReporter struct {
	shared  *rejectionLog
	limiter *rate.Limiter   // nil before the first rejection
	line    []slog.Attr     // of the last rejection, not yet written
	push    *pushtrace.Push // the traced push that it rejects, if any
}

// prepare builds the log line of a rejection. flush writes it after the locks are released, since the
// log may be slow.
func (r *rejectionReporter) prepare(sub *subscription, bad []sentEntry) {
	s := sub.owner
	if r.limiter == nil {
		r.limiter = rate.NewLimiter(0.1, streamBurst)
	}
	if !r.limiter.Allow() || !r.shared.limiter.Allow() {
		r.shared.skipped.Add(1)
		return
	}
	names := make([]string, 0, namesShown)
	for _, e := range bad[:min(len(bad), namesShown)] {
		names = append(names, printable(e.name, s.limits.NameBytes))
	}
	attrs := []slog.Attr{
		slog.String("client", printable(s.client.id, s.limits.NodeIDBytes)), slog.String("type", sub.typ.String()),
		slog.Any("resources", names), slog.String("reason", printable(sub.rejections[len(sub.rejections)-1].text, maxReason)),
	}
	if more := len(bad) - len(names); more > 0 {
		attrs = append(attrs, slog.Int("more", more))
	}
	if skipped := r.shared.skipped.Swap(0); skipped > 0 {
		attrs = append(attrs, slog.Uint64("lines_left_out", skipped))
	}
	r.line = attrs
}

// noteHeld adds to the prepared line the resources that its rejection holds back.
func (r *rejectionReporter) noteHeld(names []string) {
	if r.line != nil && len(names) > 0 {
		r.line = append(r.line, slog.Any("held_back", names[:min(len(names), namesShown)]))
	}
}

// notePush links the prepared line to the first traced push that it rejects.
func (r *rejectionReporter) notePush(push *pushtrace.Push) {
	if r.line != nil && r.push == nil {
		r.push = push
	}
}

// flush writes the prepared line, if there is one.
func (r *rejectionReporter) flush() {
	if r.line != nil {
		r.shared.log.LogAttrs(r.push.Context(), slog.LevelWarn, "xds: a client rejected its configuration", r.line...)
	}
	r.line, r.push = nil, nil
}
