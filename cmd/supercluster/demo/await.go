package demo

import (
	"context"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/registry/consulname"
)

const pollInterval = 25 * time.Millisecond

// await waits until a region has every instance with the result of its check and, if documents is
// set, the last versions of the routes and of the configuration.
func await(ctx context.Context, r Region, backends []*backend, documents bool) error {
	conn, err := client.New(client.Config{Servers: []string{r.GRPC}})
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	registry := pb.NewRegistryServiceClient(conn)
	for _, b := range backends {
		if err := poll(ctx, r, "the instance "+b.ID, func() bool { return probed(ctx, registry, b) }); err != nil {
			return err
		}
	}
	if !documents {
		return nil
	}
	return poll(ctx, r, "the routes and the configuration", func() bool {
		route, _ := registry.GetRoute(ctx, &pb.GetRouteRequest{Name: "catalog"})
		config, _ := pb.NewConfigServiceClient(conn).GetConfig(ctx, &pb.GetConfigRequest{Name: "shop/checkout"})
		return len(route.GetRoute().GetBackends()) > 1 && config != nil
	})
}

// poll waits for a condition. A condition treats an error as false.
func poll(ctx context.Context, r Region, what string, holds func() bool) error {
	for !holds() {
		if !lifecycle.Sleep(ctx, pollInterval) {
			return fault.New(fault.Deadline, "region %s has not received %s within %s", r.Name, what, loadTimeout)
		}
	}
	return nil
}

// probed reports whether the backend is registered with its current port, and has the expected check
// result or is in maintenance.
func probed(ctx context.Context, registry pb.RegistryServiceClient, b *backend) bool {
	list, _ := registry.ListInstances(ctx, &pb.ListInstancesRequest{Service: b.Service, Region: b.in.Name})
	return slices.ContainsFunc(list.GetInstances(), func(i *pb.Instance) bool {
		return i.GetId() == b.ID && int(i.GetPort()) == b.port && slices.ContainsFunc(i.GetCheckStatus(), func(s *pb.CheckStatus) bool {
			return s.GetCheckId() == consulname.MaintenanceCheck ||
				s.GetOutput() != "" && s.GetHealth().String() == "HEALTH_"+strings.ToUpper(b.Health)
		})
	})
}
