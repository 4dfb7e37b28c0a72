package xds

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"supercluster/registry"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/cputime"
)

func TestPacer_HoldsOnlyServicesAndOnlyUnderLoad(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		steps := make(chan registry.Changes, 100)
		p := &pacer{holding: make(chan struct{}, 1), publish: func(_ *registry.View, c registry.Changes) { steps <- c }}
		view := &registry.View{}
		change := func(service string) registry.Changes {
			return registry.Changes{Services: map[registry.ServiceKey]struct{}{registry.ServiceOf("", "", service): {}}}
		}

		slow := &pacer{publish: func(*registry.View, registry.Changes) { time.Sleep(time.Second) }}
		var holds []time.Duration
		for _, idle := range []time.Duration{0, 0, 0, 0, 0, 0, 0, time.Second} {
			time.Sleep(slow.hold + idle)
			slow.offer(view, change("a"))
			holds = append(holds, slow.hold/time.Millisecond)
		}
		if want := []time.Duration{100, 200, 400, 800, 1600, 2000, 2000, 100}; !slices.Equal(holds, want) {
			t.Errorf("holds of %d ms, want %d", holds, want)
		}

		go p.run(ctx)
		for _, c := range []struct {
			name  string
			end   func()
			after time.Duration
		}{
			{"time", func() {}, maxHold},
			{"a policy", func() { p.offer(view, registry.Changes{Policy: true}) }, 0},
			{"a waiting caller", func() { p.waiting.Add(1) }, holdPoll},
		} {
			time.Sleep(time.Minute)
			began := time.Now()
			p.mu.Lock()
			p.hold, p.until = maxHold, began.Add(maxHold)
			p.mu.Unlock()
			p.offer(view, change("a"))
			p.offer(view, change("b"))
			c.end()
			if got := <-steps; len(got.Services) != 2 || time.Since(began) != c.after {
				t.Errorf("%s: %d services after %v, want 2 after %v", c.name, len(got.Services), time.Since(began), c.after)
			}
		}
	})
}

func TestPauseAfter(t *testing.T) {
	for worked, want := range map[time.Duration]time.Duration{
		0: 0, 900 * time.Microsecond: 0, time.Millisecond: 4 * time.Millisecond, 8 * time.Millisecond: 32 * time.Millisecond, time.Second: 100 * time.Millisecond,
	} {
		if got := pauseAfter(worked); got != want {
			t.Errorf("after %v of work %v, want %v", worked, got, want)
		}
	}
}

// BenchmarkOneByOne measures the processor time per instance when the instances of a service are written one by one
// as fast as possible, for the view and the resources. It should not grow with the number of instances.
func BenchmarkOneByOne(b *testing.B) {
	for _, size := range []int{100, 1000, 10_000} {
		b.Run(fmt.Sprint("instances=", size), func(b *testing.B) {
			r := newRegistry(b)
			fill(b, r, 1, 1)
			s := start(b, r)
			c := startClients(b, load{Streams: 1, Clusters: 1, Delta: true, Address: s.address})
			c.wait(b, "ready")
			c.stop() // resources stay up to date after the first client of a kind
			for b.Loop() {
				began := cputime.Used()
				for port := range size {
					r.Register(b, serviceName(0), 10_000+port)
					time.Sleep(time.Millisecond)
				}
				b.ReportMetric(float64((cputime.Used()-began).Microseconds())/float64(size), "cpu-us/instance")
			}
			b.ReportMetric(0, "ns/op")
		})
	}
}
