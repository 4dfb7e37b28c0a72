package servers

import (
	"context"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	apps "k8s.io/client-go/kubernetes/typed/apps/v1"
	core "k8s.io/client-go/kubernetes/typed/core/v1"
	rbac "k8s.io/client-go/kubernetes/typed/rbac/v1"
	"k8s.io/client-go/rest"
)

// requestTimeout bounds a call of the Kubernetes API, and a probe of a server.
const requestTimeout = 5 * time.Second

// cluster is the Kubernetes API in the namespace of the release.
type cluster struct {
	sets       apps.StatefulSetInterface
	pods       core.PodInterface
	claims     core.PersistentVolumeClaimInterface
	configMaps core.ConfigMapInterface
	roles      rbac.RoleInterface
	namespaces core.NamespaceInterface
}

func connect(namespace string) (*cluster, error) {
	config, err := rest.InClusterConfig()
	if err != nil {
		return nil, err
	}
	config.Timeout, config.QPS, config.Burst = requestTimeout, 20, 40
	c, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	return &cluster{
		sets: c.AppsV1().StatefulSets(namespace), pods: c.CoreV1().Pods(namespace), claims: c.CoreV1().PersistentVolumeClaims(namespace),
		configMaps: c.CoreV1().ConfigMaps(namespace), roles: c.RbacV1().Roles(namespace), namespaces: c.CoreV1().Namespaces(),
	}, nil
}

// size returns the desired number of pods of a StatefulSet, which is 0 if it is deleted.
func (c *cluster) size(ctx context.Context, name string) (int, error) {
	set, err := c.sets.Get(ctx, name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return 0, nil
	case err != nil || set.DeletionTimestamp != nil:
		return 0, err
	}
	return int(*set.Spec.Replicas), nil
}
