package envoystats

import (
	"fmt"
	"math/rand/v2"
	"testing"

	metricsv3 "github.com/envoyproxy/go-control-plane/envoy/service/metrics/v3"
	"google.golang.org/protobuf/proto"
)

// The decoder agrees with the protobuf library on every report that the library accepts.
func FuzzDecode(f *testing.F) {
	for seed := range uint64(8) {
		report, err := proto.Marshal(randomReport(rand.New(rand.NewPCG(seed, 0))))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(report)
	}
	f.Fuzz(func(t *testing.T, report []byte) {
		got, err := new(Decoder).Decode(report)
		var m metricsv3.StreamMetricsMessage
		if proto.Unmarshal(report, &m) != nil {
			return
		}
		if want := statsOf(&m); err != nil || fmt.Sprint(got) != fmt.Sprint(want) { // as text, NaN equals NaN
			t.Fatalf("got %v, want %v: %v", got, want, err)
		}
	})
}
