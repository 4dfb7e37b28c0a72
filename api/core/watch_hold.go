package core

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"supercluster/internal/fault"
	"supercluster/registry/access"
)

// Hold runs a stream that spans tenants and cannot be resumed. The stream counts as a watch of its
// caller and of one of the caller's tenants. The context of run also ends when the node stops.
func (w *Watches) Hold(client context.Context, c *Caller, run func(context.Context) error) error {
	if err := w.counts.enter(c.Principal.Name); err != nil {
		return err
	}
	defer w.counts.leave(c.Principal.Name)
	release, err := w.openInOwnTenant(c)
	if err != nil {
		return err
	}
	defer release()

	ctx, cancel := UntilStop(client, w.cfg.Stopping, nil)
	defer cancel()
	switch err = run(ctx); {
	case client.Err() != nil:
		return client.Err()
	case err == nil || errors.Is(err, context.Canceled):
		return fault.New(fault.Unavailable, "this node is stopping").WithHint("open the stream on another node")
	case fault.Is(err, fault.SlowConsumer):
		w.slow.Add(client, 1)
	}
	return err
}

// openInOwnTenant counts a watch against the first of the caller's tenants whose quota allows it. A
// caller with only region-wide roles has no tenant.
func (w *Watches) openInOwnTenant(c *Caller) (release func(), err error) {
	tenants := []string{cmp.Or(c.Principal.Tenant, c.Principal.Identity.GetTenant())}
	for _, s := range c.Principal.Rights.Sources() {
		tenants = append(tenants, s.Tenant)
	}
	release = func() {}
	for _, tenant := range slices.Compact(tenants) {
		if tenant == "" || tenant == access.AllTenants {
			continue
		}
		if release, err = w.tenants.openWatch(c, tenant); err == nil {
			break
		}
	}
	return release, err
}
