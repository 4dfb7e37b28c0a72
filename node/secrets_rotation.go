package node

import (
	"context"

	"supercluster/api/core"
	"supercluster/audit"
	"supercluster/internal/base/fault"
	"supercluster/internal/compat/vaultengines"
	"supercluster/region/record"
	"supercluster/secrets/rotation"
)

// makeRotation creates the part that rotates secrets.
func (p *process) makeRotation() (err error) {
	c, t := p.config, p.telemetry
	p.secret.Rotation, err = rotation.New(rotation.Config{
		Region: p.region, View: p.live.View, Store: p.secret.Store, Copies: p.secret.Replicas, Audit: p.auditRotation,
		Sealed:  func(ctx context.Context) *fault.Error { return p.secret.Ring.Status(ctx).Sealed },
		Version: p.version, Paused: c.Webhooks.Paused, AllowLinkLocal: c.Health.AllowLinkLocal, IsServer: p.health.IsServer,
		Log: t.Log().With("part", "rotation"), Meter: t.Meter("rotation"),
	})
	p.secret.Engines = vaultengines.New(p.secret.Store, p.secret.Rotation)
	p.region.Handle(rotation.Method, p.secret.Rotation.Handle)
	return err
}

func (p *process) auditRotation(ctx context.Context, event rotation.Event) error {
	if p.audit == nil {
		return nil
	}
	tenant, _ := p.live.View().Tenant(event.Secret.Tenant)
	e := audit.Entry{
		Actor: rotation.Actor, Method: event.Method, Verb: string(event.Verb), Kind: record.KindSecret.Name(),
		Tenant: event.Secret.Tenant, TenantUID: tenant.GetUid(), Namespace: event.Secret.Namespace, Names: []string{event.Secret.Name},
		Outcome: audit.OutcomeOK, Reason: event.Reason, Revision: event.Revision, RequestID: core.MintRequestID(),
	}
	if event.Started {
		e.Outcome = audit.OutcomeStarted
	} else if event.Err != nil {
		e.Outcome = fault.KindOf(event.Err).String()
	}
	return p.audit.RecordSync(ctx, &e)
}
