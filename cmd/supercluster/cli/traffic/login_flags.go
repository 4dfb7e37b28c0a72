package traffic

import (
	"crypto/x509"
	"net/http"

	"github.com/spf13/pflag"

	"supercluster/auth"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// LoginFlags are the flags of `auth` and `proxy run` for logins and token issuers.
type LoginFlags struct{ secrets, issuerCA string }

// Add defines the flags.
func (f *LoginFlags) Add(flags *pflag.FlagSet) {
	flags.StringVar(&f.secrets, "secrets", "", "YAML file with session_keys and client secrets; required for logins")
	flags.StringVar(&f.issuerCA, "issuer-ca", "", "PEM file with CAs of token issuers, trusted in addition to the system CAs")
}

// Secrets reads the file of --secrets. It returns nil if there is none.
func (f *LoginFlags) Secrets(a *cli.App) (*auth.Secrets, error) {
	if f.secrets == "" {
		return nil, nil
	}
	text, err := a.ReadFile(f.secrets)
	if err != nil {
		return nil, err
	}
	return auth.ParseSecrets(text)
}

// Reload passes the secrets to apply, if they come from a file and are valid.
func (f *LoginFlags) Reload(a *cli.App, apply func(*auth.Secrets)) error {
	if f.secrets == "" || f.secrets == "-" {
		return nil
	}
	secrets, err := f.Secrets(a)
	if err == nil {
		apply(secrets)
	}
	return err
}

// Transport returns the transport for requests to issuers.
func (f *LoginFlags) Transport(a *cli.App) (*http.Transport, error) {
	if f.issuerCA == "" {
		return auth.IssuerTransport(nil), nil
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	text, err := a.ReadLines(f.issuerCA)
	if err != nil {
		return nil, err
	}
	if !roots.AppendCertsFromPEM([]byte(text)) {
		return nil, fault.Field("--issuer-ca", "%s contains no PEM certificate", f.issuerCA)
	}
	return auth.IssuerTransport(roots), nil
}
