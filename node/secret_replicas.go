package node

import (
	"supercluster/node/internal/sharedaccess"
	"supercluster/secrets/replica"
)

// makeSecretReplicas creates the parts that exchange secrets, certificates and access with other
// regions, if this region has an identity.
func (p *process) makeSecretReplicas() (err error) {
	if p.federation == nil || p.secret.Store == nil {
		return nil
	}
	if p.sharing, err = sharedaccess.New(sharedaccess.Config{
		Region: p.region, Views: p.live, Log: p.telemetry.Log().With("part", "shared access"), Meter: p.telemetry.Meter("rbac"),
	}); err != nil {
		return err
	}
	p.secret.Replicas, err = replica.New(replica.Config{
		Self: p.identity.RegionID, Region: p.region, Views: p.live, Store: p.secret.Store, CertificateKey: p.secrets,
		RegionKey: p.secret.Ring.RegionKey, Publish: p.federation.PublishSecretsKey, Rejecting: p.federation.RejectingPeers,
		Age: p.federation.Silence, AskOutdated: p.federation.AskCopyOutdated, Operator: p.federation.TenantOperator,
		Level: func() uint32 { return p.region.Status().FeatureLevel },
		Log:   p.telemetry.Log().With("part", "secret replication"), Meter: p.telemetry.Meter("replica"),
	})
	return err
}
