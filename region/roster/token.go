package roster

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"strings"

	"supercluster/internal/base/fault"
)

// TokenSeconds is how long a join token holds.
const TokenSeconds = 10 * 60

// MaxTokenBytes bounds a file with a token.
const MaxTokenBytes = 64 << 10

const (
	tokenPrefix = "scj1_"
	tokenSum    = 8 // hex digits at the end, which tell a token that was copied in part
)

// Token is what a new node is given. It is a secret.
type Token struct {
	Offer
	Region   string `json:"region"`
	RegionID string `json:"region_id"`
	// CAs are the SHA-256 fingerprints, in hex, of the CAs that the nodes trust; none without TLS.
	CAs []string `json:"cas,omitempty"`
	// KeyID is that of secrets.key; empty without one.
	KeyID string `json:"key_id,omitempty"`
	// Lowest is the lowest replica id of a data folder that may go on with this token. One below it is of a node that has left.
	Lowest uint64 `json:"lowest"`
	// Ask has the Raft addresses of the members by name.
	Ask    map[string]string `json:"ask"`
	Secret string            `json:"secret"`
	// AsReplica makes the joining node check that it has the role replica. To the region, the offer is that of a standby.
	AsReplica bool `json:"as_replica,omitempty"`
}

// Encode gives the token as one word.
func (t *Token) Encode() string {
	data, _ := json.Marshal(t) // strings and numbers
	text := tokenPrefix + base64.RawURLEncoding.EncodeToString(data)
	return text + Hash(text)[:tokenSum]
}

// ParseToken reads what Encode gave. An error never quotes it.
func ParseToken(text string) (*Token, error) {
	text = strings.Join(strings.Fields(text), "") // terminals and mail wrap long words
	bad := fault.New(fault.Invalid, "the join token is incomplete or malformed").
		WithHint("copy the whole token, which starts with %s, from the output of `supercluster members add` or `supercluster members replace`", tokenPrefix)
	end := len(text) - tokenSum
	if end < len(tokenPrefix) || !strings.HasPrefix(text, tokenPrefix) || Hash(text[:end])[:tokenSum] != text[end:] {
		return nil, bad
	}
	t := &Token{}
	data, err := base64.RawURLEncoding.DecodeString(text[len(tokenPrefix):end])
	if err != nil || json.Unmarshal(data, t) != nil || len(t.Ask) == 0 {
		return nil, bad
	}
	if id, err := hex.DecodeString(t.RegionID); err != nil || len(id) != 16 {
		return nil, bad
	}
	return t, nil
}

// Hash is what is stored of a random secret.
func Hash(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:])
}

// Grant is what the region stores of a token.
type Grant struct {
	Offer
	Hash string `json:"hash"`
	// Origin is that of the roster: a restore revokes all tokens.
	Origin uint64 `json:"origin"`
	// Expires is in seconds since 1970.
	Expires int64 `json:"expires"`
	Used    bool  `json:"used,omitempty"`
}

// Check refuses a secret that does not open the grant at a time. The zero grant refuses all.
func (g *Grant) Check(secret string, origin uint64, now int64) error {
	var why string
	switch {
	case subtle.ConstantTimeCompare([]byte(g.Hash), []byte(Hash(secret))) != 1 || g.Origin != origin:
		why = "unknown join token: it has expired, was revoked, or was replaced by a newer token for this node"
	case g.Used:
		why = "this join token has already been used"
	case now >= g.Expires:
		why = "this join token has expired: tokens are valid for ten minutes"
	default:
		return nil
	}
	return fault.New(fault.Denied, "%s", why).WithHint("create a new token with `supercluster members add` or `supercluster members replace`")
}
