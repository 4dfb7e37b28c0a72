package meshca

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"net/url"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// rootBackdate is how long a root is valid before its creation.
const rootBackdate = time.Hour

// subject differs for each key, because some TLS libraries look up roots by name alone.
func subject(s *pb.StoredAuthority) pkix.Name {
	return pkix.Name{Organization: []string{"SuperCluster"}, CommonName: "Workload CA " + s.GetAuthority().GetId()}
}

// newRoot returns a self-signed CA.
func (a *Authority) newRoot(ctx context.Context, domain string, now time.Time) (*pb.StoredAuthority, error) {
	key, err := generateKey()
	if err != nil {
		return nil, err
	}
	s, err := a.seal(ctx, key, domain)
	if err != nil {
		return nil, err
	}
	root := &x509.Certificate{Subject: subject(s), NotAfter: now.Add(rootLifetime).Truncate(time.Second)}
	if s.Anchor, err = selfSign(root, key, domain, now); err != nil {
		return nil, err
	}
	s.Chain = [][]byte{s.GetAnchor()}
	d := s.GetAuthority()
	d.NotBefore, d.NotAfter, d.Issuer = timestamppb.New(root.NotBefore), timestamppb.New(root.NotAfter), root.Subject.String()
	return s, nil
}

// selfSign completes a template that has a subject and an expiry time, and signs it. The name
// constraints confine the root to its domain even in a verifier that pools the roots of all domains.
// They exclude all DNS names, because RBAC rules also compare those with the SPIFFE IDs of callers.
func selfSign(t *x509.Certificate, key crypto.Signer, domain string, now time.Time) ([]byte, error) {
	t.NotBefore = now.Add(-rootBackdate).Truncate(time.Second)
	t.IsCA, t.BasicConstraintsValid, t.MaxPathLenZero = true, true, true
	t.KeyUsage = x509.KeyUsageCertSign | x509.KeyUsageCRLSign
	t.URIs = []*url.URL{{Scheme: "spiffe", Host: domain}}
	t.PermittedURIDomains, t.PermittedDNSDomainsCritical = []string{domain}, true
	t.ExcludedDNSDomains = []string{""}
	der, err := x509.CreateCertificate(rand.Reader, t, t, key.Public(), key)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot sign the root of the workload CA")
	}
	return der, nil
}
