package xds

import (
	"fmt"
	"slices"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/cputime"
)

// BenchmarkRouteChange measures what a changed route costs beside a changed endpoint, with few and with many routes: server
// time and bytes for each client, and how long it takes to reach the median and the last client. Run it with -benchtime=20x.
func BenchmarkRouteChange(b *testing.B) {
	for _, routes := range []int{1_000, 10_000} {
		b.Run(fmt.Sprintf("routes=%d", routes), func(b *testing.B) {
			const streams = 1000
			r := newRegistry(b)
			fill(b, r, 2, 5)
			for n := range routes {
				r.Route(b, fmt.Sprintf("r%05d", n), fmt.Sprintf("h%05d.example", n), "/", serviceName(n%2))
			}
			s := start(b, r)
			cpu := cputime.Used()
			c := startClients(b, load{Address: s.address, Streams: streams, Clusters: 2, Delta: true, Hosts: routes})
			c.wait(b, "ready")
			b.ReportMetric(float64((cputime.Used()-cpu).Microseconds())/1000/streams, "load-server-ms/client")
			changes := 0
			measure := func(what string, change func(n int)) {
				var median, last []float64
				before, cpu := s.stats.responseBytes.Load(), cputime.Used()
				for range b.N {
					changes++
					at := time.Now().UnixNano()
					change(changes)
					got := c.wait(b, "round")
					median, last = append(median, float64(got[1]-at)/1e6), append(last, float64(got[3]-at)/1e6)
					time.Sleep(20 * time.Millisecond) // wait for the acknowledgements
				}
				cpu = cputime.Used() - cpu
				slices.Sort(median)
				slices.Sort(last)
				b.ReportMetric(median[len(median)/2], what+"-p50-ms")
				b.ReportMetric(last[len(last)/2], what+"-last-ms")
				b.ReportMetric(float64(cpu.Microseconds())/float64(b.N*streams), what+"-server-us/client")
				b.ReportMetric(float64(s.stats.responseBytes.Load()-before)/float64(b.N*streams), what+"-bytes/client")
			}
			measure("endpoint", func(n int) {
				r.Register(b, serviceName(0), 10_000, func(in *pb.Instance) { in.Weight = uint32(n) })
			})
			measure("route", func(n int) { r.Route(b, "r00007", "h00007.example", fmt.Sprintf("/%d", n), serviceName(0)) })
			b.ReportMetric(0, "ns/op")
			c.stop()
		})
	}
}
