//go:build integration

package xds

import (
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
)

// Weights also work for gRPC clients, which ignore them within a locality.
func TestGRPC_Weights(t *testing.T) {
	r := newRegistry(t)
	heavy, light, plain := testxds.GRPCBackend(t), testxds.GRPCBackend(t), testxds.GRPCBackend(t)
	for port, weight := range map[int]uint32{heavy: 300, light: 50, plain: 50} {
		r.Register(t, "greeter", port, func(in *pb.Instance) { in.Weight = weight })
	}
	s := start(t, r)
	c := testxds.GRPCClient(t, "greeter", s.address)
	all := map[int]bool{}
	wait.For(t, patience, "all are used", func() bool {
		port, err := testxds.Call(c)
		all[port] = err == nil
		return len(all) == 3
	})
	got := map[int]int{}
	const calls = 10_000 // 15% of the smallest share is 5.7 standard deviations
	for range calls {
		port, err := testxds.Call(c)
		if err != nil {
			t.Fatal(err)
		}
		got[port]++
	}
	for port, want := range map[int]float64{heavy: 0.75, light: 0.125, plain: 0.125} {
		if part := float64(got[port]) / calls; part < want*0.85 || part > want*1.15 {
			t.Errorf("%.3f of the calls, want %.3f", part, want)
		}
	}
}
