package link

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// measure sends over n connections for the time d, after a warm-up, and returns the throughput in bytes per second of
// virtual time.
func measure(t *testing.T, loss float64, n int, d time.Duration) float64 {
	sim := newNetwork(t, 100*time.Millisecond)
	a, b := sim.config(west, time.Hour), sim.config(east, time.Hour)
	conns := accepting(&b)
	from, _ := sim.add(a)
	_, to := sim.add(b)
	defer sim.run()()
	type ends struct{ near, far *Stream }
	var streams []ends
	for range n {
		c, err := from.Dial(within(t, 5*time.Second), east, to)
		if err != nil {
			t.Fatal(err)
		}
		near, far := open(t, c, <-conns, ClassConfig)
		streams = append(streams, ends{near, far})
	}
	sim.router.set(func(r *router) { r.loss = loss })
	ctx, cancel := context.WithCancel(context.Background())
	var all sync.WaitGroup
	var got atomic.Int64
	body := noise(64 << 10)
	for _, s := range streams {
		all.Go(func() {
			for s.near.Send(ctx, Message{Body: body}) == nil {
			}
		})
		all.Go(func() {
			for {
				m, err := s.far.Recv(ctx)
				if err != nil {
					return
				}
				got.Add(int64(len(m.Body)))
			}
		})
	}
	time.Sleep(5 * time.Second)
	before := got.Load()
	time.Sleep(d)
	moved := got.Load() - before
	cancel()
	all.Wait()
	return float64(moved) / d.Seconds()
}

// udpPair connects two endpoints over loopback.
func udpPair(b testing.TB) (dialed, accepted *Conn, end func()) {
	return realPair(b, func(c net.PacketConn) net.PacketConn { return c }, func(*Config) {})
}

func BenchmarkLink_Throughput(b *testing.B) {
	for _, size := range []int{1 << 10, 64 << 10, 1 << 20} {
		for _, kind := range []string{"random", "text"} {
			b.Run(fmt.Sprintf("%dKiB/%s", size>>10, kind), func(b *testing.B) { throughput(b, size, kind) })
		}
	}
}

func throughput(b *testing.B, size int, kind string) {
	from, to, end := udpPair(b)
	defer end()
	near, far := open(b, from, to, ClassConfig)
	body := make([]byte, size)
	for i := range body {
		body[i] = byte(rand.Uint32())
		if kind == "text" {
			body[i] = "abcdefgh"[i%8] + byte(i/8%3) + byte(rand.Uint32N(8)/7)
		}
	}
	b.SetBytes(int64(size))
	b.ReportAllocs()
	b.ResetTimer()
	go func() {
		for range b.N {
			if err := near.Send(context.Background(), Message{Body: body}); err != nil {
				b.Error(err)
				return
			}
		}
	}()
	for range b.N {
		if _, err := far.Recv(context.Background()); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkLink_RoundTrip(b *testing.B) {
	from, to, end := udpPair(b)
	defer end()
	near, far := open(b, from, to, ClassCalls)
	echo := make(chan struct{})
	go func() {
		defer close(echo)
		for {
			m, err := far.Recv(context.Background())
			if err != nil || far.Send(context.Background(), m) != nil {
				return
			}
		}
	}()
	body := make([]byte, 100)
	b.ReportAllocs()
	b.ResetTimer()
	for range b.N {
		if err := near.Send(context.Background(), Message{Body: body}); err != nil {
			b.Fatal(err)
		}
		if _, err := near.Recv(context.Background()); err != nil {
			b.Fatal(err)
		}
	}
	b.StopTimer()
	near.Close()
	<-echo
}
