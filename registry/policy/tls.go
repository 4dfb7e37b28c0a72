package policy

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"net/netip"
	"path"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

// SystemCA is the value of `ca` that selects the CAs that the client's machine trusts.
const SystemCA = "system"

// maxCA is the maximum size of a CA bundle in bytes, enough for about 40 certificates.
const maxCA = 64 << 10

// TLSText returns a human-readable description of how instances are verified.
func TLSText(t *pb.BackendTLS) string {
	switch {
	case t.GetInsecureSkipVerify():
		return "over TLS without certificate verification"
	case t.GetCa() == SystemCA:
		return "over TLS, verified for " + t.GetName() + " against the system's trusted CAs"
	default:
		return "over TLS, verified for " + t.GetName() + " against the service's own CAs"
	}
}

// NormalizeTLS validates the TLS settings for connections to instances, and canonicalizes their
// names and PEM data. Errors are reported below field.
func NormalizeTLS(field string, t *pb.BackendTLS) error {
	if t.GetInsecureSkipVerify() {
		if t.GetCa() != "" || t.GetName() != "" {
			return fault.Field(field+".insecure_skip_verify", "accepts any certificate, so it cannot be combined with `ca` or `name`").
				WithHint("remove it to verify certificates")
		}
	}
	if err := normalCA(field+".ca", &t.Ca); err != nil {
		return err
	}
	name, err := tlsName(field+".name", t.GetName())
	if err != nil {
		return err
	}
	sni, err := tlsName(field+".sni", t.GetSni())
	if err != nil {
		return err
	}
	if _, err := netip.ParseAddr(sni); err == nil {
		return fault.Field(field+".sni", "%s is an IP address, but SNI requires a host name", valid.Quote(sni)).WithHint("remove it")
	}
	t.Name, t.Sni = name, sni
	return proxyFiles(field, t.GetCertificate(), t.GetKey())
}

// normalCA repairs and checks a CA bundle.
func normalCA(field string, text *string) (err error) {
	if len(*text) <= maxCA {
		if *text, err = valid.PEM(field, *text); err != nil {
			return err
		}
	}
	return validCA(field, *text)
}

// validCA checks a CA bundle.
func validCA(field, text string) error {
	const hint = "provide the certificates in PEM format, or use `system` for the CAs that the client's machine trusts"
	if text == "" || text == SystemCA {
		return nil
	}
	if len(text) > maxCA {
		return fault.Field(field, "has %d bytes, the limit is %d", len(text), maxCA)
	}
	found, rest := false, []byte(text)
	for ; ; found = true {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			break
		}
		switch _, err := x509.ParseCertificate(block.Bytes); {
		case strings.HasSuffix(block.Type, "PRIVATE KEY"):
			return fault.Field(field, "must not contain a private key, because anyone who can read the service can read this field").
				WithHint("provide only certificates, and rotate the key if others may have seen it")
		case block.Type != "CERTIFICATE":
			return fault.Field(field, "contains an unexpected %q block", block.Type).WithHint(hint)
		case err != nil:
			return fault.Field(field, "contains a certificate that cannot be parsed: %v", err).WithHint(hint)
		}
	}
	switch {
	case bytes.Contains(rest, []byte("-----BEGIN")):
		return fault.Field(field, "contains a block that is not valid PEM").WithHint(hint)
	case !found:
		return fault.Field(field, "contains no certificate").WithHint(hint)
	}
	return nil
}

// tlsName checks a host name or IP address to match against a certificate, and returns it in
// lowercase.
func tlsName(field, s string) (string, error) {
	if addr, err := netip.ParseAddr(s); err == nil {
		return addr.String(), nil
	}
	name := strings.ToLower(strings.TrimSuffix(s, "."))
	if s != "" && !valid.IsHostName(name) {
		return "", fault.Field(field, "%s is neither a host name nor an IP address", valid.Quote(s)).WithHint("specify a name from the certificate, without a port or `*`")
	}
	return name, nil
}

const proxyFileHint = "specify the absolute path of a PEM file on each proxy's machine"

// proxyFiles checks the paths of a certificate and its key. The files are on the proxies' machines,
// so their existence cannot be checked.
func proxyFiles(field, certificate, key string) error {
	for _, f := range [...]struct{ name, path, other string }{{".certificate", certificate, key}, {".key", key, certificate}} {
		if strings.Contains(f.path, "-----BEGIN") { // not quoted, because it may be the key
			return fault.Field(field+f.name, "must be a file path, not the contents of the file").WithHint(proxyFileHint)
		}
		switch err := valid.Line(field+f.name, f.path, valid.MaxPath); {
		case err != nil:
			return err
		case f.path == "" && f.other != "":
			return fault.Field(field+f.name, "is missing").WithHint("`certificate` and `key` must be set together")
		case f.path != "" && !path.IsAbs(f.path):
			return fault.Field(field+f.name, "%s is not an absolute file path", valid.Quote(f.path)).WithHint(proxyFileHint)
		}
	}
	return nil
}
