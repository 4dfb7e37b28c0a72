package node

import (
	"context"
	"errors"

	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/noop"

	"supercluster/api/server"
	"supercluster/api/sweep"
	"supercluster/audit"
	"supercluster/federation/group"
	"supercluster/health"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/noderpc"
	"supercluster/secrets/handover"
)

// meter returns the meter of a part. The metrics of a server describe its own region, so the features of a group have none.
func (e env) meter(name string) metric.Meter {
	if e.host != nil {
		return noop.NewMeterProvider().Meter(name)
	}
	return e.process.meter(name)
}

// tenantUID returns the ID by which the audit log of this server knows a tenant.
func (e env) tenantUID(name string) string {
	if e.host != nil {
		e = *e.host
	}
	tenant, _ := e.live.View().Tenant(name)
	return tenant.GetUid()
}

// groupServices returns a function that gives a replica of the group the features which work on its secrets, certificates and tokens.
func groupServices(host env, checker *health.Runner, auditLog *audit.Log, api *pendingAPI) func(group.Base) (group.Services, error) {
	return func(b group.Base) (out group.Services, err error) {
		e := env{process: host.process, region: b.Store, live: b.Views, host: &host}
		keys := encryption{b.Ring, b.Secrets, b.Ring.Envelope()}
		_, rotating := newSecretRotation(e, keys, nil, checker, auditLog)
		features := []feature{
			newGroupAuditRebuild(e, auditLog),
			newSecretExpiry(e, keys.store),
			rotating,
			newACME(e, keys.envelope, checker, b.Serves),
			{rpcs: rpcs{noderpc.Applied: api.handler((*server.Server).HandleApplied)}}, // ACME counts the proxies of all members
			task("token sweep", func(ctx context.Context) error {
				leads := func() bool { leads, _ := b.Store.Leads(); return leads }
				sweep.Run(ctx, sweep.Config{Grants: b.Server().Grants(), View: b.Views.View, Log: e.log("group"), IsLeader: leads})
				return nil
			}),
			task("sealed leader", func(ctx context.Context) error { return handover.Run(ctx, b.Store, lockedMember{b}, e.log("group")) }),
		}
		for _, f := range features {
			for _, p := range f.parts {
				out.Parts = append(out.Parts, lifecycle.Part{Name: "group " + p.Name, Run: p.Run})
			}
			for method, handle := range f.rpcs {
				b.Store.Handle(method, handle)
			}
			err = errors.Join(err, f.err)
		}
		out.Configure = func(c *server.Config) {
			for _, f := range features {
				if f.api != nil {
					f.api(c)
				}
			}
		}
		return out, err
	}
}

// lockedMember implements handover.Ring. A witness leads only while nobody else can.
type lockedMember struct{ group.Base }

func (m lockedMember) LocksData() bool { return m.HoldsKeys() && m.Ring.LocksData() }

func (m lockedMember) UnsealedPeers(ctx context.Context) []string { return m.Ring.UnsealedPeers(ctx) }
