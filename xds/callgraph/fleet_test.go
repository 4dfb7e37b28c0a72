// The race detector makes pools drop their content at random, which changes the allocations.

//go:build !race

package callgraph

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"sync"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/grpc/mem"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/xds/figures"
)

// fleet has sidecars that each call 20 services of a mesh, and are called by as many.
type fleet struct {
	server  *figures.Server
	reports []mem.BufferSlice
	turns   []chan struct{}
	// done receives a value whenever a stream waits for its next report.
	done chan struct{}
}

func newFleet(t testing.TB, sidecars, services int) *fleet {
	t.Helper()
	store, joined := newStore(t, Config{Bare: func(registry.ServiceKey, string) (pb.Protocol, bool) { return 0, false }}), 0
	server, err := figures.New(figures.Config{Limits: figures.Limits{Messages: 1e6}, Identify: func(context.Context, *corev3.Node) (figures.Proxy, error) {
		joined++
		name := fmt.Sprint("s", joined)
		return figures.Proxy{ID: name, Tenant: "acme", Namespace: "shop", Follower: store.Reporter(service(name))}, nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	f, r := &fleet{server: server, done: make(chan struct{})}, rand.New(rand.NewPCG(1, 2))
	var streams sync.WaitGroup
	for range sidecars {
		report, turn := reportAbout(t, 5000, r.Perm(services)[:20]), make(chan struct{})
		f.reports, f.turns = append(f.reports, report), append(f.turns, turn)
		streams.Go(func() {
			_ = server.StreamMetrics(reportStream{receive: func(r *figures.Report) error { // ends without an error after io.EOF
				f.done <- struct{}{}
				if _, open := <-turn; !open {
					return io.EOF
				}
				r.Hold(report)
				return nil
			}})
		})
		<-f.done
	}
	t.Cleanup(func() {
		for _, turn := range f.turns {
			close(turn)
		}
		streams.Wait()
		server.End()
	})
	return f
}

func (f *fleet) send(sidecar int) {
	f.turns[sidecar] <- struct{}{}
	<-f.done
}

// load sends the first reports, and returns what one of them allocates and what remains of that.
func (f *fleet) load() (allocations, bytes, kept int64) {
	var before, after runtime.MemStats
	runtime.GC()
	runtime.GC() // empties pools
	runtime.ReadMemStats(&before)
	for i := range f.turns {
		f.send(i)
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	each := func(before, after uint64) int64 { return int64(after-before) / int64(len(f.turns)) }
	return each(before.Mallocs, after.Mallocs), each(before.TotalAlloc, after.TotalAlloc), each(before.HeapAlloc, after.HeapAlloc)
}

// The mesh has three services for each sidecar, as on one of three servers.
func TestAllocations_FirstStatisticsReport(t *testing.T) {
	const maxAllocations, maxBytes, maxKept = 290, 44_000, 30_000
	allocations, bytes, kept := newFleet(t, 200, 600).load()
	t.Logf("a first report takes %d allocations and %d bytes, of which %d remain", allocations, bytes, kept)
	if allocations > maxAllocations || bytes > maxBytes || kept > maxKept {
		t.Errorf("the ceilings are %d allocations, %d bytes and %d that remain", maxAllocations, maxBytes, maxKept)
	}
}

// BenchmarkReport_Fleet has one of three servers of 10,000 sidecars, whose data does not fit into the caches of a CPU.
func BenchmarkReport_Fleet(b *testing.B) {
	f := newFleet(b, 3333, 10_000)
	began := time.Now()
	allocations, bytes, kept := f.load()
	first := time.Since(began)
	for n := 0; b.Loop(); n++ {
		f.send(n * 1009 % len(f.turns))
	}
	b.ReportMetric(float64(first.Microseconds())/float64(len(f.turns)), "first-µs")
	b.ReportMetric(float64(allocations), "first-allocs")
	b.ReportMetric(float64(bytes), "first-B")
	b.ReportMetric(float64(kept), "kept-B")
}
