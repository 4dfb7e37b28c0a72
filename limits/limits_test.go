package limits

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/limits/rule"
	"supercluster/test/testutil/bubble"
)

// offer sends requests at random times for a second, and returns how many were admitted.
func (r *region) offer(rnd *rand.Rand, perSecond int, of rule.Rule, to func() int) (admitted, sent int) {
	var count atomic.Int64
	var requests sync.WaitGroup
	for end := time.Now().Add(time.Second); time.Now().Before(end); sent++ {
		s := r.node(to())
		requests.Go(func() {
			if r.request(s, "", of).admitted {
				count.Add(1)
			}
		})
		time.Sleep(min(time.Until(end), time.Duration(rnd.ExpFloat64()*float64(time.Second)/float64(perSecond))))
	}
	requests.Wait()
	return int(count.Load()), sent
}

func TestRate_LeasesSpareTheOwner(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, rnd := newRegion(t), rand.New(rand.NewPCG(1, 1))
		admitted, sent := r.offer(rnd, 9000, rateOf(10_000, time.Second), func() int { return rnd.IntN(3) })
		if calls := int(r.calls.Load()); admitted != sent || calls > sent/15 {
			t.Errorf("%d of %d admitted, with %d calls between nodes", admitted, sent, calls)
		}
	})
}

func TestRate_UnusedLeasesGoBack(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, rate := newRegion(t), rateOf(6000, 744*time.Hour)
		n := r.admitted(100, "", rate)
		time.Sleep(3 * sweepEvery)
		for r.request(r.node(0), "", rate).admitted {
			n++
		}
		if n != 6000 {
			t.Errorf("%d admitted", n)
		}
	})
}

func TestRate_ARefusedRequestUsesUpNoOtherRate(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, wide, narrow := newRegion(t), rateOf(10, time.Hour), rateOf(2, time.Hour)
		both := r.admitted(50, "", wide, narrow)
		if rest := r.admitted(50, "", wide); both != 2 || rest != 8 {
			t.Errorf("%d admitted by both, then %d by the wider one", both, rest)
		}
	})
}

// Quotas outlast a restart of all nodes, one after the other, though nobody uses them meanwhile. Full buckets are forgotten.
func TestRate_SurvivesARollingRestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, rate := newRegion(t), rateOf(5, 10*time.Minute)
		for k := range 30 {
			r.admitted(1+k%3, fmt.Sprint(k), rate)
		}
		for _, name := range nodeNames {
			time.Sleep(3 * sweepEvery)
			r.start(name)
		}
		time.Sleep(3 * sweepEvery)
		for k := range 30 {
			if n := r.admitted(9, fmt.Sprint(k), rate); n != 4-k%3 {
				t.Errorf("key %d: %d more admitted, want %d", k, n, 4-k%3)
			}
		}
		time.Sleep(rate.Per + 2*keepTable)
		synctest.Wait()
		for n := range 3 {
			if s := r.node(n); s.keys.Load() != 0 || s.rules.Load() != 0 || len(s.tables) != 0 {
				t.Errorf("%s still has %d keys in %d tables", s.cfg.Node, s.keys.Load(), len(s.tables))
			}
		}
	})
}

func TestRate_WithoutTheOwner(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, rate := newRegion(t), rateOf(10, time.Second)
		owner := slices.Index(nodeNames, ownerOf("", rate))
		alone, other := r.node(owner), r.node(owner+1)
		r.mu.Lock()
		r.silent = alone.cfg.Node
		r.mu.Unlock()
		began := time.Now()
		if v := r.request(other, "", rate); v.err == nil || time.Since(began) > 250*time.Millisecond {
			t.Errorf("with a silent owner: %+v after %v", v, time.Since(began))
		}
		r.cut(alone.cfg.Node)
		if v := r.request(alone, "", rate); !fault.Is(v.err, fault.Unavailable) {
			t.Errorf("at a node that is cut off: %+v", v)
		}
		if n := r.admitted(20, "", rate); n != 10 {
			t.Errorf("the others admit %d", n)
		}
	})
}

// Keys that a client makes up take bounded memory, and free nobody from the limit.
func TestRate_FloodOfKeys(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, rate := newRegion(t), rateOf(5, time.Hour)
		s := r.node(0)
		r.admitted(9, "ann", rate)
		ann := r.charges(s, "ann", rate)[0]
		ann.mu.Lock()
		defer ann.mu.Unlock()
		for k := range 2 * maxRuleKeys {
			s.counterOf(ann.table, key{byte(k), byte(k >> 8), byte(k >> 16)}).bucket.Overdraw(&rate, s.now(), 1, 0, 0)
		}
		if n := len(ann.counters); n != maxRuleKeys || s.keys.Load() != maxRuleKeys || ann.counters[ann.key] == nil {
			t.Errorf("%d keys, and ann's is %v", n, ann.counters[ann.key])
		}
		clear(ann.counters) // the last sweep would copy them
	})
}

func TestRate_AFullTenantLeavesRoom(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRegion(t)
		s := r.node(0)
		s.keys.Add("other", 3*maxKeys)
		s.rules.Add("other", maxRules)
		if _, err := s.tableOf("other;n;p;1;1;1;;", func(string) error { return nil }); err == nil {
			t.Error("the full tenant got another table")
		}
		x := r.charges(s, "ann", rateOf(5, time.Hour))[0]
		x.mu.Lock()
		defer x.mu.Unlock()
		for k := range 2 * minRuleKeys {
			s.counterOf(x.table, key{byte(k)})
		}
		if n := len(x.counters); n != 2*minRuleKeys {
			t.Errorf("%d keys are tracked, want %d", n, 2*minRuleKeys)
		}
	})
}

func TestConnections_OverThreeNodes(t *testing.T) {
	for _, victim := range nodeNames {
		bubble.Test(t, func(t *testing.T) {
			r, limit := newRegion(t), rule.Rule{Tenant: "acme", Burst: 6}
			opened := func() (n int) {
				for i := range 10 {
					if ok, _ := r.node(i).connect(t.Context(), r.charges(r.node(i), "", limit)); ok {
						n++
					}
				}
				return n
			}
			first := opened()
			time.Sleep(time.Minute)
			later := opened()
			r.node(0).disconnect(r.charges(r.node(0), "", limit)...)
			afterEnd := opened()
			r.cut(victim) // with two of them
			time.Sleep(shareLife + sweepEvery)
			if got := fmt.Sprint(first, later, afterEnd, opened()); got != "6 0 1 2" {
				t.Errorf("%s dies: %s were opened, want 6 0 1 2", victim, got)
			}
		})
	}
}

func TestService_RefusesWrongCalls(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, others := newRegion(t).node(0), rateOf(1, time.Second)
		others.Tenant = "beta"
		for text, want := range map[string]fault.Kind{others.String(): fault.Denied, "": fault.Invalid, rule.Rule{Tenant: "acme", Burst: 1}.String(): fault.Invalid} {
			if _, err := s.chargeOf(t.Context(), text, true); !fault.Is(err, want) {
				t.Errorf("%q: %v, want %v", text, err, want)
			}
		}
		for _, payload := range []string{"\xff", "\x0a\x00"} {
			if _, err := s.Handle(t.Context(), "n2", []byte(payload)); !fault.Is(err, fault.Invalid) {
				t.Errorf("%q: %v", payload, err)
			}
		}
	})
}
