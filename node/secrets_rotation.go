package node

import (
	"context"

	"supercluster/api/core"
	"supercluster/api/server"
	"supercluster/api/vault/vaultengines"
	"supercluster/audit"
	"supercluster/health"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/secrets/replica"
	"supercluster/secrets/rotation"
)

// newSecretRotation rotates secrets, and drops the database logins whose leases have ended. The latter also runs on nodes
// without a Vault listener, because any node can be the leader.
func newSecretRotation(
	e env, keys encryption, replicas *replica.Runner, checker *health.Runner, auditLog *audit.Log,
) (*vaultengines.Engines, feature) {
	runner, err := rotation.New(rotation.Config{
		Region: e.region, View: e.live.View, Store: keys.store, Copies: replicas,
		Audit: func(ctx context.Context, event rotation.Event) error {
			return auditRotation(ctx, auditLog, e.tenantUID(event.Secret.Tenant), event)
		},
		Sealed:  func(ctx context.Context) *fault.Error { return keys.ring.Status(ctx).Sealed },
		Version: e.version, Paused: e.config.Webhooks.Paused, AllowLinkLocal: e.config.Health.AllowLinkLocal, IsServer: checker.IsServer,
		Log: e.log("rotation"), Meter: e.meter("rotation"),
	})
	engines := vaultengines.New(keys.store, runner)
	reaper := vaultengines.Reaper{
		Engines: engines, Region: e.region, Log: e.log("leases"), Meter: e.meter("leases"),
		Audit: func(entry *audit.Entry) {
			entry.RequestID, entry.TenantUID = core.MintRequestID(), e.tenantUID(entry.Tenant)
			if auditLog != nil {
				auditLog.Record(entry)
			}
		},
	}
	return engines, feature{
		parts: []lifecycle.Part{
			{Name: "secret rotation", Run: runner.Run},
			{Name: "database leases", Run: reaper.Run},
		},
		rpcs: rpcs{rotation.Method: runner.Handle},
		api:  func(c *server.Config) { c.SecretParts.Rotation, c.SecretParts.Engines = runner, engines },
		err:  err,
	}
}

func auditRotation(ctx context.Context, log *audit.Log, tenantUID string, event rotation.Event) error {
	if log == nil {
		return nil
	}
	e := audit.Entry{
		Actor: rotation.Actor, Method: event.Method, Verb: string(event.Verb), Kind: record.KindSecret.Name(),
		Tenant: event.Secret.Tenant, TenantUID: tenantUID, Namespace: event.Secret.Namespace, Names: []string{event.Secret.Name},
		Outcome: audit.OutcomeOK, Reason: event.Reason, Revision: event.Revision, RequestID: core.MintRequestID(),
	}
	if event.Started {
		e.Outcome = audit.OutcomeStarted
	} else if event.Err != nil {
		e.Outcome = fault.KindOf(event.Err).String()
	}
	return log.RecordSync(ctx, &e)
}
