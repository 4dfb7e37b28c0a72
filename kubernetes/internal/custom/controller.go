// Package custom validates and applies the custom resources of supercluster.io, and writes their status.
//
// The unit of work is one kind in one namespace, whose records package owned keeps up to date. A policy for a Gateway,
// route or Ingress is passed to the Gateway controller instead. A record is deleted only after the API server has
// listed its kind completely, and has confirmed that the definition of the kind is not being deleted.
// A Controller is safe for concurrent use.
package custom

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"supercluster/internal/base/retry"
	"supercluster/kubernetes/internal/owned"
	"supercluster/migrate/kubernetes/gatewayapi"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/kubekinds"
)

const (
	workers = 8
	// sweepInterval is the time between searches for records in namespaces that have no resources of their kind.
	sweepInterval = 10 * time.Minute
	retryInterval = 5 * time.Second
)

// Config describes a Controller.
type Config struct {
	Cluster dynamic.Interface
	Region  grpc.ClientConnInterface
	// Owner marks the records, and must differ from that of any other controller.
	Owner, Tenant string
	// Namespace is that of the controller, and of the proxies of Ingresses.
	Namespace string
	// ClusterName is that of the cluster's issuer.
	ClusterName string
	// BindingRoles are the roles that a binding can grant.
	BindingRoles []string
	Now          func() time.Time
	// Unguarded says why some requests to a Service pass no sidecar, or returns nothing.
	Unguarded func(ctx context.Context, namespace, service string) (string, error)
	// ReadOnly writes neither records nor statuses. The Gateway controller still receives the policies that exist,
	// so that turning custom resources off removes no protection.
	ReadOnly bool
}

// Controller applies the custom resources of a cluster.
type Controller struct {
	Config
	kinds []kubekinds.Kind
	queue workqueue.TypedRateLimitingInterface[unit]

	// wake is nil if no Gateway controller runs.
	wake func()

	mu     sync.Mutex
	groups map[unit]*group
	// listed has the kinds whose resources are all known.
	listed map[kubekinds.Kind]bool
	// policies is the result of Policies, or nil after a change.
	policies []gatewayapi.Policy
	// handed has the objects of the last policies whose records the Gateway controller writes.
	handed []*object
	// unwritten and nextChange are the results of Unwritten while policies is set.
	unwritten  map[string]bool
	nextChange chan struct{}
}

// unit is a kind in a namespace.
type unit struct {
	kubekinds.Kind
	namespace string
}

// group is the state of a unit.
type group struct {
	objects map[string]*object
	// The remaining fields belong to the worker that has the unit.
	passwords map[string]password
	records   *owned.Set
	secrets   map[string]secret
}

// New returns a Controller that has not started.
func New(c Config) *Controller {
	kinds := slices.DeleteFunc(kubekinds.All(), func(k kubekinds.Kind) bool { return c.ReadOnly && !registry.IsTrafficKind(k.Record) })
	return &Controller{Config: c, kinds: kinds, groups: map[unit]*group{}, listed: map[kubekinds.Kind]bool{}}
}

// Start runs the controller until ctx ends. Only the leader may call it.
func (c *Controller) Start(ctx context.Context) error {
	c.mu.Lock()
	c.queue = workqueue.NewTypedRateLimitingQueue(workqueue.NewTypedItemExponentialFailureRateLimiter[unit](100*time.Millisecond, retryInterval))
	c.mu.Unlock()
	var running sync.WaitGroup
	for _, kind := range c.kinds {
		running.Go(func() { c.watch(ctx, kind) })
	}
	for range workers {
		running.Go(func() {
			for c.work(ctx) {
			}
		})
	}
	<-ctx.Done()
	c.queue.ShutDown()
	running.Wait()
	return nil
}

func (c *Controller) work(ctx context.Context) bool {
	u, stopped := c.queue.Get()
	if stopped {
		return false
	}
	defer c.queue.Done(u)
	next, err := c.reconcile(ctx, u)
	switch {
	case ctx.Err() != nil:
		return false
	case err != nil:
		log.FromContext(ctx).Error(err, "cannot apply custom resources", "kind", u.Name, "namespace", u.namespace)
		c.queue.AddRateLimited(u)
		return true
	case next > 0:
		c.queue.AddAfter(u, next)
	}
	c.queue.Forget(u)
	return true
}

// sweep visits every namespace of the registry periodically. It finds the records of resources that were deleted
// while no controller ran.
func (c *Controller) sweep(ctx context.Context, kind kubekinds.Kind) {
	for {
		pause := sweepInterval
		namespaces, err := c.namespacesOf(ctx, kind)
		if err != nil { // the rest of the controller reports a region that is down
			pause = retryInterval
		}
		for _, namespace := range namespaces {
			c.queue.Add(unit{kind, namespace})
		}
		if !retry.Sleep(ctx, pause) {
			return
		}
	}
}

func (c *Controller) namespacesOf(ctx context.Context, kind kubekinds.Kind) ([]string, error) {
	if kind.Record == record.KindBinding {
		return c.boundNamespaces(ctx)
	}
	return owned.Namespaces(ctx, c.Region, c.Tenant)
}

// group returns the state of a unit. The caller holds the lock.
func (c *Controller) group(u unit) *group {
	if c.groups[u] == nil {
		c.groups[u] = &group{objects: map[string]*object{}}
	}
	return c.groups[u]
}
