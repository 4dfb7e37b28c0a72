package controller

import (
	"context"
	"errors"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/retry"
	"supercluster/kubernetes/internal/inject"
)

// fullSurveyEvery is how often a survey includes the registry's namespaces in which the controller has no binding.
const fullSurveyEvery = 20

// overview is the result of a survey.
type overview struct {
	// bound has the services that any binding names. The namespace is empty if the binding covers the tenant.
	bound map[kube.ObjectKey]bool
	names *boundNames
}

// runSurveys maintains what belongs to no namespace, and finds the namespaces that need work although
// nothing happens to them in Kubernetes.
func (r *reconciler) runSurveys(ctx context.Context, enqueue func(namespace string)) {
	for round, failures := 0, 0; ; {
		reloadErr := r.region.connect()
		namespaces, err := r.survey(ctx, round%fullSurveyEvery == 0)
		if err := errors.Join(reloadErr, err); err != nil && ctx.Err() == nil {
			log.FromContext(ctx).Error(err, "cannot synchronize with the region")
		}
		pause := resyncInterval
		if err != nil {
			pause, failures = retry.Pause(time.Second/2, 3*time.Second, failures), failures+1
		} else {
			round, failures = round+1, 0
			lastSurvey.SetToCurrentTime()
		}
		for _, namespace := range namespaces {
			enqueue(namespace)
		}
		if !retry.Sleep(ctx, pause) {
			return
		}
	}
}

// survey returns the namespaces to reconcile.
func (r *reconciler) survey(ctx context.Context, full bool) ([]string, error) {
	if err := r.syncIssuer(ctx); err != nil {
		return nil, err
	}
	tenant := &pb.Resource{Value: &pb.Resource_Tenant{Tenant: &pb.Tenant{Name: r.Tenant}}}
	if err := r.region.ensure(ctx, &pb.GetResourceRequest{Kind: "tenant", Name: r.Tenant}, tenant); err != nil {
		return nil, err
	}
	bindings, bound, err := r.readBindings(ctx)
	if err != nil {
		return nil, err
	}
	var labelled corev1.NamespaceList
	if err := r.cache.List(ctx, &labelled, kube.MatchingLabels{inject.Key: r.injectValue}); err != nil {
		return nil, err
	}
	o, names := r.summarize(bindings)
	o.names = bound
	for i := range labelled.Items {
		names = append(names, labelled.Items[i].Name)
	}
	if full {
		all, err := r.region.list(ctx, "namespace", "", "")
		if err != nil {
			return nil, err
		}
		for _, resource := range all {
			names = append(names, resource.GetNamespace().GetName())
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	for _, name := range names {
		r.states.LoadOrStore(name, &state{})
	}
	r.overview.Store(o)
	return names, nil
}

// summarize also returns the namespaces of the controller's own bindings.
func (r *reconciler) summarize(bindings []*pb.Resource) (o *overview, owned []string) {
	o = &overview{bound: map[kube.ObjectKey]bool{}}
	for _, resource := range bindings {
		b := resource.GetBinding()
		namespaces := b.GetNamespaces()
		if r.ownsBinding(b) {
			owned = append(owned, namespaces...)
			continue
		}
		if len(namespaces) == 0 {
			namespaces = []string{""}
		}
		for _, namespace := range namespaces {
			for _, service := range b.GetServices() {
				o.bound[kube.ObjectKey{Namespace: namespace, Name: service}] = true
			}
		}
	}
	return o, owned
}
