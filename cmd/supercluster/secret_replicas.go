package main

import "supercluster/secrets/replica"

// makeSecretReplicas creates the part that exchanges secrets with other regions, if this region has an
// identity.
func (p *process) makeSecretReplicas() (err error) {
	if p.federation == nil || p.secret.Store == nil {
		return nil
	}
	p.secret.Replicas, err = replica.New(replica.Config{
		Self: p.identity.RegionID, Region: p.region, Views: p.live, Store: p.secret.Store,
		RegionKey: p.secret.Ring.RegionKey, Publish: p.federation.PublishSecretsKey, Rejecting: p.federation.RejectingPeers,
		Age: p.federation.Silence, AskOutdated: p.federation.AskCopyOutdated,
		Level: func() uint32 { return p.region.Status().FeatureLevel },
		Log:   p.telemetry.Log().With("part", "secret replication"), Meter: p.telemetry.Meter("replica"),
	})
	return err
}
