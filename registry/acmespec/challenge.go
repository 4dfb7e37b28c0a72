package acmespec

import (
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/valid"
)

const maxToken = 256

// IsToken reports whether s is non-empty base64url, which needs no escaping in a path or a response.
func IsToken(s string) bool {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	return s != "" && len(s) <= maxToken && strings.Trim(s, alphabet) == ""
}

// ValidChallenges reports whether a record, which may come from another region, is safe to send to proxies.
func ValidChallenges(m *pb.StoredACMEChallenges) bool {
	for _, c := range m.GetChallenges() {
		if !valid.IsHostName(c.GetHost()) || !IsToken(c.GetToken()) || !IsToken(c.GetThumbprint()) {
			return false
		}
	}
	return len(m.GetChallenges()) <= MaxHosts
}

// Path returns the path that the CA requests for a challenge.
func Path(c *pb.StoredACMEChallenge) string { return "/.well-known/acme-challenge/" + c.GetToken() }

// Response returns the body that the CA expects for a challenge.
func Response(c *pb.StoredACMEChallenge) string { return c.GetToken() + "." + c.GetThumbprint() }
