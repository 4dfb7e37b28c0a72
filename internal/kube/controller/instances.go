package controller

import (
	"context"
	"maps"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/internal/kube/catalog"
)

// removeInstances also removes those that have moved, because another pod may have their old address.
func (p *pass) removeInstances(ctx context.Context) error {
	addresses := map[instanceKey]string{}
	for _, want := range p.plan.Instances {
		addresses[keyOf(want.Instance)] = want.GetAddress()
	}
	for key, old := range p.have.instances {
		if !p.owns(old) || addresses[key] == old.GetAddress() {
			continue
		}
		_, err := p.region.registry.DeregisterInstance(ctx, &pb.DeregisterInstanceRequest{Tenant: p.Tenant, Namespace: p.in.Name, Service: key.service, Id: key.id})
		if ignore(fault.NotFound, err) == nil {
			delete(p.have.instances, key)
		} else if err := p.settle(p.in, "instance "+key.id, err); err != nil {
			return err
		}
	}
	return nil
}

// putInstances adds capacity before it takes any away, so that a service always has a ready instance during a rollout.
func (p *pass) putInstances(ctx context.Context) error {
	for _, serving := range []bool{true, false} {
		for _, want := range p.plan.Instances {
			if (want.Ready && !want.GetDraining()) != serving {
				continue
			}
			if err := p.settle(want.From, "instance", p.putInstance(ctx, want)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p *pass) putInstance(ctx context.Context, want catalog.Instance) error {
	key := keyOf(want.Instance)
	stored := p.have.instances[key]
	// A discovery resource yields to a registration with the same ID.
	if stored != nil && !p.owns(stored) && stored.GetOrigin().GetObject() != "pod/"+p.in.Name+"/"+key.id {
		p.plan.Warn(want.From, notOwned, "The pod is not registered, because service %s already has an instance %s from another source", key.service, key.id)
		return nil
	}
	replaced := false // a check can keep its status when its instance is registered again
	if !sameRegistration(stored, want.Instance) {
		response, err := p.region.registry.RegisterInstance(ctx, &pb.RegisterInstanceRequest{Instance: want.Instance})
		if err != nil {
			return err
		}
		stored, replaced = response.GetInstance(), stored != nil
		p.have.instances[key] = stored
	}
	passing := slices.ContainsFunc(stored.GetCheckStatus(), func(s *pb.CheckStatus) bool {
		return s.GetCheckId() == catalog.CheckID && (s.GetHealth() == pb.Health_HEALTH_PASSING || s.GetHealth() == pb.Health_HEALTH_WARNING)
	})
	if passing == want.Ready && !replaced {
		return nil
	}
	return p.setReady(ctx, stored, want.Ready)
}

func (p *pass) setReady(ctx context.Context, stored *pb.Instance, ready bool) error {
	health, output := pb.Health_HEALTH_CRITICAL, "the pod is not ready"
	if ready {
		health, output = pb.Health_HEALTH_PASSING, "the pod is ready"
	}
	response, err := p.region.registry.Heartbeat(ctx, &pb.HeartbeatRequest{Targets: []*pb.HeartbeatTarget{{
		Tenant: p.Tenant, Namespace: p.in.Name, Service: stored.GetService(), Instance: stored.GetId(), Check: catalog.CheckID, Health: health, Output: output,
	}}})
	if err != nil {
		return err
	}
	if len(response.GetUnknown()) > 0 {
		return fault.New(fault.Unavailable, "the instance %s is no longer registered", stored.GetId())
	}
	stored.CheckStatus = []*pb.CheckStatus{{CheckId: catalog.CheckID, Health: health}}
	return nil
}

// sameRegistration compares the fields that the controller sets.
func sameRegistration(stored, want *pb.Instance) bool {
	return stored.GetAddress() == want.GetAddress() && stored.GetPort() == want.GetPort() && stored.GetSidecarPort() == want.GetSidecarPort() &&
		stored.GetZone() == want.GetZone() && stored.GetDraining() == want.GetDraining() &&
		maps.Equal(stored.GetPorts(), want.GetPorts()) && maps.Equal(stored.GetMetadata(), want.GetMetadata()) &&
		slices.ContainsFunc(stored.GetChecks(), func(c *pb.Check) bool {
			return c.GetId() == catalog.CheckID && c.GetType() == pb.CheckType_CHECK_TYPE_EXTERNAL
		})
}
