package core

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/registry/access"
)

// Hold runs a stream that spans tenants and cannot be resumed. The stream counts as a watch of its
// caller and of one of the caller's tenants. The context of run also ends when the node stops.
func (w *Watches) Hold(client context.Context, c *Caller, run func(context.Context) error) error {
	return w.hold(client, c, func() (func(), error) { return w.openInOwnTenant(c) }, func(ctx context.Context) error {
		return cmp.Or(run(ctx), context.Canceled)
	})
}

// HoldIn is like Hold for a stream that counts against a given tenant, and that can end without an
// error. An empty tenant means one of the caller's own.
func (w *Watches) HoldIn(client context.Context, c *Caller, tenant string, run func(context.Context) error) error {
	return w.hold(client, c, func() (func(), error) {
		if tenant == "" {
			return w.openInOwnTenant(c)
		}
		return w.tenants.OpenWatch(c, tenant)
	}, run)
}

// Count counts a watch of a caller and a tenant until release is called, or rejects it.
func (w *Watches) Count(c *Caller, tenant string) (release func(), err error) {
	if err := w.counts.enter(c.Principal.Name); err != nil {
		return nil, err
	}
	inTenant, err := w.tenants.OpenWatch(c, tenant)
	if err != nil {
		w.counts.leave(c.Principal.Name)
		return nil, err
	}
	return func() {
		inTenant()
		w.counts.leave(c.Principal.Name)
	}, nil
}

// CountSlow records a stream that was closed because its client stopped reading.
func (w *Watches) CountSlow(ctx context.Context) { w.slow.Add(context.WithoutCancel(ctx), 1) }

// SendTimeout returns how long one message to a client may take.
func (w *Watches) SendTimeout() time.Duration { return w.cfg.Limits.SendTimeout }

func (w *Watches) hold(client context.Context, c *Caller, open func() (release func(), err error), run func(context.Context) error) error {
	if err := w.counts.enter(c.Principal.Name); err != nil {
		return err
	}
	defer w.counts.leave(c.Principal.Name)
	release, err := open()
	if err != nil {
		return err
	}
	defer release()

	ctx, cancel := UntilStop(client, w.cfg.Stopping, nil)
	defer cancel()
	switch err = run(ctx); {
	case fault.Is(err, fault.SlowConsumer): // aborting the stream also ends the client's context
		w.slow.Add(context.WithoutCancel(client), 1)
	case err != nil && client.Err() != nil:
		return client.Err()
	case errors.Is(err, context.Canceled):
		return fault.New(fault.Unavailable, "this node is stopping").WithHint("open the stream on another node")
	}
	return err
}

// openInOwnTenant counts a watch against the first of the caller's tenants whose quota allows it. A
// caller with only region-wide roles has no tenant.
func (w *Watches) openInOwnTenant(c *Caller) (release func(), err error) {
	tenants := []string{cmp.Or(c.Principal.Tenant, c.Principal.Identity.GetTenant())}
	if c.Principal.Role == access.RoleAnonymous { // otherwise any tenant could throttle a listed certificate with a binding
		for _, s := range c.Principal.Rights.Sources() {
			tenants = append(tenants, s.Tenant)
		}
	}
	release = func() {}
	for _, tenant := range slices.Compact(tenants) {
		if tenant == "" || tenant == access.AllTenants {
			continue
		}
		if release, err = w.tenants.OpenWatch(c, tenant); err == nil {
			break
		}
	}
	return release, err
}
