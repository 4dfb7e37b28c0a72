package controller

import (
	"cmp"
	"context"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/client-go/tools/cache"
	ctrl "sigs.k8s.io/controller-runtime"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/metrics"

	"supercluster/kubernetes/internal/catalog"
	"supercluster/kubernetes/internal/gateways"
	"supercluster/migrate/kubernetes/gatewayapi"
)

// newGateways returns the controller of gateways, and connects it to the passes of namespaces.
func (r *reconciler) newGateways(live kube.WithWatch) *gateways.Controller {
	r.demands = newDemands(r)
	proxy := r.Config
	proxy.ProxyImage, proxy.Resources = cmp.Or(r.gatewayEnvoyImage, r.ProxyImage), r.gatewayResources
	var before reported
	g := gateways.New(gateways.Config{
		GatewayAPI: r.gatewayAPI, Ingress: r.ingress, Proxy: proxy, Namespace: r.namespace, Release: r.name, Cluster: r.cluster, Owner: r.owner(),
		PullSecrets: r.gatewayPullSecrets, Live: live, Cache: r.cache, Region: r.region, Registry: r.demands,
		Report: func(all []catalog.Problem) { before = r.reportProblems(before, "Route", all) },
	})
	r.demands.changed = g.Wake
	return g
}

// addGateways adds the controller of gateways to a manager, or returns nil if no flag asks for it. It precedes watch.
func (r *reconciler) addGateways(ctx context.Context, m ctrl.Manager) (*gateways.Controller, error) {
	if !r.gatewayAPI && !r.ingress {
		return nil, nil
	}
	live, err := kube.NewWithWatch(m.GetConfig(), kube.Options{HTTPClient: m.GetHTTPClient(), Mapper: m.GetRESTMapper()})
	if err != nil {
		return nil, err
	}
	g := r.newGateways(live)
	for kind, object := range map[string]kube.Object{
		"Namespace": &corev1.Namespace{}, "Service": &corev1.Service{}, gateways.EndpointsKind: &discoveryv1.EndpointSlice{},
	} {
		informer, err := m.GetCache().GetInformer(ctx, object)
		if err != nil {
			return nil, err
		}
		changed := func(object any) {
			if gone, ok := object.(cache.DeletedFinalStateUnknown); ok && gone.Obj != nil {
				object = gone.Obj
			}
			if slice, ok := object.(*discoveryv1.EndpointSlice); ok {
				g.Changed(gatewayapi.Reference{Kind: kind, Namespace: slice.Namespace, Name: slice.Labels[discoveryv1.LabelServiceName]})
			} else if name, err := cache.DeletionHandlingObjectToName(object); err == nil {
				g.Changed(gatewayapi.Reference{Kind: kind, Namespace: name.Namespace, Name: name.Name})
			}
		}
		handler := cache.ResourceEventHandlerFuncs{AddFunc: changed, DeleteFunc: changed, UpdateFunc: func(_, object any) { changed(object) }}
		if _, err := informer.AddEventHandler(handler); err != nil {
			return nil, err
		}
	}
	metrics.Registry.MustRegister(gateways.Metrics()...)
	return g, m.Add(g)
}
