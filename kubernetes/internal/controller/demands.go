package controller

import (
	"context"
	"maps"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"supercluster/kubernetes/internal/catalog"
	"supercluster/kubernetes/internal/gateways"
	"supercluster/migrate/kubernetes/gatewayapi"
	"supercluster/registry/valid"
)

// demands connects the passes of namespaces with the controller of gateways, for which it implements
// [gateways.Registry]. The methods that a pass calls accept nil.
type demands struct {
	r *reconciler
	// changed is called when Resolve may have another result.
	changed func()

	mu      sync.Mutex
	enqueue func(namespace string)
	// needs is nil until the first call of Require.
	needs    map[string]gateways.Needs
	complete bool
	// waiting has the channels that the next pass of each namespace closes.
	waiting map[string][]chan struct{}
	targets map[string]catalog.Targets
	version uint64
}

// demand is what gateways need in a namespace.
type demand struct {
	gateways.Needs
	// unknown is set while nothing is known, and partial while the region's routes may use other backends.
	unknown, partial bool
	// waiting counts the channels that existed when the pass started.
	waiting int
}

func (d *demand) none() bool { return !d.partial && !d.Proxies && len(d.Backends)+len(d.Visitors) == 0 }

func newDemands(r *reconciler) *demands {
	return &demands{r: r, waiting: map[string][]chan struct{}{}, targets: map[string]catalog.Targets{}}
}

// start receives the queue of namespaces.
func (d *demands) start(_ context.Context, queue workqueue.TypedRateLimitingInterface[ctrl.Request]) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.enqueue = func(namespace string) { queue.Add(requestFor(namespace)) }
	for namespace := range d.waiting {
		d.enqueue(namespace)
	}
	return nil
}

// Ready implements [gateways.Registry].
func (d *demands) Ready() bool { return d.r.overview.Load() != nil }

// Require implements [gateways.Registry].
func (d *demands) Require(needs map[string]gateways.Needs, complete bool) map[string]<-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	for namespace := range d.needs {
		if _, ok := needs[namespace]; !ok {
			d.request(namespace)
		}
	}
	// Routes wait for a pass before they use a target, but not before they leave one.
	same := func(before, now bool) bool { return before || !now }
	for namespace, next := range needs {
		if old := d.needs[namespace]; old.Proxies != next.Proxies || !slices.Equal(old.Accounts, next.Accounts) ||
			!slices.Equal(old.Verifiers, next.Verifiers) || !slices.Equal(old.Visitors, next.Visitors) ||
			!maps.Equal(old.Backends, next.Backends) || !maps.EqualFunc(old.Targets, next.Targets, same) {
			d.request(namespace)
		}
	}
	d.needs, d.complete = needs, complete
	pending := map[string]<-chan struct{}{}
	for namespace, all := range d.waiting {
		pending[namespace] = all[len(all)-1]
	}
	return pending
}

func (d *demands) request(namespace string) {
	if valid.UnreservedLabel("", namespace) != nil {
		return // the region rejects the documents that refer to it
	}
	d.waiting[namespace] = append(d.waiting[namespace], make(chan struct{}))
	if d.enqueue != nil {
		d.enqueue(namespace)
	}
}

// of returns the demand for a pass that starts now.
func (d *demands) of(namespace string) demand {
	if d == nil {
		return demand{}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return demand{d.needs[namespace], d.needs == nil, !d.complete, len(d.waiting[namespace])}
}

// met releases those who wait for a demand.
func (d *demands) met(namespace string, what demand) {
	if what.waiting == 0 {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, c := range d.waiting[namespace][:what.waiting] {
		close(c)
	}
	if d.waiting[namespace] = d.waiting[namespace][what.waiting:]; len(d.waiting[namespace]) == 0 {
		delete(d.waiting, namespace)
	}
}

func (d *demands) setTargets(namespace string, targets catalog.Targets) {
	if d == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if maps.Equal(d.targets[namespace], targets) {
		return
	}
	if d.targets[namespace] = targets; len(targets) == 0 {
		delete(d.targets, namespace)
	}
	d.version++
	d.changed()
}

// Version implements [gateways.Registry].
func (d *demands) Version() uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.version
}

func portOf(b gatewayapi.Backend) catalog.ServicePort {
	return catalog.ServicePort{Service: b.Name, Port: int32(b.Port), UDP: b.UDP, Own: b.Own}
}

// Resolve implements [gateways.Registry].
func (d *demands) Resolve(s *corev1.Service, b gatewayapi.Backend) (service, port string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	target := d.targets[b.Namespace].Resolve(s, portOf(b))
	return target.Service, target.Port
}

// planBackends adds the Services that gateways use to the plan.
func (p *pass) planBackends(ctx context.Context) error {
	used := map[string][]catalog.ServicePort{}
	for b := range p.demand.Backends {
		used[b.Name] = append(used[b.Name], portOf(b))
	}
	for _, in := range p.have.instances { // after a restart, what is registered stays up to date
		if name := in.GetMetadata()[catalog.EndpointsKey]; p.demand.partial && name != "" && p.owns(in) && used[name] == nil {
			used[name] = nil
		}
	}
	if len(used) == 0 {
		p.answers = nil
		return nil
	}
	var list discoveryv1.EndpointSliceList
	if err := p.cache.List(ctx, &list, kube.InNamespace(p.in.Name)); err != nil {
		return err
	}
	endpoints := map[string][]*discoveryv1.EndpointSlice{}
	for i := range list.Items {
		name := list.Items[i].Labels[discoveryv1.LabelServiceName]
		endpoints[name] = append(endpoints[name], &list.Items[i])
	}
	names := map[string][]catalog.PortName{}
	for t := range p.demand.Targets {
		name := catalog.PortName{Of: portOf(t.Backend), Target: catalog.Target{Service: t.Service, Port: t.PortName}}
		names[t.Name] = append(names[t.Name], name)
	}
	var backends, external []catalog.Backend
	for _, name := range slices.Sorted(maps.Keys(used)) {
		service := &corev1.Service{}
		if err := p.cache.Get(ctx, kube.ObjectKey{Namespace: p.in.Name, Name: name}, service); err == nil &&
			service.Spec.Type == corev1.ServiceTypeExternalName {
			external = append(external, catalog.Backend{Service: service, Used: used[name]})
		} else if err == nil {
			backends = append(backends, catalog.Backend{Service: service, Used: used[name], Slices: endpoints[name], Names: names[name]})
		} else if kube.IgnoreNotFound(err) != nil {
			return err
		}
	}
	p.plan.AddBackends(p.Tenant, p.owner(), append(backends, p.externalBackends(ctx, external)...))
	return nil
}
