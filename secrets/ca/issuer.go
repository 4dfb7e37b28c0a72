package ca

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"log/slog"
	mathrand "math/rand/v2"
	"net/url"
	"sync/atomic"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

const (
	// lifetime of a server's certificate.
	lifetime = 24 * time.Hour
	// longestWait bounds how long the clock is not looked at: a machine that slept, or whose clock was set, renews soon.
	longestWait = time.Hour
	// retryAfter is the pause after a failed renewal, and the shortest one between two.
	retryAfter = time.Minute
)

// IssuerConfig says whose certificates an Issuer makes.
type IssuerConfig struct {
	Identity *Identity
	// Server is the name of this server in its region.
	Server string
	// Host is set if Identity is that of a group. The chain then has a second certificate for the same key, from the region
	// in which the server runs.
	Host *Identity
	// Now is the clock; nil is time.Now.
	Now func() time.Time
	Log *slog.Logger
}

// Issuer keeps a fresh certificate for this server, signed by the CA of its region. Key and certificate are in memory
// only.
type Issuer struct {
	cfg     IssuerConfig
	id      *url.URL
	current atomic.Pointer[leaf]
}

// leaf is a certificate in use.
type leaf struct {
	certificate *tls.Certificate
	renewAt     time.Time
}

// NewIssuer issues the first certificate and starts nothing.
func NewIssuer(cfg IssuerConfig) (*Issuer, error) {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	id, err := cfg.Identity.Server(cfg.Server).url()
	if err != nil {
		return nil, err
	}
	i := &Issuer{cfg: cfg, id: id}
	return i, i.renew()
}

// Run renews the certificate after two thirds of its lifetime, until ctx ends. A renewal that fails is logged and
// tried again.
func (i *Issuer) Run(ctx context.Context) error {
	wait := i.untilRenewal()
	for lifecycle.Sleep(ctx, wait) {
		if i.cfg.Now().Before(i.current.Load().renewAt) {
			wait = i.untilRenewal()
			continue
		}
		if err := i.renew(); err != nil {
			i.cfg.Log.Error("cannot renew this server's certificate", "server", i.id, "error", err)
			wait = retryAfter
			continue
		}
		i.cfg.Log.Info("certificate renewed", "server", i.id, "until", i.current.Load().certificate.Leaf.NotAfter)
		wait = max(i.untilRenewal(), retryAfter)
	}
	return nil
}

func (i *Issuer) untilRenewal() time.Duration {
	return min(i.current.Load().renewAt.Sub(i.cfg.Now()), longestWait)
}

func (i *Issuer) renew() error {
	now := i.cfg.Now()
	certificate, err := i.cfg.Identity.issue(i.id, i.cfg.Server, now)
	if err == nil && i.cfg.Host != nil {
		err = i.cfg.Host.vouch(certificate, i.cfg.Server, now)
	}
	if err != nil {
		return err
	}
	i.current.Store(&leaf{certificate: certificate, renewAt: renewAt(now, certificate.Leaf.NotAfter, mathrand.Float64())})
	return nil
}

// renewAt is after two thirds of the time that is left, and up to a twelfth of it more (jitter in [0, 1)), so that
// servers that started together do not renew together.
func renewAt(now, end time.Time, jitter float64) time.Time {
	left := end.Sub(now)
	return now.Add(left*2/3 + time.Duration(jitter*float64(left/12)))
}

// issue makes a key and a certificate for it, which ends no later than the root.
func (id *Identity) issue(server *url.URL, name string, now time.Time) (*tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot generate a key")
	}
	cert, err := id.certify(key.Public(), server, name, now)
	if err != nil {
		return nil, err
	}
	return &tls.Certificate{Certificate: [][]byte{cert.Raw}, PrivateKey: seal(key), Leaf: cert}, nil
}

// vouch appends a certificate of this region for the same key to a chain.
func (id *Identity) vouch(chain *tls.Certificate, name string, now time.Time) error {
	server, err := id.Server(name).url()
	if err != nil {
		return err
	}
	cert, err := id.certify(chain.Leaf.PublicKey, server, name, now)
	if err == nil {
		chain.Certificate = append(chain.Certificate, cert.Raw)
	}
	return err
}

func (id *Identity) certify(key crypto.PublicKey, server *url.URL, name string, now time.Time) (*x509.Certificate, error) {
	if err := checkTime("the CA certificate of region "+id.Name, id.Root, now); err != nil {
		return nil, err
	}
	end := now.Add(lifetime)
	if end.After(id.Root.NotAfter) {
		end = id.Root.NotAfter
	}
	template := &x509.Certificate{
		SerialNumber: newSerial(), Subject: pkix.Name{CommonName: name},
		NotBefore: now.Add(-backdate), NotAfter: end, URIs: []*url.URL{server}, BasicConstraintsValid: true,
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, id.Root, key, id.signer)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot issue a certificate for %s", server)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot issue a certificate for %s", server)
	}
	return cert, nil
}

// Certificate gives the certificate in use.
func (i *Issuer) Certificate() *tls.Certificate { return i.current.Load().certificate }

// GetCertificate is for the tls.Config of a server.
func (i *Issuer) GetCertificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	return i.Certificate(), nil
}

// GetClientCertificate is for the tls.Config of a client.
func (i *Issuer) GetClientCertificate(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	return i.Certificate(), nil
}
