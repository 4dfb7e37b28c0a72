package gateways

import (
	"context"

	"supercluster/kubernetes/internal/owned"
	"supercluster/region/record"
)

// The certificate that the region has stored replaces that of an invalid Secret. A translation does not wait for the
// region, so it uses what the last job of the namespace has seen, which is nothing after a restart. The next job checks
// that before it writes.

// storedChain returns a function for Cluster.StoredChain, which records its results in a translation.
func (p *passes) storedChain(t *translation) func(namespace, name string) string {
	t.chains = map[string]map[string]string{}
	return func(namespace, name string) (chain string) {
		if w := p.writers[namespace]; w != nil {
			chain = w.certificates[name].GetCertificate().GetChain()
		}
		if t.chains[namespace] == nil {
			t.chains[namespace] = map[string]string{}
		}
		t.chains[namespace][name] = chain
		return chain
	}
}

// checkChains reports whether the region has other certificates than the translation has assumed.
func (j *job) checkChains(ctx context.Context, namespace string, set *owned.Set) (outdated bool, err error) {
	if len(j.chains[namespace]) == 0 {
		return false, nil
	}
	if err := set.Read(ctx); err != nil {
		return false, err
	}
	j.certificates = set.Stored(record.KindCertificate)
	for name, chain := range j.chains[namespace] {
		if j.certificates[name].GetCertificate().GetChain() != chain {
			return true, nil
		}
	}
	return false, nil
}
