package dialguard

import (
	"crypto/tls"
	"crypto/x509"
)

// TLSConfig returns the TLS settings for a target that a user has configured. They trust the CAs in the PEM
// text ca, or those of the system if ca is empty. If the text has no certificate, they trust nothing.
func TLSConfig(ca string) *tls.Config {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if ca != "" {
		config.RootCAs = x509.NewCertPool()
		config.RootCAs.AppendCertsFromPEM([]byte(ca))
	}
	return config
}
