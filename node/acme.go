package node

import (
	"context"
	"time"

	"supercluster/health"
	"supercluster/internal/tasks/leading"
	"supercluster/registry"
	"supercluster/secrets/acme"
	"supercluster/secrets/envelope"
)

// newACME obtains and renews certificates while this node is the leader. stores may be nil.
func newACME(e env, key *envelope.Key, checker *health.Runner, stores func(registry.NamespaceKey) bool) feature {
	runner := acme.New(acme.Config{
		Region: acme.Cluster{Node: e.region, Views: e.live}, Key: key, KeepUnused: 24 * time.Hour, Stores: stores,
		AllowLinkLocal: e.config.Health.AllowLinkLocal, IsServer: checker.IsServer, Log: e.log("acme"),
	})
	paused := e.config.Webhooks.Paused // the copy in a restore drill must not order certificates or change DNS records
	return task("acme", func(ctx context.Context) error {
		if !paused {
			leading.While(ctx, e.region.Leads, runner.Lead)
		}
		<-ctx.Done()
		return nil
	})
}
