package config

import (
	"net"
	"net/url"
	"regexp"
)

// Secrets names the keys that encrypt the secrets in the store.
type Secrets struct {
	// Key and PreviousKey are paths of key files.
	Key, PreviousKey string
	KMS              KMS
}

// KMS names a key in a key management service.
type KMS struct {
	Type, Address, Namespace, Mount, Key, TokenFile, CA string
	DecryptOnly                                         bool
}

// Empty reports whether no KMS is configured.
func (k KMS) Empty() bool { return k == KMS{} }

func secretsFields() []Field {
	return []Field{
		file("secrets.key", "secrets-key", "File with the key that protects secrets, stored certificate private keys and webhook secrets: 32 bytes in base64, the same on every node of the region; mode 0600.", func(s *Server) *string { return &s.Secrets.Key }),
		file("secrets.previous-key", "secrets-previous-key", "File with a key that only decrypts, used while secrets.key is replaced; mode 0600.", func(s *Server) *string { return &s.Secrets.PreviousKey }),
		text("secrets.kms.type", "secrets-kms-type", "Type of the KMS that encrypts the master key instead of secrets.key: transit, the engine of Vault and OpenBao.", func(s *Server) *string { return &s.Secrets.KMS.Type }),
		text("secrets.kms.address", "secrets-kms-address", "URL of the KMS, such as https://vault.example.org:8200; http is accepted only for a loopback address.", func(s *Server) *string { return &s.Secrets.KMS.Address }),
		text("secrets.kms.namespace", "secrets-kms-namespace", "Vault namespace of the transit engine.", func(s *Server) *string { return &s.Secrets.KMS.Namespace }),
		text("secrets.kms.mount", "secrets-kms-mount", "Mount path of the transit engine; if empty, transit.", func(s *Server) *string { return &s.Secrets.KMS.Mount }),
		text("secrets.kms.key", "secrets-kms-key", "Name of the key in the KMS.", func(s *Server) *string { return &s.Secrets.KMS.Key }),
		file("secrets.kms.token-file", "secrets-kms-token-file", "File with the token for the KMS; read on every use; mode 0600.", func(s *Server) *string { return &s.Secrets.KMS.TokenFile }),
		file("secrets.kms.ca", "secrets-kms-ca", "PEM file with the CA that verifies the KMS; if empty, the system's CA certificates.", func(s *Server) *string { return &s.Secrets.KMS.CA }),
		boolean("secrets.kms.decrypt-only", "secrets-kms-decrypt-only", "Encrypt new master keys with secrets.key instead of the KMS, used while moving from the KMS to a key file.", func(s *Server) *bool { return &s.Secrets.KMS.DecryptOnly }),
	}
}

var (
	kmsKeyName = regexp.MustCompile(`^\w([\w.-]*\w)?$`)
	kmsPath    = regexp.MustCompile(`^(/?\w[\w.-]*(/\w[\w.-]*)*/?)?$`)
)

func (c *checker) secrets() {
	s := c.server.Secrets
	if s.PreviousKey != "" && s.Key == "" && s.KMS.Empty() {
		c.problem("secrets.previous-key", "requires secrets.key or secrets.kms")
	}
	k := s.KMS
	if k.Empty() {
		return
	}
	for _, f := range []struct{ key, value string }{{"type", k.Type}, {"address", k.Address}, {"key", k.Key}, {"token-file", k.TokenFile}} {
		if f.value == "" {
			c.problem("secrets.kms."+f.key, "is required (type, address, key and token-file must be set together)")
		}
	}
	if k.Type != "" && k.Type != "transit" {
		c.problem("secrets.kms.type", "%q is not supported: the only type is transit", k.Type)
	}
	if k.Key != "" && !kmsKeyName.MatchString(k.Key) {
		c.problem("secrets.kms.key", "%q is not the name of a key, such as supercluster", k.Key)
	}
	for _, f := range []struct{ key, value string }{{"mount", k.Mount}, {"namespace", k.Namespace}} {
		if !kmsPath.MatchString(f.value) {
			c.problem("secrets.kms."+f.key, "%q is not a path such as team/transit", f.value)
		}
	}
	if k.DecryptOnly && s.Key == "" {
		c.problem("secrets.kms.decrypt-only", "requires secrets.key")
	}
	if k.Address != "" {
		c.kmsAddress(k)
	}
}

// kmsAddress does not quote the address, which may contain a password.
func (c *checker) kmsAddress(k KMS) {
	const key = "secrets.kms.address"
	u, err := url.Parse(k.Address)
	switch {
	case err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" || u.User != nil || u.RawQuery != "" || u.Fragment != "":
		c.problem(key, "is not a URL such as https://vault.example.org:8200, without credentials or a query")
	case u.Scheme == "http" && !Loopback(net.JoinHostPort(u.Hostname(), "0")):
		c.problem(key, "must use https, because the master key is sent to it; http is accepted only for a loopback address")
	case u.Scheme == "http" && k.CA != "":
		c.problem("secrets.kms.ca", "requires an https address")
	}
}
