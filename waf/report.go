package waf

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

const (
	// keptEvents wait for the server; what comes when so many do is dropped, and logged all the same.
	keptEvents = 10_000
	// perReport of the largest events fit a call.
	perReport   = 20
	reportEvery = time.Second
)

// Reporter sends events to the servers of the region.
type Reporter struct {
	events chan *pb.FirewallEvent
	send   func(context.Context, []*pb.FirewallEvent) error
}

// NewReporter returns a Reporter. send is called with up to 20 events at a time.
func NewReporter(send func(context.Context, []*pb.FirewallEvent) error) *Reporter {
	return &Reporter{make(chan *pb.FirewallEvent, keptEvents), send}
}

// Take queues an event. It does not block.
func (r *Reporter) Take(e Event) {
	select {
	case r.events <- messageOf(e):
	default:
	}
}

// Run sends events until ctx ends. What cannot be sent is tried again with the next.
func (r *Reporter) Run(ctx context.Context) {
	tick := time.NewTicker(reportEvery)
	defer tick.Stop()
	var waiting []*pb.FirewallEvent
	for lifecycle.Await(ctx, tick.C) {
		for len(waiting) < perReport && len(r.events) > 0 {
			waiting = append(waiting, <-r.events)
		}
		for len(waiting) > 0 && settled(r.send(ctx, waiting)) {
			waiting = waiting[:0]
			for len(waiting) < perReport && len(r.events) > 0 {
				waiting = append(waiting, <-r.events)
			}
		}
	}
}

// settled reports whether a report needs no further attempt. One that is refused would hold up all later ones.
func settled(err error) bool {
	return err == nil || fault.Is(err, fault.Denied) || fault.Is(err, fault.Invalid) || fault.Is(err, fault.TooLarge)
}

// Log writes the event to a log, without the matched values.
func (e *Event) Log(log *slog.Logger) {
	var matched []string
	for _, m := range e.Matches {
		matched = append(matched, fmt.Sprintf("%d %s in %s", m.Rule, m.Message, m.Where))
	}
	log.Info("waf: request matched a rule", "refused", e.Refused, "status", e.Status, "policy", e.Tenant+"/"+e.Namespace+"/"+e.Policy, "client", e.Client,
		"method", e.Method, "host", e.Host, "path", e.Path, "request", e.RequestID, "rules", strings.Join(matched, "; "))
}

// messageOf gives an event the form of the API. What clients sent is cut to its limits.
func messageOf(e Event) *pb.FirewallEvent {
	m := &pb.FirewallEvent{
		Time: timestamppb.New(e.Time), Tenant: e.Tenant, Namespace: e.Namespace, Policy: e.Policy, Refused: e.Refused, Status: uint32(e.Status),
		Client: cut(e.Client, 64), Method: cut(e.Method, 64), Host: cut(e.Host, 255), Path: cut(e.Path, 1024), RequestId: cut(e.RequestID, 128),
	}
	for _, x := range e.Matches[:min(len(e.Matches), 16)] {
		m.Matches = append(m.Matches, &pb.FirewallMatch{
			Rule: uint32(x.Rule), Message: cut(x.Message, 255), Severity: x.Severity, Where: cut(x.Where, 255), Value: cut(x.Value, 100),
		})
	}
	return m
}

// cut returns at most limit bytes of a text, which is UTF-8 then.
func cut(s string, limit int) string {
	if len(s) > limit {
		for limit > 0 && !utf8.RuneStart(s[limit]) {
			limit--
		}
		s = s[:limit]
	}
	return strings.Clone(strings.ToValidUTF8(s, "")) // a waiting event must not retain its request
}
