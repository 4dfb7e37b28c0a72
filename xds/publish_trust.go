package xds

import (
	"context"

	"supercluster/internal/base/lifecycle"
	"supercluster/registry"
	"supercluster/registry/workload"
	"supercluster/xds/resources"
)

// followTrust publishes what follows from new trust domains, and makes streams send new roots.
func (s *Server) followTrust(ctx context.Context) {
	for {
		changed := s.cfg.Authority.TrustChanged()
		s.variants.applyTrust(s.cfg.Authority)
		for _, st := range s.snapshot() {
			if session := st.session.Load(); session.client.identity != nil || session.client.isGateway() {
				session.wake()
			}
		}
		if !lifecycle.Await(ctx, changed) {
			return
		}
	}
}

// applyTrust gives the current trust domains to the publishers of clients with a workload identity.
func (vs *variants) applyTrust(a Authority) {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	trust := a.Trust()
	if trust == nil || trust == vs.trust {
		return
	}
	vs.trust = trust
	for _, x := range vs.all {
		if x.publisher.dialect.Workload {
			x.publisher.applyTrust(trust)
		}
	}
}

func (p *publisher) applyTrust(trust *workload.Trust) {
	p.mu.Lock()
	defer p.mu.Unlock()
	same := p.trust.SameNames(trust)
	p.trust = trust
	for _, t := range p.tenants {
		t.mesh.SetTrust(trust)
	}
	if !same {
		p.step(registry.Changes{All: true})
	}
}

// addMeshSecrets adds the placeholders of the mesh's secrets to new tables.
func (p *publisher) addMeshSecrets(tr *tenantResources) {
	if !p.dialect.Workload {
		return
	}
	var b batch
	for _, name := range []string{resources.WorkloadSecret, resources.RootsSecret} {
		p.put(&b, resources.Secret)(resources.MeshPlaceholder(name))
	}
	p.cache.publish(tr, b)
}
