package proxy

import (
	"cmp"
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
	// Missing, if set, returns why the sidecar is not ready with some ports, or "". obstacle, unless it is empty, is such a reason.
	Missing func(open []Address, obstacle string) string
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

// missing returns what the proxy lacks for Config.Listening, or "".
func (e *engine) missing(open []Address) string {
	switch {
	case e.Sidecar.Missing == nil && len(open) == 0:
		return "the proxy has no listener"
	case e.Sidecar.Missing == nil:
		return ""
	case e.identityExpired():
		return e.Sidecar.Missing(open, "the saved workload certificate has expired, and no server has sent a new one")
	}
	for _, err := range e.listeners.unbound() {
		if fault.Is(err, fault.Conflict) {
			return e.Sidecar.Missing(open, "a port of the sidecar is already in use")
		}
	}
	return e.Sidecar.Missing(open, "")
}

func (e *engine) identityExpired() bool {
	own := e.certs.Certificate(resources.WorkloadSecret)
	return e.routes.Sidecar && own != nil && time.Now().After(own.Leaf.NotAfter)
}

// checkSuccessor fails if a sidecar would replace another process without being ready itself.
func (e *engine) checkSuccessor() error {
	if !e.routes.Sidecar || e.Claim == nil && !e.listeners.Sockets().TakingOver() {
		return nil
	}
	open := e.listeners.Addresses()
	reason := e.missing(open)
	isSidecarPort := func(a Address) bool { return sidecar.IsInbound(a.Name) }
	if e.Bootstrap.Instance != "" && !slices.ContainsFunc(open, isSidecarPort) { // OptionalPort applies only to a first start
		reason = cmp.Or(reason, "the instance "+e.Bootstrap.Instance+" is not registered with a sidecar port")
	}
	if reason != "" {
		return fault.New(fault.Conflict, "cannot take over: %s", reason).WithHint(keepsServing)
	}
	return nil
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
