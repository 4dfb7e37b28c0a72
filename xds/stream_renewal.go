package xds

import (
	"crypto/x509"
	"encoding/pem"
	"math/rand/v2"
	"slices"
	"time"

	"supercluster/internal/base/retry"
	"supercluster/registry/workload"
)

const (
	// minRenewalPause and maxRenewalPause bound the time between two requests of one stream to the CA
	// while they fail or do not help.
	minRenewalPause = 100 * time.Millisecond
	maxRenewalPause = 30 * time.Second
	// activationSpread is the time over which streams change to the certificates of a new CA.
	activationSpread = 30 * time.Second
	// issuePatience is how long a stream without a usable certificate waits for this server to issue one.
	issuePatience = 30 * time.Second
)

// renewal decides when a stream asks the CA for its next certificate.
type renewal struct {
	due time.Time

	leaf   workload.Leaf // without its key
	issued time.Time
	trust  *workload.Trust
	// roots stand in for the chain of a certificate from an earlier stream: one of them has signed it.
	roots string
	// attempts counts the requests since the last one that helped, including that one.
	attempts int
	// failingSince is the time of the first failure after the last success.
	failingSince time.Time
}

// succeeded plans the renewal of a new certificate.
func (r *renewal) succeeded(leaf workload.Leaf, now time.Time) {
	// A CA that is about to expire issues certificates that all end at the same time.
	extended := leaf.NotAfter.After(r.leaf.NotAfter) || leaf.Authority != r.leaf.Authority
	leaf.Key = ""
	r.leaf, r.issued, r.failingSince, r.roots = leaf, now, time.Time{}, ""
	wanted := r.wanted(now)
	if extended && wanted.After(now) && r.fromActiveCA() {
		r.attempts = 0
	}
	r.due = now.Add(max(wanted.Sub(now), r.backOff()))
}

// kept plans the renewal of a certificate from an earlier stream.
func (r *renewal) kept(leaf workload.Leaf, roots string) {
	r.leaf, r.roots, r.due = leaf, roots, leaf.RenewAt
	r.issued = leaf.RenewAt.Add(-leaf.NotAfter.Sub(leaf.RenewAt))
}

// failed plans the next attempt. Attempts stay frequent enough to use the time until the certificate expires.
func (r *renewal) failed(now time.Time) {
	if r.failingSince.IsZero() {
		r.failingSince = now
	}
	pause := r.backOff()
	if left := r.leaf.NotAfter.Sub(now); left > 0 {
		pause = max(min(pause, left/8), minRenewalPause)
	}
	r.due = now.Add(pause + rand.N(pause/4))
}

func (r *renewal) backOff() time.Duration {
	r.attempts++
	return retry.Pause(minRenewalPause, maxRenewalPause, r.attempts)
}

// hopeless reports whether the client should try another server, because attempts keep failing and its
// certificate is in the last quarter of its lifetime or not usable.
func (r *renewal) hopeless(now time.Time) bool {
	switch {
	case r.failingSince.IsZero():
		return false
	case r.leaf.ID == "" || !r.trusted():
		return now.Sub(r.failingSince) >= issuePatience
	}
	return r.leaf.NotAfter.Sub(now) < r.leaf.NotAfter.Sub(r.issued)/4
}

// trustChanged brings the renewal forward if the certificate does not fit the new trust.
func (r *renewal) trustChanged(trust *workload.Trust, now time.Time) {
	r.trust = trust
	if wanted := r.wanted(now); wanted.Before(r.due) {
		r.due = wanted
	}
}

// wanted returns when the certificate should be replaced.
func (r *renewal) wanted(now time.Time) time.Time {
	left := r.leaf.RenewAt.Sub(now)
	switch {
	case left <= 0 || !r.trusted():
		return now
	case !r.fromActiveCA():
		return now.Add(rand.N(min(left, activationSpread)))
	}
	return r.leaf.RenewAt
}

func (r *renewal) fromActiveCA() bool { return r.trust == nil || r.trust.Authority == r.leaf.Authority }

// trusted reports whether a root of the certificate's trust domain has signed its chain.
func (r *renewal) trusted() bool {
	if r.fromActiveCA() {
		return true
	}
	domain, _, _ := workload.ParseID(r.leaf.ID)
	if r.roots != "" {
		return slices.ContainsFunc(r.trust.All(), func(d workload.Domain) bool { return d.Name == domain && containsAll(d.Roots, r.roots) })
	}
	chain := parseCertificates(r.leaf.Chain)
	return len(chain) > 0 && slices.ContainsFunc(r.trust.All(), func(d workload.Domain) bool {
		return d.Name == domain && slices.ContainsFunc(parseCertificates(d.Roots), func(root *x509.Certificate) bool {
			return chain[len(chain)-1].CheckSignatureFrom(root) == nil
		})
	})
}

// containsAll reports whether a list of certificates in PEM format has all of another.
func containsAll(list, others string) bool {
	all := parseCertificates(list)
	return !slices.ContainsFunc(parseCertificates(others), func(c *x509.Certificate) bool { return !slices.ContainsFunc(all, c.Equal) })
}

func parseCertificates(text string) (all []*x509.Certificate) {
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			all = append(all, c)
		}
	}
	return all
}
