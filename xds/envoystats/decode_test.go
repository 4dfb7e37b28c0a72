package envoystats

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	metricsv3 "github.com/envoyproxy/go-control-plane/envoy/service/metrics/v3"
	dto "github.com/prometheus/client_model/go"
	"google.golang.org/protobuf/proto"
)

func randomReport(r *rand.Rand) *metricsv3.StreamMetricsMessage {
	m := &metricsv3.StreamMetricsMessage{}
	if r.IntN(2) == 0 {
		m.Identifier = &metricsv3.StreamMetricsMessage_Identifier{Node: &corev3.Node{Id: fmt.Sprint(r.Int())}}
	}
	for range r.IntN(12) {
		f := &dto.MetricFamily{Name: proto.String(fmt.Sprint(r.Int())), Help: proto.String("unused"), Type: dto.MetricType_GAUGE.Enum()}
		for range [...]int{0, 1, 1, 1, 1, 2}[r.IntN(6)] {
			one := &dto.Metric{TimestampMs: proto.Int64(r.Int64() - r.Int64()), Label: []*dto.LabelPair{{Name: proto.String("unused")}}}
			if r.IntN(4) > 0 { // as from Envoy
				f.Help, one.Label = nil, nil
			}
			switch r.IntN(4) {
			case 0:
				one.Counter = &dto.Counter{Value: proto.Float64(r.NormFloat64())}
			case 1:
				one.Gauge = &dto.Gauge{Value: proto.Float64(r.NormFloat64())}
			case 2:
				one.Summary = &dto.Summary{SampleCount: proto.Uint64(1)}
			default:
				one.Histogram = &dto.Histogram{SampleCount: proto.Uint64(r.Uint64()), SampleSum: proto.Float64(1)}
				for range r.IntN(20) {
					one.Histogram.Bucket = append(one.Histogram.Bucket, &dto.Bucket{UpperBound: proto.Float64(r.Float64()), CumulativeCount: proto.Uint64(r.Uint64() >> r.IntN(90))})
				}
			}
			f.Metric = append(f.Metric, one)
		}
		m.EnvoyMetrics = append(m.EnvoyMetrics, f)
	}
	return m
}

func statsOf(m *metricsv3.StreamMetricsMessage) (stats []Stat) {
	for _, f := range m.GetEnvoyMetrics() {
		if len(f.GetMetric()) != 1 {
			continue
		}
		one := f.GetMetric()[0]
		s := Stat{
			Name: f.GetName(), At: one.GetTimestampMs(), Counter: one.GetCounter().GetValue(), Gauge: one.GetGauge().GetValue(),
			Samples: one.GetHistogram().GetSampleCount(),
		}
		for _, b := range one.GetHistogram().GetBucket() {
			s.Buckets = append(s.Buckets, Bucket{b.GetUpperBound(), b.GetCumulativeCount()})
		}
		stats = append(stats, s)
	}
	return stats
}

// Each report is decoded as it is, cut short, and with one byte changed.
func TestDecode_AgreesWithProtobuf(t *testing.T) {
	var d Decoder
	rejected := 0
	for seed := range uint64(2000) {
		r := rand.New(rand.NewPCG(seed, 0))
		whole, err := proto.Marshal(randomReport(r))
		if err != nil {
			t.Fatal(err)
		}
		cut, changed := whole[:r.IntN(len(whole)+1)], append(slices.Clone(whole), whole...)
		if len(changed) > 0 {
			changed[r.IntN(len(changed))] = byte(r.Int())
		}
		for n, report := range [][]byte{whole, cut, changed} {
			var m metricsv3.StreamMetricsMessage
			invalid := proto.Unmarshal(report, &m)
			got, err := d.Decode(report)
			if invalid != nil {
				if err != nil {
					rejected++
				} else if n == 1 { // a changed byte may be in a field that Decode skips
					t.Fatalf("seed %d: a truncated report is accepted", seed)
				}
				continue
			}
			// NaN differs from itself, but its text does not.
			if want := statsOf(&m); err != nil || !reflect.DeepEqual(got, want) && fmt.Sprint(got) != fmt.Sprint(want) {
				t.Fatalf("seed %d, form %d: got %v, %v, want %v", seed, n, got, err, want)
			}
			if node, err := Node(report); err != nil || !proto.Equal(node, m.GetIdentifier().GetNode()) {
				t.Fatalf("seed %d, form %d: node %v, %v, want %v", seed, n, node, err, m.GetIdentifier().GetNode())
			}
		}
	}
	if rejected < 100 {
		t.Errorf("only %d invalid reports were rejected", rejected)
	}
}

func TestValues_LayoutsAreEqualIfTheNamesAre(t *testing.T) {
	var d Decoder
	layouts, names := map[string]Layout{}, map[Layout]string{}
	for seed := range uint64(1000) {
		r := rand.New(rand.NewPCG(seed, 0))
		m := randomReport(r)
		for _, f := range m.GetEnvoyMetrics() {
			f.Name = proto.String([...]string{"", "a", "aa"}[r.IntN(3)])
		}
		report, err := proto.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		want, all := statsOf(m), ""
		for i := range want {
			all, want[i].Name = all+want[i].Name+",", ""
		}
		got, layout, err := d.Values(report)
		if err != nil || len(got)+len(want) > 0 && !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d: got %v, %v, want %v", seed, got, err, want)
		}
		if layouts[all], names[layout] = layout, all; len(layouts) != len(names) {
			t.Fatalf("seed %d: %d lists of names have %d layouts", seed, len(layouts), len(names))
		}
	}
}
