package node

import (
	"context"
	"path/filepath"
	"time"

	"supercluster/api/server"
	"supercluster/federation"
	"supercluster/federation/group"
	"supercluster/internal/base/lifecycle"
	"supercluster/region"
	"supercluster/region/noderpc"
	"supercluster/region/roster"
	"supercluster/registry"
	"supercluster/registry/rbac"
	"supercluster/secrets/ca"
	"supercluster/xds/rollouts"
)

// newGroupHost creates the host of this server's replica of the group. It is nil without federation.
func newGroupHost(
	e env, peers *federation.Federation, runner *rollouts.Runner, keys encryption, services func(group.Base) (group.Services, error),
	api *pendingAPI,
) (*group.Host, feature) {
	if peers == nil {
		return nil, feature{}
	}
	c := e.config
	host := group.New(group.Config{
		Dir: filepath.Join(c.DataDir, region.GroupDir), Consent: c.Federation.HostGroup, Node: c.Node, Address: e.federationAddress(),
		NeverVotes: roster.Role(c.Role) == roster.Replica, Version: e.version, Etcd: e.etcdURL(),
		Identity: e.identity, Region: e.region, Views: e.live, Federation: peers, Rollouts: runner, Log: e.log("group"),
		Ring: keys.ring, Data: keys.data(e), Services: services,
		Ancestry: func(ctx context.Context, in registry.NamespaceKey, all *rbac.Policy, t *rbac.Token, demand []byte) (rbac.Ancestry, error) {
			if !lifecycle.Await(ctx, api.assembled) {
				return rbac.Ancestry{}, ctx.Err()
			}
			return api.server.VaultAncestry(in, all, t, demand), nil
		},
		Credentials: func(id *ca.Identity, cfg *federation.Config) (*ca.Issuer, error) {
			return addCredentials(id, e.identity, c.Node, cfg)
		},
	})
	rejoins := c.Federation.HostGroup && e.founds()
	return host, feature{
		err:   host.Measure(e.meter("group")),
		parts: []lifecycle.Part{{Name: "group", Run: host.Run, StopWithin: 30 * time.Second}},
		rpcs:  rpcs{noderpc.GroupConsent: host.HandleConsent, noderpc.GroupAccess: host.HandleFormer},
		api: func(c *server.Config) {
			c.Survival, c.Group, c.Rejoins, c.SecretParts.RekeyGroup = host, host, rejoins, host.Rekey
			c.SecretParts.Unreadable = append(c.SecretParts.Unreadable, host.Unreadable)
		},
	}
}
