package node

import "supercluster/webhook"

// makeWebhooks creates the part that delivers the events of webhooks.
func (p *process) makeWebhooks() (err error) {
	c, t := p.config, p.telemetry
	p.webhooks, err = webhook.New(webhook.Config{
		Region: p.region, Views: p.live, Oldest: func() uint64 { return p.region.Status().Compacted.Data }, Secrets: p.secrets,
		Node: c.Node, Version: p.version, Paused: c.Webhooks.Paused, AllowLinkLocal: c.Health.AllowLinkLocal, IsServer: p.health.IsServer,
		Log: t.Log().With("part", "webhook"), Meter: t.Meter("webhook"),
	})
	p.region.Handle(webhook.Method, p.webhooks.Handle)
	return err
}
