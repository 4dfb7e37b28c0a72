package node

import (
	"supercluster/api/server"
	"supercluster/federation"
	"supercluster/federation/group"
	"supercluster/federation/sharedaccess"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/noderpc"
	"supercluster/secrets/replica"
)

// newSharedAccess sends tokens, roles and bindings to other regions. The sender is nil without federation.
func newSharedAccess(e env, peers *federation.Federation, host *group.Host) (*sharedaccess.Sender, feature) {
	if peers == nil {
		return nil, feature{}
	}
	sender, err := sharedaccess.New(sharedaccess.Config{
		Region: e.region, Views: e.live, Group: host, Log: e.log("shared access"), Meter: e.meter("rbac"),
		Self: e.identity.RegionID, Silence: peers.Silence, Operator: peers.TenantOperator,
	})
	host.HandleAccess(sender)
	return sender, feature{
		parts: []lifecycle.Part{{Name: "shared access", Run: sender.Run}, {Name: "shared access of the group", Run: sender.FollowGroup}},
		api:   func(c *server.Config) { c.SharedAccess = sender },
		err:   err,
	}
}

// newSecretReplication exchanges secrets and certificates with other regions. The runner is nil without federation.
func newSecretReplication(e env, keys encryption, peers *federation.Federation) (*replica.Runner, feature) {
	if peers == nil {
		return nil, feature{}
	}
	runner, err := replica.New(replica.Config{
		Self: e.identity.RegionID, Region: e.region, Views: e.live, Store: keys.store, CertificateKey: keys.envelope,
		RegionKey: keys.ring.RegionKey, Publish: peers.PublishSecretsKey, Rejecting: peers.RejectingPeers,
		FormerKeys: keys.ring.FormerRegionKeys, PublishFormer: peers.PublishFormerSecretsKeys,
		Age: peers.Silence, AskOutdated: peers.AskCopyOutdated, Operator: peers.TenantOperator,
		AskKey: peers.AskSecretsKey, Leader: e.region,
		Log: e.log("secret replication"), Meter: e.meter("replica"),
	})
	return runner, feature{
		parts: []lifecycle.Part{{Name: "secret replication", Run: runner.Run}},
		rpcs:  rpcs{noderpc.SecretHomes: runner.HandleHomes},
		api:   func(c *server.Config) { c.SecretParts.Replicas = runner },
		err:   err,
	}
}
