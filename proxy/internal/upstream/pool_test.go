package upstream

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/http2"
	"supercluster/proxy/internal/message"
	"supercluster/registry/plan"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/wait"
	"supercluster/xds/ir"
)

func awaitCount(t *testing.T, what string, counter *atomic.Int64, want int64) {
	t.Helper()
	wait.For(t, patience, fmt.Sprint(want, " ", what), func() bool { return counter.Load() == want })
}

func TestPool_ReusesOnlyQuietConnections(t *testing.T) {
	f, web := start(t), serve(listen(t), echo)
	e := f.put(ir.Cluster{}, "", web).Pick(nil)
	a, b := must(e.Connect(t.Context(), nil)), must(e.Connect(t.Context(), nil))
	a.Release()
	b.Release()
	e = f.put(ir.Cluster{}, policy("RANDOM"), web).Pick(nil)
	equal(t, "order", [3]*Conn{e.Idle(nil), e.Idle(nil), e.Idle(nil)}, [3]*Conn{b, a, nil})
	must(a.Write([]byte("x")))
	ok(t, b.CloseWrite())
	wait.For(t, patience, "data and a close", func() bool { return !a.quiet() && !b.quiet() })
	a.Release()
	b.Release()
	equal(t, "idle connection", e.Idle(nil), nil)
	ok(t, a.Close())
	equal(t, "connections", e.cluster.connections.Load(), 0)
}

func TestPool_IdleTimeout(t *testing.T) {
	web := serve(listen(t), echo)
	bubble.Test(t, func(t *testing.T) {
		c := start(t).put(ir.Cluster{}, "", web)
		a, b := must(c.Pick(nil).Connect(t.Context(), nil)), must(c.Pick(nil).Connect(t.Context(), nil))
		a.Release()
		pass(2 * time.Second)
		b.Release()
		for _, want := range []int64{2, 1, 1, 0} {
			pass(time.Second)
			equal(t, "connections", c.connections.Load(), want)
		}
	})
}

func TestPool_ChangesLetRequestsFinish(t *testing.T) {
	f, web := start(t), serve(listen(t), echo)
	for name, change := range map[string]func(){
		"cluster":   func() { f.Remove("web") },
		"endpoint":  func() { f.put(ir.Cluster{}, "", nil) },
		"transport": func() { f.put(ir.Cluster{TLS: &pb.BackendTLS{InsecureSkipVerify: true}}, "") },
		"mesh":      func() { f.put(ir.Cluster{}, "", []plan.Endpoint{{Addr: web[0].Addr, Mutual: true}}) },
	} {
		e := f.put(ir.Cluster{}, "", web).Pick(nil)
		busy := must(e.Connect(t.Context(), nil))
		must(e.Connect(t.Context(), nil)).Release()
		change()
		ok(t, ping(busy))
		busy.Release()
		equal(t, name, e.cluster.connections.Load(), 0)
	}
}

func TestPool_Bounds(t *testing.T) {
	c := start(t).put(ir.Cluster{}, `"bounds": {"connections": 1, "pending": 1}`, serve(listen(t), echo))
	e, got := c.Pick(nil), make(chan *Conn)
	first := must(e.Connect(t.Context(), nil))
	_, err := e.Dial(t.Context(), nil)
	equal(t, "a session", err, ErrOverflow)
	for n, free := range []func(){first.Release, first.abort} {
		go func() { got <- must(e.Connect(t.Context(), nil)) }()
		awaitCount(t, "pending", &c.pending, 1)
		_, err = e.Connect(t.Context(), nil)
		equal(t, "a second waiter", err, ErrOverflow)
		free()
		next := <-got
		t.Cleanup(next.abort)
		equal(t, "the same connection", next == first, n == 0)
	}
}

func TestPool_LosesNoWaiter(t *testing.T) {
	const bounds = `"bounds": {"connections": 2}`
	f := start(t)
	c := f.put(ir.Cluster{}, bounds, serve(listen(t), echo))
	var all sync.WaitGroup
	for seed := range uint64(16) {
		r := rand.New(rand.NewPCG(seed, 0))
		all.Go(func() {
			for range 100 {
				limit := oneOf(r, patience, time.Duration(r.IntN(300))*time.Microsecond)
				ctx, cancel := context.WithTimeout(t.Context(), limit)
				if conn, err := c.Pick(nil).Connect(ctx, nil); err == nil {
					must(0, ping(conn))
					oneOf(r, conn.Release, conn.Release, conn.abort)()
				} else if limit == patience {
					t.Error(err)
				}
				if cancel(); r.IntN(50) == 0 {
					f.put(ir.Cluster{Private: r.IntN(2) == 0}, bounds)
				}
			}
		})
	}
	all.Wait()
	f.Remove("web")
	equal(t, "connections and waiters", [2]int64{c.connections.Load(), c.pending.Load()}, [2]int64{})
}

func TestPool_Private(t *testing.T) {
	for _, c := range []ir.Cluster{{Private: true}, {ProxyProtocol: pb.ProxyProtocol_PROXY_PROTOCOL_V2}} {
		e, client := start(t).put(c, "", at(listen(t))).Pick(nil), &message.Conn{}
		conn := must(e.Connect(t.Context(), client))
		conn.Release()
		equal(t, "idle", [3]*Conn{e.Idle(nil), e.Idle(&message.Conn{}), e.Idle(client)}, [3]*Conn{nil, nil, conn})
		conn.Release()
		client.Closed()
		must(e.Connect(t.Context(), client)).Release()
		equal(t, "connections", e.cluster.connections.Load(), 0)
		equal(t, "pools", len(e.pool.Load().clients), 0)
	}
}

func TestStream(t *testing.T) {
	f := start(t)
	c := f.put(ir.Cluster{Protocol: pb.Protocol_PROTOCOL_HTTP2}, `"bounds": {"connections": 2}`, serveHTTP(t, func(http.ResponseWriter, *http.Request) {}))
	e, got := c.Pick(nil), make(chan *http2.Call)
	stream := func() { got <- must(e.Stream(t.Context(), Claim{})) }
	use := func(call *http2.Call) {
		var res message.Response
		ok(t, call.Send("http", &message.Request{Method: http.MethodGet, Authority: "web", Target: "/"}, nil))
		ok(t, call.Receive(&res))
		equal(t, "status", res.Status, http.StatusOK)
		call.Close()
	}
	times(2, func() { go stream() })
	calls := []*http2.Call{<-got, <-got}
	equal(t, "connections for as many streams as one allows", c.connections.Load(), 1)
	times(3, func() { go stream() })
	calls = append(calls, <-got, <-got)
	awaitCount(t, "pending", &c.pending, 1)
	equal(t, "connections at the limit", c.connections.Load(), 2)
	use(calls[0])
	calls[0] = <-got
	f.Remove("web")
	for _, call := range calls {
		use(call)
	}
	awaitCount(t, "connections", &c.connections, 0)
}

// hotPath returns one request on a pooled connection.
func hotPath(t testing.TB, resilience string) func() {
	f, client := start(t), &message.Conn{}
	all := slices.Concat(at(listen(t)), at(listen(t)), at(listen(t)))
	all[0].Weight = 2
	c := f.put(ir.Cluster{}, resilience, all)
	for _, e := range c.endpoints {
		must(e.Connect(t.Context(), client)).Release()
	}
	return func() {
		c := f.Get(c.name)
		must(0, c.Begin())
		e := c.Pick(&Choice{})
		e.Begin()
		e.Idle(client).Release()
		e.Responded(200, false)
		e.End(false)
		c.End()
	}
}

func TestHotPath_DoesNotAllocate(t *testing.T) {
	for _, p := range []string{"", policy("LEAST_REQUEST"), policy("RING_HASH"), policy("MAGLEV"), `"breaker": {"ratio": 50, "probe": "PROBE_GRADUAL"}`} {
		equal(t, "allocations with "+p, testing.AllocsPerRun(200, hotPath(t, p)), 0)
	}
}

func BenchmarkHotPath(b *testing.B) {
	request := hotPath(b, "")
	for b.Loop() {
		request()
	}
}
