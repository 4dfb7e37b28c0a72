package fleet

import (
	"bytes"
	"fmt"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	metricsv3 "github.com/envoyproxy/go-control-plane/envoy/service/metrics/v3"
	dto "github.com/prometheus/client_model/go"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

const (
	// stampPlaceholder is replaced by the time of a report, whose encoding has the same length.
	stampPlaceholder = 0x2ab_cdef_1234
	// ownStats stand for the statistics of Envoy itself, about 5 KB, which servers decode and ignore.
	ownStats = 80
)

// reports holds encoded parts of StreamMetricsMessages, which protobuf merges when they are concatenated.
type reports struct {
	mesh *mesh
	own  []byte
	// sent and received count, for each service, the requests to it and from it.
	sent, received [][]byte
}

func stat(name string, m *dto.Metric) *dto.MetricFamily {
	m.TimestampMs = proto.Int64(stampPlaceholder)
	return &dto.MetricFamily{Name: &name, Metric: []*dto.Metric{m}}
}

func counter(name string) *dto.MetricFamily {
	return stat(name, &dto.Metric{Counter: &dto.Counter{Value: proto.Float64(50)}})
}

// newReports encodes the statistics of a mesh. Sidecars count each caller in a histogram.
func newReports(m *mesh) (*reports, error) {
	var err error
	encode := func(stats ...*dto.MetricFamily) (b []byte) {
		if err == nil {
			b, err = proto.Marshal(&metricsv3.StreamMetricsMessage{EnvoyMetrics: stats})
		}
		return b
	}
	r := &reports{mesh: m}
	for n := range ownStats {
		r.own = append(r.own, encode(counter(fmt.Sprintf("server.statistic_of_envoy_itself_%d", n)))...)
	}
	times := &dto.Histogram{SampleCount: proto.Uint64(50)}
	for _, bound := range []float64{0.5, 1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 2000, 5000, 10_000, 30_000} {
		times.Bucket = append(times.Bucket, &dto.Bucket{UpperBound: &bound, CumulativeCount: proto.Uint64(min(50, uint64(5*bound)))})
	}
	active := &dto.Gauge{Value: proto.Float64(1)}
	for _, name := range m.names {
		prefix := "cluster." + name + ".upstream_"
		r.sent = append(r.sent, encode(counter(prefix+"rq_2xx"), stat(prefix+"rq_time", &dto.Metric{Histogram: times}),
			stat(prefix+"rq_active", &dto.Metric{Gauge: active}), stat(prefix+"cx_active", &dto.Metric{Gauge: active})))
		caller := "PROTOCOL_HTTP.call.spiffe://fleet.example/tenant/default/ns/default/service/" + name
		calls := stat("listener.calls.timed."+caller+".upstream_rq_time", &dto.Metric{Histogram: times})
		r.received = append(r.received, encode(calls))
	}
	return r, err
}

// of returns the reports of a sidecar that calls each service that it uses, and is called by its users.
func (r *reports) of(service int, node *corev3.Node) (func(n int) []byte, error) {
	identifier, err := proto.Marshal(&metricsv3.StreamMetricsMessage{Identifier: &metricsv3.StreamMetricsMessage_Identifier{Node: node}})
	users := r.mesh.users[service]
	users = users[:min(len(users), 5*Uses)] // the callers of the shared service are spread over its instances
	return func(n int) []byte {
		parts := [][]byte{r.own}
		if n == 0 {
			parts = append(parts, identifier)
		}
		for _, used := range r.mesh.uses[service] {
			parts = append(parts, r.sent[used])
		}
		for _, user := range users {
			parts = append(parts, r.received[user])
		}
		return stamped(bytes.Join(parts, nil), time.Now())
	}, err
}

// stamped replaces the placeholders in a report, in place.
func stamped(report []byte, now time.Time) []byte {
	placeholder, stamp := protowire.AppendVarint(nil, stampPlaceholder), protowire.AppendVarint(nil, uint64(now.UnixMilli()))
	for rest := report; ; {
		at := bytes.Index(rest, placeholder)
		if at < 0 {
			return report
		}
		rest = rest[at+copy(rest[at:], stamp):]
	}
}
