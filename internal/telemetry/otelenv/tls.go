package otelenv

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io/fs"

	"supercluster/internal/base/inputfile"
)

// tls returns the TLS configuration from the files that can be used, and whether all of them can.
// consequence ends the warning about a file that cannot.
func (s signal) tls(consequence string) (config *tls.Config, ok bool) {
	config, ok = &tls.Config{MinVersion: tls.VersionTLS12}, true
	if name := s.variable("CERTIFICATE"); s.get(name) != "" {
		var err error
		if config.RootCAs, err = loadRoots(s.get(name)); err != nil {
			s.warn(name, "%v; %s", err, consequence)
			ok = false
		}
	}
	certName, keyName := s.variable("CLIENT_CERTIFICATE"), s.variable("CLIENT_KEY")
	cert, key := s.get(certName), s.get(keyName)
	if cert == "" && key == "" {
		return config, ok
	}
	if _, err := loadPair(cert, key); err != nil {
		s.warn(certName, "cannot be used with %s: %v; %s", keyName, err, consequence)
		return config, false
	}
	// Each connection reads the files again, so a renewed certificate requires no restart.
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return loadPair(cert, key) }
	return config, ok
}

func loadRoots(path string) (*x509.CertPool, error) {
	text, err := readPEM(path)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return nil, errors.New("the file contains no certificate")
	}
	return roots, nil
}

func loadPair(certPath, keyPath string) (*tls.Certificate, error) {
	if certPath == "" || keyPath == "" {
		return nil, errors.New("both must be set")
	}
	cert, err := readPEM(certPath)
	if err != nil {
		return nil, err
	}
	key, err := readPEM(keyPath)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	return &pair, err
}

// readPEM omits the path from its error, because the variable may hold a key instead of a path.
func readPEM(path string) ([]byte, error) {
	text, err := inputfile.ReadText(path)
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, errors.New("cannot read the file: " + failed.Err.Error())
	}
	return text, err
}
