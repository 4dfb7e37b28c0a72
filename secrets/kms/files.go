package kms

import (
	"crypto/x509"
	"io"
	"os"
	"regexp"
	"strings"

	"github.com/hashicorp/vault/api"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/textfile"
)

// redirecting are the variables with which the Vault client would send requests elsewhere, change
// them, or trust another server. VAULT_ADDR and VAULT_TOKEN are overridden, so they may be set.
var redirecting = []string{
	api.EnvVaultAgentAddr, api.EnvVaultProxyAddr, api.EnvHTTPProxy, api.EnvVaultSRVLookup, api.EnvVaultNamespace, api.EnvVaultHeaders,
	api.EnvVaultCACert, api.EnvVaultCACertBytes, api.EnvVaultCAPath, api.EnvVaultSkipVerify, api.EnvVaultTLSServerName,
	api.EnvVaultClientCert, api.EnvVaultClientKey, api.EnvVaultWrapTTL,
}

func checkEnvironment() error {
	for _, name := range redirecting {
		if os.Getenv(name) != "" {
			return fault.New(fault.Invalid, "the environment variable %s would change how secrets.kms is reached", name).
				WithHint("unset it for the server, and use the settings under secrets.kms")
		}
	}
	return nil
}

const maxFileBytes = 1 << 20

var tokenForm = regexp.MustCompile(`^[\w.+/=-]+$`)

// CheckFiles returns an error if the token or CA file cannot be used. It wraps fs.ErrNotExist if a
// file is missing.
func (t *Transit) CheckFiles() error {
	_, _, err := t.readFiles()
	return err
}

func (t *Transit) readFiles() (token string, ca []byte, err error) {
	if t.cfg.CA != "" {
		if ca, _, err = readFile("secrets.kms.ca", t.cfg.CA); err != nil {
			return "", nil, err
		}
		if !x509.NewCertPool().AppendCertsFromPEM(ca) {
			return "", nil, fault.New(fault.Invalid, "secrets.kms.ca %s contains no certificate in PEM format", t.cfg.CA)
		}
	}
	path := t.cfg.TokenFile
	data, mode, err := readFile("secrets.kms.token-file", path)
	if err != nil {
		return "", nil, err
	}
	if mode&0o007 != 0 {
		return "", nil, fault.New(fault.Invalid, "secrets.kms.token-file %s has mode %04o, so every user of this machine can access it", path, mode).WithHint("chmod 600 %s", path)
	}
	if token = strings.TrimSpace(string(data)); !tokenForm.MatchString(token) {
		return "", nil, fault.New(fault.Invalid, "secrets.kms.token-file %s does not contain a token", path).WithHint("write only the token to it, as UTF-8 and without quotes")
	}
	return token, ca, nil
}

func readFile(setting, path string) (data []byte, mode os.FileMode, err error) {
	info, err := os.Stat(path)
	var f *os.File
	if err == nil {
		f, err = os.Open(path)
	}
	if err == nil {
		defer f.Close()
		data, err = io.ReadAll(textfile.NewReader(io.LimitReader(f, maxFileBytes)))
	}
	if err != nil {
		return nil, 0, fault.Wrap(fault.Invalid, err, "cannot read %s %s", setting, path).WithHint("check that the file exists and that the server can read it")
	}
	return data, info.Mode().Perm(), nil
}
