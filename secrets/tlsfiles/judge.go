package tlsfiles

import (
	"crypto/x509"
	"errors"
	"strings"
	"time"

	"supercluster/internal/base/fault"
)

// CheckPeer says why no other node of the region can talk to one with these files: both ends of a connection between
// nodes show their certificate, and both believe the CA file alone.
func (id *Identity) CheckPeer(now time.Time) error {
	m, f := id.current.Load(), id.names()
	chain := x509.NewCertPool()
	for _, der := range m.certificate.Certificate[1:] {
		if cert, err := x509.ParseCertificate(der); err == nil {
			chain.AddCert(cert)
		}
	}
	for _, use := range []struct {
		key  x509.ExtKeyUsage
		name string
	}{{x509.ExtKeyUsageServerAuth, "serverAuth"}, {x509.ExtKeyUsageClientAuth, "clientAuth"}} {
		_, err := m.certificate.Leaf.Verify(x509.VerifyOptions{
			Roots: m.pool, Intermediates: chain, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{use.key},
		})
		var invalid x509.CertificateInvalidError
		switch {
		case err == nil:
		case errors.As(err, &invalid) && invalid.Reason == x509.IncompatibleUsage:
			return fault.New(fault.Invalid, "certificate %s is not valid for %s: each node is both a server and a client of the other nodes", f.Cert, use.name).
				WithHint("issue it with the extended key usages serverAuth and clientAuth, as `supercluster tls issue` does")
		default:
			return fault.New(fault.Invalid, "certificate %s is not signed by the CA in %s (%s), and the other nodes trust only that CA",
				f.Cert, f.CA, strings.TrimPrefix(err.Error(), "x509: ")).
				WithHint("set tls.client-ca to the CA that issued it")
		}
	}
	return nil
}

// CheckHost says why another node that knows this one under a host does not believe its certificate.
func (id *Identity) CheckHost(host string) error {
	leaf, f := id.current.Load().certificate.Leaf, id.names()
	if err := leaf.VerifyHostname(host); err != nil {
		return fault.New(fault.Invalid, "certificate %s is not valid for %s, the host of this node in members: it is valid for %s",
			f.Cert, host, orNothing(strings.Join(Names(leaf), ", "))).
			WithHint("create a matching certificate with `supercluster tls issue NAME --host %s`", host)
	}
	return nil
}

func orNothing(s string) string {
	if s == "" {
		return "nothing"
	}
	return s
}
