package oidc

import (
	"sync/atomic"
	"time"
)

// keyVersion identifies one fetch of a key set. Proofs refer to it, so that they do not keep old keys in memory.
type keyVersion struct {
	fetched time.Time
	// replaced is set once a later fetch has succeeded.
	replaced atomic.Bool
}

// Proof records what the validity of a verified token depends on, so that a cache can check it again without
// verifying the signature.
type Proof struct {
	// from and until include the clock skew.
	from, until time.Time
	// version is nil if the keys are static.
	version *keyVersion
}

// Holds reports whether Verify would still accept the token of a proof, with the same rules. It reports false once
// the keys have been fetched again.
func (i *Providers) Holds(p *Proof, r *Rules, now time.Time) bool {
	switch {
	case now.Before(p.from) || now.After(p.until):
		return false
	case p.version == nil:
		return true
	case now.Sub(p.version.fetched) < r.Keep:
		return !p.version.replaced.Load()
	}
	current, wait, _ := i.lookup(r.Source, r.Keep, "")
	return current != nil && current.version == p.version && wait == nil
}
