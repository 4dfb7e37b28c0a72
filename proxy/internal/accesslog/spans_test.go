package accesslog

import (
	"testing"
	"time"

	tracev1 "go.opentelemetry.io/proto/otlp/trace/v1"

	"supercluster/proxy/internal/certs"
	"supercluster/proxy/internal/upstream"
	"supercluster/test/testutil/bubble"
)

func TestExportSpan_ForgetsAnUnusedCollector(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		clusters := upstream.NewSet(certs.NewStore(), nil, quiet)
		defer finish(clusters.Run)
		s := NewSet(clusters, quiet)
		defer finish(s.Run)
		queues := func() int {
			s.mu.Lock()
			defer s.mu.Unlock()
			return len(s.queues)
		}
		for range 2 {
			s.ExportSpan("c", "edge", &tracev1.Span{})
			s.ExportSpan("c", "edge", &tracev1.Span{})
			before := queues()
			if time.Sleep(spanQueueLifetime + time.Second); before != 1 || queues() != 0 {
				t.Errorf("there were %d queues, and %d remain", before, queues())
			}
		}
	})
}
