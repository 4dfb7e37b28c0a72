package certs

import (
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
)

// VerifyCaller checks that a client has one SPIFFE ID, and that its chain leads to a root of that ID's own trust domain.
// roots is the name of the secret with the trust domains.
func (s *Store) VerifyCaller(chain []*x509.Certificate, roots string) error {
	if len(chain) == 0 {
		return errors.New("the caller sent no certificate")
	}
	// Other characters could add fields to the header in which the application receives the ID.
	if !isWorkload(chain[0]) || strings.ContainsFunc(chain[0].URIs[0].String(), invalidInID) {
		return errors.New("the caller's certificate is not that of a workload")
	}
	pool, err := s.rootsOf(chain[0].URIs[0].Host, roots)
	if err != nil {
		return err
	}
	options := x509.VerifyOptions{Roots: pool, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	for _, c := range chain[1:] {
		options.Intermediates.AddCert(c)
	}
	_, err = chain[0].Verify(options)
	return err
}

func isWorkload(leaf *x509.Certificate) bool {
	return len(leaf.URIs) == 1 && leaf.URIs[0].Scheme == "spiffe" && !leaf.IsCA &&
		leaf.KeyUsage&(x509.KeyUsageCertSign|x509.KeyUsageCRLSign) == 0
}

func invalidInID(c rune) bool {
	return (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && !strings.ContainsRune("-._/:", c)
}

func (s *Store) rootsOf(domain, roots string) (*x509.CertPool, error) {
	secret, _ := s.secrets.Load(roots)
	all, _ := secret.(domains)
	if all[domain] == nil {
		return nil, fmt.Errorf("trust domain %q is not trusted", domain)
	}
	return all[domain], nil
}
