// Package acmespec validates the ACME settings of a certificate, and decides what a write of them
// keeps from the stored version.
//
// No error contains a secret. The package has no state, and is safe for concurrent use.
package acmespec

import (
	"cmp"
	"encoding/base64"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

const (
	// DefaultDirectory is the production directory of Let's Encrypt.
	DefaultDirectory = "https://acme-v02.api.letsencrypt.org/directory"
	// MaxHosts is the maximum number of hosts of a certificate.
	MaxHosts = 100

	field         = "certificate.acme."
	maxEmail      = 254
	maxReissue    = 64
	maxCredential = 1024
)

// Normalize validates a certificate with ACME settings, fills in defaults, and clears the fields that the region writes.
func Normalize(m *pb.TLSCertificate) error {
	a := m.GetAcme()
	m.Chain, m.Names, m.Expires, m.Sealed, m.Origin, m.Status = "", nil, nil, nil, "", nil
	if m.GetKey() != "" {
		return fault.Field("certificate.key", "cannot be combined with `acme`").WithHint("remove it; the region generates the private key")
	}
	return cmp.Or(normalizeAccount(field, a), normalizeHosts(a), valid.Line(field+"reissue", a.GetReissue(), maxReissue),
		normalizeExternalAccount(a.GetExternalAccount()), normalizeDNS(a.GetDns()))
}

// normalizeAccount validates the settings that a listener has too. Their names start with field.
func normalizeAccount(field string, a *pb.ACME) error {
	a.Directory = cmp.Or(a.GetDirectory(), DefaultDirectory)
	switch {
	case !a.GetAcceptTerms():
		return fault.Field(field+"accept_terms", "must be true").WithHint("read the CA's terms of service, and set it to accept them")
	case !strings.HasPrefix(a.GetDirectory(), "https://") || valid.WebhookURL("", a.GetDirectory()) != nil:
		return fault.Field(field+"directory", "must be an https URL without credentials or a fragment").WithHint("use a URL such as %s", DefaultDirectory)
	}
	return cmp.Or(checkEmail(field, a.GetEmail()), valid.CA(field+"ca", &a.Ca))
}

func normalizeHosts(a *pb.ACME) error {
	if n := len(a.GetHosts()); n == 0 || n > MaxHosts {
		return fault.Field(field+"hosts", "has %d entries, but must have between 1 and %d", n, MaxHosts)
	}
	for i, host := range a.GetHosts() {
		at, host := valid.Indexed(field+"hosts", i), valid.CanonicalHost(host)
		name, wildcard := strings.CutPrefix(host, "*.")
		switch {
		case !valid.IsResolvable(name) || strings.Contains(name, "_"):
			return fault.Field(at, "%s is not a valid DNS name for a certificate", valid.Quote(host)).
				WithHint("use a name such as shop.example, without a scheme, port or underscore; IP addresses are not supported")
		case wildcard && a.GetDns() == nil:
			return fault.Field(at, "%s is a wildcard, which requires DNS-01", valid.Quote(host)).WithHint("set acme.dns, or list each host")
		}
		a.Hosts[i] = host
	}
	slices.Sort(a.Hosts)
	a.Hosts = slices.Compact(a.Hosts)
	return nil
}

func checkEmail(field, email string) error {
	user, domain, _ := strings.Cut(email, "@")
	if email != "" && (user == "" || strings.ContainsAny(user, ` ,:?<>"`) || !valid.IsHostName(strings.ToLower(domain))) {
		return fault.Field(field+"email", "%s is not an email address", valid.Quote(email)).WithHint("specify one address, such as ops@example.org")
	}
	return valid.Line(field+"email", email, maxEmail)
}

func normalizeExternalAccount(e *pb.ACMEExternalAccount) error {
	const at = field + "external_account."
	switch {
	case e == nil:
		return nil
	case e.GetKeyId() == "":
		return fault.Field(at+"key_id", "is missing").WithHint("use the key identifier that the CA has issued")
	}
	return cmp.Or(valid.Line(at+"key_id", e.GetKeyId(), maxCredential), recode(at+"secret", &e.Secret, base64.RawURLEncoding))
}

// recode converts an optional secret from any variant of base64, since providers differ in alphabet and padding.
func recode(at string, secret *string, to *base64.Encoding) error {
	if *secret == "" {
		return nil
	}
	text := strings.NewReplacer("+", "-", "/", "_").Replace(strings.TrimRight(strings.TrimSpace(*secret), "="))
	key, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(key) == 0 || len(text) > maxCredential {
		return fault.Field(at, "must be base64 of at most %d characters", maxCredential)
	}
	*secret = to.EncodeToString(key)
	return nil
}
