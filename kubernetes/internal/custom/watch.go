package custom

import (
	"context"
	"fmt"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"supercluster/internal/base/retry"
	"supercluster/registry/kubekinds"
)

var definitions = schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"}

func resourceOf(kind kubekinds.Kind) schema.GroupVersionResource {
	return schema.GroupVersionResource{Group: kubekinds.Group, Version: kubekinds.Version, Resource: kind.Plural}
}

// watch follows the resources of a kind until ctx ends.
func (c *Controller) watch(ctx context.Context, kind kubekinds.Kind) {
	if c.ReadOnly && c.neverDefined(ctx, kind) {
		c.complete(kind)
		return
	}
	api := c.Cluster.Resource(resourceOf(kind))
	_, informer := cache.NewInformerWithOptions(cache.InformerOptions{
		ObjectType: &unstructured.Unstructured{},
		ListerWatcher: cache.ToListWatcherWithWatchListSemantics(&cache.ListWatch{
			ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
				o.ResourceVersion = "" // a list from an API server's cache can lack resources that have records
				return api.List(ctx, o)
			},
			WatchFuncWithContext: api.Watch,
		}, c.Cluster),
		Transform: func(o any) (any, error) {
			if u, ok := o.(*unstructured.Unstructured); ok {
				u.SetManagedFields(nil)
				u.SetAnnotations(nil)
			}
			return o, nil
		},
		Handler: cache.ResourceEventHandlerFuncs{
			AddFunc:    func(o any) { c.changed(kind, o.(*unstructured.Unstructured)) },
			UpdateFunc: func(_, o any) { c.changed(kind, o.(*unstructured.Unstructured)) },
			DeleteFunc: func(o any) { c.deleted(kind, o) },
		},
	})
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { informer.RunWithContext(ctx) })
	if !cache.WaitForCacheSync(ctx.Done(), informer.HasSynced) {
		return
	}
	for err := c.checkDefinition(ctx, kind); err != nil; err = c.checkDefinition(ctx, kind) {
		if log.FromContext(ctx).Error(err, "cannot apply custom resources", "kind", kind.Name); !retry.Sleep(ctx, retryInterval) {
			return
		}
	}
	c.complete(kind)
	if !c.ReadOnly {
		c.sweep(ctx, kind)
	}
}

// neverDefined waits until the API server has said whether it has the definition of a kind, and reports whether it lacks it.
func (c *Controller) neverDefined(ctx context.Context, kind kubekinds.Kind) bool {
	for {
		_, err := c.Cluster.Resource(definitions).Get(ctx, kind.Definition(), metav1.GetOptions{})
		if err == nil || apierrors.IsNotFound(err) {
			return err != nil
		}
		log.FromContext(ctx).Error(err, "cannot find out whether policies protect routes", "kind", kind.Name)
		if !retry.Sleep(ctx, time.Second) {
			return false
		}
	}
}

// checkDefinition fails unless the absence of a resource means that a user has deleted it. Kubernetes deletes all
// resources of a kind along with its definition.
func (c *Controller) checkDefinition(ctx context.Context, kind kubekinds.Kind) error {
	definition, err := c.Cluster.Resource(definitions).Get(ctx, kind.Definition(), metav1.GetOptions{})
	if err == nil && definition.GetDeletionTimestamp() != nil {
		return fmt.Errorf("the CustomResourceDefinition %s is being deleted", kind.Definition())
	}
	return err
}

func (c *Controller) complete(kind kubekinds.Kind) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.listed[kind] = true
	c.policiesChanged()
	for u := range c.groups {
		if u.Kind == kind {
			c.queue.Add(u)
		}
	}
}

// changed parses a resource at once, so that the Gateway controller learns of a policy no later than of its route.
func (c *Controller) changed(kind kubekinds.Kind, in *unstructured.Unstructured) {
	u := unit{kind, in.GetNamespace()}
	defer c.queue.Add(u)
	c.mu.Lock()
	old := c.group(u).objects[in.GetName()]
	same := old != nil && !old.deleted && old.uid == in.GetUID() && old.generation == in.GetGeneration()
	if same {
		old.observe(in)
	}
	c.mu.Unlock()
	if same {
		return
	}
	o := c.parse(u, in)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.group(u).objects[o.name] = o
	if o.policy != nil || old != nil && old.policy != nil {
		c.policiesChanged()
	}
}

func (c *Controller) deleted(kind kubekinds.Kind, in any) {
	name, err := cache.DeletionHandlingObjectToName(in)
	if err != nil { // every resource has metadata
		return
	}
	u := unit{kind, name.Namespace}
	c.mu.Lock()
	defer c.mu.Unlock()
	if o := c.group(u).objects[name.Name]; o != nil {
		o.deleted = true
	}
	c.queue.Add(u)
}
