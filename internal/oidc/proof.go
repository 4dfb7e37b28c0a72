package oidc

import "time"

// Proof records what the validity of a verified token depends on, so that a cache can check it again without
// verifying the signature.
type Proof struct {
	// from and until include the clock skew.
	from, until time.Time
	// provider is nil if the keys are static.
	provider *Provider
}

// Holds reports whether Verify would still accept the token of a proof, with the same rules. It reports false once
// the keys have been fetched again.
func (i *Providers) Holds(p *Proof, r *Rules, now time.Time) bool {
	switch {
	case now.Before(p.from) || now.After(p.until):
		return false
	case p.provider == nil:
		return true
	case now.Sub(p.provider.fetched) < r.Keep:
		return !p.provider.replaced.Load()
	}
	current, wait, _ := i.lookup(r.Source, r.Keep, "")
	return current == p.provider && wait == nil
}
