package custom

import (
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"supercluster/internal/base/fault"
	"supercluster/kubernetes/internal/owned"
	"supercluster/migrate/kubernetes/gatewayapi"
	"supercluster/region/record"
	"supercluster/registry"
)

// Policies returns the traffic policies. It fails until
// every kind of policy has been listed. The result must not be modified.
func (c *Controller) Policies() ([]gatewayapi.Policy, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, k := range c.kinds {
		if registry.IsTrafficKind(k.Record) && !c.listed[k] {
			return nil, fault.New(fault.Unavailable, "cannot list %s", k.Definition()).WithHint("check that its CRD is installed")
		}
	}
	c.collect()
	return c.policies, nil
}

// Unwritten returns the namespaces with a new protecting policy for a Service that is neither written nor refused
// yet, and a channel that is closed at the next change. The result must not be modified.
func (c *Controller) Unwritten() (namespaces map[string]bool, changed <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.collect()
	return c.unwritten, c.nextChange
}

// collect brings the results of Policies and Unwritten up to date. The caller holds the lock.
func (c *Controller) collect() {
	if c.policies != nil {
		return
	}
	c.policies, c.handed, c.unwritten, c.nextChange = []gatewayapi.Policy{}, nil, map[string]bool{}, make(chan struct{})
	for _, g := range c.groups {
		for _, o := range g.objects {
			switch {
			case c.ReadOnly && o.Record.Row().Effect != record.Protects && !meta.IsStatusConditionTrue(o.status.Conditions, accepted):
			case o.forGateways():
				c.policies, c.handed = append(c.policies, *o.policy), append(c.handed, o)
			case o.policy != nil:
				policy := *o.policy
				policy.Invalid = o.unapplied
				if c.policies = append(c.policies, policy); o.unwritten {
					c.unwritten[o.namespace] = true
				}
			}
		}
	}
}

// OnChange sets the function that is called when the result of Policies may have changed. The function must not
// block. OnChange must be called before Start.
func (c *Controller) OnChange(wake func()) { c.wake = wake }

// SetStatuses receives the Gateway controller's statuses. Those of earlier generations are ignored.
func (c *Controller) SetStatuses(statuses map[gatewayapi.Reference]*gatewayapi.Status) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, o := range c.handed {
		if s := statuses[o.policy.Reference]; s != nil && s.Generation == o.generation && !slices.Equal(o.verdict, s.Conditions) {
			o.verdict = s.Conditions
			c.queue.Add(o.unit)
		}
	}
}

// policiesChanged wakes the Gateway controller. The caller holds the lock.
func (c *Controller) policiesChanged() {
	if c.policies != nil {
		close(c.nextChange)
	}
	if c.policies = nil; c.wake != nil {
		c.wake()
	}
}

// unappliedSoFar says why a policy for a Service is not in effect, before the region has seen this generation. One
// that has failed keeps its routes closed until a version is written, also after a restart.
func (o *object) unappliedSoFar() string {
	old := meta.FindStatusCondition(o.status.Conditions, accepted)
	if o.invalid != "" || old == nil || old.Status != metav1.ConditionFalse || o.wasDisplaced(old.Message) {
		return o.invalid
	}
	if old.Reason == reasons[owned.Rejected] || old.Reason == reasons[owned.NotOurs] {
		return old.Message
	}
	return ""
}

// mayBeNew reports whether the status leaves open that the region has never seen the object.
func (o *object) mayBeNew() bool {
	old := meta.FindStatusCondition(o.status.Conditions, accepted)
	return old == nil || old.Reason == reasons[owned.Unreachable]
}

// noteApplied records whether the region has a policy for a Service. The caller holds the lock.
func (c *Controller) noteApplied(out *outcome) {
	if !out.forService() || out.undecided {
		return
	}
	unapplied := out.invalid
	switch {
	case unapplied != "", out.State == owned.Written, out.State == owned.RollingOut, out.displacedBy != "" && !out.unread:
	case out.State == owned.Unreachable && out.Record != record.KindAccess && out.Record != record.KindWAF: // it does not decide who may call
	case out.State == owned.Unreachable && (out.Revision != 0 || out.unread): // a partition must not close routes
		unapplied = out.unapplied
	default:
		unapplied = out.Message
	}
	if unwritten := out.unwritten && out.unread; unapplied != out.unapplied || unwritten != out.unwritten {
		out.unapplied, out.unwritten = unapplied, unwritten
		c.policiesChanged()
	}
}
