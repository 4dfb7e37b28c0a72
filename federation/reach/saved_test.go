package reach

import (
	"context"
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"go.opentelemetry.io/otel/metric/noop"

	"supercluster/federation/liveness"
	"supercluster/federation/local"
	"supercluster/federation/progress"
	"supercluster/test/testutil/bubble"
)

func TestFrozen_OutlastsARestart(t *testing.T) {
	file := filepath.Join(t.TempDir(), "frozen")
	bubble.Test(t, func(t *testing.T) {
		eu, ap := [16]byte{1}, [16]byte{2}
		var r *Monitor
		start := func() {
			var err error
			here := &local.Region{Log: slog.New(slog.DiscardHandler), Meter: noop.Meter{}}
			if r, err = New(Config{Here: here, Ages: progress.NewAges(), File: file}); err != nil {
				t.Fatal(err)
			}
		}
		stopped, stop := context.WithCancel(t.Context())
		stop()
		start()
		for _, c := range []struct {
			fed    [][16]byte
			eu, ap int
		}{{[][16]byte{ap}, 1, 0}, {nil, 2, 1}, {nil, 2, 1}, {[][16]byte{eu, ap}, 0, 0}} {
			for range 10 {
				time.Sleep(time.Second) // virtual
				r.machine.SetPeers(r.stamp(), []liveness.Peer{{ID: eu}, {ID: ap}})
				r.machine.Probed(eu, r.stamp(), time.Millisecond)
				r.machine.Probed(ap, r.stamp(), time.Millisecond)
				for _, id := range c.fed {
					r.machine.Fed(id, r.stamp())
				}
				r.publish(r.machine.Step(r.stamp()), true)
			}
			r.keepSaved(stopped)
			start()
			if got := r.Reach(); got.Of(eu).Staleness != c.eu || got.Of(ap).Staleness != c.ap {
				t.Fatalf("%+v: got %+v", c, got.Regions)
			}
		}
	})
}
