package controller

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/kubernetes/internal/catalog"
	"supercluster/kubernetes/internal/inject"
)

// boundNames has the service names that bindings of others grant. The namespace is empty if a binding covers the tenant.
type boundNames struct {
	exact map[kube.ObjectKey]catalog.Claim
	// prefixes come from roles.
	prefixes []kube.ObjectKey
	// readAt is when the read began.
	readAt time.Time
}

func (n *boundNames) claimOf(namespace, service string) catalog.Claim {
	if slices.ContainsFunc(n.prefixes, func(p kube.ObjectKey) bool {
		return (p.Namespace == "" || p.Namespace == namespace) && strings.HasPrefix(service, p.Name)
	}) {
		return catalog.Exclusive
	}
	return max(n.exact[kube.ObjectKey{Name: service}], n.exact[kube.ObjectKey{Namespace: namespace, Name: service}])
}

func (n *boundNames) add(b *pb.Binding, roles map[string][]string) {
	names, namespaces, claim := slices.Clone(b.GetServices()), b.GetNamespaces(), catalog.Exclusive
	for _, role := range b.GetRoles() {
		names = append(names, roles[role]...)
	}
	if len(namespaces) == 0 {
		namespaces = []string{""}
	}
	if strings.HasPrefix(b.GetName(), "k8s-") && strings.HasPrefix(b.GetDescription(), managedBy) {
		claim = catalog.ByCluster
	}
	for _, namespace := range namespaces {
		for _, name := range names {
			name, isPrefix := strings.CutSuffix(name, "*")
			key := kube.ObjectKey{Namespace: namespace, Name: name}
			if !isPrefix {
				n.exact[key] = max(n.exact[key], claim)
			} else if name != "" { // an administrator can assume every name, but claims none
				n.prefixes = append(n.prefixes, key)
			}
		}
	}
}

// readBindings returns all bindings of the tenant, and the names that those of others grant.
func (r *reconciler) readBindings(ctx context.Context) ([]*pb.Resource, *boundNames, error) {
	names := &boundNames{exact: map[kube.ObjectKey]catalog.Claim{}, readAt: time.Now()}
	bindings, err := r.region.list(ctx, "binding", "", "")
	if err != nil {
		return nil, nil, err
	}
	roles, err := r.region.list(ctx, "role", "", "")
	if err != nil {
		return nil, nil, err
	}
	assumed := map[string][]string{}
	covers := func(list []string, word string) bool {
		return slices.Contains(list, word) || slices.Contains(list, "*")
	}
	for _, resource := range roles {
		role := resource.GetRole()
		for _, rule := range role.GetRules() {
			if covers(rule.GetVerbs(), "assume") && covers(rule.GetKinds(), "workload") {
				assumed[role.GetName()] = append(assumed[role.GetName()], rule.GetNames()...)
			}
		}
	}
	for _, resource := range bindings {
		if b := resource.GetBinding(); !r.ownsBinding(b) {
			names.add(b, assumed)
		}
	}
	return bindings, names, nil
}

// currentNames returns names that were read after the call began. Concurrent calls share a read.
func (r *reconciler) currentNames(ctx context.Context) (*boundNames, error) {
	began := time.Now()
	for {
		if names := r.region.names.Load(); names != nil && names.readAt.After(began) {
			return names, nil
		}
		read := r.region.reads.DoChan("names", func() (any, error) {
			_, names, err := r.readBindings(context.WithoutCancel(ctx))
			if err == nil {
				r.region.names.Store(names)
			}
			return nil, err
		})
		select {
		case result := <-read:
			if result.Err != nil {
				return nil, result.Err
			}
		case <-ctx.Done():
			return nil, fault.Wrap(fault.Unavailable, ctx.Err(), "cannot read the bindings")
		}
	}
}

// instanceClaim returns the claim of a service's instances from other sources, in any region.
func (r *reconciler) instanceClaim(ctx context.Context, namespace, service string) (claim catalog.Claim, err error) {
	_, err = pages(func(token string) ([]struct{}, string, error) {
		page, err := r.region.registry.GetService(ctx, &pb.GetServiceRequest{
			Tenant: r.Tenant, Namespace: namespace, Name: service, PageToken: token, Read: latest(),
		})
		if len(page.GetSummaries()) > 0 {
			claim = max(claim, catalog.ByCluster)
		}
		for _, in := range page.GetInstances() {
			claim = max(claim, r.claimOfInstance(ctx, in))
		}
		return nil, page.GetNextPageToken(), err
	})
	return claim, err
}

func (r *reconciler) claimOfInstance(ctx context.Context, in *pb.Instance) catalog.Claim {
	name, imported := strings.CutPrefix(in.GetOrigin().GetObject(), "pod/"+in.GetNamespace()+"/")
	switch {
	case imported: // by a discovery resource, from this cluster or another
		var pod corev1.Pod
		if r.cache.Get(ctx, kube.ObjectKey{Namespace: in.GetNamespace(), Name: name}, &pod) == nil && pod.Status.PodIP == in.GetAddress() {
			return catalog.Unclaimed
		}
		return catalog.ByCluster
	case in.GetMetadata()[catalog.OwnerKey] == "":
		return catalog.Exclusive
	case r.owns(in) || in.GetIdentity() != "":
		return catalog.Unclaimed
	default:
		return catalog.ByCluster
	}
}

// currentClaim reads the claim of bindings and outside instances from the region.
func (r *reconciler) currentClaim(ctx context.Context, namespace, service string) (catalog.Claim, error) {
	names, err := r.currentNames(ctx)
	if err != nil {
		return catalog.Exclusive, err
	}
	claim, err := r.instanceClaim(ctx, namespace, service)
	return max(claim, names.claimOf(namespace, service)), err
}

// nameIsGranted reports whether a binding lets the account of a new pod run as a service. Without a response from the
// region, that is assumed unless the last known bindings lack the name. The leader decides in any case.
func (r *reconciler) nameIsGranted(ctx context.Context, pod *corev1.Pod, service string) bool {
	allowed, err := r.checkAssume(ctx, pod.Namespace, grant{inject.Account(pod), service})
	names := r.region.names.Load()
	if ignore(fault.NotFound, err) != nil {
		log.FromContext(ctx).Error(err, "cannot check the bindings of a new pod", "service", service)
		return names == nil || names.claimOf(pod.Namespace, service) != catalog.Unclaimed
	}
	if names == nil || time.Since(names.readAt) > resyncInterval {
		_, _ = r.currentNames(ctx) // only for a later outage
	}
	return allowed
}

// nameIsTaken reports whether a new pod would be denied a binding of its own for a Service that selects it.
// If that is unknown, the pod asks for that identity.
func (r *reconciler) nameIsTaken(ctx context.Context, pod *corev1.Pod, service string) bool {
	taken, err := r.accountExists(ctx, pod.Namespace, service)
	if err == nil && !taken {
		var claim catalog.Claim
		claim, err = r.currentClaim(ctx, pod.Namespace, service)
		taken = claim != catalog.Unclaimed
	}
	if err != nil {
		log.FromContext(ctx).Error(err, "cannot check the identity of a new pod", "service", service)
	}
	return err == nil && taken
}

// accountExists asks the API server, because the cache may lack an account from the same apply.
func (r *reconciler) accountExists(ctx context.Context, namespace, name string) (bool, error) {
	var accounts corev1.ServiceAccountList
	err := r.live.List(ctx, &accounts, kube.InNamespace(namespace))
	return slices.ContainsFunc(accounts.Items, func(a corev1.ServiceAccount) bool { return a.Name == name }), err
}

// joins reports whether a running pod is known to become an instance of a Service that starts to select it.
func (r *reconciler) joins(ctx context.Context, pod *corev1.Pod, service string) bool {
	reached, known := r.reaches(ctx, pod, service)
	return known && reached
}

// staysOut reports whether a claim is known to keep a running pod out of a Service that starts to select it.
func (r *reconciler) staysOut(ctx context.Context, pod *corev1.Pod, service string) bool {
	reached, known := r.reaches(ctx, pod, service)
	return known && !reached
}

// reaches reports whether the claims to the name of a Service admit a running pod.
func (r *reconciler) reaches(ctx context.Context, pod *corev1.Pod, service string) (reached, known bool) {
	claim, claimErr := r.currentClaim(ctx, pod.Namespace, service)
	exists, accountErr := r.accountExists(ctx, pod.Namespace, service)
	granted, grantErr := r.checkAssume(ctx, pod.Namespace, grant{inject.Account(pod), service})
	if err := errors.Join(claimErr, accountErr, ignore(fault.NotFound, grantErr)); err != nil {
		log.FromContext(ctx).Error(err, "cannot check the pods of a Service", "service", service)
		return false, false
	}
	if exists {
		claim = catalog.Exclusive
	}
	return granted || claim.Admits(pod, service), true
}

// advise answers the questions that a plan has about identities. The first error is stored in failed.
func (p *pass) advise(ctx context.Context, o *overview, c *contents, failed *error) {
	c.MayAssume = func(account, service string) (allowed bool) {
		if service == inject.OwnIdentity(account) && slices.Contains(c.accounts, account) {
			return true
		}
		if *failed == nil {
			allowed, *failed = p.mayAssume(ctx, grant{account, service})
		}
		return allowed
	}
	c.Bound = func(service string) bool {
		return slices.Contains(c.accounts, service) || o.bound[kube.ObjectKey{Name: service}] ||
			o.bound[kube.ObjectKey{Namespace: c.Name, Name: service}]
	}
	c.HasBinding = func(pod *corev1.Pod) bool {
		return c.hasAccount[inject.Account(pod)] && p.ownsBinding(p.have.bindings[p.podBindingName(pod)])
	}
	// The survey may predate a claim, so the region is asked again before a name gets its first instance, or a pod a binding.
	registered, current := map[string]bool{}, map[string]bool{}
	for key, in := range p.have.instances {
		registered[key.service] = registered[key.service] || p.owns(in)
	}
	refresh := func(service string) {
		if !current[service] && *failed == nil {
			p.have.claims[service], *failed = p.currentClaim(ctx, c.Name, service)
			current[service] = true
		}
	}
	c.ClaimOf = func(service string) catalog.Claim {
		if _, known := p.have.claims[service]; !known && !registered[service] {
			refresh(service)
		}
		if slices.Contains(c.accounts, service) {
			return catalog.Exclusive
		}
		return max(o.names.claimOf(c.Name, service), p.have.claims[service])
	}
	c.MayBind = func(pod *corev1.Pod) bool {
		service := inject.RunsAs(pod)
		if !c.hasAccount[inject.Account(pod)] || c.ClaimOf(service) != catalog.Unclaimed {
			return false
		}
		refresh(service)
		return p.have.claims[service] == catalog.Unclaimed
	}
}
