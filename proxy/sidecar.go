package proxy

import (
	"errors"
	"maps"
	"slices"

	"supercluster/internal/base/fault"
	"supercluster/proxy/internal/listener"
	"supercluster/xds/sidecar"
)

// Sidecar says when a sidecar is ready, and how it stops.
type Sidecar struct {
	// Complete, if set, reports whether the sidecar has all ports that it needs. inUse is set if another program has one.
	Complete func(open []Address, inUse bool) bool
	// OptionalPort lets it start although it cannot open the sidecar port of its instance.
	OptionalPort bool
}

// complete reports whether the proxy has the listeners that Config.Listening waits for.
func (e *engine) complete(open []Address) bool {
	if e.Sidecar.Complete == nil {
		return len(open) > 0
	}
	inUse := slices.ContainsFunc(slices.Collect(maps.Values(e.listeners.unbound())), func(err error) bool {
		return fault.Is(err, fault.Conflict)
	})
	return e.Sidecar.Complete(open, inUse)
}

// checkSidecarPorts fails if a starting sidecar cannot open a port. Later, the other ports keep serving.
func (e *engine) checkSidecarPorts() error {
	if e.Bootstrap.Service == "" {
		return nil
	}
	unbound := e.listeners.unbound()
	for _, name := range slices.Sorted(maps.Keys(unbound)) {
		if !e.Sidecar.OptionalPort || !sidecar.IsInbound(name) || sidecar.IsRedirected(name) {
			return unbound[name]
		}
	}
	return nil
}

// unbound returns the errors of the listeners whose sockets could not be opened.
func (l *listeners) unbound() map[string]error {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := map[string]error{}
	for name, closed := range l.closed {
		if bind, ok := errors.AsType[listener.BindError](closed.err); ok {
			all[name] = bind.Unwrap()
		}
	}
	return all
}
