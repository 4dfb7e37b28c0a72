// Package envoy runs Envoy as a child process, reports when it is ready, and drains it on a signal.
//
// The bootstrap and the token are only in files of a private directory, never in arguments or the
// environment. Run takes over the signals of the process, so a process calls it once.
package envoy

import (
	"context"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"supercluster/agent/launch"
	"supercluster/internal/base/lifecycle"
)

const (
	pollInterval = 50 * time.Millisecond
	// slowStart is when a proxy that is not ready is reported.
	slowStart = 10 * time.Second
	// sameSignal is how long a second signal counts as the first: timeout(1) signals a process and its group.
	sameSignal = 100 * time.Millisecond
	// exitTimeout is how long Envoy has to exit after SIGTERM.
	exitTimeout = 5 * time.Second

	exitInterrupted = 128 + int(syscall.SIGINT)
	exitTerminated  = 128 + int(syscall.SIGTERM)
)

// Config describes one Envoy. Its functions are called from other goroutines, one at a time.
type Config struct {
	Program string
	// Arguments are added to Envoy's command line; see CheckArguments.
	Arguments []string
	Dir       Dir
	Bootstrap []byte
	// Sidecar is true if only inbound listeners are drained, and Mesh if the proxy has a service's identity.
	Sidecar, Mesh bool
	// Transparent is true if the sidecar accepts redirected connections.
	Transparent  bool
	DrainTimeout time.Duration
	// MinDrain is how long Envoy keeps running after a signal even if it is unused, within DrainTimeout.
	MinDrain time.Duration
	// Leave is closed to announce a shutdown: Envoy asks HTTP clients to close their connections, but keeps its
	// ports open.
	Leave <-chan struct{}
	// StopsLast is true if a signal after Leave means that the application of the sidecar has exited.
	StopsLast bool
	// Hung, if set, is called when a ready Envoy stops responding, and when it responds again.
	Hung func(bool)
	// NotReady, if set, is called with the reason while Envoy starts, and when a signal stops it.
	NotReady func(reason string)
	// Missing describes what the proxy lacks to be ready with these listeners, or returns "".
	Missing func([]Listener) string
	// OptionalPort is true if Missing may not require the sidecar port. A port conflict still prevents readiness.
	OptionalPort bool
	// Ready is called once, with the address or socket of the admin interface.
	Ready  func(listeners []Listener, admin string)
	Remark func(format string, args ...any)
}

// Run runs Envoy until it exits or a signal has stopped it, and returns its exit code. It returns an
// error only if Envoy did not start.
func Run(ctx context.Context, c *Config) (int, error) {
	if err := c.Dir.write(bootstrapFile, c.Bootstrap); err != nil {
		return 0, err
	}
	env := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "SUPERCLUSTER_TOKEN=") })
	process, signals, err := launch.StartBackground(ctx, c.arguments(), env, syscall.SIGHUP, syscall.SIGUSR1)
	if err != nil {
		return 0, err
	}
	s, a := &supervisor{process: process, signals: signals}, newAdmin(c.Dir)
	ctx = context.WithoutCancel(ctx) // from here on, only a signal stops Envoy
	ready := false
	stopped := s.during(ctx, func(ctx context.Context) {
		if ready = c.awaitReady(ctx, a); ready {
			c.watch(ctx, a)
		}
	})
	if !stopped {
		return process.Code(), nil
	}
	c.notReady("draining")
	if ready || len(listenersNow(ctx, a)) > 0 {
		c.Remark("draining for at most %v; a second signal stops Envoy at once", c.DrainTimeout)
		limited, cancel := context.WithTimeout(ctx, c.DrainTimeout)
		defer cancel()
		if s.during(limited, func(ctx context.Context) { c.drain(ctx, a) }) {
			process.Signal(syscall.SIGKILL)
			<-process.Done()
			return exitInterrupted, nil
		}
	}
	return s.terminate(), nil
}

func (c *Config) notReady(reason string) {
	if c.NotReady != nil {
		c.NotReady(reason)
	}
}

// listenersNow returns the listeners of an Envoy that is not ready, which may already be in use.
func listenersNow(ctx context.Context, a *admin) []Listener {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	listeners, _ := a.listeners(ctx) // an Envoy that does not respond has none
	return listeners
}

// awaitReady reports whether Envoy became ready before ctx ended.
func (c *Config) awaitReady(ctx context.Context, a *admin) bool {
	start, pause := time.Now(), pollInterval
	for ; ctx.Err() == nil; lifecycle.Sleep(ctx, pause) {
		listeners, err := a.listeners(ctx)
		missing := "Envoy has not received its configuration"
		if err == nil {
			if missing = c.Missing(listeners); missing == "" && c.OptionalPort && a.portInUse(ctx) {
				missing = "a port of the sidecar is already in use"
			}
			if missing == "" {
				c.Ready(listeners, a.address())
				return true
			}
		}
		c.notReady(missing)
		if pause == pollInterval && time.Since(start) > slowStart {
			c.Remark("warning: not ready after %v: %s; see Envoy's log and `supercluster proxy status`", slowStart, missing)
			pause = 10 * pollInterval
		}
	}
	return false
}

// supervisor handles the signals for a running Envoy.
type supervisor struct {
	process *launch.Background
	signals <-chan os.Signal
	// stopAsked is the time of the last signal that asked to stop.
	stopAsked time.Time
}

// during runs a task until it ends, Envoy exits or a signal asks to stop. It reports the last case.
func (s *supervisor) during(ctx context.Context, task func(context.Context)) (stop bool) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { defer cancel(); task(ctx) })
	for {
		select {
		case <-ctx.Done():
			return false
		case <-s.process.Done():
			return false
		case sig := <-s.signals:
			if sig == syscall.SIGUSR1 { // reopens the access logs
				s.process.Signal(syscall.SIGUSR1)
			} else if time.Since(s.stopAsked) > sameSignal {
				s.stopAsked = time.Now()
				return true
			}
		}
	}
}

// terminate stops Envoy and returns its exit code.
func (s *supervisor) terminate() int {
	s.process.Signal(syscall.SIGTERM)
	kill := time.AfterFunc(exitTimeout, func() { s.process.Signal(syscall.SIGKILL) })
	defer kill.Stop()
	if code := s.process.Code(); code != exitTerminated { // it has no handler while it starts
		return code
	}
	return 0
}
