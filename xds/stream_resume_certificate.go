package xds

import (
	"math"
	"slices"
	"time"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"

	"supercluster/registry/workload"
	"supercluster/xds/resources"
)

// No server stores a workload certificate, so its version says what another server has to know: whose it is, which CA signed
// it, and when it is due for renewal. The stream is authorized like any other. A client that reports a false version only
// goes without a certificate.

// marksOf returns the marks in the version of a workload certificate. Holds has two Unix times.
func marksOf(leaf workload.Leaf) resources.Marks {
	return resources.Marks{
		Security: resources.SecretMark(leaf.ID + " " + leaf.Authority),
		Holds:    uint64(leaf.NotAfter.Unix())<<32 | uint64(leaf.RenewAt.Unix())&math.MaxUint32,
	}
}

// isDue reports whether a version is that of a workload certificate which should be renewed.
func isDue(version string, now time.Time) bool {
	_, marks := resources.ParseMarks(version)
	return marks.Holds != 0 && now.Unix() >= int64(marks.Holds&math.MaxUint32)
}

// adopt takes over the certificate with a version if it is for this identity, from the active CA, and not due for renewal.
// One from an inherited CA is kept too, because other proxies may not have the root of the active one yet.
func (id *identity) adopt(version string, now time.Time) bool {
	_, marks := resources.ParseMarks(version)
	trust := id.renewal.trust
	leaf := workload.Leaf{
		Authority: trust.Authority, NotAfter: time.Unix(int64(marks.Holds>>32), 0), RenewAt: time.Unix(int64(marks.Holds&math.MaxUint32), 0),
	}
	if !now.Before(leaf.RenewAt) || leaf.NotAfter.Before(leaf.RenewAt) {
		return false
	}
	signedBy := func(authority string) bool {
		signed := leaf
		signed.Authority = authority
		return marksOf(signed) == marks
	}
	for _, d := range trust.All() {
		leaf.ID = id.name.ID(d.Name)
		if d.Local && (signedBy(trust.Authority) || slices.ContainsFunc(trust.Inherited, signedBy)) {
			id.certificate.current.Store(&meshVersion{id: leaf.ID, expires: leaf.NotAfter})
			id.renewal.kept(leaf, d.Roots)
			return true
		}
	}
	return false
}

// provideCertificate prepares the answer to a request that subscribes to the workload certificate, if this stream has not
// issued one: the Envoy keeps its own, or gets a new one.
func (st *stream) provideCertificate(s *session, req *discoveryv3.DeltaDiscoveryRequest) error {
	id := s.client.identity
	if id == nil || s.client.guest != nil || req.GetTypeUrl() != resources.Secret.URL() {
		return nil
	}
	if names, _ := deltaNames(req); !slices.Contains(names, resources.WorkloadSecret) {
		return nil
	}
	version := req.GetInitialResourceVersions()[resources.WorkloadSecret]
	if s.subscriptions[resources.Secret].requested { // only this goroutine changes it
		version = ""
	}
	defer s.wake() // the handler has the timer of the renewal
	id.mu.Lock()
	needed := id.certificate.current.Load().isKept() || id.deferred && !id.adopt(version, time.Now())
	id.deferred = needed // so that the handler does not ask the CA too
	id.mu.Unlock()
	if !needed {
		return nil
	}
	result := st.server.issue(st.grpc.Context(), id.name)
	id.mu.Lock()
	defer id.mu.Unlock()
	id.deferred = false
	if err := id.take(result, time.Now()); err != nil && !id.name.Gateway {
		return err
	}
	return nil
}

// isKept reports whether only the client has the content of a version. v may be nil.
func (v *meshVersion) isKept() bool { return v != nil && v.encoded == nil }

// keep reports whether a reconnecting client with a version has the current content, which then counts as acknowledged.
func (m *meshSecret) keep(version uint64) bool {
	current := m.current.Load()
	if !current.isKept() && current.version != version {
		return false
	}
	m.sent, m.acked = current, current
	return true
}

// withoutKeptCertificate removes the workload certificate from a response if only the client has it.
func (sub *subscription) withoutKeptCertificate(entries []*entry) []*entry {
	if id := sub.owner.client.identity; sub.typ != resources.Secret || id == nil || !id.certificate.current.Load().isKept() {
		return entries
	}
	return slices.DeleteFunc(entries, func(e *entry) bool { return e.name == resources.WorkloadSecret })
}
