package gateways

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"reflect"
	"time"

	"golang.org/x/sync/errgroup"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"supercluster/kubernetes/internal/catalog"
	"supercluster/migrate/kubernetes/gatewayapi"
)

// grace is how long a programmed gateway stays so despite a transient cause.
const grace = 15 * time.Second

// reporter is the state of the loop that writes statuses and events.
type reporter struct {
	*Controller
	memory map[ref]*memo
	// troubledSince has the gateways that are not programmed.
	troubledSince map[ref]time.Time
	// statuses is what the source of policies received last.
	statuses map[ref]*gatewayapi.Status
}

// memo is what the reporter remembers about an object.
type memo struct {
	write
	// correctAt is a resource version at which the status of a route was known to have these parents.
	correctAt string
	parents   []gatewayapi.ParentStatus
	// provisional is set while a route has a status that was written before its documents.
	provisional bool
	// addresses are those that the controller last gave to an Ingress.
	addresses []any
}

// round is one comparison of all statuses.
type round struct {
	*outcome
	health  map[ref]health
	bundles []string
	// tolerated has the gateways whose condition Programmed stays true if it is.
	tolerated map[ref]bool
	now       string
}

func (r *reporter) run(ctx context.Context) (time.Duration, error) {
	o := r.outcome.Load()
	if o == nil {
		r.Report(r.stallProblems())
		return idle, nil
	}
	current, pause := r.newRound(o)
	fresh := map[ref]*entry{}
	for _, key := range o.fresh {
		if e := r.mirror.get(key); e != nil {
			fresh[key] = e
		}
	}
	_ = r.update(ctx, current, fresh) // their authors are waiting; a failure recurs below
	o.reported.send()
	r.reportPolicies(current)
	r.Report(append(r.problems(current), r.stallProblems()...))
	all, _ := r.mirror.snapshot()
	err := r.update(ctx, current, all.objects)
	if len(r.memory) > len(all.objects) {
		maps.DeleteFunc(r.memory, func(key ref, _ *memo) bool { return all.objects[key] == nil })
	}
	return pause, err
}

// update writes the statuses of some objects that are not correct.
func (r *reporter) update(ctx context.Context, current *round, objects map[ref]*entry) error {
	var writes errgroup.Group
	writes.SetLimit(concurrency)
	for key, e := range objects {
		m := r.memory[key]
		if m == nil {
			m = &memo{}
			r.memory[key] = m
		}
		if e.changedAt > current.clock {
			continue // the next pass covers it
		}
		if patch := current.patchFor(key, e, m); patch != nil {
			writes.Go(func() error { return r.patchStatus(ctx, e, patch, m) })
		}
	}
	return writes.Wait()
}

// newRound also returns the time until a gateway's grace ends.
func (r *reporter) newRound(o *outcome) (*round, time.Duration) {
	now, pause, troubled := time.Now(), idle, map[ref]time.Time{}
	current := &round{outcome: o, health: map[ref]health{}, tolerated: map[ref]bool{}, bundles: *r.bundles.Load(), now: now.UTC().Format(time.RFC3339)}
	for _, g := range o.Gateways {
		h := r.healthOf(o, g)
		if current.health[g.From] = h; h.whole.reason == "" {
			continue
		}
		since, known := r.troubledSince[g.From]
		if !known {
			since = now
		}
		if troubled[g.From] = since; now.Sub(since) < grace {
			current.tolerated[g.From], pause = true, min(pause, grace-now.Sub(since))
		}
	}
	r.troubledSince = troubled
	gatewayCount.WithLabelValues("true").Set(float64(len(o.Gateways) - len(troubled)))
	gatewayCount.WithLabelValues("false").Set(float64(len(troubled)))
	return current, pause
}

// progress reports whether the documents of an object are being written, or else why they cannot be.
func (o *outcome) progress(key ref, status *gatewayapi.Status) (writing bool, failure string) {
	if status == nil {
		return false, ""
	}
	for _, g := range status.Gateways {
		switch l, behind := o.behind[g.Namespace]; {
		case !behind:
		case l.failure == "":
			return true, ""
		case l.objects == nil || l.objects[key]:
			failure = l.message()
		}
	}
	return false, failure
}

// patchFor returns the fields of an object's status that the controller sets, or nil if they are correct.
func (r *round) patchFor(key ref, e *entry, m *memo) map[string]any {
	status := r.Statuses[key]
	writing, failure := r.progress(key, status)
	if writing && !isRoute(key) {
		return nil
	}
	if isRoute(key) || key.Kind == "BackendTLSPolicy" {
		return r.parentsPatch(key, e, m, cmp.Or(status, &gatewayapi.Status{}), writing, failure)
	}
	var patch map[string]any
	old := at(e.Object, "status")
	switch key.Kind {
	case "Ingress":
		patch = r.ingressStatus(old, status, m)
	case "GatewayClass":
		patch = r.classStatus(old, status)
	case "Gateway", "ListenerSet":
		patch = r.gatewayStatus(key, old, status)
	}
	return ifChanges(old, patch)
}

func ifChanges(old any, patch map[string]any) map[string]any {
	if !changes(old, patch) {
		return nil
	}
	return patch
}

// parentsPatch returns the status of a route or a BackendTLSPolicy. A route is accepted while its documents are being
// written, and that is withdrawn if they cannot be. A failure does not affect one whose documents were written earlier.
func (r *round) parentsPatch(key ref, e *entry, m *memo, status *gatewayapi.Status, writing bool, failure string) map[string]any {
	m.provisional = m.provisional && (writing || failure != "")
	withdrawn := m.provisional && failure != ""
	if !withdrawn && m.correctAt == e.revision && reflect.DeepEqual(m.parents, status.Parents) {
		return nil
	}
	old := at(e.Object, "status")
	patch := ifChanges(old, r.routeStatus(key, old, status, ""))
	switch {
	case withdrawn || patch != nil && failure != "":
		m.correctAt = ""
		return ifChanges(old, r.routeStatus(key, old, status, failure))
	case patch == nil:
		m.correctAt, m.parents = e.revision, status.Parents
	default:
		m.provisional = writing
	}
	return patch
}

// changes reports whether a JSON merge patch has an effect.
func changes(old, patch any) bool {
	fields, isObject := patch.(map[string]any)
	if !isObject {
		return !reflect.DeepEqual(old, patch)
	}
	for name, value := range fields {
		if changes(at(old, name), value) {
			return true
		}
	}
	return false
}

// patchStatus fails if the object has changed, so that it cannot undo the write of another controller.
func (c *Controller) patchStatus(ctx context.Context, e *entry, status map[string]any, m *memo) error {
	digest, err := digestOf(status)
	if err != nil || m.repeats(e.revision, digest) || e.revision == m.before && m.before != m.after {
		return err
	}
	body, err := json.Marshal(map[string]any{"metadata": map[string]any{"resourceVersion": e.revision}, "status": status})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	object := stub(e.GroupVersionKind(), e.GetNamespace(), e.GetName())
	switch err := counted(e.GetKind(), c.Live.Status().Patch(ctx, object, kube.RawPatch(types.MergePatchType, body))); {
	case err == nil:
		m.write = write{e.revision, object.GetResourceVersion(), digest}
	case apierrors.IsConflict(err), apierrors.IsNotFound(err): // the watch is about to deliver the change
		m.write = write{before: e.revision}
	default:
		return err
	}
	return nil
}

func stub(kind schema.GroupVersionKind, namespace, name string) *unstructured.Unstructured {
	object := &unstructured.Unstructured{}
	object.SetGroupVersionKind(kind)
	object.SetNamespace(namespace)
	object.SetName(name)
	return object
}

// reportPolicies hands over the statuses, without claiming that a policy is in effect before it is written.
func (r *reporter) reportPolicies(current *round) {
	if r.policies == nil {
		return
	}
	statuses := current.Statuses
	if len(current.behind) > 0 {
		statuses = maps.Clone(statuses)
	}
	for key, status := range current.Statuses {
		switch writing, failure := current.progress(key, status); {
		case writing && r.statuses[key] != nil:
			statuses[key] = r.statuses[key]
		case writing:
			delete(statuses, key)
		case failure != "":
			statuses[key] = &gatewayapi.Status{Generation: status.Generation, Conditions: unwritten(status.Conditions, failure)}
		}
	}
	r.statuses = statuses
	r.policies.SetStatuses(statuses)
}

// stallProblems tells the owners of the Gateways and IngressClasses why nothing is translated.
func (r *reporter) stallProblems() []catalog.Problem {
	message := r.stall.Load()
	if message == nil {
		return nil
	}
	var plan catalog.Plan
	all, _ := r.mirror.snapshot()
	for key, e := range all.objects {
		name, _ := at(e.Object, "spec", "gatewayClassName").(string)
		class := all.objects[ref{Group: group, Kind: "GatewayClass", Name: name}]
		if class != nil && at(class.Object, "spec", "controllerName") == Name || key.Kind == "IngressClass" && at(e.Object, "spec", "controller") == Name {
			plan.Warn(e.Unstructured, "SyncFailed", "%s", *message)
		}
	}
	return plan.Problems
}

func (r *reporter) problems(current *round) []catalog.Problem {
	var plan catalog.Plan
	warn := func(key ref, reason, message string) {
		var object kube.Object = stub(schema.GroupVersionKind{Group: key.Group, Version: "v1", Kind: key.Kind}, key.Namespace, key.Name)
		if e := current.objects[key]; e != nil {
			object = e.Unstructured
		}
		plan.Warn(object, reason, "%s", message)
	}
	for _, w := range current.Warnings {
		warn(w.Object, w.Reason, w.Message)
	}
	for _, g := range current.Gateways {
		if l := current.behind[g.Namespace]; l.failure != "" {
			warn(g.From, "SyncFailed", l.message())
		}
		if message := (*r.undeployed.Load())[g.From]; message != "" {
			warn(g.From, "DeployFailed", message)
		}
	}
	return plan.Problems
}
