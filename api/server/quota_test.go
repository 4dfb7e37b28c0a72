//go:build integration

package server

import (
	"context"
	"sync/atomic"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"

	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
)

// Refusals are charged too, since each is logged, but not to the quota of what the same principal may do.
func TestQuota_OfRefusedCalls(t *testing.T) {
	h := newHarness(t, func(c *Config) {
		c.Limits.ReadRate, c.Limits.WriteRate = 0.2, 0.2
		c.Principal = func(ctx context.Context) (access.Principal, error) {
			role := access.RoleProxy
			if len(metadata.ValueFromIncomingContext(ctx, "reader")) > 0 {
				role = access.RoleReader
			}
			return access.Principal{Name: "edge", Role: role}, nil
		}
	})
	for _, want := range []fault.Kind{fault.Denied, fault.Busy, fault.Busy} {
		_, err := h.config.PutConfig(t.Context(), putConfig("a", "1", nil))
		wantFault(t, err, want, "")
		_, err = h.cluster.GetStatus(t.Context(), &pb.GetStatusRequest{})
		wantFault(t, err, want, "")
	}
	reader := metadata.AppendToOutgoingContext(t.Context(), "reader", "yes")
	if _, err := h.cluster.GetStatus(reader, &pb.GetStatusRequest{}); err != nil {
		t.Errorf("a call that is allowed pays for those that were refused: %v", err)
	}
}

// Over its quota a client is told so, over HTTP with Retry-After, and health still answers.
func TestQuota_AtTheDoor(t *testing.T) {
	h := newHarness(t, func(c *Config) { c.Limits.ReadRate = 0.2 })
	if _, err := h.cluster.GetStatus(t.Context(), &pb.GetStatusRequest{}); err != nil {
		t.Fatal(err)
	}
	_, err := h.cluster.GetStatus(t.Context(), &pb.GetStatusRequest{})
	wantFault(t, err, fault.Busy, "")
	a := h.do(t, "GET", "/api/v1/status", "")
	a.wantError(t, 429, fault.Busy, "")
	if a.header.Get("Retry-After") != "5" {
		t.Errorf("Retry-After %q", a.header.Get("Retry-After"))
	}
	for range 20 {
		if _, err := grpc_health_v1.NewHealthClient(h.conn).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{}); err != nil {
			t.Fatal(err)
		}
	}
}

func TestHealth(t *testing.T) {
	var reasons atomic.Pointer[[]string]
	reasons.Store(&[]string{})
	h := newHarness(t, func(c *Config) { c.NotReady = func() []string { return *reasons.Load() } })
	health := grpc_health_v1.NewHealthClient(h.conn)
	check := func(service string) grpc_health_v1.HealthCheckResponse_ServingStatus {
		resp, err := health.Check(t.Context(), &grpc_health_v1.HealthCheckRequest{Service: service})
		if err != nil {
			t.Fatal(err)
		}
		return resp.GetStatus()
	}
	if got := check("supercluster.v1.ConfigService"); got != grpc_health_v1.HealthCheckResponse_SERVING {
		t.Errorf("a ready node is %s", got)
	}
	reasons.Store(&[]string{"loading"})
	if got := check(""); got != grpc_health_v1.HealthCheckResponse_NOT_SERVING {
		t.Errorf("a loading node is %s", got)
	}
	_, err := health.Check(t.Context(), &grpc_health_v1.HealthCheckRequest{Service: "none"})
	wantFault(t, err, fault.NotFound, "")
	list, err := health.List(t.Context(), &grpc_health_v1.HealthListRequest{})
	if err != nil || len(list.GetStatuses()) < 7 {
		t.Errorf("%v, %v", list, err)
	}
	stream, err := health.Watch(t.Context(), &grpc_health_v1.HealthCheckRequest{Service: "none"})
	if err != nil {
		t.Fatal(err)
	}
	first, err := stream.Recv()
	if err != nil || first.GetStatus() != grpc_health_v1.HealthCheckResponse_SERVICE_UNKNOWN {
		t.Errorf("%v, %v", first, err)
	}
}
