package testxds

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/registry/workload"
)

// ScriptedCA is a rigCA whose certificates have a lifetime of the test's choice, and which can fail.
type ScriptedCA struct {
	*CA
	TTL, Calls atomic.Int64
	Broken     atomic.Bool
	Signer     atomic.Pointer[CA]
}

func NewScriptedCA(t *testing.T, ttl time.Duration) *ScriptedCA {
	ca := &ScriptedCA{CA: NewCA(t, TrustDomain, "dc1")}
	ca.TTL.Store(int64(ttl))
	ca.Signer.Store(ca.CA)
	return ca
}

func (ca *ScriptedCA) Issue(_ context.Context, name workload.Name) (workload.Leaf, error) {
	ca.Calls.Add(1)
	if ca.Broken.Load() {
		return workload.Leaf{}, errors.New("the node is sealed")
	}
	leaf, err := ca.Signer.Load().Sign(name.ID(TrustDomain), time.Now().Add(-time.Minute), time.Now().Add(time.Hour))
	leaf.RenewAt = time.Now().Add(time.Duration(ca.TTL.Load()) / 2)
	return leaf, err
}

// TrustDomain is the trust domain of a rig's own CA.
const TrustDomain = "dc1.mesh.test"

// CA is an Authority with one root in memory.
type CA struct {
	Domain workload.Domain
	key    *ecdsa.PrivateKey
	root   *x509.Certificate

	mu      sync.Mutex
	trust   *workload.Trust
	changed chan struct{}
}

func NewCA(t testing.TB, domain, region string) *CA {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: domain}, NotBefore: time.Now().Add(-48 * time.Hour), NotAfter: time.Now().Add(48 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	ca := &CA{key: key, changed: make(chan struct{})}
	if ca.root, err = x509.ParseCertificate(der); err != nil {
		t.Fatal(err)
	}
	ca.Domain = workload.Domain{Name: domain, Region: region, Local: true, Roots: rigPEM("CERTIFICATE", der)}
	ca.trust = &workload.Trust{Authority: "1", Domains: []workload.Domain{ca.Domain}}
	return ca
}

func rigPEM(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

func (ca *CA) Trust() *workload.Trust {
	ca.mu.Lock()
	defer ca.mu.Unlock()
	return ca.trust
}

func (ca *CA) TrustChanged() <-chan struct{} {
	ca.mu.Lock()
	defer ca.mu.Unlock()
	return ca.changed
}

// SetTrust replaces the trust domains. A new Authority in it makes streams renew their certificates.
func (ca *CA) SetTrust(trust *workload.Trust) {
	ca.mu.Lock()
	defer ca.mu.Unlock()
	close(ca.changed)
	ca.trust, ca.changed = trust, make(chan struct{})
}

func (ca *CA) Issue(_ context.Context, name workload.Name) (workload.Leaf, error) {
	return ca.Sign(name.ID(ca.Domain.Name), time.Now().Add(-time.Minute), time.Now().Add(time.Hour))
}

// Sign issues a certificate for any ID and period.
func (ca *CA) Sign(id string, from, until time.Time) (workload.Leaf, error) {
	leaf := workload.Leaf{ID: id, Authority: ca.Trust().Authority, NotBefore: from, NotAfter: until, RenewAt: from.Add(until.Sub(from) / 2)}
	uri, err := url.Parse(id)
	if err != nil {
		return leaf, err
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return leaf, err
	}
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		NotBefore: from, NotAfter: until, URIs: []*url.URL{uri}, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
	}, ca.root, key.Public(), ca.key)
	if err != nil {
		return leaf, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	leaf.Chain, leaf.Key = rigPEM("CERTIFICATE", der), rigPEM("PRIVATE KEY", private)
	return leaf, err
}

// WorkloadName returns the name of a service in the default tenant and namespace.
func WorkloadName(service string) workload.Name {
	return workload.Name{Tenant: "default", Namespace: "default", Name: service}
}
