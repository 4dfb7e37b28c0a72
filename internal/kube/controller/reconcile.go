package controller

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/internal/fault"
	"supercluster/internal/kube/catalog"
	"supercluster/internal/kube/inject"
	"supercluster/registry/valid"
)

const (
	// resyncInterval is how long the controller relies on what it has read from the region.
	resyncInterval = 30 * time.Second
	// retryInterval is the time between passes while a pod waits for a binding, or a definition for its home.
	retryInterval = 2 * time.Second
)

type reconciler struct {
	*settings
	region   *region
	cache    kube.Reader
	live     kube.Client
	recorder events.EventRecorder
	// fetch reads a path of the API server.
	fetch func(ctx context.Context, path string) ([]byte, error)
	now   func() time.Time

	// overview is nil until the issuer is known to belong to this cluster.
	overview atomic.Pointer[overview]
	// states has a *state for each namespace that is labelled or may have records.
	states sync.Map
}

// state is what the controller remembers about a namespace.
type state struct {
	have *records
	// reported has the time of the last event for each current problem.
	reported    map[problemKey]time.Time
	caCheckedAt time.Time
	// homeFailedAt is when the home region of a definition last failed to respond.
	homeFailedAt time.Time
}

// pass is one reconciliation of a namespace.
type pass struct {
	*reconciler
	*state
	// in is the namespace. Only its name is set if Kubernetes does not have it.
	in   *corev1.Namespace
	plan *catalog.Plan
	// active is false if the namespace should have no records.
	active bool
}

// Reconcile brings the records of a namespace up to date.
func (r *reconciler) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: request.Name}}
	if err := r.cache.Get(ctx, request.NamespacedName, namespace); kube.IgnoreNotFound(err) != nil {
		return ctrl.Result{}, err
	}
	labelled := namespace.Labels[inject.Key] == r.injectValue
	_, known := r.states.Load(request.Name)
	if !labelled && !known {
		return ctrl.Result{}, nil
	}
	o := r.overview.Load()
	if o == nil {
		return ctrl.Result{RequeueAfter: time.Second}, nil
	}
	stored, _ := r.states.LoadOrStore(request.Name, &state{})
	p := &pass{reconciler: r, state: stored.(*state), in: namespace, plan: &catalog.Plan{}, active: labelled}
	if labelled && (request.Name == metav1.NamespaceSystem || valid.UnreservedLabel("", request.Name) != nil) {
		p.plan.Warn(namespace, catalog.NotInMesh, "The namespace %s is reserved and cannot join the mesh", request.Name)
		p.report()
		return ctrl.Result{}, nil
	}
	if err := p.run(ctx, o); err != nil {
		if p.have = nil; p.active { // pods need a new CA even while the servers are down
			err = errors.Join(err, p.syncCA(ctx))
		}
		return ctrl.Result{}, err
	}
	caErr := p.syncCA(ctx)
	if caErr != nil {
		p.plan.Warn(namespace, syncFailed, "Cannot write the ConfigMap %s: %v", inject.CAConfigMap, caErr)
	}
	if p.report(); caErr != nil {
		return ctrl.Result{}, caErr
	}
	return ctrl.Result{RequeueAfter: p.finish()}, nil
}

// finish returns the time until the next pass, or 0 after forgetting the namespace.
func (p *pass) finish() time.Duration {
	waiting := len(p.have.grants)
	maps.DeleteFunc(p.have.grants, func(_ grant, allowed bool) bool { return !allowed })
	switch {
	case !p.active && len(p.reported) == 0:
		p.states.Delete(p.in.Name)
		return 0
	case waiting > len(p.have.grants), p.now().Sub(p.homeFailedAt) < homePause:
		return retryInterval
	default:
		return max(resyncInterval-p.now().Sub(p.have.readAt), time.Second)
	}
}

func (p *pass) run(ctx context.Context, o *overview) (err error) {
	if p.have == nil || p.now().Sub(p.have.readAt) >= resyncInterval {
		if p.have, err = p.readRegion(ctx, p.in.Name); err != nil {
			return err
		}
	}
	c, err := p.readCluster(ctx, p.in.Name)
	if err != nil {
		return err
	}
	// Sidecars outlive the label. Anyone can name a container like ours, so they cannot activate a namespace.
	p.active = p.active || len(p.have.bindings) > 0 && slices.ContainsFunc(c.Pods, func(pod *corev1.Pod) bool { return inject.RunsAs(pod) != "" })
	if !p.active {
		c.accounts = nil
	} else if err := p.prepare(ctx, c, o); err != nil {
		return err
	}
	// A definition precedes its instances, and they precede the frontend that sends them calls.
	for _, step := range []func(context.Context) error{p.putDefinitions, p.syncInstances, p.syncFrontends, p.removeDefinitions} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return p.removeBindings(ctx, c.accounts)
}

// prepare makes the plan, and writes what sidecars need to start.
func (p *pass) prepare(ctx context.Context, c *contents, o *overview) error {
	if !p.have.hasNamespace {
		namespace := &pb.Resource{Value: &pb.Resource_Namespace{Namespace: &pb.Namespace{Tenant: p.Tenant, Name: c.Name}}}
		if err := p.region.ensure(ctx, &pb.GetResourceRequest{Kind: "namespace", Tenant: p.Tenant, Name: c.Name}, namespace); err != nil {
			return err
		}
		p.have.hasNamespace = true
	}
	var err error
	c.MayAssume = func(account, service string) (allowed bool) {
		if account == service && slices.Contains(c.accounts, account) {
			return true
		}
		if err == nil {
			allowed, err = p.mayAssume(ctx, grant{account, service})
		}
		return allowed
	}
	c.Bound = func(service string) bool {
		return slices.Contains(c.accounts, service) || o.bound[kube.ObjectKey{Name: service}] || o.bound[kube.ObjectKey{Namespace: c.Name, Name: service}]
	}
	if p.plan = c.Plan(); err != nil {
		return err
	}
	return p.putBindings(ctx, c.accounts)
}

// settle turns the rejection of one record into an event, so that it does not hold up the others.
// It returns the errors that end the pass.
func (p *pass) settle(object kube.Object, what string, err error) error {
	if err == nil || client.Temporary(err) || fault.Is(err, fault.Canceled) {
		return err
	}
	if fault.Is(err, fault.Conflict) || fault.Is(err, fault.Exists) || fault.Is(err, fault.NotFound) {
		p.have.readAt = time.Time{} // someone else has written
	}
	text := err.Error()
	if e, ok := fault.As(err); ok {
		text = e.Text()
	}
	p.plan.Warn(object, syncFailed, "The region rejected a change to the %s: %s", what, text)
	return nil
}
