package health

import (
	"container/heap"
	"context"
	"fmt"
	"io"
	"runtime"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/test/testutil/cputime"
	"supercluster/test/testutil/wait"
)

// hundredThousand registers 100,000 sessions, each instance with one TTL check.
func hundredThousand(b *testing.B, ttl float64) (*region, []*pb.HeartbeatTarget) {
	b.Helper()
	r := newRegion(b)
	targets := make([]*pb.HeartbeatTarget, 0, 100000)
	for s := range 1000 {
		for i := range 100 {
			in := ttlInstance(fmt.Sprintf("service-%d", s), fmt.Sprintf("instance-%d", i), ttl)
			op, _, err := registry.RegisterOp(r.View(), in, registry.Write{})
			if err != nil {
				b.Fatal(err)
			}
			if _, err := r.Propose(b.Context(), op); err != nil {
				b.Fatal(err)
			}
			targets = append(targets, &pb.HeartbeatTarget{Service: in.Service, Instance: in.Id})
		}
	}
	return r, targets
}

// BenchmarkHeartbeats measures the processor time of one heartbeat among 100,000 sessions, in batches of 100: in a
// call to the owner, and in a message from another node, decoding included. cores@10k/s is the cost of 10,000 per
// second.
func BenchmarkHeartbeats(b *testing.B) {
	r, targets := hundredThousand(b, 3600)
	n := r.node("n1")
	defer run(b, n)()
	wait.For(b, time.Minute, "the sessions", func() bool { count, _ := n.sessions.counts(); return count >= len(targets) })
	if _, err := n.Heartbeat(b.Context(), targets[:maxTargets]); err != nil {
		b.Fatal(err)
	}
	for at := 0; at < len(targets); at += maxTargets {
		if _, err := n.Heartbeat(b.Context(), targets[at:at+maxTargets]); err != nil {
			b.Fatal(err)
		}
	}
	wait.For(b, time.Minute, "the last heartbeat", func() bool { return r.health("service-999", "instance-99") == passing })
	const batch = 100
	measure := func(name string, one func(at int)) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			_, before := r.counts()
			start, at := cputime.Used(), 0
			for b.Loop() {
				one(at)
				at = (at + batch) % len(targets)
			}
			each := float64(cputime.Used()-start) / float64(b.N) / batch
			b.ReportMetric(each, "cpu-ns/heartbeat")
			b.ReportMetric(each*10000/1e9, "cores@10k/s")
			if _, s := r.counts(); s != 0 && before == 0 {
				b.Errorf("%d transitions were written", s)
			}
		})
	}
	measure("call", func(at int) {
		if _, err := n.Heartbeat(context.Background(), targets[at:at+batch]); err != nil {
			b.Fatal(err)
		}
	})
	payloads := make([][]byte, 0, len(targets)/batch)
	for at := 0; at < len(targets); at += batch {
		p, err := proto.MarshalOptions{}.MarshalAppend([]byte{1}, &pb.HeartbeatRequest{Targets: targets[at : at+batch]})
		if err != nil {
			b.Fatal(err)
		}
		payloads = append(payloads, p)
	}
	measure("message", func(at int) {
		if _, err := n.HandleHeartbeat(context.Background(), "n2", payloads[at/batch]); err != nil {
			b.Fatal(err)
		}
	})
}

// BenchmarkSessions_Advance measures one second of timer wheel ticks for 100,000 sessions with a TTL of 10 s that all
// get heartbeats, and the memory of a session apart from the view.
func BenchmarkSessions_Advance(b *testing.B) {
	r, targets := hundredThousand(b, 10)
	var before, after runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&before)
	s := newSessions(newRegion(b).node("n1").sessions.guard)
	for i, t := range targets {
		in, _ := r.View().Instance(key(t.GetService(), t.GetInstance()))
		s.put(time.Duration(i)*100*time.Microsecond, in, 0)
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	now := 10 * time.Second
	for b.Loop() {
		for range time.Second / tick {
			now += tick
			for i := range len(targets) {
				s.at(uint32(i + 1)).seen.Store(int64(now))
			}
			s.advance(now, 0)
		}
	}
	b.ReportMetric(float64(after.HeapAlloc-before.HeapAlloc)/float64(len(targets)), "bytes/session")
	runtime.KeepAlive(r)
	runtime.KeepAlive(targets)
}

// BenchmarkSchedule measures scheduling one probe among 10,000 checks: pop the next job and push it again.
func BenchmarkSchedule(b *testing.B) {
	var a schedule
	for i := range 10000 {
		heap.Push(&a, &job{due: time.Duration(i) * time.Millisecond, to: target{every: 10 * time.Second}})
	}
	b.ReportAllocs()
	for b.Loop() {
		now := a[0].due
		j, _ := a.next(now)
		a.add(j, j.nextDue(now, 0))
	}
}

// BenchmarkProbes measures the loop's processor time per probe (scheduling, goroutine, result), among 10,000 checks
// with an interval of 100 ms. The probe itself does nothing.
func BenchmarkProbes(b *testing.B) {
	r := newRegion(b)
	n := r.node("n1")
	count := make(chan struct{}, 1<<16)
	n.probe = func(context.Context, target, io.Closer) outcome {
		count <- struct{}{}
		return passed("ok")
	}
	for s := range 100 {
		for i := range 100 {
			r.register(tcpInstance(fmt.Sprint("s", s), fmt.Sprint("i", i), 0.1))
		}
	}
	defer run(b, n)()
	for range 20000 {
		<-count
	}
	start := cputime.Used()
	for b.Loop() {
		<-count
	}
	b.ReportMetric(float64(cputime.Used()-start)/float64(b.N), "cpu-ns/probe")
}
