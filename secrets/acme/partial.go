package acme

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/mholt/acmez/v3/acme"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/acmespec"
)

// A host that the CA cannot validate does not take the others down: they get a certificate without it. Later attempts
// order all hosts again, and end without a certificate unless it would have more hosts or the renewal is due.

// unvalidated is the rejection of some hosts of an order.
type unvalidated struct {
	error
	hosts []string
}

func (u unvalidated) Unwrap() error { return u.error }

// refusedHosts returns the hosts that a rejection blames.
func refusedHosts(err error) (hosts []string) {
	if u, ok := errors.AsType[unvalidated](err); ok {
		return u.hosts
	}
	if p, ok := errors.AsType[acme.Problem](err); ok && isRejection(err) {
		for _, sub := range p.Subproblems {
			hosts = append(hosts, sub.Identifier.Value)
		}
	}
	return hosts
}

// hosts returns those that the attempt orders.
func (a *attempt) hosts() []string {
	return slices.DeleteFunc(slices.Clone(a.settings().GetHosts()), func(host string) bool { return slices.Contains(a.omitted, host) })
}

// omit gives up some hosts, and reports whether one of them was still to be ordered.
func (a *attempt) omit(hosts []string, why error) (changed bool) {
	for _, host := range a.hosts() {
		if slices.Contains(hosts, host) {
			a.omitted, a.omittedFor, changed = append(a.omitted, host), cmp.Or(a.omittedFor, why), true
		}
	}
	return changed
}

// resume takes over the hosts of a stored order, from which an earlier attempt may have left some out.
func (a *attempt) resume(order acme.Order) {
	a.omitted = slices.DeleteFunc(slices.Clone(a.settings().GetHosts()), func(host string) bool {
		return len(order.Identifiers) == 0 ||
			slices.ContainsFunc(order.Identifiers, func(id acme.Identifier) bool { return id.Value == host })
	})
	if len(a.omitted) > 0 {
		a.omittedFor = cmp.Or(a.omittedFor, reject("the CA cannot validate %s", a.omitted[0]))
	}
}

// retriesMissing reports whether the present certificate is for the present settings, and lacks some of their hosts.
func (a *attempt) retriesMissing() bool {
	return acmespec.Issued(a.Certificate) && len(a.status().GetMissingHosts()) > 0
}

// worthOrdering reports whether a certificate without the omitted hosts is better than the present one.
func (a *attempt) worthOrdering(now time.Time) bool {
	hosts, has := a.hosts(), func(host string) bool { return slices.Contains(a.Certificate.GetNames(), host) }
	leaf, err := leafOf(a.Certificate)
	switch {
	case len(hosts) == 0:
		return false
	case err != nil:
		return true
	}
	due := needsRenewal(a.Certificate, now)
	if !slices.ContainsFunc(a.omitted, has) {
		return due || slices.ContainsFunc(hosts, func(host string) bool { return !has(host) })
	}
	// A host would lose its certificate, and its failure may be brief. That waits for the last fifth of the lifetime,
	// unless the CA has asked for an early renewal, as it does before a revocation.
	lifetime, left := leaf.NotAfter.Sub(leaf.NotBefore), leaf.NotAfter.Sub(now)
	early := acmespec.Issued(a.Certificate) && leaf.NotAfter.Sub(a.status().GetRenewAt().AsTime()) > lifetime/2
	return due && early || left-pauseAfter(a.omittedFor, int(a.status().GetFailures())+1, left, 0) < lifetime/5
}

// reportOmitted adds the hosts that a new certificate lacks to its status, and when they are tried again.
func (a *attempt) reportOmitted(status *pb.ACMEStatus, failures uint32, now time.Time) {
	if len(a.omitted) == 0 {
		return
	}
	pause := min(pauseAfter(a.omittedFor, int(failures), 0, 0), status.GetRenewAt().AsTime().Sub(now))
	status.MissingHosts, status.LastError = slices.Sorted(slices.Values(a.omitted)), describe(a.omittedFor)
	status.State, status.Failures, status.NextAttempt = pb.ACMEState_ACME_STATE_FAILED, failures, timestamppb.New(now.Add(pause))
}
