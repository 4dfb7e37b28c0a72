package server

import (
	"context"
	"time"

	"go.opentelemetry.io/otel/metric"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	grpcstatus "google.golang.org/grpc/status"

	"supercluster/internal/base/election"
	"supercluster/region/regioninfo"
)

// healthPoll is how often a watcher of health is looked after. Health of a node changes rarely.
const healthPoll = 500 * time.Millisecond

// notReady lists what keeps this node from serving what it has: local reads, watches, xDS and DNS.
func (s *Server) notReady() []string {
	var reasons []string
	if s.cfg.NotReady != nil {
		reasons = s.cfg.NotReady()
	}
	if !s.isOpen() {
		reasons = append(reasons, "the upgrade of the region is not finished: see `supercluster status`")
	}
	select {
	case <-s.stopping:
		reasons = append(reasons, "this node is stopping")
	default:
	}
	return reasons
}

// leaderless lists what keeps the region from taking writes and linearizable reads. An election is no reason: only after
// regioninfo.OutageAfter do load balancers have to know, since they would drop all nodes of the region at once. Anybody may ask,
// so it names no node.
func (s *Server) leaderless() []string {
	d := s.cfg.Region.Leaderless()
	if d < regioninfo.OutageLimit(election.Of(s.cfg.Region)) {
		return nil
	}
	return []string{"the region has had no leader for " + d.Round(time.Second).String() + ": it cannot accept writes"}
}

// measureReady makes the metric of what /readyz says.
func (s *Server) measureReady(meter metric.Meter) error {
	_, err := meter.Int64ObservableGauge("supercluster.api.ready",
		metric.WithDescription("1 if /readyz on this node returns 200, otherwise 0."),
		metric.WithInt64Callback(func(_ context.Context, o metric.Int64Observer) error {
			ready := int64(1)
			if len(s.notReady())+len(s.leaderless()) > 0 {
				ready = 0
			}
			o.Observe(ready)
			return nil
		}))
	return err
}

// needsLeader is the service whose reads and writes need the region's leader unless a caller says otherwise.
const needsLeader = "supercluster.v1.ConfigService"

// healthService is grpc.health.v1 for the node ("") and each registered service. They serve while the node does, like
// /readyz?local; needsLeader also needs a leader, like /readyz.
type healthService struct {
	grpc_health_v1.UnimplementedHealthServer
	s *Server
	// table and stopping are those of the listener.
	table    *methodTable
	stopping <-chan struct{}
}

func (h healthService) Check(_ context.Context, req *grpc_health_v1.HealthCheckRequest) (*grpc_health_v1.HealthCheckResponse, error) {
	if !h.knows(req.GetService()) {
		return nil, grpcstatus.Error(codes.NotFound, "unknown service")
	}
	return &grpc_health_v1.HealthCheckResponse{Status: h.status(req.GetService())}, nil
}

func (h healthService) List(context.Context, *grpc_health_v1.HealthListRequest) (*grpc_health_v1.HealthListResponse, error) {
	resp := &grpc_health_v1.HealthListResponse{Statuses: map[string]*grpc_health_v1.HealthCheckResponse{}}
	resp.Statuses[""] = &grpc_health_v1.HealthCheckResponse{Status: h.status("")}
	for name := range h.table.GetServiceInfo() {
		resp.Statuses[name] = &grpc_health_v1.HealthCheckResponse{Status: h.status(name)}
	}
	return resp, nil
}

func (h healthService) Watch(req *grpc_health_v1.HealthCheckRequest, stream grpc.ServerStreamingServer[grpc_health_v1.HealthCheckResponse]) error {
	ticker := time.NewTicker(healthPoll)
	defer ticker.Stop()
	last := grpc_health_v1.HealthCheckResponse_UNKNOWN
	for {
		now := grpc_health_v1.HealthCheckResponse_SERVICE_UNKNOWN
		if h.knows(req.GetService()) {
			now = h.status(req.GetService())
		}
		if now != last {
			if err := stream.Send(&grpc_health_v1.HealthCheckResponse{Status: now}); err != nil {
				return err
			}
			last = now
		}
		select {
		case <-ticker.C:
		case <-stream.Context().Done():
			return stream.Context().Err()
		case <-h.stopping:
			return stream.Send(&grpc_health_v1.HealthCheckResponse{Status: grpc_health_v1.HealthCheckResponse_NOT_SERVING})
		}
	}
}

func (h healthService) knows(service string) bool {
	if service == "" {
		return true
	}
	_, ok := h.table.GetServiceInfo()[service]
	return ok
}

func (h healthService) status(service string) grpc_health_v1.HealthCheckResponse_ServingStatus {
	if len(h.s.notReady()) > 0 || service == needsLeader && len(h.s.leaderless()) > 0 {
		return grpc_health_v1.HealthCheckResponse_NOT_SERVING
	}
	return grpc_health_v1.HealthCheckResponse_SERVING
}
