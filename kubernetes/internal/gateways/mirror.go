package gateways

import (
	"context"
	"maps"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
)

// mirror has the watched objects. The manager's cache does not suit them: it removes annotations, runs in every
// replica, and cannot start before a kind exists.
type mirror struct {
	mu sync.Mutex
	// stores has a store for each kind. Their names differ, also across groups.
	stores map[string]*store
	// clock counts the changes to anything but a status.
	clock uint64
}

// entry is a version of an object. It is never modified.
type entry struct {
	// Unstructured is nil if only the metadata of the kind is watched.
	*unstructured.Unstructured
	revision string
	// changedAt is the mirror's clock at the last change to anything but the status.
	changedAt uint64
}

// store has the objects of one kind, and is filled by a reflector.
type store struct {
	kind         schema.GroupVersionKind
	metadataOnly bool
	selector     labels.Selector
	// translated is set if the objects are the input of the translation.
	translated bool
	// changed must not block. statusOnly is set if the rest of the object is as before.
	changed func(r ref, statusOnly bool)

	c       *Controller
	stop    context.CancelFunc
	objects map[ref]*entry
	listed  bool
}

// watch starts to fill a store, which replaces any other of its kind.
func (c *Controller) watch(ctx context.Context, s *store) {
	ctx, s.stop = context.WithCancel(ctx)
	s.c, s.objects = c, map[ref]*entry{}
	c.setStore(s.kind.Kind, s)
	from := source{&cache.ListWatch{ListWithContextFunc: s.list, WatchFuncWithContext: s.watch}}
	reflector := cache.NewReflectorWithOptions(from, nil, s, cache.ReflectorOptions{Name: "gateways", TypeDescription: s.kind.Kind})
	c.running.Go(func() { reflector.RunWithContext(ctx) })
}

// setStore replaces the store of a kind, or removes it if s is nil.
func (c *Controller) setStore(kind string, s *store) {
	c.mirror.mu.Lock()
	defer c.mirror.mu.Unlock()
	if old := c.mirror.stores[kind]; old != nil {
		old.stop()
		c.Wake()
	}
	if c.mirror.stores[kind] = s; s == nil {
		delete(c.mirror.stores, kind)
	}
}

// get returns nil if the object does not exist, or is not known yet.
func (m *mirror) get(r ref) *entry {
	m.mu.Lock()
	defer m.mu.Unlock()
	if s := m.stores[r.Kind]; s != nil {
		return s.objects[r]
	}
	return nil
}

// list returns the objects of a kind, and whether they are all.
func (m *mirror) list(kind string) (map[ref]*entry, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if s := m.stores[kind]; s != nil {
		return maps.Clone(s.objects), s.listed
	}
	return nil, false
}

// snapshot is the input of a translation.
type snapshot struct {
	objects map[ref]*entry
	clock   uint64
}

// snapshot also returns the kinds that have not been listed.
func (m *mirror) snapshot() (all snapshot, unlisted []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	all = snapshot{map[ref]*entry{}, m.clock}
	var largest *store // cloning a map is much faster than filling one
	for _, s := range m.stores {
		if s.translated && (largest == nil || len(s.objects) > len(largest.objects)) {
			largest = s
		}
	}
	if largest != nil {
		all.objects = maps.Clone(largest.objects)
	}
	for kind, s := range m.stores {
		if !s.listed {
			unlisted = append(unlisted, kind)
		}
		if s.translated && s != largest {
			maps.Copy(all.objects, s.objects)
		}
	}
	slices.Sort(unlisted)
	return all, unlisted
}

func (s *store) refOf(object any) ref {
	o := object.(kube.Object)
	return ref{Group: s.kind.Group, Kind: s.kind.Kind, Namespace: o.GetNamespace(), Name: o.GetName()}
}

// put requires the lock of the mirror.
func (s *store) put(object any) error {
	r, e := s.refOf(object), &entry{revision: object.(kube.Object).GetResourceVersion()}
	old := s.objects[r]
	if old != nil && old.revision == e.revision {
		return nil
	}
	if !s.metadataOnly {
		content, err := runtime.DefaultUnstructuredConverter.ToUnstructured(object)
		if err != nil {
			return err
		}
		e.Unstructured = &unstructured.Unstructured{Object: content}
		e.SetGroupVersionKind(s.kind)
		e.SetManagedFields(nil)
		unstructured.RemoveNestedField(content, "metadata", "annotations", corev1.LastAppliedConfigAnnotation)
	}
	statusOnly := old != nil && s.translated && old.GetUID() == e.GetUID() && old.GetGeneration() == e.GetGeneration() &&
		maps.Equal(old.GetLabels(), e.GetLabels()) && maps.Equal(old.GetAnnotations(), e.GetAnnotations())
	if statusOnly {
		e.changedAt = old.changedAt
	} else {
		s.c.mirror.clock++
		e.changedAt = s.c.mirror.clock
	}
	s.objects[r] = e
	s.changed(r, statusOnly)
	return nil
}

// Add implements [cache.ReflectorStore].
func (s *store) Add(object any) error {
	s.c.mirror.mu.Lock()
	defer s.c.mirror.mu.Unlock()
	return s.put(object)
}

// Update implements [cache.ReflectorStore].
func (s *store) Update(object any) error { return s.Add(object) }

// Delete implements [cache.ReflectorStore].
func (s *store) Delete(object any) error {
	s.c.mirror.mu.Lock()
	defer s.c.mirror.mu.Unlock()
	delete(s.objects, s.refOf(object))
	s.changed(s.refOf(object), false)
	return nil
}

// Replace implements [cache.ReflectorStore]. It receives only complete lists.
func (s *store) Replace(all []any, _ string) error {
	s.c.mirror.mu.Lock()
	defer s.c.mirror.mu.Unlock()
	gone := maps.Clone(s.objects)
	for _, object := range all {
		if err := s.put(object); err != nil {
			return err
		}
		delete(gone, s.refOf(object))
	}
	for r := range gone {
		delete(s.objects, r)
		s.changed(r, false)
	}
	if !s.listed {
		s.listed = true
		s.c.Wake()
		s.c.wakeCRDs.send()
	}
	return nil
}

// Resync implements [cache.ReflectorStore].
func (s *store) Resync() error { return nil }

// source lists and watches the objects of a store.
type source struct{ *cache.ListWatch }

// IsWatchListSemanticsUnSupported turns off streaming lists, which fail with older versions of etcd.
func (source) IsWatchListSemanticsUnSupported() bool { return true }

func (s *store) newList() kube.ObjectList {
	var list kube.ObjectList = &unstructured.UnstructuredList{}
	if s.metadataOnly {
		list = &metav1.PartialObjectMetadataList{}
	}
	list.GetObjectKind().SetGroupVersionKind(s.kind.GroupVersion().WithKind(s.kind.Kind + "List"))
	return list
}

// list ignores the requested resource version: an outdated list would delete the newest routes.
func (s *store) list(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
	list := s.newList()
	return list, s.c.Live.List(ctx, list, &kube.ListOptions{LabelSelector: s.selector, Limit: options.Limit, Continue: options.Continue})
}

func (s *store) watch(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
	return s.c.Live.Watch(ctx, s.newList(), &kube.ListOptions{LabelSelector: s.selector, Raw: &options})
}
