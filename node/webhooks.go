package node

import (
	"supercluster/api/server"
	"supercluster/health"
	"supercluster/internal/base/lifecycle"
	"supercluster/secrets/envelope"
	"supercluster/webhook"
)

// newWebhooks delivers the events of webhooks.
func newWebhooks(e env, key *envelope.Key, checker *health.Runner) feature {
	c := e.config
	runner, err := webhook.New(webhook.Config{
		Region: e.region, Views: e.live, Oldest: func() uint64 { return e.region.Status().Compacted.Data }, Secrets: key,
		Node: c.Node, Version: e.version, Paused: c.Webhooks.Paused, AllowLinkLocal: c.Health.AllowLinkLocal, IsServer: checker.IsServer,
		Log: e.log("webhook"), Meter: e.meter("webhook"),
	})
	return feature{
		parts: []lifecycle.Part{{Name: "webhooks", Run: runner.Run}},
		rpcs:  rpcs{webhook.Method: runner.Handle},
		api:   func(c *server.Config) { c.Webhooks = runner },
		err:   err,
	}
}
