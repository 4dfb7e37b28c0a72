package core

import (
	"context"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
)

// Reporter is implemented by Heartbeats that can store a status before they return.
type Reporter interface {
	// Report returns once the region has stored the health and output of the target. Unless force is set,
	// it writes nothing if the check's owner sees no change.
	Report(ctx context.Context, target *pb.HeartbeatTarget, force bool) error
}

// Report renews a TTL check or sets the status of an external check. It returns once this node's view
// shows that health and output, or a later report. It writes nothing if neither changed. The output is
// stored as given, up to registry.MaxOutput bytes.
//
// The error is NotFound if the check does not exist, and Invalid if it has another type.
func (i *Instances) Report(ctx context.Context, c *Caller, key registry.InstanceKey, checkID string, health pb.Health, output string) error {
	service := key.Service
	if err := c.Decide(On(access.VerbHeartbeat, access.KindInstance, service.Tenant, service.Namespace, service.Name+"/"+key.ID)); err != nil {
		return err
	}
	reporter, ok := i.cfg.Heartbeats.(Reporter)
	if !ok {
		return fault.New(fault.Unsupported, "this node does not accept heartbeats")
	}
	if health < pb.Health_HEALTH_PASSING || health > pb.Health_HEALTH_CRITICAL {
		return fault.Field("health", "%d is not a valid health status for a check", health)
	}
	if _, err := Find(ctx, i.reads, func(v *registry.View) (*pb.CheckStatus, error) { return reportedStatus(v, key, checkID) }); err != nil {
		return err
	}
	target := &pb.HeartbeatTarget{
		Tenant: service.Tenant, Namespace: service.Namespace, Service: service.Name, Instance: key.ID,
		Check: checkID, Health: health, Output: registry.ClipOutput(output),
	}
	shown := func() bool {
		status, _ := reportedStatus(i.cfg.Views.View(), key, checkID)
		return status.GetHealth() == health && status.GetOutput() == target.GetOutput()
	}
	// The second attempt is for an owner that saw no change because its view was behind.
	for _, force := range [...]bool{false, true} {
		if err := reporter.Report(ctx, target, force); err != nil || shown() {
			return err
		}
		if err := i.reads.CatchUp(ctx); err != nil || shown() {
			return err
		}
	}
	return nil
}

// reportedStatus returns the status of a TTL or external check, which is nil before its first result.
func reportedStatus(v *registry.View, key registry.InstanceKey, checkID string) (*pb.CheckStatus, error) {
	in, ok := v.Instance(key)
	if !ok || !key.IsLocal() {
		return nil, fault.New(fault.NotFound, "instance %q of service %q not found in this region", key.ID, key.Service.Name)
	}
	for n, def := range in.Checks {
		switch t := def.GetType(); {
		case def.GetId() != checkID:
		case t == pb.CheckType_CHECK_TYPE_TTL || t == pb.CheckType_CHECK_TYPE_EXTERNAL:
			return in.Status[n], nil
		default:
			return nil, fault.Field("check", "%q has the type %s, and only ttl and external checks accept a status", checkID, registry.CheckTypeName(t))
		}
	}
	return nil, fault.New(fault.NotFound, "check %q of instance %q not found", checkID, key.ID)
}
