package xds

import (
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
)

func TestGRPC_RealClient(t *testing.T) {
	r := newRegistry(t)
	one, two := testxds.GRPCBackend(t), testxds.GRPCBackend(t)
	r.Register(t, "greeter", one)
	s := start(t, r)
	c := testxds.GRPCClient(t, "greeter", s.address)
	if port, err := testxds.Call(c); err != nil || port != one {
		t.Fatalf("the first call: port %d, %v", port, err)
	}
	r.Register(t, "greeter", two)
	wait.For(t, patience, "both are used", func() bool {
		port, err := testxds.Call(c)
		return err == nil && port == two
	})
	// A graceful leave: no call fails.
	r.Register(t, "greeter", one, testxds.Draining)
	wait.For(t, patience, "only the second is used", func() bool {
		for range 10 {
			if port, err := testxds.Call(c); err != nil || port != two {
				return false
			}
		}
		return true
	})
	r.Deregister(t, "greeter", one)
	for range 50 {
		if port, err := testxds.Call(c); err != nil || port != two {
			t.Fatalf("port %d, %v", port, err)
		}
	}
	for _, p := range s.Proxies() {
		if p.GetClient() != "grpc" || p.GetProtocol() != "sotw" || len(p.GetTypes()) != 4 {
			t.Errorf("shown as %v", p)
		}
		for _, pt := range p.GetTypes() {
			if pt.GetNacks() > 0 || pt.GetVersionAcked() == "" {
				t.Errorf("shown as %v", pt)
			}
		}
	}
}

// A client of a service that does not exist waits for it, and can call it as soon as it exists.
func TestGRPC_ServiceThatAppearsLater(t *testing.T) {
	r := newRegistry(t)
	s := start(t, r)
	c := testxds.GRPCClient(t, "later", s.address)
	handleAnswer := make(chan error, 1)
	go func() {
		_, err := testxds.Call(c)
		handleAnswer <- err
	}()
	wait.For(t, patience, "the client asks", func() bool {
		proxies := s.Proxies()
		return len(proxies) == 1 && len(proxies[0].GetTypes()) > 0 && !proxies[0].GetTypes()[0].GetPending()
	})
	r.Register(t, "later", testxds.GRPCBackend(t))
	if err := <-handleAnswer; err != nil {
		t.Errorf("the call: %v", err)
	}
}

func TestGRPC_KeepsItsConfigurationWhenAServerIsLost(t *testing.T) {
	r := newRegistry(t)
	port := testxds.GRPCBackend(t)
	r.Register(t, "greeter", port)
	one, two := start(t, r), start(t, r)
	c := testxds.GRPCClient(t, "greeter", one.address, two.address)
	if _, err := testxds.Call(c); err != nil {
		t.Fatal(err)
	}
	one.stop()
	for i := range 50 {
		if _, err := testxds.Call(c); err != nil {
			t.Fatalf("call %d after the loss: %v", i, err)
		}
	}
	fresh := testxds.GRPCClient(t, "greeter", one.address, two.address)
	if _, err := testxds.Call(fresh); err != nil {
		t.Fatalf("a new client with one server lost: %v", err)
	}
}

// Without a healthy endpoint a gRPC client calls the unhealthy ones, or none if the service is fail-closed.
func TestGRPC_FollowsHealth(t *testing.T) {
	r := newRegistry(t)
	port := testxds.GRPCBackend(t)
	r.Register(t, "greeter", port, func(in *pb.Instance) { in.Checks = []*pb.Check{{Type: pb.CheckType_CHECK_TYPE_TCP}} })
	s := start(t, r)
	c := testxds.GRPCClient(t, "greeter", s.address)
	for _, step := range []struct {
		health pb.Health
		closed bool
		code   codes.Code
	}{
		{pb.Health_HEALTH_PASSING, true, codes.OK},
		{pb.Health_HEALTH_CRITICAL, true, codes.Unavailable},
		{pb.Health_HEALTH_CRITICAL, false, codes.OK},
		{pb.Health_HEALTH_CRITICAL, true, codes.Unavailable},
		{pb.Health_HEALTH_WARNING, true, codes.OK},
	} {
		r.Judge(t, "greeter", step.closed, step.health)
		wait.For(t, patience, step.health.String(), func() bool {
			_, err := testxds.Call(c)
			return status.Code(err) == step.code
		})
	}
}
