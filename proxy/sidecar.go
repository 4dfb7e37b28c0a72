package proxy

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/proxy/internal/listener"
	"supercluster/xds/resources"
	"supercluster/xds/sidecar"
)

// Sidecar says when a sidecar is ready, and how it stops.
type Sidecar struct {
	// Complete, if set, reports whether the sidecar has all ports that it needs. obstacle, unless it is empty, is why it cannot serve anyway.
	Complete func(open []Address, obstacle string) bool
	// CallLog is the file for the calls that it denies or audits. The default is the standard output.
	CallLog string
	// OptionalPort lets it start although it cannot open the sidecar port of its instance.
	OptionalPort bool
	// StopsLast is set if a stop after Config.Leave means that its application has exited.
	StopsLast bool
}

const (
	// quietPeriod is how long a sidecar must be unused before it closes the ports for its application.
	quietPeriod = time.Second
	// flushPeriod is how long TCP connections can deliver their last data after the application has exited.
	flushPeriod = 3 * time.Second
	drainPoll   = 50 * time.Millisecond
)

// outlastApplication closes the inbound ports, and waits while the application may still make calls. It calls cut to close the
// connections that an application has left behind.
func (e *engine) outlastApplication(ctx context.Context, cut func()) {
	e.listeners.Leave()
	start, quietSince, last := time.Now(), time.Now(), uint64(0)
	for lifecycle.Sleep(ctx, drainPoll) && !isClosed(e.listeners.Sockets().Replaced()) {
		now := e.listeners.Activity()
		abandoned := e.Sidecar.StopsLast && isClosed(e.Leave) && time.Since(start) >= flushPeriod
		done := now.Accepted + e.stats.Responses()
		if done != last || now.Draining > 0 || now.Sessions > 0 && !abandoned || e.clusters.Requests() > 0 {
			quietSince, last = time.Now(), done
		}
		if time.Since(quietSince) >= quietPeriod && time.Since(start) >= e.MinDrain {
			if abandoned && now.Sessions > 0 {
				cut()
			}
			return
		}
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// complete reports whether the proxy has the listeners that Config.Listening waits for.
func (e *engine) complete(open []Address) bool {
	if e.Sidecar.Complete == nil {
		return len(open) > 0
	}
	inUse := slices.ContainsFunc(slices.Collect(maps.Values(e.listeners.unbound())), func(err error) bool {
		return fault.Is(err, fault.Conflict)
	})
	obstacle := ""
	if inUse {
		obstacle = "a port of the sidecar is already in use"
	} else if own := e.certs.Certificate(resources.WorkloadSecret); own != nil && time.Now().After(own.Leaf.NotAfter) {
		obstacle = "the saved workload certificate has expired, and no server has sent a new one"
	}
	return e.Sidecar.Complete(open, obstacle)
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
