//go:build integration

package server

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testgrpc"
)

const (
	floodQuota   = 500 // requests per second
	floodWorkers = 16
	floodPhase   = 500 * time.Millisecond
	floodLeadIn  = 500 * time.Millisecond // uses up the burst that the quiet phase restored
)

// BenchmarkTenantFlood measures the p99 latency of one tenant's reads and writes while another tenant
// floods a real node with writes of 4 KiB. Quiet and flooded phases alternate, and the ratios of their
// p99 should stay below 2. The clients share the processors with the server. Use -benchtime=10x.
func BenchmarkTenantFlood(b *testing.B) {
	for _, c := range []struct {
		name           string
		quota, offered uint64 // offered is 0 for as fast as possible
	}{
		{"at-quota", floodQuota, floodQuota},
		{"10x-quota", floodQuota, 10 * floodQuota},
		{"unpaced", floodQuota, 0},
		{"unpaced-without-quota", 0, 0},
	} {
		b.Run(c.name, func(b *testing.B) {
			h, flooder := floodedNode(b)
			h.limit(b, &pb.SetTenantQuotaRequest{MaxRequests: &c.quota})
			flood(b, flooder, 0, func() {}) // warms up the node
			var quiet, flooded latencies
			var sent, accepted int64
			for b.Loop() {
				quiet.sample(b, h)
				s, a := flood(b, flooder, c.offered, func() { flooded.sample(b, h) })
				sent, accepted = sent+s, accepted+a
			}
			seconds := float64(b.N) * floodPhase.Seconds()
			b.ReportMetric(float64(sent)/seconds, "sent/s")
			b.ReportMetric(float64(accepted)/seconds, "accepted/s")
			b.ReportMetric(p99Micros(quiet.reads), "quiet-read-p99-us")
			b.ReportMetric(p99Micros(quiet.writes), "quiet-write-p99-us")
			b.ReportMetric(p99Micros(flooded.reads)/p99Micros(quiet.reads), "read-p99-ratio")
			b.ReportMetric(p99Micros(flooded.writes)/p99Micros(quiet.writes), "write-p99-ratio")
			b.ReportMetric(0, "ns/op")
		})
	}
}

// floodedNode returns a real node, and a client with a connection of its own.
func floodedNode(b *testing.B) (quotaHarness, pb.ConfigServiceClient) {
	cfg := realNode(b).cfg
	s, err := New(Config{Region: cfg.Region, Views: cfg.Views, Principal: tenantAdminOrOperator, RegionName: "dc1", Node: "n1"})
	if err != nil {
		b.Fatal(err)
	}
	h := &harness{Server: s}
	h.serve(b)
	conn := testgrpc.Dial(b, h.conn.Target())
	return withTwoTenants(b, h), pb.NewConfigServiceClient(conn)
}

// flood writes to the tenant shop at a rate while during runs, and counts the calls in that time.
func flood(b *testing.B, client pb.ConfigServiceClient, perSecond uint64, during func()) (sent, accepted int64) {
	ctx := asTenantAdmin(b.Context(), "shop")
	req := &pb.PutConfigRequest{Config: &pb.Config{Tenant: "shop", Name: "flood", Value: make([]byte, 4<<10)}}
	var started, succeeded atomic.Int64
	var stop atomic.Bool
	var workers sync.WaitGroup
	began := time.Now()
	for range floodWorkers {
		workers.Go(func() {
			for !stop.Load() {
				if n := started.Add(1); perSecond > 0 {
					time.Sleep(time.Until(began.Add(time.Duration(n) * time.Second / time.Duration(perSecond))))
				}
				if _, err := client.PutConfig(ctx, req); err == nil {
					succeeded.Add(1)
				}
			}
		})
	}
	time.Sleep(floodLeadIn)
	sent, accepted = started.Load(), succeeded.Load()
	during()
	sent, accepted = started.Load()-sent, succeeded.Load()-accepted
	stop.Store(true)
	workers.Wait()
	return sent, accepted
}

type latencies struct{ reads, writes []time.Duration }

// sample times writes and reads of the tenant blog for one phase.
func (l *latencies) sample(b *testing.B, h quotaHarness) {
	ctx := asTenantAdmin(b.Context(), "blog")
	timed := func(call func(context.Context) error) time.Duration {
		time.Sleep(time.Millisecond)
		began := time.Now()
		if err := call(ctx); err != nil {
			b.Error(err)
		}
		return time.Since(began)
	}
	for end := time.Now().Add(floodPhase); time.Now().Before(end); {
		l.writes = append(l.writes, timed(func(ctx context.Context) error { return h.write(ctx, "blog", "a") }))
		l.reads = append(l.reads, timed(func(ctx context.Context) error {
			_, err := h.config.GetConfig(ctx, &pb.GetConfigRequest{Tenant: "blog", Name: "a"})
			return err
		}))
	}
}

func p99Micros(all []time.Duration) float64 {
	slices.Sort(all)
	return float64(all[len(all)*99/100]) / float64(time.Microsecond)
}
