package upstream

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"supercluster/test/testutil/bubble"
	"supercluster/xds/ir"
)

func queueOf(bounds string) string { return `"bounds": {"queue_timeout": "10s", ` + bounds + `}` }

func (f fixture) admitted(choice Choice) *Endpoint {
	f.t.Helper()
	e, _, err := f.Get("web").Admit(&choice)
	equal(f.t, "admitted", e != nil && err == nil, true)
	return e
}

func (f fixture) waits(choice Choice) *Waiter {
	f.t.Helper()
	_, w, _ := f.Get("web").Admit(&choice)
	equal(f.t, "waits", w != nil, true)
	return w
}

func (f fixture) overflows(choice Choice) {
	f.t.Helper()
	_, _, err := f.Get("web").Admit(&choice)
	equal(f.t, "overflows", errors.Is(err, ErrOverflow), true)
}

func (f fixture) metric(name string) float64 {
	r := prometheus.NewPedanticRegistry()
	r.MustRegister(f.stats)
	for _, family := range must(r.Gather()) {
		if m := family.GetMetric()[0]; family.GetName() == name {
			return m.GetGauge().GetValue() + m.GetCounter().GetValue()
		}
	}
	return -1
}

func TestQueue_FirstInFirstOut(t *testing.T) {
	for _, tt := range []struct {
		bound   string
		session bool
	}{{"per_instance", false}, {"per_instance", true}, {"requests", false}, {"connections", false}, {"connections", true}} {
		bubble.Test(t, func(t *testing.T) {
			f, choice := start(t), Choice{Session: tt.session}
			c := f.put(ir.Cluster{}, queueOf(`"pending": 2, "`+tt.bound+`": 1`), undialed(1, 1), undialed(2, 1))
			e, leaves := f.admitted(choice), f.waits(choice)
			f.overflows(Choice{Optional: true})
			second := f.waits(choice)
			f.overflows(choice)
			gone, cancel := context.WithCancel(t.Context())
			cancel()
			_, err := leaves.Wait(gone)
			equal(t, "a client that left", errors.Is(err, context.Canceled), true)
			third, began := f.waits(choice), time.Now()
			equal(t, "queued", f.metric("supercluster_proxy_service_queued_requests"), 2)
			e.Leave(tt.session, false)
			equal(t, "the next in the queue", must(second.Wait(t.Context())), e)
			_, err = third.Wait(t.Context())
			equal(t, "timed out", errors.Is(err, ErrOverflow) && time.Since(began) == 10*time.Second, true)
			e.Leave(tt.session, false)
			equal(t, "rejected", f.metric("supercluster_proxy_service_rejected_total"), 3)
			equal(t, "still counted", c.queue.demand.Load()+c.requests.Load()+c.sessions.Load(), 0)
		})
	}
}

func TestQueue_FollowsChanges(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := start(t)
		f.put(ir.Cluster{}, queueOf(`"per_instance": 1`), undialed(1, 1))
		f.admitted(Choice{})
		w := f.waits(Choice{})
		ok(t, f.PutEndpoints(assignmentOf(undialed(2, 1))))
		equal(t, "a new instance", must(w.Wait(t.Context())).Address(), "127.0.0.1:2")
		ok(t, f.PutEndpoints(assignmentOf(undialed(1, 1))))
		w = f.waits(Choice{}) // the instance that has returned is still busy
		f.put(ir.Cluster{}, queueOf(`"per_instance": 2`))
		equal(t, "a higher limit", must(w.Wait(t.Context())).Address(), "127.0.0.1:1")
		w = f.waits(Choice{})
		ok(t, f.PutEndpoints(assignmentOf()))
		equal(t, "no instances", must(w.Wait(t.Context())), nil)
	})
}

func TestQueue_RetryWaitsForAnotherInstance(t *testing.T) {
	f := start(t)
	f.put(ir.Cluster{}, queueOf(`"per_instance": 1`), undialed(1, 2))
	busy, broken := f.admitted(Choice{}), f.admitted(Choice{})
	broken.Leave(false, true)
	retry := f.waits(Choice{Tried: []*Endpoint{broken}})
	equal(t, "a request behind the retry", f.admitted(Choice{}), broken)
	busy.Leave(false, false)
	equal(t, "endpoint", must(retry.Wait(t.Context())), busy)
}

func TestQueue_RetriesGoFirstAndAreBounded(t *testing.T) {
	f := start(t)
	f.put(ir.Cluster{}, queueOf(`"per_instance": 1, "pending": 2`), undialed(1, 1))
	e := f.admitted(Choice{})
	retry := Choice{Tried: []*Endpoint{e}}
	third, fourth, first, second := f.waits(Choice{}), f.waits(Choice{}), f.waits(retry), f.waits(retry)
	f.overflows(retry)
	for _, w := range []*Waiter{first, second, third, fourth} {
		e.Leave(false, false)
		equal(t, "admitted in turn", len(w.ready), 1)
	}
}

func TestQueue_KeepsAffinity(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f, sticky := start(t), Choice{Hashed: true}
		f.put(ir.Cluster{}, policy("RING_HASH")+", "+queueOf(`"per_instance": 1`), undialed(1, 2))
		own, first := f.admitted(sticky), f.waits(sticky)
		other := f.admitted(Choice{})
		passes, second, third := f.waits(Choice{}), f.waits(Choice{}), f.waits(sticky)
		other.Leave(false, false)
		equal(t, "a request without a session", must(passes.Wait(t.Context())), other)
		for _, w := range []*Waiter{first, second} {
			own.Leave(false, false)
			equal(t, "in order of arrival", must(w.Wait(t.Context())), own)
		}
		ok(t, f.PutEndpoints(assignmentOf(undialed(3, 1))))
		equal(t, "after its instance has left", must(third.Wait(t.Context())).Address(), "127.0.0.1:3")
	})
}

func TestPerInstance_FillsEveryInstance(t *testing.T) {
	for _, name := range []string{"ROUND_ROBIN", "LEAST_REQUEST", "RANDOM", "RING_HASH"} {
		f := start(t)
		f.put(ir.Cluster{}, policy(name)+`, "bounds": {"per_instance": 2}`, undialed(1, 5))
		times(10, func() { equal(t, name+" keeps the limit", f.admitted(Choice{Hashed: true}).active.Load() <= 2, true) })
		f.overflows(Choice{})
	}
}

func TestQueue_UnderContention(t *testing.T) {
	c := start(t).put(ir.Cluster{}, policy("RING_HASH")+", "+queueOf(`"per_instance": 1`), undialed(1, 2))
	var clients sync.WaitGroup
	times(16, func() {
		clients.Go(func() {
			times(1000, func() {
				e, w, _ := c.Admit(&Choice{Hash: rand.Uint64(), Hashed: rand.N(2) == 0})
				if w != nil {
					e = must(w.Wait(t.Context()))
				}
				if n := e.active.Load(); n != 1 {
					t.Errorf("%d requests at one instance", n)
				}
				e.Leave(false, false)
			})
		})
	})
	clients.Wait()
}

func TestQueue_IdleConnectionsMakeRoom(t *testing.T) {
	f := start(t)
	c := f.put(ir.Cluster{}, queueOf(`"connections": 1`), append(serve(listen(t), echo), serve(listen(t), echo)...))
	times(4, func() {
		e := f.admitted(Choice{})
		must(e.Connect(t.Context(), nil)).Release()
		e.Leave(false, false)
		equal(t, "connections", c.connections.Load(), 1)
	})
}
