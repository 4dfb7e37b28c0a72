package custom

import (
	"context"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"
	"k8s.io/apimachinery/pkg/api/meta"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/kubernetes/internal/owned"
	"supercluster/migrate/kubernetes/gatewayapi"
	"supercluster/region/record"
	"supercluster/registry"
)

const (
	enforced = "Enforced"
	// callersOnly ends the message of a policy that the destination does not enforce.
	callersOnly = "Only gateways and the sidecars of callers check their requests"
	// displaced is the condition of a policy that waits for another one to be deleted. Other objects do not have it.
	displaced = "Displaced"
)

// prepareUnit reads the stored policies and certificates, on which their documents depend.
func prepareUnit(ctx context.Context, u unit, g *group, objects []*object) error {
	if !registry.IsTrafficKind(u.Record) && u.Record != record.KindCertificate || len(objects) == 0 {
		return nil
	}
	return g.records.Read(ctx)
}

// atDestination returns the resource of a valid object. The pods of a Service enforce its access policy.
func (c *Controller) atDestination(out *outcome, r *pb.Resource) *pb.Resource {
	if r.GetAccess() == nil || !out.forService() {
		return r
	}
	r, out.atDestination = proto.CloneOf(r), true
	r.GetAccess().AtDestination = true
	return r
}

// holders returns the object that keeps each target which can have only one policy of the kind: the one whose record
// has it, or else the oldest. So a policy that is being renamed stays in effect until it is deleted.
func holders(g *group, objects []*object) map[registry.TargetKey]*object {
	all := map[registry.TargetKey]*object{}
	if len(objects) < 2 || !registry.IsTrafficKind(objects[0].Record) || registry.Repeats(objects[0].Record) {
		return all
	}
	stored := g.records.Stored(objects[0].Record)
	for _, o := range slices.Backward(objects) {
		if target, ok := o.recordTarget(); ok {
			all[target] = o
		}
	}
	for _, o := range objects {
		if target, ok := o.recordTarget(); ok && stored[o.record] != nil && sameTarget(stored[o.record], o.resource) {
			all[target] = o
		}
	}
	return all
}

// recordTarget returns the target of a valid policy whose record this controller writes.
func (o *object) recordTarget() (registry.TargetKey, bool) {
	if o.resource == nil || o.policy == nil || o.forGateways() {
		return registry.TargetKey{}, false
	}
	return registry.TargetOf(registry.ResourceRecord(o.resource).(registry.TrafficPolicy)), true
}

func sameTarget(a, b *pb.Resource) bool {
	target := func(r *pb.Resource) *pb.Target {
		return registry.ResourceRecord(r).(registry.TrafficPolicy).GetTarget()
	}
	return proto.Equal(target(a), target(b))
}

// displace marks a policy whose target belongs to another one. It closes no route, because that one protects them.
func (out *outcome) displace(holders map[registry.TargetKey]*object) {
	if target, ok := out.recordTarget(); ok && holders[target] != nil && holders[target] != out.object {
		out.displacedBy = holders[target].name
	}
}

func (out *outcome) noteDisplaced() {
	if out.displacedBy != "" {
		out.State = owned.NotOurs
		out.Message = fmt.Sprintf("the target already has the policy %s, which stays in effect until it is deleted", out.displacedBy)
	}
}

// wasDisplaced reports whether the status says that another policy has the target. A status of release 0.5.0 has only the message.
func (o *object) wasDisplaced(message string) bool {
	return meta.IsStatusConditionTrue(o.status.Conditions, displaced) ||
		fault.Received(fault.New(fault.Conflict, "%s", message)).Reason == fault.Taken
}

// checkEnforcement finds out whether every request to the target of a written policy passes it.
func (c *Controller) checkEnforcement(ctx context.Context, out *outcome) error {
	if !out.JudgesRequests() || out.forGateways() || out.State != owned.Written {
		return nil
	}
	kind := registry.ResourceRecord(out.resource).(registry.TrafficPolicy).GetTarget().GetKind()
	result := gatewayapi.Condition{Type: enforced, Reason: "CallersOnly"}
	result.Message = "not enforced for callers without a sidecar. " + callersOnly
	switch {
	case kind != pb.TargetKind_TARGET_KIND_SERVICE && kind != pb.TargetKind_TARGET_KIND_NAMESPACE:
		return nil // the warnings say if the route or the gateway is missing
	case out.atDestination:
		why, err := c.Unguarded(ctx, out.namespace, out.policy.Target.Name)
		if err != nil {
			out.undecided = true
			return err
		}
		result.Reason, result.Message = "NoSidecar", "not enforced at the destination, because "+why+". "+callersOnly
		if why == "" {
			result = gatewayapi.Condition{Type: enforced, True: true, Reason: enforced}
		}
		out.mayChange = why != ""
	}
	out.enforcement = &result
	return nil
}

// withEnforcement adds the condition Enforced to the condition Accepted, whose message repeats a warning.
func (out *outcome) withEnforcement(conditions []gatewayapi.Condition) []gatewayapi.Condition {
	if len(conditions) == 0 || !conditions[0].True || !out.JudgesRequests() {
		return conditions
	}
	conditions = slices.Clone(conditions)
	switch e := out.enforcement; {
	case out.forGateways():
		return append(conditions, gatewayapi.Condition{Type: enforced, True: true, Reason: enforced})
	case e != nil:
		conditions[0].Message = e.Message
		return append(conditions, *e)
	}
	return conditions
}
