package node

import (
	"context"

	"supercluster/api/adminsocket"
	"supercluster/api/sweep"
	"supercluster/internal/base/lifecycle"
	"supercluster/registry/rbac"
)

// adminSocketPart serves `rbac init` and `rbac reset`. It starts before the API serves, so that they
// work as soon as the node reports that it is ready.
func (p *process) adminSocketPart() lifecycle.Part {
	ready := make(chan struct{})
	return lifecycle.Part{Name: "admin socket", Ready: ready, Run: p.withAPI(func(ctx context.Context) error {
		return adminsocket.New(adminsocket.Config{
			DataDir: p.config.DataDir, Region: p.config.Region, Grants: p.api.Grants(), Audit: p.auditAdminSocket,
			TokenRequired: !p.dev && p.tlsFiles == nil, Log: p.telemetry.Log().With("part", "rbac"),
		}).Run(ctx, func() { close(ready) })
	})}
}

// tokenSweepPart removes expired tokens, and exports the metrics of tokens.
func (p *process) tokenSweepPart() lifecycle.Part {
	ready := make(chan struct{})
	return lifecycle.Part{Name: "token sweep", Ready: ready, Run: p.withAPI(func(ctx context.Context) error {
		if err := sweep.Measure(p.telemetry.Meter("rbac"), func() *rbac.Policy { return p.live.View().Policy() }); err != nil {
			return err
		}
		close(ready)
		sweep.Run(ctx, sweep.Config{
			Grants: p.api.Grants(), View: p.live.View, IsLeader: func() bool { return p.region.Status().Leader == p.config.Node },
			Log: p.telemetry.Log().With("part", "rbac"),
		})
		return nil
	})}
}

// withAPI delays a part until the API has been created.
func (p *process) withAPI(run func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if !lifecycle.Await(ctx, p.assembled) {
			return nil
		}
		return run(ctx)
	}
}
