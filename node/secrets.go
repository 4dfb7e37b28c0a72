package node

import (
	"context"
	"slices"

	"supercluster/api/server"
	"supercluster/federation/transfer"
	"supercluster/internal/base/lifecycle"
	"supercluster/region"
	"supercluster/region/noderpc"
	"supercluster/registry"
	"supercluster/secrets/envelope"
	"supercluster/secrets/handover"
	"supercluster/secrets/keyring"
	"supercluster/secrets/rekey"
	"supercluster/secrets/store"
)

// encryption is the key ring and what encrypts with it.
type encryption struct {
	ring     *keyring.Ring
	store    *store.Store  // for secrets
	envelope *envelope.Key // for the keys of certificates, and the secrets of webhooks
}

// data returns the store of the region with its keys.
func (k encryption) data(e env) transfer.Store {
	return transfer.Store{Region: e.region, View: e.live.View, Secrets: k.store, Envelope: k.envelope}
}

// newKeyRing creates the key ring and the store of secrets.
func newKeyRing(e env, later *late) (encryption, feature) {
	ring := keyring.New(keyring.Config{
		Region: e.region, Load: e.keys.load, Node: e.config.Node, Peers: ringPeers{e.region}, View: e.live.View,
		Changed: func() { later.xds.ReloadCertificates() }, Log: e.log("keyring"),
	})
	keys := encryption{ring, store.New(e.gated, e.live, ring), ring.Envelope()}
	run := func(ctx context.Context) error {
		defer e.keys.close()
		if err := e.ensureDevKey(ctx); err != nil {
			return err
		}
		return ring.Run(ctx)
	}
	return keys, feature{
		parts: []lifecycle.Part{{Name: "key ring", Run: run, Ready: ring.Ready()}},
		rpcs:  rpcs{noderpc.KeyRing: ring.Handle},
		api: func(c *server.Config) {
			c.SecretParts.Ring, c.SecretParts.Store, c.Secrets = ring, keys.store, keys.envelope
			c.SecretParts.Unreadable = append(c.SecretParts.Unreadable, keys.data(e).Unreadable)
		},
		err: ring.Measure(e.meter("secrets")),
	}
}

// newKeyMaintenance logs what this node cannot decrypt at its start, removes the keys of deleted tenants, and moves leadership
// away from this node while it is sealed.
func newKeyMaintenance(e env, keys encryption) feature {
	log := e.log("keyring")
	return feature{parts: []lifecycle.Part{
		{Name: "secrets check", Run: func(ctx context.Context) error {
			for _, problem := range registry.SecretProblems(e.live.View(), keys.envelope) {
				e.telemetry.Log().Error("this node cannot decrypt stored secrets", "problem", problem)
			}
			return rekey.New(e.region, e.live, keys.ring).Run(ctx, log)
		}},
		{Name: "sealed leader", Run: func(ctx context.Context) error { return handover.Run(ctx, e.region, keys.ring, log) }},
	}}
}

// newSecretExpiry marks the expired versions of secrets while this node is the leader.
func newSecretExpiry(e env, values *store.Store) feature {
	return task("secret expiry", func(ctx context.Context) error {
		expirer, err := store.NewExpirer(values, e.region, e.log("secrets"), e.meter("secrets"))
		if err != nil {
			return err
		}
		return expirer.Run(ctx)
	})
}

// ringPeers implements keyring.Peers.
type ringPeers struct{ *region.Region }

func (r ringPeers) Others() (up, down []string) {
	up, _ = r.Connected()
	for _, n := range r.Nodes() {
		if !n.Self && !slices.Contains(up, n.Name) {
			down = append(down, n.Name)
		}
	}
	return up, down
}
