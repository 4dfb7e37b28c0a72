package limit

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/message"
	"supercluster/test/testutil/bubble"
)

func inBothScopes(t *testing.T, test func(t *testing.T, s *Set, scope string)) {
	for _, scope := range []string{"local", "global"} {
		t.Run(scope, func(t *testing.T) { bubble.Test(t, func(t *testing.T) { test(t, newRegion(t).proxy(), scope) }) })
	}
}

func TestRates_CountersBelongToTheRule(t *testing.T) {
	inBothScopes(t, func(t *testing.T, s *Set, scope string) {
		text := rateOf(scope, 5, time.Hour, 5, byClient)
		old := routeOf(s, "a", text)
		equal(t, "first route", old.passes(2, "2001:db8::1"), 2)
		changed := routeOf(s, "a", text)
		old.Release()
		time.Sleep(time.Minute)
		equal(t, "the same network on a changed route", changed.passes(9, "2001:db8::2"), 3)
		equal(t, "another network", changed.passes(9, "2001:db8:1::"), 5)
		equal(t, "another host", routeOf(s, "b", text).passes(9, "2001:db8::1"), map[string]int{"local": 5}[scope])
		time.Sleep(61 * time.Minute)
		equal(t, "idle keys", s.keys.Load(), 0)
		changed.Release()
		equal(t, "a request on a released route", changed.passes(1, "::1"), 1)
		equal(t, "tables", len(s.tables), 1)
	})
}

func TestRates_RejectedRequestsCostNothing(t *testing.T) {
	inBothScopes(t, func(t *testing.T, s *Set, scope string) {
		shared := rateOf(scope, 1000, time.Hour, 1000, "")
		equal(t, "both rates", routeOf(s, "a", shared+rateOf(scope, 7, time.Hour, 7, byClient)).passes(500, "::1"), 7)
		equal(t, "the rest", routeOf(s, "a", shared).passes(2000, "::1"), 993)
	})
}

func TestRates_Delay(t *testing.T) {
	inBothScopes(t, func(t *testing.T, s *Set, scope string) {
		to, began := routeOf(s, "a", rateOf(scope, 1, time.Second, 1, "delay {seconds: 3}")), time.Now()
		time.Sleep(time.Millisecond)
		var all []exchange
		for range 5 {
			all = append(all, to.start(began))
		}
		equal(t, "waiting", valueOf(s.metrics.waiting.WithLabelValues("t", unitRequests)), 3)
		equal(t, "rejected", valueOf(s.metrics.rejected.WithLabelValues("t", unitRequests)), 1)
		all[2].Abort(message.ErrClientGone)
		time.Sleep(time.Millisecond)
		all = append(all, to.start(began), to.start(began))
		for n, want := range []string{"200 0s", "200 1s", "0 0s", "200 3s", "429 0s", "200 2s", "429 0s"} {
			equal(t, fmt.Sprint("request ", n), <-all[n].result, want)
		}
	})
}

func TestRates_NewKeysFreeNobody(t *testing.T) {
	s := New(filter.Env{})
	to := routeOf(s, "a", rateOf("local", 5, time.Hour, 5, byClient))
	to.passes(5, "::1")
	s.keys.Add("t", maxKeys-1000) // of other rates
	for n, client := 0, netip.MustParseAddr("10.0.0.0"); n < 20_000; n, client = n+1, client.Next() {
		to.passes(1, client.String())
	}
	equal(t, "keys", s.keys.Load(), maxKeys)
	equal(t, "the client at its limit", to.passes(1, "::1"), 0)
}

func TestRates_AFullTenantLeavesRoom(t *testing.T) {
	s := New(filter.Env{})
	s.keys.Add("other", 3*maxKeys)
	to, passed := routeOf(s, "a", rateOf("local", 1, time.Hour, 1, byClient)), 0
	for n := range 2000 {
		passed += to.passes(1, fmt.Sprintf("2001:db8:%x::", n%1000))
	}
	equal(t, "requests of 1000 clients", passed, 1000)
	s.keys.Add("t", maxKeys/2-1000)
	to.passes(1, "::1")
	equal(t, "evicted at half of the remaining room", valueOf(s.metrics.evicted.WithLabelValues("t")), 1)
}

func TestLeases_KeepTheRate(t *testing.T) {
	for _, perSecond := range []int{50, 3000, 1_000_000} {
		bubble.Test(t, func(t *testing.T) {
			const proxies, clientsEach, millis = 3, 4, 2000
			r, burst := newRegion(t), perSecond/5
			var passed atomic.Int64
			var clients sync.WaitGroup
			for range proxies {
				to := routeOf(r.proxy(), "a", rateOf("global", perSecond, time.Second, burst, ""))
				for range clientsEach {
					clients.Go(func() {
						for range millis {
							time.Sleep(time.Millisecond)
							passed.Add(int64(to.passes(1, "::1")))
						}
					})
				}
			}
			clients.Wait()
			const sent = proxies * clientsEach * millis
			most := int64(min(sent, burst+perSecond*millis/1000))
			t.Logf("%d/s: %d of %d allowed requests passed, with %d calls", perSecond, passed.Load(), most, r.calls.Load())
			if n := passed.Load(); n > most || n < most*98/100 || r.calls.Load() > sent/5 || n == sent && r.calls.Load() > sent/100 {
				t.Fail()
			}
		})
	}
}

func TestLeases_UnusedTokensReturn(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, text := newRegion(t), rateOf("global", 2000, 24*time.Hour, 2000, "")
		busy, other := routeOf(r.proxy(), "a", text), routeOf(r.proxy(), "a", text)
		passed := busy.passes(10, "::1") + other.passes(3000, "::1")
		if passed < 1980 || passed >= 2000 {
			t.Errorf("%d requests passed while a proxy held a lease", passed)
		}
		time.Sleep(2 * time.Second)
		equal(t, "in total", passed+other.passes(100, "::1")+busy.passes(100, "::1"), 2000)
	})
}

func TestServers_AnOutageDelaysRequestsOnlyAtFirst(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, text := newRegion(t), rateOf("global", 1, time.Hour, 1, "")
		s, began := r.proxy(), time.Now()
		r.server.Stop()
		equal(t, "allow", routeOf(s, "a", text+`connections {rule: "t;n;p;0;0;1;;"}`).passes(5, "::1"), 5)
		equal(t, "deny", <-routeOf(s, "a", text+"deny_on_error: true").start(began).result, "503 1s")
	})
}

const queued = `connections {rule: "t;n;p;0;0;1;;" queue: 3 queue_timeout {seconds: 10}}`

func TestConnections_Queue(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, began := newRegion(t).proxy(), time.Now()
		to := routeOf(s, "a", queued)
		first, second, leaves, third, extra := to.start(began), to.start(began), to.start(began), to.start(began), to.start(began)
		equal(t, "first", <-first.result, "200 0s")
		equal(t, "beyond the queue", <-extra.result, "429 0s")
		leaves.Abort(message.ErrClientGone)
		equal(t, "a client that leaves", <-leaves.result, "0 0s")
		last := to.start(began)
		equal(t, "waiting", valueOf(s.metrics.waiting.WithLabelValues("t", unitConnections)), 3)
		equal(t, "rejected", valueOf(s.metrics.rejected.WithLabelValues("t", unitConnections)), 1)
		first.Finished(nil)
		equal(t, "second", <-second.result, "200 0s")
		time.Sleep(time.Until(began.Add(2 * time.Second)))
		second.Finished(nil)
		equal(t, "third", <-third.result, "200 2s")
		equal(t, "after the timeout", <-last.result, "429 10s")
		third.Finished(nil)
		equal(t, "afterwards", to.passes(3, "::1"), 3)
		equal(t, "queues", len(s.queues.byCounter), 0)
	})
}

func TestConnections_OnError(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRegion(t)
		s := r.proxy()
		r.server.Stop()
		for setting, want := range map[string]int{"": 200, " deny_on_error: true": 503} {
			request := from("::1")
			equal(t, "the status with"+setting, routeOf(s, "a", queued+setting).serve(request).Status, want)
			request.Finished(nil)
		}
	})
}

func TestConnections_BusyProxiesShareTheLimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, began := newRegion(t), time.Now()
		var open atomic.Int64
		var served [2]atomic.Int64
		var clients sync.WaitGroup
		for n := range served {
			to := routeOf(r.proxy(), "a", queued)
			for range 3 {
				clients.Go(func() {
					for min(served[0].Load(), served[1].Load()) < 10 && time.Since(began) < 2*time.Minute {
						if request := from("::1"); to.serve(request).Status == 200 {
							equal(t, "open requests", open.Add(1), 1)
							time.Sleep(100 * time.Millisecond)
							open.Add(-1)
							served[n].Add(1)
							request.Finished(nil)
						}
					}
				})
			}
		}
		clients.Wait()
		equal(t, "both proxies had their turn", min(served[0].Load(), served[1].Load()) >= 10, true)
	})
}

func TestBandwidth(t *testing.T) {
	for _, direction := range []string{"uploads", "downloads"} {
		bubble.Test(t, func(t *testing.T) {
			to, began := routeOf(New(filter.Env{}), "a", direction+`: "t;n;p;3000;1000;3000;;"`), time.Now()
			sent := bytes.Repeat([]byte("abc"), 2000)
			transfer := func(r *message.Request, want error) {
				r.Body = message.Bytes(sent)
				var received, piece []byte
				var err error
				for body := to.serve(r).Body; err == nil; received = append(received, piece...) {
					piece, err = body.Next()
				}
				if !errors.Is(err, want) || errors.Is(err, io.EOF) != bytes.Equal(received, sent) {
					t.Errorf("%s: %d bytes and %v, want %v", direction, len(received), err, want)
				}
			}
			var both sync.WaitGroup
			for range 2 {
				both.Go(func() { transfer(from("::1"), io.EOF) })
			}
			both.Wait()
			equal(t, direction, time.Since(began).Round(time.Millisecond), 3*time.Second)
			leaves := from("::1")
			time.AfterFunc(time.Second, func() { leaves.Abort(message.ErrClientGone) })
			transfer(leaves, message.ErrClientGone)
		})
	}
}

func BenchmarkRate(b *testing.B) {
	for _, scope := range []string{"local", "global"} {
		b.Run(scope, func(b *testing.B) {
			to, r := routeOf(newRegion(b).proxy(), "a", rateOf(scope, 1e8, time.Second, 1e8, byClient)), from("127.0.0.1")
			b.ReportAllocs()
			for b.Loop() {
				if res := to.serve(r); len(res.Header) != 3 {
					b.Fatal(res)
				}
			}
		})
	}
}
