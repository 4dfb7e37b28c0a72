//go:build integration

package server

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testgrpc"
)

// BenchmarkSubscribe measures the time from a write until every subscriber has it. Each subscriber
// has a connection of its own.
func BenchmarkSubscribe(b *testing.B) {
	for _, n := range []int{1, 1000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			h := realNode(b)
			ctx, cancel := context.WithCancel(b.Context())
			defer cancel()
			var pending sync.WaitGroup
			pending.Add(n)
			for range n {
				conn := testgrpc.Dial(b, h.conn.Target(),
					grpc.WithInitialWindowSize(1<<20), grpc.WithInitialConnWindowSize(1<<20))
				stream, err := pb.NewSubscriptionServiceClient(conn).Subscribe(ctx, &pb.SubscribeRequest{Targets: []*pb.SubscribeTarget{configNames("a")}})
				if err != nil {
					b.Fatal(err)
				}
				go func() {
					for m, err := stream.Recv(); err == nil; m, err = stream.Recv() {
						if len(m.GetUpdates()) > 0 {
							pending.Done()
						}
					}
				}()
			}
			pending.Wait()
			b.ReportAllocs()
			for b.Loop() {
				pending.Add(n)
				h.put(b, "a", "value")
				pending.Wait()
			}
		})
	}
}
