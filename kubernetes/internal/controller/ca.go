package controller

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	apply "k8s.io/client-go/applyconfigurations/core/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"supercluster/kubernetes/internal/catalog"
	"supercluster/kubernetes/internal/inject"
)

// syncCA publishes the CA of the servers to the pods of a namespace with sidecars or gateways, and removes it from any other.
// It polls, which needs no permission to list ConfigMaps.
func (p *pass) syncCA(ctx context.Context) error {
	if p.in.UID == "" || p.in.DeletionTimestamp != nil {
		p.caCheckedAt = time.Time{}
		return nil
	}
	wanted := p.active || p.demand.Proxies
	if !wanted && p.demand.unknown || wanted == p.hasCA && p.now().Sub(p.caCheckedAt) < resyncInterval/2 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	m := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: p.in.Name, Name: inject.CAConfigMap}}
	err := kube.IgnoreNotFound(p.live.Get(ctx, kube.ObjectKeyFromObject(m), m))
	if err != nil {
		return err
	}
	owner := p.namespace + "/" + p.name // two releases can have the same names for their region and cluster
	ca, owned := p.region.current.Load().ca, m.Annotations[catalog.OwnerKey] == owner
	switch {
	case !wanted && owned:
		err = kube.IgnoreNotFound(p.live.Delete(ctx, m))
	case !wanted:
	case !owned || m.Data[inject.CAKey] != ca:
		want := apply.ConfigMap(inject.CAConfigMap, p.in.Name).
			WithAnnotations(map[string]string{catalog.OwnerKey: owner}).WithData(map[string]string{inject.CAKey: ca})
		err = p.live.Apply(ctx, want, kube.FieldOwner("supercluster-controller"), kube.ForceOwnership)
	}
	if err == nil {
		p.caCheckedAt, p.hasCA = p.now(), wanted
	}
	return err
}
