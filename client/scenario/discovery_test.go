//go:build integration

package scenario

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/test/testutil/wait"
)

func instanceID(port int) string { return fmt.Sprint("i", port) }

func endpoints(ports ...int) []string {
	all := []string{}
	for _, port := range ports {
		all = append(all, fmt.Sprint("127.0.0.1:", port))
	}
	return all
}

// addInstance registers a passing instance. It has a TTL check, so nothing connects to its port.
func (r *region) addInstance(t *testing.T, service string, port int) {
	t.Helper()
	instance := &pb.Instance{
		Tenant: tenant, Service: service, Id: instanceID(port), Address: "127.0.0.1", Port: uint32(port),
		Checks: []*pb.Check{{Type: pb.CheckType_CHECK_TYPE_TTL, Ttl: durationpb.New(time.Hour)}},
	}
	must(t, r.write(t.Context(), func(ctx context.Context, options *pb.WriteOptions) error {
		_, err := pb.NewRegistryServiceClient(r.admin).RegisterInstance(ctx, &pb.RegisterInstanceRequest{Instance: instance, Options: options})
		return err
	}))
	r.setHealth(t, service, port, pb.Health_HEALTH_PASSING)
	r.awaitPassing(t, service, func(ports []int) bool { return slices.Contains(ports, port) })
}

func (r *region) removeInstance(t *testing.T, service string, port int) {
	t.Helper()
	must(t, r.write(t.Context(), func(ctx context.Context, options *pb.WriteOptions) error {
		request := &pb.DeregisterInstanceRequest{Tenant: tenant, Service: service, Id: instanceID(port), Options: options}
		_, err := pb.NewRegistryServiceClient(r.admin).DeregisterInstance(ctx, request)
		return err
	}))
}

func (r *region) setHealth(t *testing.T, service string, port int, health pb.Health) {
	t.Helper()
	target := &pb.HeartbeatTarget{Tenant: tenant, Service: service, Instance: instanceID(port), Health: health}
	must(t, wait.Poll(context.Background(), patience, pollInterval, func() error {
		response, err := pb.NewRegistryServiceClient(r.admin).Heartbeat(t.Context(), &pb.HeartbeatRequest{Targets: []*pb.HeartbeatTarget{target}})
		if len(response.GetUnknown()) > 0 {
			return fmt.Errorf("%s/%s has no TTL check", service, target.Instance)
		}
		return err
	}))
}

// instances returns the sorted ports of the instances that have a given health, or of all if it is unspecified.
func (r *region) instances(ctx context.Context, service string, health pb.Health) ([]int, error) {
	request := &pb.ListInstancesRequest{
		Tenant: tenant, Service: service, Health: health, Read: &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LINEARIZABLE},
	}
	response, err := pb.NewRegistryServiceClient(r.admin).ListInstances(ctx, request)
	if errors.Is(err, client.ErrNotFound) { // a service disappears with its last instance
		return nil, nil
	}
	var ports []int
	for _, instance := range response.GetInstances() {
		ports = append(ports, int(instance.Port))
	}
	slices.Sort(ports)
	return ports, err
}

func (r *region) awaitPassing(t *testing.T, service string, matches func(ports []int) bool) {
	t.Helper()
	must(t, wait.Poll(context.Background(), patience, pollInterval, func() error {
		ports, err := r.instances(t.Context(), service, pb.Health_HEALTH_PASSING)
		if err == nil && !matches(ports) {
			return fmt.Errorf("the passing instances of %s have the ports %v", service, ports)
		}
		return err
	}))
	r.settle(t)
}

func (s *suite) lookup(t *testing.T) {
	h := s.clients.open(t, object{"op": "service", "name": "web"}, endpoints())
	s.addInstance(t, "web", 9001)
	h.reaches(t, endpoints(9001))
	s.addInstance(t, "web", 9002)
	h.reaches(t, endpoints(9001, 9002))
	s.setHealth(t, "web", 9001, pb.Health_HEALTH_CRITICAL)
	h.reaches(t, endpoints(9002))

	// Without a healthy instance, the failover plan falls back to the last known endpoints.
	s.setHealth(t, "web", 9002, pb.Health_HEALTH_CRITICAL)
	h.reaches(t, endpoints(9001, 9002))
	s.setHealth(t, "web", 9001, pb.Health_HEALTH_PASSING)
	h.reaches(t, endpoints(9001))

	s.removeInstance(t, "web", 9002)
	s.removeInstance(t, "web", 9001)
	h.reaches(t, endpoints())
}

func (s *suite) register(t *testing.T) {
	const service = "worker"
	workers := s.connect(t, nil)
	var ports []int
	for i := range workers {
		ports = append(ports, 9100+i)
	}
	register := func() {
		t.Helper()
		workers.each(t, func(d *driver) error {
			port := ports[slices.Index(workers, d)]
			return d.call(object{
				"op": "register", "handle": "self", "service": service, "instance": instanceID(port), "address": "127.0.0.1", "port": port, "ttl_ms": 3000,
			}, nil)
		})
	}
	allPass := func() {
		t.Helper()
		s.awaitPassing(t, service, func(passing []int) bool { return slices.Equal(passing, ports) })
	}
	noneIsLeft := func() {
		t.Helper()
		left, err := s.instances(t.Context(), service, pb.Health_HEALTH_UNSPECIFIED)
		if err != nil || len(left) > 0 {
			t.Fatalf("the instances with the ports %v are still registered: %v", left, err)
		}
	}
	register()
	allPass()

	// Only further heartbeats can keep the checks passing for longer than their TTL.
	expired := time.Now().Add(4 * time.Second)
	s.awaitPassing(t, service, func(passing []int) bool { return time.Now().After(expired) && slices.Equal(passing, ports) })

	// A client registers again if the region forgets its instance.
	for _, port := range ports {
		s.removeInstance(t, service, port)
	}
	allPass()

	workers.each(t, func(d *driver) error { return d.call(object{"op": "close", "handle": "self"}, nil) })
	noneIsLeft()
	register()
	allPass()
	workers.stop(t)
	noneIsLeft()
}
