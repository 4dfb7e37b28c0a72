package node

import (
	"context"
	"slices"

	"supercluster/internal/base/lifecycle"
	"supercluster/region"
	"supercluster/region/noderpc"
	"supercluster/registry"
	"supercluster/secrets/handover"
	"supercluster/secrets/keyring"
	"supercluster/secrets/rekey"
	"supercluster/secrets/store"
)

// makeKeyRing creates the key ring, which the parts that decrypt certificates and webhooks need.
func (p *process) makeKeyRing() error {
	ring := keyring.New(keyring.Config{
		Region: p.region, Load: p.keys.load, Node: p.config.Node, Peers: ringPeers{p.region}, View: p.live.View,
		Changed: func() { p.xds.ReloadCertificates() }, Log: p.telemetry.Log().With("part", "keyring"),
	})
	p.secret.Ring, p.secrets = ring, ring.Envelope()
	p.region.Handle(noderpc.KeyRing, ring.Handle)
	return ring.Measure(p.telemetry.Meter("secrets"))
}

// makeSecrets creates the parts that store and encrypt secrets.
func (p *process) makeSecrets() error {
	p.secret.Store = store.New(p.region, p.live, p.secret.Ring)
	return nil
}

func (p *process) keyRingPart() lifecycle.Part {
	return lifecycle.Part{Name: "key ring", Ready: p.secret.Ring.Ready(), Run: func(ctx context.Context) error {
		defer p.keys.close()
		if err := p.ensureDevKey(ctx); err != nil {
			return err
		}
		return p.secret.Ring.Run(ctx)
	}}
}

// checkSecrets logs the certificates and webhooks that this node cannot decrypt at its start, and
// then removes the keys of deleted tenants.
func (p *process) checkSecrets(ctx context.Context) error {
	for _, problem := range registry.SecretProblems(p.live.View(), p.secrets) {
		p.telemetry.Log().Error("this node cannot decrypt stored secrets", "problem", problem)
	}
	return rekey.New(p.region, p.live, p.secret.Ring).Run(ctx, p.telemetry.Log().With("part", "keyring"))
}

// runHandover moves leadership away from this node while it is sealed.
func (p *process) runHandover(ctx context.Context) error {
	return handover.Run(ctx, p.region, p.secret.Ring, p.telemetry.Log().With("part", "keyring"))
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
