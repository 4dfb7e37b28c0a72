package xds

import (
	"log/slog"
	"sync/atomic"

	"golang.org/x/time/rate"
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

// logRejection prepares the log line of a rejection. writeRejection writes it after the locks are released, since the
// log may be slow.
func (s *session) logRejection(sub *subscription, bad []sentEntry) {
	if s.logLimiter == nil {
		s.logLimiter = rate.NewLimiter(0.1, streamBurst)
	}
	if !s.logLimiter.Allow() || !s.rejectionLog.limiter.Allow() {
		s.rejectionLog.skipped.Add(1)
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
	if skipped := s.rejectionLog.skipped.Swap(0); skipped > 0 {
		attrs = append(attrs, slog.Uint64("lines_left_out", skipped))
	}
	s.pendingLog = attrs
}

// writeRejection writes the prepared log line, if there is one.
func (s *session) writeRejection() {
	s.mu.Lock()
	pendingLog, push := s.pendingLog, s.pendingPush
	s.pendingLog, s.pendingPush = nil, nil
	s.mu.Unlock()
	if pendingLog != nil {
		s.rejectionLog.log.LogAttrs(push.Context(), slog.LevelWarn, "xds: a client rejected its configuration", pendingLog...)
	}
}
