package tlsfiles

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/registry/workload"
)

// Files names certificate files in PEM form.
type Files struct {
	// Cert and Key are the certificate chain and private key of this process.
	Cert, Key string
	// CA is what the other side's certificate must come from.
	CA string
}

// Empty reports whether no file is named.
func (f Files) Empty() bool { return f == Files{} }

// Identity is what a set of files held when it was whole last. The settings that it gives follow it.
type Identity struct {
	// Accept is asked before changed files are taken; nil takes all that fit together. It is set before Run.
	Accept func(next *Identity) error

	current atomic.Pointer[material]
	refused atomic.Pointer[error] // why the files as they are now are not in use

	mu    sync.Mutex // held while files are read
	files Files
	seen  digest // of what the files held when they were looked at last
	taken digest // of what is in use
}

// Load reads all three files and checks that they fit.
func Load(f Files, now time.Time) (*Identity, error) {
	for _, need := range []struct{ what, path string }{{"certificate", f.Cert}, {"key", f.Key}, {"CA", f.CA}} {
		if need.path == "" {
			return nil, fault.New(fault.Invalid, "the %s file is missing: certificate, key and CA must be specified together", need.what)
		}
	}
	c := read(f)
	m, err := c.parse(now)
	if err != nil {
		return nil, err
	}
	id := &Identity{files: f, seen: c.digest(), taken: c.digest()}
	id.current.Store(m)
	return id, nil
}

// ClientConfig gives the settings of a client that may have a certificate (both Cert and Key, or neither) and
// trusts the CA file, or the system's authorities when none is named.
func ClientConfig(f Files, now time.Time) (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS13}
	if (f.Cert == "") != (f.Key == "") {
		return nil, fault.New(fault.Invalid, "certificate and key must be specified together")
	}
	c := read(f)
	if f.CA != "" {
		authorities, err := c.authorities()
		if err != nil {
			return nil, err
		}
		config.RootCAs = poolOf(authorities)
	}
	if f.Cert != "" {
		cert, err := c.pair(now)
		if err != nil {
			return nil, err
		}
		var whole atomic.Pointer[tls.Certificate]
		whole.Store(&cert)
		config.GetClientCertificate = func(asked *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			// A client that runs for months connects again with what replaced its certificate.
			c := read(f)
			if next, err := c.pair(time.Now()); err == nil {
				whole.Store(&next)
			}
			use := whole.Load()
			if asked.SupportsCertificate(use) != nil {
				return &tls.Certificate{}, nil // none: the server says what it wants
			}
			return use, nil
		}
	}
	return config, nil
}

// Server gives the settings of a listener that takes only clients with a certificate of the CA.
func (id *Identity) Server(protocols ...string) *tls.Config {
	return id.server(tls.RequireAndVerifyClientCert, protocols)
}

// OpenServer gives the settings of a listener that also takes clients without a certificate: whoever serves it finds no
// verified chain then, and decides what they may ask for. A certificate of another CA is refused.
func (id *Identity) OpenServer(protocols ...string) *tls.Config {
	return id.server(tls.VerifyClientCertIfGiven, protocols)
}

func (id *Identity) server(clients tls.ClientAuthType, protocols []string) *tls.Config {
	config := &tls.Config{
		MinVersion: tls.VersionTLS13, ClientAuth: clients, NextProtos: protocols,
		// Go does not look at the client's chain again when a session is resumed.
		SessionTicketsDisabled: true,
		VerifyConnection:       rejectWorkload,
	}
	asked := config.Clone()
	asked.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		m, c := id.current.Load(), config.Clone()
		c.Certificates, c.ClientCAs = []tls.Certificate{m.certificate}, m.pool
		return c, nil
	}
	return asked
}

// rejectWorkload rejects the certificate of a workload. Its chain is valid if the workload CA is an
// intermediate of the root that this listener trusts.
func rejectWorkload(state tls.ConnectionState) error {
	if len(state.PeerCertificates) == 0 {
		return nil
	}
	if id := workload.AnyID(state.PeerCertificates[0].URIs); id != "" {
		return fault.New(fault.Unauthenticated, "the workload certificate of %s is valid only in the mesh", id)
	}
	return nil
}

// Client gives the settings of a connection to another server of the region. They follow the certificate, but not the
// CA: see CAs.
func (id *Identity) Client(protocols ...string) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &id.current.Load().certificate, nil
		},
		RootCAs: id.CAs(), NextProtos: protocols, SessionTicketsDisabled: true,
	}
}

// CAs gives the CA certificates as they are now. crypto/tls has no way to ask for them at a handshake, so who connects
// again and again asks here each time.
func (id *Identity) CAs() *x509.CertPool { return id.current.Load().pool }

// Fingerprints gives the SHA-256 of each CA certificate, in hex.
func (id *Identity) Fingerprints() (all []string) {
	for _, ca := range id.current.Load().authorities {
		sum := sha256.Sum256(ca.Raw)
		all = append(all, hex.EncodeToString(sum[:]))
	}
	return all
}

// Ends tells when a certificate began to hold and when it ends.
type Ends struct{ From, Until time.Time }

func endsOf(c *x509.Certificate) Ends { return Ends{From: c.NotBefore, Until: c.NotAfter} }

// Soon reports whether it is time to renew: less than 30 days are left, and less than a third of its life.
func (e Ends) Soon(now time.Time) bool {
	left := e.Until.Sub(now)
	return left < 30*24*time.Hour && left < e.Until.Sub(e.From)/3
}

// Certificate tells when the certificate in use ends.
func (id *Identity) Certificate() Ends { return endsOf(id.current.Load().certificate.Leaf) }

// CA tells when the CA ends; of several, that which lasts longest: others are there for a change from one to the next.
func (id *Identity) CA() Ends {
	return endsOf(slices.MaxFunc(id.current.Load().authorities, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }))
}

// Names lists the subject alternative names of a certificate: DNS names, URIs (SPIFFE ids), e-mail and IP
// addresses. The common name is no identity and is left out.
func Names(cert *x509.Certificate) []string {
	names := slices.Clone(cert.DNSNames)
	for _, u := range cert.URIs {
		names = append(names, u.String())
	}
	names = append(names, cert.EmailAddresses...)
	for _, ip := range cert.IPAddresses {
		names = append(names, ip.String())
	}
	return names
}
