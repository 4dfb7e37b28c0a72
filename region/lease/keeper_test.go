package lease

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	sdk "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/test/testutil/bubble"
)

func (r *region) mustKeep(node int, id uint64) {
	r.t.Helper()
	if kept, err := r.nodes[node].keep(id); !kept {
		r.t.Fatalf("lease %d was not kept alive: %v", id, err)
	}
}

// endsBetween waits for the end of a lease, and checks its time.
func (r *region) endsBetween(id uint64, from time.Time, earliest, latest time.Duration) {
	r.t.Helper()
	time.Sleep(time.Until(from.Add(latest)))
	if at, ended := r.endOf(id); !ended {
		r.t.Errorf("lease %d still exists after %v", id, latest)
	} else if at.Sub(from) < earliest {
		r.t.Errorf("lease %d ended after %v, want at least %v", id, at.Sub(from), earliest)
	}
}

func TestKeeper_ExpiresOnTime(t *testing.T) {
	for _, ttl := range []time.Duration{time.Second, 10 * time.Second, 15 * time.Minute} {
		bubble.Test(t, func(t *testing.T) {
			r := newRegion(t)
			time.Sleep(time.Hour)
			granted := time.Now()
			r.grant(1, ttl)
			r.grant(2, ttl)
			time.Sleep(ttl * 9 / 10)
			kept := time.Now()
			r.mustKeep(1, 2)
			r.endsBetween(1, granted, ttl, ttl+2*pace)
			if lives, err := r.nodes[2].Inspect(t.Context(), []record.LeaseKey{leaseKey(1), leaseKey(2)}); err != nil ||
				lives[0] != (Life{}) || lives[1].TTL != ttl || (lives[1].Remaining-time.Until(kept.Add(ttl))).Abs() > pace {
				t.Errorf("the lives are %v: %v", lives, err)
			}
			r.endsBetween(2, kept, ttl, ttl+2*pace)
			if kept, err := r.nodes[1].keep(2); kept || err != nil {
				t.Errorf("a keep-alive after the end: %v, %v", kept, err)
			}
		})
	}
}

// Nodes below the feature level of leases have none, so their log gets nothing from a keeper.
func TestKeeper_WritesNothingWithoutLeases(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRegion(t)
		quiet := func() {
			t.Helper()
			before := r.count(record.OpTick, record.OpRenew, record.OpRevoke)
			_, _ = r.nodes[1].keep(7)
			time.Sleep(time.Hour)
			if n := r.count(record.OpTick, record.OpRenew, record.OpRevoke) - before; n > 0 {
				t.Errorf("%d entries were written", n)
			}
		}
		quiet()
		r.grant(1, 3*time.Second)
		time.Sleep(4 * time.Second)
		quiet()
	})
}

// Clients renew at random times through random nodes, while leaders are replaced or cut off.
func TestKeeper_NeverExpiresEarly(t *testing.T) {
	for seed := range uint64(25) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				r, random := newRegion(t), rand.New(rand.NewPCG(seed, 0))
				promised := make([]time.Time, 24)
				var clients sync.WaitGroup
				for i := range promised {
					clients.Go(func() { promised[i] = r.hold(uint64(i+1), rand.New(rand.NewPCG(seed, uint64(i+1)))) })
				}
				r.disturb(random, time.Now().Add(40*time.Second))
				clients.Wait()
				time.Sleep(25 * time.Second) // the longest TTL, its slack, and the ticks
				for i, until := range promised {
					if at, ended := r.endOf(uint64(i + 1)); !ended {
						t.Errorf("lease %d never ended", i+1)
					} else if at.Before(until) {
						t.Errorf("lease %d ended %v early", i+1, until.Sub(at))
					}
				}
			})
		})
	}
}

// hold keeps a lease alive for a while, and returns the end of the last promise.
func (r *region) hold(id uint64, random *rand.Rand) time.Time {
	ttl := []time.Duration{time.Second, 2 * time.Second, 5 * time.Second, 10 * time.Second}[random.IntN(4)]
	time.Sleep(time.Duration(random.Int64N(int64(20 * time.Second))))
	promised := time.Now().Add(ttl)
	r.grant(id, ttl)
	for range random.IntN(12) {
		time.Sleep(time.Duration(random.Int64N(int64(ttl))))
		sent := time.Now()
		if kept, _ := r.nodes[random.IntN(3)].keep(id); kept {
			promised = sent.Add(ttl)
		}
	}
	return promised
}

// disturb changes the leader until a time. Some former leaders keep running for a while without knowing it.
func (r *region) disturb(random *rand.Rand, until time.Time) {
	wait := func(most time.Duration) { time.Sleep(time.Duration(random.Int64N(int64(most)))) }
	for leader := 0; time.Now().Before(until); {
		wait(6 * time.Second)
		old, next := r.nodes[leader], (leader+1+random.IntN(2))%3
		if random.IntN(2) == 0 {
			old.cut()
			wait(time.Second)
		}
		r.announce("")
		wait(time.Second)
		r.elect(next)
		wait(4 * time.Second)
		old.heal()
		wait(time.Second)
		r.mu.Lock()
		old.resign()
		old.leader = r.nodes[next].name
		r.mu.Unlock()
		leader = next
	}
}

// A leader that is stuck, for example on its disk, neither acknowledges keep-alives nor ends the leases
// that its successor renews (etcd issues 12528 and 15247).
func TestKeeper_FormerLeaderHasNoEffect(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRegion(t)
		r.grant(1, time.Second) // due before the former leader's clock stops
		r.nodes[0].cut()
		r.elect(1)
		for range 20 {
			time.Sleep(time.Second / 2)
			r.mustKeep(2, 1)
		}
		r.nodes[0].heal()
		time.Sleep(time.Second / 2)
		if r.count(record.OpRevoke) == 0 {
			t.Fatal("the former leader did not try to expire the lease")
		}
		r.mustKeep(2, 1)
		r.grant(2, time.Minute)
		if kept, err := r.nodes[0].keep(2); kept || !fault.Is(err, fault.Unavailable) {
			t.Errorf("the former leader answered %v, %v", kept, err)
		}
	})
}

// Elections do not restart the TTL (etcd issues 9888 and 17132).
func TestKeeper_ElectionsDoNotProlongALease(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, granted := newRegion(t), time.Now()
		r.grant(1, time.Minute)
		for i := range 13 {
			time.Sleep(10 * time.Second)
			r.elect(i % 3)
		}
		// Each election loses the time since the last tick.
		r.endsBetween(1, granted, time.Minute, 2*time.Minute+13*(tickEvery+pace))
	})
}

// The time without a leader does not count (etcd issue 2660).
func TestKeeper_SurvivesTheLossOfAMajority(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRegion(t)
		r.grant(1, 5*time.Second)
		r.announce("")
		if _, err := r.nodes[1].keep(1); !fault.Is(err, fault.Unavailable) {
			t.Errorf("a keep-alive without a leader: %v", err)
		}
		time.Sleep(time.Hour)
		r.elect(1)
		time.Sleep(4 * time.Second)
		r.mustKeep(2, 1)
	})
}

func TestKeeper_APauseDoesNotCount(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRegion(t)
		r.grant(1, 2*time.Second)
		time.Sleep(pace / 2)
		// A process that resumes finds that its last readings of the clock are old.
		term := r.nodes[0].term.Load()
		term.mu.Lock()
		term.read, term.tickedAt = term.read.Add(-time.Hour), term.tickedAt.Add(-time.Hour)
		term.mu.Unlock()
		time.Sleep(3 * pace)
		sent := time.Now()
		if r.mustKeep(1, 1); time.Since(sent) > 2*pace {
			t.Errorf("the first keep-alive after the pause took %v", time.Since(sent))
		}
		r.endsBetween(1, sent, 2*time.Second, 2*time.Second+4*pace)
	})
}

func TestKeeper_AcknowledgesOnlyWhatIsStored(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRegion(t)
		r.grant(1, time.Hour)
		r.refusing(func(op *record.Op) bool { return op.Renew != nil })
		time.Sleep(9 * time.Minute)
		r.mustKeep(1, 1) // within the slack
		time.Sleep(2 * time.Minute)
		if kept, err := r.nodes[1].keep(1); kept || !fault.Is(err, fault.Unavailable) {
			t.Errorf("a keep-alive beyond the stored deadline: %v, %v", kept, err)
		}
		r.refusing(nil)
		sent := time.Now()
		r.mustKeep(1, 1)
		r.elect(2)
		r.endsBetween(1, sent, time.Hour, time.Hour+10*time.Minute+time.Second)
	})
}

// An expiry that fails is retried (etcd issue 9935). Meanwhile the lease is neither renewed nor reported as gone.
func TestKeeper_RetriesAnExpiry(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRegion(t)
		r.refusing(func(op *record.Op) bool { return op.Revoke != nil })
		r.grant(1, time.Second)
		time.Sleep(time.Minute)
		if got := measure(t, r.nodes[0]); got["overdue"] < 58 || got["active"] != 1 {
			t.Errorf("the metrics are %v", got)
		}
		time.AfterFunc(time.Second, func() { r.refusing(nil) })
		kept, err := r.nodes[1].keep(1)
		if _, ended := r.endOf(1); kept || err != nil || !ended {
			t.Errorf("kept %v, ended %v: %v", kept, ended, err)
		}
		if got := measure(t, r.nodes[0]); got["overdue"] != 0 || got["expiries"] != 1 || got["keep_alives not_found"] != 1 {
			t.Errorf("the metrics are %v", got)
		}
	})
}

// SUPERCLUSTER_LEASES sets the number of leases.
func TestKeeper_ManyLeases(t *testing.T) {
	n, err := strconv.Atoi(os.Getenv("SUPERCLUSTER_LEASES"))
	if err != nil {
		n = 10_000
	}
	const ttl, rounds, batches = 10 * time.Second, 6, 100
	bubble.Test(t, func(t *testing.T) {
		r, keys := newRegion(t), make([]record.LeaseKey, n)
		for i := range keys {
			keys[i] = leaseKey(uint64(i + 1))
			r.grant(keys[i].ID, ttl)
		}
		began := time.Now()
		var clients sync.WaitGroup
		for i, batch := range slices.Collect(slices.Chunk(keys, n/batches)) {
			clients.Go(func() {
				time.Sleep(ttl / 3 * time.Duration(i) / batches)
				for range rounds {
					if lives, err := r.nodes[i%3].KeepAlive(t.Context(), batch); err != nil || slices.Contains(lives, Life{}) {
						t.Errorf("batch %d was not kept alive: %v", i, err)
					}
					time.Sleep(ttl / 3)
				}
			})
		}
		clients.Wait()
		rate, got := float64(r.count(record.OpTick, record.OpRenew))/time.Since(began).Seconds(), measure(t, r.nodes[0])
		t.Logf("%d leases: %.1f entries per second; %v", n, rate, got)
		if rate > 3 || got["active"] != float64(n) || got["keep_alives ok"] != float64(rounds*n) || got["renewals"] == 0 || got["renewals"] > got["keep_alives ok"]/2 {
			t.Errorf("%.1f entries per second; the metrics are %v", rate, got)
		}
		time.Sleep(ttl)
		if got := measure(t, r.nodes[0]); got["active"] != 0 || got["expiries"] != float64(n) {
			t.Errorf("after the last TTL, the metrics are %v", got)
		}
	})
}

// Even if every keep-alive needs a write, they share at most ten entries a second.
func TestKeeper_UrgentRenewalsShareEntries(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRegion(t)
		for id := range uint64(500) {
			r.grant(id+1, time.Hour)
		}
		time.Sleep(20 * time.Minute)
		var clients sync.WaitGroup
		for id := range uint64(500) {
			clients.Go(func() {
				if kept, err := r.nodes[id%3].keep(id + 1); !kept {
					t.Errorf("lease %d: %v", id+1, err)
				}
			})
			time.Sleep(4 * time.Millisecond)
		}
		clients.Wait()
		if n := r.count(record.OpRenew); n == 0 || n > 22 {
			t.Errorf("%d renewals in two seconds", n)
		}
	})
}

func TestKeeper_RejectsBadRequests(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		leader := newRegion(t).nodes[0]
		if _, err := leader.KeepAlive(t.Context(), make([]record.LeaseKey, MaxBatch+1)); !fault.Is(err, fault.TooLarge) {
			t.Errorf("too many leases: %v", err)
		}
		for payload, want := range map[string]fault.Kind{"": fault.Unsupported, "\x09\x00": fault.Unsupported, "\x01\x05\x01": fault.Invalid} {
			if _, err := leader.Handle(t.Context(), "1", []byte(payload)); !fault.Is(err, want) {
				t.Errorf("%q: %v, want %v", payload, err, want)
			}
		}
	})
}

// measure returns the metrics of a node by their short names, followed by the outcome if they have one.
func measure(t *testing.T, n *node) map[string]float64 {
	t.Helper()
	reader := sdk.NewManualReader()
	if err := n.Measure(sdk.NewMeterProvider(sdk.WithReader(reader)).Meter("test")); err != nil {
		t.Fatal(err)
	}
	var data metricdata.ResourceMetrics
	if err := reader.Collect(t.Context(), &data); err != nil {
		t.Fatal(err)
	}
	values := map[string]float64{}
	for _, m := range data.ScopeMetrics[0].Metrics {
		name := m.Name[len("supercluster.lease."):]
		switch d := m.Data.(type) {
		case metricdata.Gauge[int64]:
			values[name] = float64(d.DataPoints[0].Value)
		case metricdata.Gauge[float64]:
			values[name] = d.DataPoints[0].Value
		case metricdata.Sum[int64]:
			for _, p := range d.DataPoints {
				if outcome, ok := p.Attributes.Value("outcome"); ok {
					values[name+" "+outcome.AsString()] = float64(p.Value)
				} else {
					values[name] = float64(p.Value)
				}
			}
		}
	}
	return values
}
