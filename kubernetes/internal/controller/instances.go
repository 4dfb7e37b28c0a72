package controller

import (
	"context"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
	"supercluster/kubernetes/internal/catalog"
	"supercluster/kubernetes/internal/inject"
	"supercluster/registry"
)

// concurrentWrites limits the instance writes of one namespace.
const concurrentWrites = 32

// listenerDelay is the time that a sidecar gets to accept the calls of a service that has switched to its pod.
const listenerDelay = time.Second

// change is a write of an instance.
type change struct {
	key instanceKey
	// want is nil for a removal.
	want   *catalog.Instance
	stored *pb.Instance
	err    error
}

// holder identifies the pod behind the instances of several services.
type holder struct{ address, id, identity string }

func holderOf(in *pb.Instance) holder {
	return holder{in.GetAddress(), in.GetId(), registry.IdentityOf(in)}
}

// isInstance reports whether this controller has registered a pod with a sidecar in a service.
func (p *pass) isInstance(service string, pod *corev1.Pod) bool {
	in := p.have.instances[instanceKey{service, pod.Name}]
	return p.owns(in) && holderOf(in) == holder{pod.Status.PodIP, pod.Name, inject.RunsAs(pod)}
}

// syncInstances first frees the addresses that have a new pod. It then drains, which is urgent, except that
// the last instances of a service stay until their successors serve.
func (p *pass) syncInstances(ctx context.Context) error {
	var displaced, early, additions, late []change
	wanted, addresses, covered := map[instanceKey]string{}, map[string]bool{}, map[string]bool{}
	holders := map[holder]bool{}
	for _, want := range p.plan.Instances {
		key := keyOf(want.Instance)
		holders[holderOf(want.Instance)] = true
		wanted[key], addresses[want.GetAddress()] = want.GetAddress(), true
		covered[key.service] = covered[key.service] || want.Ready && !want.GetDraining() && passing(p.have.instances[key])
	}
	withdraw := func(c change) {
		if covered[c.key.service] {
			early = append(early, c)
		} else {
			late = append(late, c)
		}
	}
	for key, old := range p.have.instances {
		switch {
		case !p.owns(old):
		case addresses[old.GetAddress()] && !holders[holderOf(old)]:
			displaced = append(displaced, change{key: key})
		case wanted[key] == "":
			withdraw(change{key: key})
		}
	}
	for i, want := range p.plan.Instances {
		c := change{key: keyOf(want.Instance), want: &p.plan.Instances[i]}
		switch old := p.have.instances[c.key]; {
		case old != nil && !p.owns(old) && old.GetOrigin().GetObject() != "pod/"+p.in.Name+"/"+c.key.id: // a discovery resource yields
			p.plan.Warn(want.From, notOwned, "The pod is not registered, because service %s already has an instance %s from another source", c.key.service, c.key.id)
		case sameRegistration(old, want.Instance) && passing(old) == want.Ready:
		case passing(old) && (!want.Ready || want.GetDraining()):
			withdraw(c)
		default:
			additions = append(additions, c)
		}
	}
	announced := p.successors(additions, late)
	for _, changes := range [][]change{displaced, early, announced} {
		if err := p.apply(ctx, changes); err != nil {
			return err
		}
	}
	if len(announced) > 0 && !retry.Sleep(ctx, listenerDelay) {
		return ctx.Err()
	}
	if err := p.apply(ctx, additions); err != nil {
		return err
	}
	return p.apply(ctx, p.keepCanaries(late))
}

// successors returns, as not ready, the new instances with a sidecar that replace all those that serve now.
// Their sidecars learn of a service from its instance, and must do so before its callers.
func (p *pass) successors(additions, late []change) (all []change) {
	replaced := map[string]bool{}
	for _, c := range late {
		replaced[c.key.service] = replaced[c.key.service] || passing(p.have.instances[c.key])
	}
	for _, c := range additions {
		if replaced[c.key.service] && p.have.instances[c.key] == nil && c.want.Ready && c.want.GetSidecarPort() != 0 {
			all = append(all, change{key: c.key, want: &catalog.Instance{Instance: c.want.Instance, From: c.want.From}})
		}
	}
	return all
}

func (p *pass) apply(ctx context.Context, changes []change) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrentWrites)
	for i := range changes {
		group.Go(func() error {
			c := &changes[i]
			if c.stored, c.err = p.write(ctx, c); client.Temporary(c.err) {
				return c.err
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	for _, c := range changes {
		if p.have.instances[c.key] = c.stored; c.stored == nil {
			delete(p.have.instances, c.key)
		}
		var object kube.Object = p.in
		if c.want != nil {
			object = c.want.From
		}
		if err := p.settle(object, "instance "+c.key.id, c.err); err != nil {
			return err
		}
	}
	return nil
}

// write returns what the region has afterwards.
func (p *pass) write(ctx context.Context, c *change) (*pb.Instance, error) {
	stored := p.have.instances[c.key]
	if c.want == nil {
		_, err := p.region.registry.DeregisterInstance(ctx, &pb.DeregisterInstanceRequest{Tenant: p.Tenant, Namespace: p.in.Name, Service: c.key.service, Id: c.key.id})
		if err = ignore(fault.NotFound, err); err == nil {
			stored = nil
		}
		return stored, err
	}
	if !sameRegistration(stored, c.want.Instance) {
		response, err := p.region.registry.RegisterInstance(ctx, &pb.RegisterInstanceRequest{Instance: c.want.Instance})
		if err != nil {
			return stored, err
		}
		if stored == nil && !c.want.Ready { // a new check starts as critical
			return response.GetInstance(), nil
		}
		stored = response.GetInstance()
	}
	return stored, p.setReady(ctx, stored, c.want.Ready)
}

func passing(in *pb.Instance) bool {
	return slices.ContainsFunc(in.GetCheckStatus(), func(s *pb.CheckStatus) bool {
		return s.GetCheckId() == catalog.CheckID && (s.GetHealth() == pb.Health_HEALTH_PASSING || s.GetHealth() == pb.Health_HEALTH_WARNING)
	})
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
		stored.GetZone() == want.GetZone() && stored.GetDraining() == want.GetDraining() && stored.GetIdentity() == want.GetIdentity() &&
		maps.Equal(stored.GetPorts(), want.GetPorts()) && maps.Equal(stored.GetMetadata(), want.GetMetadata()) &&
		slices.ContainsFunc(stored.GetChecks(), func(c *pb.Check) bool {
			return c.GetId() == catalog.CheckID && c.GetType() == pb.CheckType_CHECK_TYPE_EXTERNAL
		})
}
