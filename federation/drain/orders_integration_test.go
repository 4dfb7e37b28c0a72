//go:build integration

package drain

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"pgregory.net/rapid"

	pb "supercluster/api/gen/supercluster/v1"
)

// Whatever is delivered when, all regions end at the last order that was not a rehearsal, and then stop writing.
func TestAdvance_ConvergesProperty(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w, want, region := newWorld(), uint32(0), rapid.IntRange(0, 2)
		t.Repeat(map[string]func(*rapid.T){
			"deliver":  func(t *rapid.T) { w.deliver(region.Draw(t, "from"), region.Draw(t, "to")) },
			"wait":     func(*rapid.T) { w.now = w.now.Add(20 * time.Second) },
			"rehearse": func(t *rapid.T) { w.order(region.Draw(t, "in"), &pb.Drain{}, time.Minute) },
			"order": func(t *rapid.T) {
				d := &pb.Drain{Undrain: rapid.Bool().Draw(t, "undrain"), Over: rapid.SampledFrom([]*durationpb.Duration{nil, {Seconds: 60}}).Draw(t, "over")}
				w.order(region.Draw(t, "in"), d, 0)
				want = targetOf(d)
			},
		})
		w.expect(t, time.Hour, want)
		for n, before := range w.state {
			if w.step(n); !equal(before, w.state[n]) {
				t.Fatalf("the state of region %d keeps changing", n)
			}
		}
	})
}
