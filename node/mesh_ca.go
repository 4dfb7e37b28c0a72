package node

import (
	"context"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/server"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/noderpc"
	"supercluster/secrets/ca"
	"supercluster/secrets/keyring"
	"supercluster/secrets/meshca"
	"supercluster/xds"
)

// newMeshCA creates the workload CA.
func newMeshCA(e env, ring *keyring.Ring, later *late) (*meshca.Authority, feature) {
	cfg := meshca.Config{
		Region: e.region, Views: e.live, Domain: ca.DefaultTrustDomain, LeafTTL: e.config.Mesh.LeafTTL,
		RegionKey: ring.RegionKey, Keyless: func(ctx context.Context) error { return keyless(ctx, ring) },
		Nodes: e.memberNames, Held: func() []meshca.Held { return heldRoots(later.xds) },
		Log: e.log("mesh CA"), Meter: e.meter("meshca"),
	}
	if e.identity != nil {
		cfg.RegionID, cfg.Domain = ca.RegionText(e.identity.RegionID), e.identity.TrustDomain
		cfg.Publish = func(ctx context.Context, mesh *pb.MeshTrust) error {
			return later.federation.PublishMeshTrust(ctx, mesh)
		}
	}
	authority, err := meshca.New(cfg)
	if err != nil {
		return nil, feature{err: err}
	}
	return authority, feature{
		parts: []lifecycle.Part{{Name: "mesh CA", Run: authority.Run, Ready: authority.Ready()}},
		rpcs:  rpcs{noderpc.MeshTrust: authority.Handle},
		api:   func(c *server.Config) { c.Mesh.CA = authority },
	}
}

// keyless returns the reason why this node cannot use the key ring, unless another node can.
func keyless(ctx context.Context, ring *keyring.Ring) error {
	switch why := ring.Unusable(ctx); {
	case why == nil || len(ring.UnsealedPeers(ctx)) > 0:
		return nil
	case ring.Status(ctx).Sealed == nil: // no key has ever been configured
		return why
	default:
		return fault.New(fault.Unavailable, "no node of the region is unsealed: %s", why.Message).
			WithReason(fault.AllSealed, nil).WithHint("%s", why.Hint)
	}
}

func (e env) memberNames() (names []string) {
	for _, n := range e.region.Nodes() {
		if n.Self || n.FeatureLevel > 0 { // a node that has never started has no proxies
			names = append(names, n.Name)
		}
	}
	if !slices.Contains(names, e.config.Node) {
		names = append(names, e.config.Node)
	}
	return names
}

func heldRoots(proxies *xds.Server) (all []meshca.Held) {
	for _, h := range proxies.HeldRoots() {
		all = append(all, meshca.Held{Proxy: h.Proxy, Trust: h.Trust})
	}
	return all
}
