package node

import (
	"context"

	"supercluster/internal/base/lifecycle"
	"supercluster/internal/certs/acme"
	"supercluster/internal/tasks/leading"
)

// acmePart obtains and renews certificates while this node is the leader.
func acmePart(p *process) lifecycle.Part {
	runner := acme.New(acme.Config{
		Region: acme.Cluster{Node: p.region, Views: p.live}, Key: p.secrets,
		AllowLinkLocal: p.config.Health.AllowLinkLocal, IsServer: p.health.IsServer, Log: p.telemetry.Log().With("part", "acme"),
	})
	paused := p.config.Webhooks.Paused // the copy in a restore drill must not order certificates or change DNS records
	return lifecycle.Part{Name: "acme", Run: func(ctx context.Context) error {
		if !paused {
			leading.While(ctx, p.region.Leads, runner.Lead)
		}
		<-ctx.Done()
		return nil
	}}
}
