package discovery

import (
	"context"
	"errors"
	"sync"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
	"supercluster/registry"
)

// The pause after a failure doubles from firstBackoff to maxBackoff, and starts again after a provider
// has run for that long.
const (
	firstBackoff = 100 * time.Millisecond
	maxBackoff   = 5 * time.Second
)

// session runs the provider of one version of a resource and its secrets.
type session struct {
	access *access
	inbox  *inbox
	stop   func()
}

func (w *worker) startSession(ctx context.Context, v *registry.View, d *registry.DiscoveryView) *session {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	s := &session{access: newAccess(&w.cfg, v, d.Message, d.TenantBound), inbox: newInbox(w.wake)}
	s.stop = func() {
		cancel()
		running.Wait()
		s.access.close()
	}
	running.Go(func() { w.follow(ctx, s) })
	return s
}

// follow calls the provider again whenever it loses its source, until ctx ends.
func (w *worker) follow(ctx context.Context, s *session) {
	backoff := retry.Backoff{First: firstBackoff, Max: maxBackoff}
	for {
		began := time.Now()
		err := s.access.use(func(p Provider) error { return p.Follow(ctx, s.inbox) })
		if ctx.Err() != nil {
			return
		}
		if err == nil {
			err = errors.New("the source closed the connection")
		}
		w.countError(ctx)
		if reason := s.access.redact(err.Error()); s.inbox.fail(reason) {
			w.log.Warn("cannot follow the source; its instances are kept", "error", reason)
		}
		if time.Since(began) > maxBackoff {
			backoff.Reset()
		}
		if !lifecycle.Sleep(ctx, retry.Jitter(backoff.Next())) {
			return
		}
	}
}
