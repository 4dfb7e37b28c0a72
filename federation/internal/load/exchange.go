package load

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/registry"
	"supercluster/registry/plan"
)

const (
	// every is the pause between two rounds, and the timeout of their calls.
	every = time.Second
	// expiry is the age at which the report of a region no longer counts.
	expiry = 15 * time.Second
)

// Config is what an Exchange needs.
type Config struct {
	Here *local.Region
	View func() *registry.View
	// Rates returns the requests per second that the clients of this node send to each service.
	Rates func() map[registry.ServiceKey]float64
	Reach func() *plan.Reach
	// Publish receives each change of the shares.
	Publish func(plan.Loads)
	Ask     func(ctx context.Context, region [16]byte, method rpc.Method, payload []byte) ([]byte, error)
	// File keeps the last result across restarts. It may be empty.
	File string
}

// Exchange is the part of one node.
type Exchange struct {
	cfg   Config
	saved saved // only Run uses it

	mu     sync.Mutex
	loads  plan.Loads
	report *pb.LoadReport // nil if there is no result
	at     time.Time
}

// New returns an Exchange that has published the saved shares, so that the first client of the node gets them.
func New(cfg Config) *Exchange {
	x := &Exchange{cfg: cfg}
	if cfg.File != "" {
		x.restore()
	}
	return x
}

// Run plans while this node leads, and saves the results, until ctx ends.
func (x *Exchange) Run(ctx context.Context) error {
	var current *term
	var version registry.FailoverVersion
	var needed bool
	started := time.Now()
	for x.cfg.Rates != nil && lifecycle.Sleep(ctx, every) {
		v := x.cfg.View()
		if v == nil {
			continue
		}
		if now := registry.FailoverVersionOf(v); now != version {
			version, needed = now, len(plan.TenantsWithCapacity(v)) > 0
		}
		if leads, _ := x.cfg.Here.Store.Leads(); !leads || !needed {
			current = nil
		} else if current == nil {
			current = newTerm(x)
		}
		if current != nil {
			if err := current.round(ctx, v); err != nil && ctx.Err() == nil {
				x.cfg.Here.Log.Warn("cannot plan the shares of regions from their load", "error", err)
			}
		}
		// The view of a starting node may not have its policies yet.
		if _, report, _ := x.state(); report != nil && !needed && time.Since(started) > warmUp {
			x.set(nil, nil)
		}
		x.save()
	}
	return nil
}

func (x *Exchange) state() (plan.Loads, *pb.LoadReport, time.Time) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.loads, x.report, x.at
}

// set keeps the pointers of the services whose shares are the same, so that they are not planned again.
func (x *Exchange) set(loads plan.Loads, report *pb.LoadReport) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for k, l := range loads {
		if old := x.loads[k]; old != nil && maps.Equal(old.Shares, l.Shares) {
			loads[k] = old
		}
	}
	if x.report, x.at = report, time.Now(); !maps.Equal(loads, x.loads) {
		x.loads = loads
		x.cfg.Publish(loads)
	}
}

// Handle answers noderpc.Load: it stores the result of the leader, and returns the rates of this node.
func (x *Exchange) Handle(payload []byte) ([]byte, error) {
	told, own := &pb.NodeLoad{}, &pb.NodeLoad{}
	if proto.Unmarshal(payload, told) != nil || x.cfg.Rates == nil {
		return nil, fault.New(fault.Invalid, "a message about load is malformed")
	}
	if leads, _ := x.cfg.Here.Store.Leads(); !leads && told.GetReport() != nil {
		x.accept(told)
	}
	rates := x.cfg.Rates()
	for _, k := range busiest(rates) {
		own.Services = append(own.Services, messageOf(k, &plan.Load{Rate: rates[k]}))
	}
	return local.Encode(own)
}

func keyOf(s *pb.ServiceLoad) registry.ServiceKey {
	return registry.ServiceOf(s.GetTenant(), s.GetNamespace(), s.GetName())
}

func messageOf(k registry.ServiceKey, l *plan.Load) *pb.ServiceLoad {
	return &pb.ServiceLoad{Tenant: k.Tenant, Namespace: k.Namespace, Name: k.Name, Rate: l.Rate, Shares: l.Shares, Utilization: l.Utilization}
}

// Answer answers rpc.Load with the demand of the tenants that are linked with the caller.
func (x *Exchange) Answer(tenants []uint32) ([]byte, error) {
	_, report, at := x.state()
	if report == nil || time.Since(at) > expiry {
		return nil, fault.New(fault.Unavailable, "this region does not know its load")
	}
	return local.Encode(&pb.LoadReport{Services: slices.DeleteFunc(slices.Clone(report.GetServices()), func(d *pb.ServiceDemand) bool {
		return !slices.Contains(tenants, d.GetTenant())
	})})
}
