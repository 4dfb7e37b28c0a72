package subscribe

import (
	"context"
	"errors"
	"time"

	"go.opentelemetry.io/otel/metric"
	"google.golang.org/grpc"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/overrides"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/plan"
)

// Bounds of the interval between messages.
const (
	minHeartbeat     = time.Second
	maxHeartbeat     = time.Minute
	defaultHeartbeat = 5 * time.Second
)

// Region is the replicated store. Package region implements it.
type Region interface {
	core.Region
	Leaderless() time.Duration
}

// Views provides the registry's view. Package registry/live implements it.
type Views interface {
	core.Views
	core.Follower
}

// Observed provides views with the results of checks that this node cannot commit. Package health implements it.
type Observed interface {
	View() *registry.View
	core.Follower
}

// Config holds the dependencies of a Service. Fields without a comment are required.
type Config struct {
	Core   *core.Core
	Region Region
	Views  Views
	// Observed is used for the endpoints of services. The default is Views.
	Observed Observed
	// Homes is nil if the region has no incarnations.
	Homes core.Homes
	// Sources is nil if the ages of the copies of other regions are not tracked.
	Sources core.Sources
	// Reach returns the state of the other regions, and ReachChanged a channel that is closed when it
	// changes. Both may be nil.
	Reach        func() *plan.Reach
	ReachChanged func() <-chan struct{}

	RegionName string
	Limits     core.Limits
	Meter      metric.Meter
}

// Service implements SubscriptionService. It runs goroutines only while it has subscribers.
type Service struct {
	pb.UnimplementedSubscriptionServiceServer
	cfg     Config
	feed    *feed
	overlay *overrides.Overlay
	plans   *plans
	entries entryCache
	metrics *metrics
}

// New creates a Service.
func New(cfg Config) (*Service, error) {
	if cfg.Reach == nil {
		cfg.Reach = func() *plan.Reach { return nil }
	}
	if cfg.ReachChanged == nil {
		cfg.ReachChanged = func() <-chan struct{} { return nil }
	}
	m, err := newMetrics(cfg.Meter)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot create the metrics of subscriptions")
	}
	overlay := overrides.NewOverlay(cfg.Region, cfg.Views)
	return &Service{cfg: cfg, overlay: overlay, feed: &feed{region: cfg.Region, overlay: overlay}, plans: newPlans(cfg), metrics: m}, nil
}

// Subscribe sends the state of the targets, and then their changes.
func (s *Service) Subscribe(req *pb.SubscribeRequest, stream grpc.ServerStreamingServer[pb.SubscribeResponse]) error {
	call := core.CallFrom(stream.Context())
	heartbeat, err := checkRequest(req)
	if err != nil {
		return err
	}
	sub := &subscription{
		Service: s, namespace: registry.NamespaceOf(req.GetTenant(), req.GetNamespace()), once: req.GetOnce(),
		// The margin leaves time to send the message.
		heartbeat: heartbeat - heartbeat/10, inbox: newInbox(),
	}
	if err := sub.admit(call, req.GetTargets()); err != nil {
		return err
	}
	tenant := sub.namespace.Tenant
	if len(sub.targets) == 0 {
		tenant = "" // a caller without access must not use up the tenant's quota
	}
	return s.cfg.Core.Watches.HoldIn(stream.Context(), call.Caller, tenant, func(ctx context.Context) error {
		s.metrics.open.Add(ctx, 1)
		defer s.metrics.open.Add(ctx, -1)
		sub.out = newSender(stream, call.Abort, s.cfg.Limits.SendTimeout)
		return explain(sub.out.close(sub.run(ctx)))
	})
}

// checkRequest validates what the rules of the message cannot, and returns the heartbeat interval.
func checkRequest(req *pb.SubscribeRequest) (time.Duration, error) {
	names := 0
	for _, t := range req.GetTargets() {
		if req.GetOnce() && (t.GetEpoch() != "" || t.GetRevision() != 0) {
			return 0, fault.Field("once", "cannot be combined with the epoch or revision of a target")
		}
		names += len(t.GetNames())
	}
	if names > maxNames {
		return 0, fault.Field("targets", "have %d names, the limit is %d", names, maxNames).WithHint("subscribe to a prefix instead")
	}
	if req.GetHeartbeat() == nil {
		return defaultHeartbeat, nil
	}
	d := req.GetHeartbeat().AsDuration()
	if d < minHeartbeat || d > maxHeartbeat {
		return 0, fault.Field("heartbeat", "%s is not between %s and %s", d, minHeartbeat, maxHeartbeat)
	}
	return d, nil
}

// explain turns the errors that a new stream recovers from into retryable ones.
func explain(err error) error {
	switch {
	case fault.Is(err, fault.Compacted):
		return reopen("the history that the subscription was reading has been compacted")
	case errors.Is(err, context.DeadlineExceeded) && !fault.Is(err, fault.Unavailable):
		return reopen("this node did not catch up with the region in time")
	}
	return err
}

func reopen(reason string) error {
	return fault.New(fault.Unavailable, "%s", reason).WithHint("subscribe again with the position of each target")
}
