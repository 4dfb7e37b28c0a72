package parking

import (
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"supercluster/test/testutil/bubble"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestReclaimer_FollowsWavesAtABoundedRate(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const wave = 100_000
		var freed atomic.Int32
		r := &reclaimer{free: func() { freed.Add(1) }}
		expect := func(when string, after time.Duration, want int32) {
			t.Helper()
			time.Sleep(after)
			if got := freed.Load(); got != want {
				t.Fatalf("%s: memory was returned %d times, want %d", when, got, want)
			}
		}
		r.note(minWave - 1)
		expect("with few connections", time.Hour, 0)
		for n := range 20 {
			r.note((n + 1) * wave / 20)
			expect("during a wave", waveGap/2, 0)
		}
		expect("after a wave", 3*waveGap, 1)
		for range 100 {
			r.note(wave - 100)
			r.note(wave)
			expect("with a steady number", time.Minute, 1)
		}
		for range 10 {
			r.note(0)
			r.note(wave)
			time.Sleep(time.Second)
		}
		expect("after many waves", 0, 1+reclaimBurst)
		expect("later", time.Hour, 2+reclaimBurst)
	})
}

func TestPace(t *testing.T) {
	var p Pace
	first := p.Quiet()
	p.Resumed(longQuiet / 2)
	frequent := p.Quiet()
	p.Resumed(time.Minute)
	if got, want := [3]time.Duration{first, frequent, p.Quiet()}, [3]time.Duration{shortQuiet, longQuiet, shortQuiet}; got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}
