package accesslog

import (
	"time"

	tracev1 "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"
)

// spanQueueLifetime is the time after which a queue of spans is flushed and closed. The next span opens
// another, so a collector that is no longer used leaves nothing behind.
const spanQueueLifetime = time.Minute

// ExportSpan queues a span for the collector in a cluster, which lists it under the name source.
func (s *Set) ExportSpan(cluster, source string, span *tracev1.Span) {
	encoded, err := proto.Marshal(&tracev1.ScopeSpans{Spans: []*tracev1.Span{span}}) // these concatenate as in appendRecord
	to := destination{cluster: cluster, source: source, spans: true}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.queues == nil {
		return
	}
	q := s.queues[to]
	if q == nil {
		q = s.start(to, &collector{s.clusters, to})
		q.users++
		time.AfterFunc(spanQueueLifetime, func() { s.release(q) })
	}
	if err != nil {
		q.dropped.Add(1)
		return
	}
	q.add(encoded)
}
