package proxy

import (
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/proxy/internal/listener"
)

// keepsServing is the hint for a takeover that fails.
const keepsServing = "the running proxy keeps serving; correct the configuration, or stop that proxy first"

// listeners decides which failures of listeners end the proxy.
type listeners struct {
	*listener.Set
	single bool // the proxy has one port, and is useless without it
	// fromFiles is set with -f. An access log that cannot be opened is then a warning, because a rejection would stop its retries.
	fromFiles bool
	fatal     chan error
	log       *slog.Logger

	mu     sync.Mutex
	closed map[string]closedListener // the listeners that are configured but not open
}

type closedListener struct {
	source *pb.BuiltinListener
	err    error
}

func newListeners(single bool, c listener.Config) *listeners {
	return &listeners{Set: listener.NewSet(c), single: single, fatal: make(chan error, 1), log: c.Log, closed: map[string]closedListener{}}
}

// Put implements config.Listeners.
func (l *listeners) Put(name string, m *pb.BuiltinListener) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.closed, name)
	err := l.Set.Put(name, m)
	if _, ok := errors.AsType[listener.LogError](err); ok && l.fromFiles {
		l.log.Warn("a listener is served without an access log, which is tried again every second", "listener", name, "error", err)
		return nil
	}
	if err == nil || slices.ContainsFunc(l.Addresses(), func(a listener.Address) bool { return a.Name == name }) {
		return err
	}
	l.closed[name] = closedListener{m, err}
	if bind, ok := errors.AsType[listener.BindError](err); ok && l.single && len(l.fatal) == 0 {
		l.fatal <- bind.Unwrap()
	}
	return err
}

// Remove implements config.Listeners.
func (l *listeners) Remove(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.closed, name)
	l.Set.Remove(name)
}

// check returns an error if the proxy must not start with its first configuration. With successor, it replaces another
// process even if the two have no socket in common.
func (l *listeners) check(withoutCertificate []string, successor bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case len(l.fatal) > 0:
		return <-l.fatal
	case !successor && !l.Sockets().TakingOver():
	case len(withoutCertificate) > 0:
		return fault.New(fault.Conflict, "cannot take over: listener %s has no usable certificate", withoutCertificate[0]).WithHint(keepsServing)
	case len(l.closed) > 0:
		name := slices.Sorted(maps.Keys(l.closed))[0]
		return fault.Wrap(fault.Conflict, l.closed[name].err, "cannot take over without listener %s", name).WithHint(keepsServing)
	case len(l.Addresses()) == 0:
		return fault.New(fault.Conflict, "cannot take over without any listener").WithHint(keepsServing)
	}
	return nil
}
