package certs

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"

	"supercluster/xds/envoyconf"
)

var (
	errNoCertificate = errors.New("the server sent no certificate")
	errNoURI         = errors.New("the server's certificate has none of the expected URIs")
)

// domains are the roots of each SPIFFE trust domain.
type domains map[string]*x509.CertPool

// bundle is a parsed file of authorities.
type bundle struct {
	file os.FileInfo
	pool *x509.CertPool
}

func loadDomains(m *tlsv3.CertificateValidationContext) (domains, error) {
	var config tlsv3.SPIFFECertValidatorConfig
	if err := m.GetCustomValidatorConfig().GetTypedConfig().UnmarshalTo(&config); err != nil {
		return nil, fmt.Errorf("only the SPIFFE validator is supported: %w", err)
	}
	if err := allowed.Check(&config); err != nil {
		return nil, err
	}
	all := domains{}
	for _, d := range config.GetTrustDomains() {
		if all[d.GetName()] != nil || d.GetTrustBundle().GetFilename() != "" {
			return nil, fmt.Errorf("trust domain %q must have exactly one inline bundle", d.GetName())
		}
		pool, err := loadPool(d.GetTrustBundle())
		if err != nil {
			return nil, fmt.Errorf("trust domain %q: %w", d.GetName(), err)
		}
		all[d.GetName()] = pool
	}
	return all, nil
}

func loadPool(source *corev3.DataSource) (*x509.CertPool, error) {
	text, err := read(source)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, errors.New("the trusted authorities contain no PEM certificate")
	}
	return pool, nil
}

// Authorities parses trusted authorities. Callers share the result for an unchanged file, since the system's
// bundle is large.
func (s *Store) Authorities(source *corev3.DataSource) (*x509.CertPool, error) {
	path := source.GetFilename()
	if path == "" {
		return loadPool(source)
	}
	file := stat(source)
	if path == envoyconf.SystemRoots && (file == nil || os.Getenv("SSL_CERT_FILE")+os.Getenv("SSL_CERT_DIR") != "") {
		return x509.SystemCertPool()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if b, ok := s.bundles[path]; ok && same(b.file, file) {
		return b.pool, nil
	}
	pool, err := loadPool(source)
	if err == nil {
		s.bundles[path] = bundle{file, pool}
	}
	return pool, err
}

// VerifyWorkload checks that a server has one of the SPIFFE IDs, and that its chain leads to a root of that ID's own
// trust domain. roots is the name of the secret with the trust domains.
func (s *Store) VerifyWorkload(chain []*x509.Certificate, roots string, ids []string) error {
	if len(chain) == 0 {
		return errNoCertificate
	}
	leaf := chain[0]
	if !isWorkload(leaf) {
		return errors.New("the server's certificate is not that of a workload")
	}
	id := leaf.URIs[0]
	if !slices.Contains(ids, id.String()) {
		return fmt.Errorf("the server's identity %q is not that of the service", id)
	}
	pool, err := s.rootsOf(id.Host, roots)
	if err != nil {
		return err
	}
	return VerifyServer(chain, pool, "")
}

// VerifyNames is VerifyServer for a certificate that must have one of the URIs, or be valid for one of the hosts.
func VerifyNames(chain []*x509.Certificate, roots *x509.CertPool, hosts, uris []string) error {
	if err := VerifyServer(chain, roots, ""); err != nil {
		return err
	}
	if slices.ContainsFunc(chain[0].URIs, func(u *url.URL) bool { return slices.Contains(uris, u.String()) }) {
		return nil
	}
	err := errNoURI
	for _, host := range hosts {
		if err = chain[0].VerifyHostname(host); err == nil {
			break
		}
	}
	return err
}

// VerifyServer checks that a server's chain leads to one of the roots. Unless name is empty, the certificate must
// be valid for that host name or IP address.
func VerifyServer(chain []*x509.Certificate, roots *x509.CertPool, name string) error {
	if len(chain) == 0 {
		return errNoCertificate
	}
	options := x509.VerifyOptions{DNSName: name, Roots: roots, Intermediates: x509.NewCertPool()}
	for _, c := range chain[1:] {
		options.Intermediates.AddCert(c)
	}
	_, err := chain[0].Verify(options)
	return err
}
