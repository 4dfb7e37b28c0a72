// Package testca makes certificates for tests.
//
// It owns certificate authorities, what they issue, and their files. An error can only come from a wrong template or a full disk, so it
// panics. Only tests import it. Everything here is safe for concurrent use.
package testca

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"net/url"
	"os"
	"strings"
	"time"

	"supercluster/test/testutil/must"
)

// Authority is a CA: its own certificate, and what it issues.
type Authority struct{ tls.Certificate }

// Option changes a certificate before it is signed.
type Option func(*x509.Certificate)

// Names adds names to a certificate: host names, addresses and URIs.
func Names(names ...string) Option {
	return func(c *x509.Certificate) {
		for _, name := range names {
			if ip := net.ParseIP(name); ip != nil {
				c.IPAddresses = append(c.IPAddresses, ip)
			} else if strings.Contains(name, "://") {
				c.URIs = append(c.URIs, must.Value(url.Parse(name)))
			} else {
				c.DNSNames = append(c.DNSNames, name)
			}
		}
	}
}

// Valid says from when until when a certificate is valid. Without it that is from an hour ago for 1000 hours.
func Valid(from, until time.Time) Option {
	return func(c *x509.Certificate) { c.NotBefore, c.NotAfter = from, until }
}

// New makes an authority that signs itself.
func New(options ...Option) *Authority {
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "test CA"}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	return &Authority{certificate(template, nil, options)}
}

// Issue makes a certificate for servers and clients.
func (a *Authority) Issue(options ...Option) tls.Certificate {
	return certificate(&x509.Certificate{
		Subject: pkix.Name{CommonName: "test"}, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}, a, options)
}

// Pool trusts this authority alone.
func (a *Authority) Pool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(a.Leaf)
	return pool
}

func certificate(template *x509.Certificate, by *Authority, options []Option) tls.Certificate {
	now := time.Now()
	template.NotBefore, template.NotAfter = now.Add(-time.Hour), now.Add(1000*time.Hour)
	for _, change := range options {
		change(template)
	}
	key := must.Value(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	if by == nil {
		by = &Authority{tls.Certificate{Leaf: template, PrivateKey: key}}
	}
	leaf := Sign(template, by.Leaf, key.Public(), by.PrivateKey.(crypto.Signer))
	return tls.Certificate{Certificate: [][]byte{leaf.Raw}, PrivateKey: key, Leaf: leaf}
}

// Sign makes a certificate as the template says, for any kind of key.
func Sign(template, parent *x509.Certificate, public crypto.PublicKey, signer crypto.Signer) *x509.Certificate {
	return must.Value(x509.ParseCertificate(must.Value(x509.CreateCertificate(rand.Reader, template, parent, public, signer))))
}

// Write writes PATH.pem and PATH.key.
func Write(path string, c tls.Certificate) {
	write(path+".pem", "CERTIFICATE", c.Certificate[0])
	write(path+".key", "PRIVATE KEY", must.Value(x509.MarshalPKCS8PrivateKey(c.PrivateKey)))
}

func write(path, kind string, der []byte) {
	if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
		panic(err)
	}
}
