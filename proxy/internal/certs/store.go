// Package certs holds the secrets of the built-in proxy: certificates with their keys, and the roots of the mesh.
//
// An invalid secret never replaces a valid one, and errors contain no key material. A Store is safe for concurrent
// use, and lookups take no lock.
package certs

import (
	"crypto/tls"
	"errors"
	"log/slog"
	"sync"
	"time"

	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"

	"supercluster/internal/base/fault"
	"supercluster/proxy/internal/known"
)

const tlsTypes = "envoy.extensions.transport_sockets.tls.v3."

var allowed = known.Fields{
	tlsTypes + "Secret":                                "name tls_certificate validation_context",
	tlsTypes + "TlsCertificate":                        "certificate_chain private_key",
	tlsTypes + "CertificateValidationContext":          "custom_validator_config",
	tlsTypes + "SPIFFECertValidatorConfig":             "trust_domains",
	tlsTypes + "SPIFFECertValidatorConfig.TrustDomain": "name trust_bundle",
	"envoy.config.core.v3.DataSource":                  "filename inline_string inline_bytes watched_directory",
}

// Store holds secrets by name.
type Store struct {
	// Log receives a warning when changed files cannot be loaded. Set it before Run.
	Log *slog.Logger

	secrets sync.Map // name to *tls.Certificate or domains

	mu      sync.Mutex
	watched map[string]*watch
	bundles map[string]bundle
}

// NewStore returns an empty store.
func NewStore() *Store {
	return &Store{Log: slog.Default(), watched: map[string]*watch{}, bundles: map[string]bundle{}}
}

// Put adds or replaces a secret. After an error the previous secret stays in use. Files are watched even if they
// cannot be loaded yet.
func (s *Store) Put(m *tlsv3.Secret) error {
	if err := s.put(m); err != nil {
		return fault.Wrap(fault.Invalid, err, "cannot load secret %q", m.GetName())
	}
	return nil
}

func (s *Store) put(m *tlsv3.Secret) error {
	if err := allowed.Check(m); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var secret any
	var err error
	switch pair := m.GetTlsCertificate(); {
	case pair.GetCertificateChain().GetFilename() != "" || pair.GetPrivateKey().GetFilename() != "":
		w := &watch{pair: pair}
		s.watched[m.GetName()] = w
		return s.reload(m.GetName(), w)
	case pair != nil:
		secret, err = s.loadUnexpired(m.GetName(), pair)
	case m.GetValidationContext() != nil:
		secret, err = loadDomains(m.GetValidationContext())
	default:
		err = errors.New("it has neither a certificate nor roots")
	}
	if err == nil {
		delete(s.watched, m.GetName())
		s.secrets.Store(m.GetName(), secret)
	}
	return err
}

// loadUnexpired returns the current certificate if it is valid and its replacement has expired, as can happen after a restore.
func (s *Store) loadUnexpired(name string, m *tlsv3.TlsCertificate) (*tls.Certificate, error) {
	pair, err := loadPair(m)
	if current, now := s.Certificate(name), time.Now(); err == nil && current != nil && now.After(pair.Leaf.NotAfter) && now.Before(current.Leaf.NotAfter) {
		s.Log.Warn("keeping a certificate, because its replacement has expired", "secret", name)
		return current, nil
	}
	return pair, err
}

func loadPair(m *tlsv3.TlsCertificate) (*tls.Certificate, error) {
	chain, err := read(m.GetCertificateChain())
	if err != nil {
		return nil, err
	}
	key, err := read(m.GetPrivateKey())
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(chain, key)
	return &pair, err
}

// Remove forgets a secret.
func (s *Store) Remove(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.watched, name)
	s.secrets.Delete(name)
}

// Certificate returns a certificate with its Leaf, or nil if it is missing. The caller must not change it.
func (s *Store) Certificate(name string) *tls.Certificate {
	secret, _ := s.secrets.Load(name)
	pair, _ := secret.(*tls.Certificate)
	return pair
}

// Has reports whether all the secrets are loaded.
func (s *Store) Has(names ...string) bool {
	for _, name := range names {
		if _, ok := s.secrets.Load(name); !ok {
			return false
		}
	}
	return true
}
