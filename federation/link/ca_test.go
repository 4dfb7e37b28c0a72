package link

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"strings"
	"time"

	"supercluster/test/testutil/testca"
)

// Region ids.
var (
	west  = [16]byte{1}
	east  = [16]byte{2}
	north = [16]byte{3}
)

// issue returns a certificate for a server of a region that expires after the time valid.
func issue(ca *testca.Authority, id PeerID, valid time.Duration) tls.Certificate {
	now := time.Now()
	return ca.Issue(testca.Names("spiffe://supercluster.internal/region/"+hex.EncodeToString(id.Region[:])+"/server/"+id.Server), testca.Valid(now.Add(-time.Hour), now.Add(valid)))
}

// tlsConfig trusts the given authorities and does not check host names.
func tlsConfig(own tls.Certificate, trusted ...*testca.Authority) *tls.Config {
	roots := x509.NewCertPool()
	for _, a := range trusted {
		roots.AddCert(a.Leaf)
	}
	return &tls.Config{
		Certificates: []tls.Certificate{own}, InsecureSkipVerify: true, ClientAuth: tls.RequireAnyClientCert,
		VerifyConnection: func(s tls.ConnectionState) error {
			_, err := s.PeerCertificates[0].Verify(x509.VerifyOptions{
				Roots: roots, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
			})
			return err
		},
	}
}

func identify(s tls.ConnectionState) (PeerID, error) {
	var id PeerID
	cert := s.PeerCertificates[0]
	if len(cert.URIs) != 1 {
		return id, errors.New("no URI")
	}
	parts := strings.Split(cert.URIs[0].Path, "/")
	if len(parts) != 5 {
		return id, errors.New("another URI")
	}
	region, err := hex.DecodeString(parts[2])
	copy(id.Region[:], region)
	id.Server = parts[4]
	return id, err
}
