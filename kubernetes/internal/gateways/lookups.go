package gateways

import (
	"context"
	"maps"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/runtime"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"supercluster/internal/base/fault"
	"supercluster/migrate/kubernetes/gatewayapi"
)

// EndpointsKind is the kind of a reference to all EndpointSlices of the Service with that name.
const EndpointsKind = "Endpoints"

// lookups has the objects that the last translation asked for. Only their changes cause another one.
type lookups struct {
	mu  sync.Mutex
	all map[ref]*lookup
}

// lookup is an object, or its absence. Only the field stale is shared between goroutines.
type lookup struct {
	object map[string]any
	// service is the object if it is a Service.
	service corev1.Service
	// ready is set for endpoints of which one is ready.
	ready       bool
	stale, used bool
}

// Changed reports that an object of the core group was created, changed or deleted. It does not block.
func (c *Controller) Changed(r gatewayapi.Reference) {
	c.lookups.mu.Lock()
	defer c.lookups.mu.Unlock()
	if l := c.lookups.all[r]; l != nil {
		l.stale = true
		c.Wake()
	}
}

// lookUp never returns nil. It registers the lookup before it reads, so that no change is missed.
func (c *Controller) lookUp(ctx context.Context, r ref) (*lookup, error) {
	c.lookups.mu.Lock()
	l := c.lookups.all[r]
	known := l != nil && !l.stale
	if !known {
		l = &lookup{}
		c.lookups.all[r] = l
	}
	c.lookups.mu.Unlock()
	if l.used = true; known {
		return l, nil
	}
	if err := c.fill(ctx, r, l); err != nil {
		c.lookups.mu.Lock()
		defer c.lookups.mu.Unlock()
		l.stale = true
		return l, fault.Wrap(fault.Unavailable, err, "cannot read the %s %s/%s", r.Kind, r.Namespace, r.Name)
	}
	return l, nil
}

func (c *Controller) fill(ctx context.Context, r ref, l *lookup) (err error) {
	key := kube.ObjectKey{Namespace: r.Namespace, Name: r.Name}
	var cached kube.Object
	switch r.Kind {
	case "Namespace":
		cached = &corev1.Namespace{}
	case "Service":
		cached = &l.service
	case EndpointsKind:
		var list discoveryv1.EndpointSliceList
		err = c.Cache.List(ctx, &list, kube.InNamespace(r.Namespace), kube.MatchingLabels{discoveryv1.LabelServiceName: r.Name})
		l.ready = slices.ContainsFunc(list.Items, func(s discoveryv1.EndpointSlice) bool {
			return slices.ContainsFunc(s.Endpoints, func(e discoveryv1.Endpoint) bool { return e.Conditions.Ready == nil || *e.Conditions.Ready })
		})
		return err
	default:
		if c.mirror.get(r) == nil {
			return nil
		}
		object, err := c.fetch(ctx, corev1.SchemeGroupVersion.WithKind(r.Kind), key)
		if object != nil {
			l.object = object.Object
		}
		return err
	}
	if err := c.Cache.Get(ctx, key, cached); err != nil {
		return kube.IgnoreNotFound(err)
	}
	if l.object, err = runtime.DefaultUnstructuredConverter.ToUnstructured(cached); err == nil {
		l.object["apiVersion"], l.object["kind"] = "v1", r.Kind
	}
	return err
}

// forgetUnused drops the objects that nobody has asked for since the last call.
func (l *lookups) forgetUnused() {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.all, func(_ ref, one *lookup) bool {
		unused := !one.used
		one.used = false
		return unused
	})
}
