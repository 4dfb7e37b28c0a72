package controller

import (
	"context"
	"errors"
	"maps"
	"net/netip"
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
	"supercluster/internal/base/fault"
	"supercluster/kubernetes/internal/catalog"
	"supercluster/kubernetes/internal/inject"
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
	// lookUp resolves a host name.
	lookUp func(ctx context.Context, network, host string) ([]netip.Addr, error)

	// overview is nil until the issuer is known to belong to this cluster.
	overview atomic.Pointer[overview]
	// states has a *state for each namespace that is labelled or may have records.
	states sync.Map
	// demands is nil unless the controller runs gateways.
	demands *demands
}

// state is what the controller remembers about a namespace.
type state struct {
	have        *records
	reported    reported
	caCheckedAt time.Time
	// hasCA says whether the namespace was left with the CA at caCheckedAt.
	hasCA bool
	// homeFailedAt is when the home region of a definition last failed to respond.
	homeFailedAt time.Time
	// answers has the names of the ExternalName Services that gateways use.
	answers map[string]*answer
	// keptSince has the canaries whose last instances wait for the routes to change.
	keptSince map[string]time.Time
}

// pass is one reconciliation of a namespace.
type pass struct {
	*reconciler
	*state
	// in is the namespace. Only its name is set if Kubernetes does not have it.
	in   *corev1.Namespace
	plan *catalog.Plan
	// active is false if the namespace is not in the mesh.
	active bool
	demand demand
}

// Reconcile brings the records of a namespace up to date.
func (r *reconciler) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: request.Name}}
	if err := r.cache.Get(ctx, request.NamespacedName, namespace); kube.IgnoreNotFound(err) != nil {
		return ctrl.Result{}, err
	}
	labelled := namespace.Labels[inject.Key] == r.injectValue
	_, known := r.states.Load(request.Name)
	demand := r.demands.of(request.Name)
	if !labelled && !known && demand.waiting == 0 {
		return ctrl.Result{}, nil
	}
	o := r.overview.Load()
	if o == nil {
		return ctrl.Result{RequeueAfter: time.Second}, nil
	}
	stored, _ := r.states.LoadOrStore(request.Name, &state{})
	p := &pass{reconciler: r, state: stored.(*state), in: namespace, plan: &catalog.Plan{}, demand: demand}
	invalid := valid.UnreservedLabel("", request.Name) != nil
	if p.active = labelled && !invalid && request.Name != metav1.NamespaceSystem; labelled && !p.active {
		p.plan.Warn(namespace, catalog.NotInMesh, "The namespace %s is reserved and cannot join the mesh", request.Name)
	}
	if labelled && invalid {
		p.report()
		return ctrl.Result{}, nil
	}
	err := p.run(ctx, o)
	if !client.Temporary(err) {
		r.demands.met(request.Name, p.demand)
	}
	if err != nil {
		if p.have = nil; p.active || p.demand.Proxies { // pods need a new CA even while the servers are down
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
	case !p.active && len(p.reported) == 0 && p.demand.none():
		p.states.Delete(p.in.Name)
		return 0
	case waiting > len(p.have.grants), p.now().Sub(p.homeFailedAt) < homePause, len(p.keptSince) > 0:
		return retryInterval
	case len(p.answers) > 0:
		return nameRefresh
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
	accounts, err := p.planMesh(ctx, o)
	if err != nil {
		return err
	}
	p.demands.setTargets(p.in.Name, p.plan.Targets)
	bindings := p.wantedBindings(accounts)
	putBindings := func(ctx context.Context) error { return p.putBindings(ctx, bindings) }
	// A definition precedes its instances, and they precede the frontend that sends them calls.
	for _, step := range []func(context.Context) error{
		p.planBackends, p.ensureNamespace, putBindings, p.putDefinitions, p.syncInstances, p.syncFrontends, p.removeDefinitions,
	} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return p.removeBindings(ctx, bindings)
}

func (p *pass) ensureNamespace(ctx context.Context) error {
	if p.have.hasNamespace || !p.active && !p.demand.Proxies && len(p.demand.Backends)+len(p.demand.Visitors) == 0 {
		return nil
	}
	namespace := &pb.Resource{Value: &pb.Resource_Namespace{Namespace: &pb.Namespace{Tenant: p.Tenant, Name: p.in.Name}}}
	err := p.region.ensure(ctx, &pb.GetResourceRequest{Kind: "namespace", Tenant: p.Tenant, Name: p.in.Name}, namespace)
	p.have.hasNamespace = err == nil
	return err
}

// planMesh makes the plan of a namespace that is in the mesh, and returns the ServiceAccounts that need a binding.
func (p *pass) planMesh(ctx context.Context, o *overview) ([]string, error) {
	if !p.active && !p.have.bindsServices() {
		return nil, nil
	}
	c, err := p.readCluster(ctx, p.in.Name)
	if err != nil {
		return nil, err
	}
	c.Leaving = !p.active
	// Sidecars outlive the label. Anyone can name a container like ours, so they cannot activate a namespace.
	if p.active = p.active || slices.ContainsFunc(c.Pods, func(pod *corev1.Pod) bool { return inject.RunsAs(pod) != "" }); !p.active {
		return nil, nil
	}
	if err := p.ensureNamespace(ctx); err != nil {
		return nil, err
	}
	c.HasFrontend = func(service string) bool { return p.have.frontends[service] != nil }
	c.IsInstance, c.HasHTTPRules = p.isInstance, p.have.hasHTTPRules
	p.advise(ctx, o, c, &err)
	p.plan = c.Plan()
	return c.accounts, err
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
