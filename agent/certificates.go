package agent

import (
	"context"
	"fmt"
	"sync"

	"supercluster/internal/base/lifecycle"
)

// UseWorkloads sets where certificates come from. A configuration with certificates requires it.
func (a *Agent) UseWorkloads(w Workloads) { a.workloads = w }

// newKeeper returns the keeper of a certificate, and a function that reports whether it has replaced a
// file since the last call.
func (a *Agent) newKeeper(c Certificate) (k *keeper, changed func() bool) {
	dirty := false
	k = &keeper{Certificate: c, from: a.workloads, log: a.options.Log.With("directory", c.Directory), changing: func() error {
		if dirty = true; c.Reload.Line == "" {
			return nil
		}
		return markPending(c.target().Destination)
	}}
	return k, func() (was bool) {
		was, dirty = dirty, false
		return was
	}
}

// updateCertificates updates each certificate once, and schedules the reload commands.
func (a *Agent) updateCertificates(ctx context.Context) (errs []error) {
	for _, c := range a.certificates {
		k, changed := a.newKeeper(c)
		if err := k.once(ctx); err != nil {
			errs = append(errs, fmt.Errorf("the certificate in %s was not updated: %w", c.Directory, err))
		}
		if changed() && readPair(c.Directory, k.subject()) != nil {
			a.scheduleReload(c.target())
		}
	}
	return errs
}

// keepers maintain the certificates, each in its own goroutine, so that neither a template nor a
// command can delay a renewal.
type keepers struct {
	// signal has a value after an addition to changed.
	signal  chan struct{}
	changed sync.Map // with the directory as the key
	stop    func()
}

// start replaces the running keepers with those of the current configuration.
func (ks *keepers) start(ctx context.Context, a *Agent) {
	ks.stop()
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	ks.stop = func() { cancel(); running.Wait() }
	for _, c := range a.certificates {
		k, changed := a.newKeeper(c)
		running.Go(func() {
			k.run(ctx, func() {
				if !changed() || readPair(c.Directory, k.subject()) == nil { // a program cannot use the roots alone
					return
				}
				ks.changed.Store(c.Directory, true)
				lifecycle.Wake(ks.signal)
			})
		})
	}
}

// scheduleCertificateReloads schedules the commands of the certificates whose files have changed.
func (a *Agent) scheduleCertificateReloads(ks *keepers) {
	for _, c := range a.certificates {
		if _, changed := ks.changed.LoadAndDelete(c.Directory); !changed || c.Reload.Line == "" {
			continue
		}
		// A reload that was running during the change has removed the marker.
		if err := markPending(c.target().Destination); err != nil {
			a.options.Log.Warn("a restart before the reload would skip it", "error", err)
		}
		a.scheduleReload(c.target())
	}
}
