package custom

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"supercluster/kubernetes/internal/owned"
	"supercluster/migrate/kubernetes/gatewayapi"
	"supercluster/region/record"
)

const (
	accepted = "Accepted"
	// maxMessage and maxWarnings keep a status far below the size limit of an object.
	maxMessage  = 4096
	maxWarnings = 32
)

// reasons has the reason of the condition Accepted for each state of a record.
var reasons = map[owned.State]string{
	owned.Written: accepted, owned.Rejected: "Invalid", owned.NotOurs: "Conflicted", owned.Unreachable: "RegionUnreachable", owned.RollingOut: "RollingOut",
}

type status struct {
	ObservedGeneration int64              `json:"observedGeneration"`
	Conditions         []metav1.Condition `json:"conditions"`
	Warnings           []string           `json:"warnings"`
}

// describesGeneration reports whether the status of an object is about its current spec.
func (c *Controller) describesGeneration(o *object) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(o.status.Conditions) > 0 && o.status.ObservedGeneration == o.generation
}

// conditions returns the conditions of an object, or none if they are not known yet. The caller holds the lock.
func (c *Controller) conditions(out *outcome) []gatewayapi.Condition {
	condition := gatewayapi.Condition{Type: accepted, True: out.State == owned.Written, Reason: reasons[out.State], Message: out.Message}
	switch {
	case out.undecided:
		return nil
	case out.invalid != "":
		condition.Reason, condition.Message = reasons[owned.Rejected], out.invalid
	case !out.forGateways():
	case c.wake == nil:
		condition.Reason, condition.Message = "TargetNotFound", "the controller serves neither the Gateway API nor Ingresses"
	default:
		return out.verdict
	}
	const closedRoutes = "Gateway API routes and Ingresses to the Service reject all requests"
	switch closes := c.wake != nil && out.unapplied != ""; {
	case condition.True, out.State == owned.RollingOut:
	case out.fallsBack && out.Record == record.KindIntention:
		condition.Message += "; " + denyInEffect
	case out.fallsBack && closes:
		condition.Message += "; " + closedRoutes + ", and for other callers " + meshInEffect
	case out.fallsBack:
		condition.Message += "; " + meshInEffect
	case closes && out.Revision != 0:
		condition.Message += "; " + closedRoutes + ", and for other callers the previous version stays in effect"
	case closes:
		condition.Message += "; " + closedRoutes
	case out.Revision != 0:
		condition.Message += "; the previous version stays in effect"
	}
	if out.needsFallback && !out.fallsBack {
		condition.Message += "; " + fallbackPending
	}
	if out.displacedBy != "" && out.invalid == "" && out.State == owned.NotOurs {
		return []gatewayapi.Condition{condition, {Type: displaced, True: true, Reason: "TargetTaken", Message: out.Message}}
	}
	return []gatewayapi.Condition{condition}
}

// nextStatus returns the status that an object should have, and whether that is a change. The caller holds the lock.
func (c *Controller) nextStatus(out *outcome) (next status, changed bool) {
	conditions := out.withEnforcement(c.conditions(out))
	if len(conditions) == 0 || out.deleted {
		return next, false
	}
	next.ObservedGeneration = out.generation
	for _, condition := range conditions {
		now := metav1.Condition{
			Type: condition.Type, Status: metav1.ConditionFalse, Reason: condition.Reason, Message: shorten(condition.Message),
			ObservedGeneration: out.generation, LastTransitionTime: metav1.NewTime(c.Now()),
		}
		if condition.True {
			now.Status = metav1.ConditionTrue
		}
		if old := meta.FindStatusCondition(out.status.Conditions, now.Type); old != nil && old.Status == now.Status {
			now.LastTransitionTime = old.LastTransitionTime
		}
		next.Conditions = append(next.Conditions, now)
	}
	for _, other := range out.status.Conditions { // of other controllers
		if meta.FindStatusCondition(next.Conditions, other.Type) == nil && other.Type != enforced && other.Type != displaced {
			next.Conditions = append(next.Conditions, other)
		}
	}
	for _, warning := range slices.Concat(out.warnings, out.Warnings) {
		if warning = shorten(warning); len(next.Warnings) < maxWarnings && !slices.Contains(next.Warnings, warning) {
			next.Warnings = append(next.Warnings, warning)
		}
	}
	// Another controller's order is no reason to write.
	position := func(x metav1.Condition) int {
		if at := slices.IndexFunc(out.status.Conditions, func(old metav1.Condition) bool { return old.Type == x.Type }); at >= 0 {
			return at
		}
		return len(out.status.Conditions)
	}
	slices.SortStableFunc(next.Conditions, func(a, b metav1.Condition) int { return position(a) - position(b) })
	return next, !equality.Semantic.DeepEqual(next, out.status)
}

func shorten(text string) string { return strings.ToValidUTF8(text[:min(len(text), maxMessage)], "") }

// publish passes an outcome to the Gateway controller, and writes the status if it has changed.
func (c *Controller) publish(ctx context.Context, out *outcome) error {
	c.mu.Lock()
	c.noteApplied(out)
	next, changed := c.nextStatus(out)
	version := out.resourceVersion
	c.mu.Unlock()
	if !changed {
		return nil
	}
	patch, err := json.Marshal(map[string]any{"metadata": map[string]string{"resourceVersion": version}, "status": next})
	if err != nil {
		return err
	}
	stored, err := c.Cluster.Resource(resourceOf(out.Kind)).Namespace(out.namespace).Patch(ctx, out.name, types.MergePatchType, patch, metav1.PatchOptions{}, "status")
	if apierrors.IsConflict(err) || apierrors.IsNotFound(err) { // an event follows
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil && out.resourceVersion == version {
		out.observe(stored)
	}
	return err
}
