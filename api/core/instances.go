package core

import (
	"context"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/consulname"
)

// maxDrain is the longest time that an instance may drain.
const maxDrain = time.Hour

// Heartbeats receives the heartbeats of TTL checks. Package health implements it.
type Heartbeats interface {
	Heartbeat(ctx context.Context, targets []*pb.HeartbeatTarget) (unknown []uint32, err error)
}

// Follower reports each change of the registry's view. Package registry/live implements it.
type Follower interface {
	Follow(ctx context.Context, fn func(v *registry.View, c registry.Changes) error) error
}

// Instances registers, drains and deregisters service instances, and passes on their heartbeats.
type Instances struct {
	cfg    Config
	reads  *Reads
	writes *Writes
	drains *drains
}

// Register creates or updates an instance and returns it as stored.
func (i *Instances) Register(ctx context.Context, c *Caller, in *pb.Instance, o *pb.WriteOptions) (record.Result, *pb.Instance, error) {
	if err := mayWrite(c, access.VerbPut, registrationRef(in), in); err != nil {
		return record.Result{}, nil, err
	}
	var written *pb.Instance
	register := registry.RegisterAsSeenOp
	build := func(v *registry.View) (op record.Op, err error) {
		op, written, err = register(v, in, i.writes.Of(ctx, c, o))
		return op, err
	}
	res, err := i.writes.Write(ctx, build)
	if fault.Is(err, fault.Conflict) || fault.Is(err, fault.Exists) {
		register = registry.RegisterOp
		res, err = i.writes.Rewrite(ctx, build)
	}
	if err != nil {
		return res, nil, err
	}
	key := registry.ServiceOf(written.GetTenant(), written.GetNamespace(), written.GetService()).Instance(written.GetId())
	v := i.reads.Written()
	if stored, ok := v.Instance(key); ok {
		written = v.InstanceMessage(stored)
	}
	return res, written, nil
}

// Deregister removes an instance. If drain is positive, it marks the instance as draining instead,
// and RunDrains removes it after that time. A catalog node is removed with its instances.
func (i *Instances) Deregister(ctx context.Context, c *Caller, key registry.InstanceKey, drain time.Duration, o *pb.WriteOptions) (record.Result, error) {
	return i.deregister(ctx, c, key, drain, false, o)
}

// HandOver is Deregister for a process that removes its own instance; see registry.HandoverOp.
func (i *Instances) HandOver(ctx context.Context, c *Caller, key registry.InstanceKey, drain time.Duration, o *pb.WriteOptions) (record.Result, error) {
	return i.deregister(ctx, c, key, drain, true, o)
}

func (i *Instances) deregister(ctx context.Context, c *Caller, key registry.InstanceKey, drain time.Duration, handover bool, o *pb.WriteOptions) (record.Result, error) {
	service := key.Service
	if err := c.Decide(On(access.VerbDelete, access.KindInstance, service.Tenant, service.Namespace, service.Name+"/"+key.ID)); err != nil {
		return record.Result{}, err
	}
	if drain < 0 || drain > maxDrain {
		return record.Result{}, fault.Field("drain", "%s is not between 0 and %s", drain, maxDrain)
	}
	// The end is stored in milliseconds. Rounding it down would shorten the drain.
	w, until := i.writes.Of(ctx, c, o), time.Now().Add(drain+time.Millisecond).Truncate(time.Millisecond)
	write, node := i.writes.Rewrite, nodeRemoval{writes: i.writes, node: key, with: w, caller: c}
	if drain == 0 && service.Name == consulname.NodeService {
		write = node.run
	} else if service.Name == consulname.NodeService { // a drain covers only the instances in the view
		if err := i.reads.CatchUp(ctx); err != nil {
			return record.Result{}, err
		}
	}
	res, err := write(ctx, func(v *registry.View) (record.Op, error) {
		if drain == 0 {
			return registry.DeregisterOp(v, key, w)
		}
		if err := node.authorize(node.hosted(v)); err != nil {
			return record.Op{}, err
		}
		if handover {
			return registry.HandoverOp(v, key, until, w)
		}
		return registry.DrainOp(v, key, until, w)
	})
	if fault.Is(err, fault.NotFound) {
		if e := i.cfg.Views.View().NotHere(key); e != nil {
			err = e
		}
	}
	if err == nil && drain > 0 {
		i.drains.own(key, until)
	}
	return res, err
}

// Heartbeat renews TTL checks. It returns the indexes of the targets that do not exist.
func (i *Instances) Heartbeat(ctx context.Context, c *Caller, targets []*pb.HeartbeatTarget) (unknown []uint32, err error) {
	for _, t := range targets {
		if err := c.Decide(On(access.VerbHeartbeat, access.KindInstance, t.GetTenant(), t.GetNamespace(), t.GetService()+"/"+t.GetInstance())); err != nil {
			return nil, err
		}
	}
	if i.cfg.Heartbeats == nil {
		return nil, fault.New(fault.Unsupported, "this node does not accept heartbeats")
	}
	return i.cfg.Heartbeats.Heartbeat(ctx, targets)
}

// RunDrains removes draining instances when their deadline passes. It blocks until ctx ends. Each
// node calls it once, regardless of how many APIs it serves.
func (i *Instances) RunDrains(ctx context.Context, views Follower) error {
	return i.drains.run(ctx, views)
}

// InstanceMessage returns the API form of an instance, including its source.
func (r *Reading) InstanceMessage(in *registry.InstanceView) *pb.Instance {
	m := in.Answer()
	m.Source = r.Source(in.Key.Scope, m.GetRegion(), in.SourceRevision, in.SourceIncarnation)
	if !in.DrainUntil.IsZero() {
		m.DrainUntil = timestamppb.New(in.DrainUntil)
	}
	return m
}
