package acmespec

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/valid"
)

// AutomaticPrefix starts the name of every certificate that a listener obtains.
const AutomaticPrefix = "acme-"

// AutomaticName returns the name of the certificate that listeners obtain for a host. The digest distinguishes
// a.b from a-b, and hosts that are too long for a name.
func AutomaticName(host string) string {
	const shown = 40
	sum := sha256.Sum256([]byte(host))
	return AutomaticPrefix + strings.ReplaceAll(host[:min(len(host), shown)], ".", "-") + "-" + hex.EncodeToString(sum[:8])
}

// ForHost returns the settings of the certificate that a listener obtains for a host.
func ForHost(l *pb.ListenerACME, host string) *pb.ACME {
	return &pb.ACME{Hosts: []string{host}, Email: l.GetEmail(), AcceptTerms: l.GetAcceptTerms(), Directory: l.GetDirectory(), Ca: l.GetCa()}
}

// NormalizeListener validates the ACME settings of a listener, which may be nil, and fills in defaults.
func NormalizeListener(at string, l *pb.ListenerACME) error {
	if l == nil {
		return nil
	}
	a := ForHost(l, "")
	err := normalizeAccount(at+".", a)
	l.Directory, l.Ca = a.GetDirectory(), a.GetCa()
	return err
}

// WhyNotOrdered returns the reason why a listener cannot obtain a certificate for a host, or "".
func WhyNotOrdered(l *pb.ListenerACME, host string) string {
	below := func(domain string) bool { return strings.HasSuffix("."+host, "."+domain) }
	switch {
	case strings.HasPrefix(host, "*"):
		return "a wildcard requires DNS-01, and a listener's `acme` uses HTTP-01"
	case !valid.IsResolvable(host):
		return "certificates for IP addresses are not supported"
	case strings.Contains(host, "_"):
		return "a name in a certificate cannot contain an underscore"
	case !strings.Contains(host, ".") || below("localhost"):
		return "a CA cannot validate a local name"
	case strings.Contains(l.GetDirectory(), ".api.letsencrypt.org/") &&
		slices.ContainsFunc([]string{"local", "internal", "home.arpa"}, below):
		return "a public CA cannot validate a private name"
	}
	return ""
}
