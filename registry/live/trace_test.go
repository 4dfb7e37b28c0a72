package live

import (
	"slices"
	"testing"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"supercluster/region/record"
)

// A config entry that is applied together with an instance causes no push to proxies.
func TestRunner_AnnouncesSampledCommitsOfTheView(t *testing.T) {
	var got []uint64
	r := New(Config{Tracer: sdktrace.NewTracerProvider().Tracer("test"), Traced: func(at record.Position, span trace.SpanContext) {
		if got = append(got, at.Revision); span.TraceID() != (trace.TraceID{7}) {
			t.Errorf("revision %d has the trace %s", at.Revision, span.TraceID())
		}
	}})
	commit := func(revision uint64, kind record.Kind, flags uint8) record.Commit {
		return record.Commit{
			Position: record.Position{Shard: record.ShardData, Revision: revision},
			Trace:    record.Trace{TraceID: [16]byte{7}, SpanID: [8]byte{8}, Flags: flags},
			Events:   []record.Event{{Record: record.Record{Key: record.Key{Kind: kind}}}},
		}
	}
	r.announce(r.spans(t.Context(), []record.Commit{
		commit(1, record.KindConfig, 1), commit(2, record.KindInstance, 0), commit(3, record.KindInstance, 1),
	}))
	if !slices.Equal(got, []uint64{3}) {
		t.Errorf("announced the revisions %v, want only 3", got)
	}
}
