package xds

import (
	"slices"
	"time"

	"go.opentelemetry.io/otel/trace"

	"supercluster/region/record"
	"supercluster/xds/pushtrace"
	"supercluster/xds/resources"
)

// TraceCommit continues a trace with the push of a commit to the proxies. Call it before the view
// that contains the commit is published.
func (s *Server) TraceCommit(at record.Position, parent trace.SpanContext) {
	s.variants.pushes.Expect(at, parent)
}

// delivery is the progress of one traced push on one stream. The publisher adds deliveries under
// the lock of the cache. The session changes them under its own lock and the read lock of the cache.
type delivery struct {
	push *pushtrace.Push
	seq  uint64 // the publication that marked the changes
	// Sets of resource types: those that are not acknowledged yet, and those that were sent.
	awaited, sent uint8
	sentAt        time.Time // of the first response
}

func typeBit(t resources.Type) uint8 { return 1 << t }

// trace notes that the publication has marked a change for a subscription, if it is traced.
func (p *publication) trace(sub *subscription) {
	if p.push == nil {
		return
	}
	s, t := sub.owner, sub.typ
	if s.inside && t == resources.VirtualHost {
		t = resources.Route
	}
	if n := len(s.deliveries); n == 0 || s.deliveries[n-1].push != p.push {
		if n > 0 && s.deliveries[0].push.Ended() { // the client is not responding
			s.deliveries = slices.DeleteFunc(s.deliveries, func(d delivery) bool { return d.push.Ended() })
		}
		s.deliveries = append(s.deliveries, delivery{push: p.push})
		p.push.Await()
	}
	d := &s.deliveries[len(s.deliveries)-1]
	d.seq = p.cache.seq
	d.awaited |= typeBit(t)
}

// traceSent notes a response that is being sent.
func (s *session) traceSent(sub *subscription, now time.Time) {
	for n := range s.deliveries {
		if d := &s.deliveries[n]; d.awaited&typeBit(sub.typ) != 0 {
			if d.sent == 0 {
				d.sentAt = now
			}
			d.sent |= typeBit(sub.typ)
		}
	}
}

// traceAnswer processes the client's answer to the last response of a subscription.
func (s *session) traceAnswer(sub *subscription, rejected bool, reason string) {
	bit := typeBit(sub.typ)
	for n := range s.deliveries {
		switch d := &s.deliveries[n]; {
		case d.awaited&d.sent&bit == 0:
		case rejected:
			s.reporter.notePush(d.push)
			s.respond(d, pushtrace.Rejected, printable(reason, maxReason))
		case sub.sentSeq >= d.seq:
			d.awaited &^= bit
		}
	}
	s.settleDeliveries()
}

// settleDeliveries ends the deliveries for which nothing is in flight or due. That includes changes
// that required no response.
func (s *session) settleDeliveries() {
	if len(s.deliveries) == 0 {
		return
	}
	var busy uint8
	for t := range s.subscriptions {
		sub := &s.subscriptions[t]
		if sub.requested && (sub.pending || sub.upserts() || tracesRemoval(sub.typ) && !sub.gone.empty() || s.busy(sub.typ)) {
			busy |= typeBit(sub.typ)
		}
	}
	if s.inside && busy&typeBit(resources.VirtualHost) != 0 {
		busy |= typeBit(resources.Route)
	}
	for n := range s.deliveries {
		d := &s.deliveries[n]
		switch d.awaited &= busy; {
		case d.push == nil || d.awaited != 0:
		case d.sent == 0:
			s.respond(d, pushtrace.Unaffected, "")
		default:
			s.respond(d, pushtrace.Acknowledged, "")
		}
	}
	s.deliveries = slices.DeleteFunc(s.deliveries, func(d delivery) bool { return d.push == nil })
	if len(s.deliveries) == 0 {
		s.deliveries = nil
	}
}

// tracesRemoval reports whether a push waits for removals of a type. It does not wait for clusters,
// which are removed long after the last route to them.
func tracesRemoval(t resources.Type) bool {
	return t == resources.Listener || t == resources.VirtualHost
}

// abandonDeliveries ends the deliveries of a stream that has closed.
func (s *session) abandonDeliveries() {
	for n := range s.deliveries {
		s.respond(&s.deliveries[n], pushtrace.Disconnected, "")
	}
	s.deliveries = nil
}

// respond reports the outcome of a delivery and clears it.
func (s *session) respond(d *delivery, outcome pushtrace.Outcome, reason string) {
	d.push.Respond(pushtrace.Response{Outcome: outcome, Proxy: s.client.id, Types: d.sent, Sent: d.sentAt, Reason: reason})
	*d = delivery{}
}
