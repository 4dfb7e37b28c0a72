package node

import (
	"context"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
	"supercluster/secrets/ca"
	"supercluster/secrets/meshca"
)

// makeMeshCA creates the workload CA.
func (p *process) makeMeshCA() (err error) {
	cfg := meshca.Config{
		Region: p.region, Views: p.live, Domain: ca.DefaultTrustDomain, LeafTTL: p.config.Mesh.LeafTTL,
		RegionKey: p.secret.Ring.RegionKey, Keyless: p.keyless, Nodes: p.memberNames, Held: p.heldRoots,
		Level: func() uint32 { return p.region.Status().FeatureLevel },
		Log:   p.telemetry.Log().With("part", "mesh CA"), Meter: p.telemetry.Meter("meshca"),
	}
	if p.identity != nil {
		cfg.RegionID, cfg.Domain = ca.RegionText(p.identity.RegionID), p.identity.TrustDomain
		cfg.Publish = func(ctx context.Context, mesh *pb.MeshTrust) error { return p.federation.PublishMeshTrust(ctx, mesh) }
	}
	p.mesh.CA, err = meshca.New(cfg)
	p.region.Handle(noderpc.MeshTrust, p.mesh.CA.Handle)
	return err
}

// keyless returns the reason why this node cannot use the key ring, unless another node can.
func (p *process) keyless(ctx context.Context) error {
	switch why := p.secret.Ring.Unusable(ctx); {
	case why == nil || len(p.secret.Ring.UnsealedPeers(ctx)) > 0:
		return nil
	case p.secret.Ring.Status(ctx).Sealed == nil: // no key has ever been configured
		return why
	default:
		return fault.New(fault.Unavailable, "%s: %s", meshca.AllSealed, why.Message).WithHint("%s", why.Hint)
	}
}

func (p *process) memberNames() (names []string) {
	for _, n := range p.region.Nodes() {
		if n.Self || n.FeatureLevel > 0 { // a node that has never started has no proxies
			names = append(names, n.Name)
		}
	}
	if !slices.Contains(names, p.config.Node) {
		names = append(names, p.config.Node)
	}
	return names
}

func (p *process) heldRoots() (all []meshca.Held) {
	for _, h := range p.xds.HeldRoots() {
		all = append(all, meshca.Held{Proxy: h.Proxy, Trust: h.Trust})
	}
	return all
}
