package register

import (
	"context"
	"sync"

	"supercluster/internal/base/lifecycle"
	"supercluster/registry"
	"supercluster/registry/consulname"
)

// turns orders the requests of this server that would otherwise conflict and be proposed again. The
// comparisons of the transactions do not depend on it. The zero value is ready for use.
type turns struct {
	mu   sync.Mutex
	held map[registry.InstanceKey]chan struct{}
}

// take waits until nobody holds key, and returns the function that releases it.
func (t *turns) take(ctx context.Context, key registry.InstanceKey) (release func(), err error) {
	for {
		t.mu.Lock()
		released, held := t.held[key]
		if !held {
			if t.held == nil {
				t.held = map[registry.InstanceKey]chan struct{}{}
			}
			released = make(chan struct{})
			t.held[key] = released
		}
		t.mu.Unlock()
		if !held {
			return func() {
				t.mu.Lock()
				defer t.mu.Unlock()
				delete(t.held, key)
				close(released)
			}, nil
		}
		if !lifecycle.Await(ctx, released) {
			return nil, context.Cause(ctx)
		}
	}
}

// inTurn calls write when no other request changes the same service ID on the node. The first instance of a
// service claims its name, so while the service is empty, write also waits for the other registrations of
// that name. name is empty if the request registers no service.
func (g *Registrar) inTurn(ctx context.Context, ns registry.NamespaceKey, node, serviceID, name string, write func() error) error {
	release, err := g.turns.take(ctx, ns.Service("").Instance(serviceID+"@"+node))
	if err != nil {
		return err
	}
	defer release()
	if name == "" {
		return write()
	}
	service := ns.Service(consulname.Service(name))
	empty := func() bool {
		s, ok := g.cfg.Views.View().Service(service)
		return !ok || len(s.Local()) == 0
	}
	if !empty() {
		return write()
	}
	releaseName, err := g.turns.take(ctx, service.Instance(""))
	if err != nil {
		return err
	}
	if empty() {
		defer releaseName()
	} else {
		releaseName()
	}
	return write()
}
