package rbac

import (
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"hash/crc32"
	"strings"

	"supercluster/internal/base/fault"
	"supercluster/internal/security/redact"
)

// A token is TokenPrefix, the accessor, an underscore, the secret and a checksum. The prefix and the
// checksum let secret scanners recognize a token without access to a server.
const (
	TokenPrefix = redact.TokenPrefix

	accessorLength = redact.AccessorLength
	secretLength   = redact.SecretLength
	checksumLength = redact.ChecksumLength
	secretStart    = len(TokenPrefix) + accessorLength + 1
	tokenLength    = secretStart + secretLength + checksumLength
	alphabet       = redact.Alphabet
)

var encoding = base32.NewEncoding(alphabet).WithPadding(base32.NoPadding)

// Entropy is the random input of a token: 80 bits for the accessor and 256 for the secret.
type Entropy [42]byte

// FormatToken returns the token for some random bytes.
func FormatToken(random Entropy) string {
	text := TokenPrefix + encoding.EncodeToString(random[:10]) + "_" + encoding.EncodeToString(random[10:])
	return text + checksum(text)
}

func checksum(text string) string {
	return encoding.EncodeToString(binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE([]byte(text))))
}

// Accessor returns the public part of a token, or "" if the text does not have the shape of a token.
func Accessor(token string) string {
	if len(token) != tokenLength || !strings.HasPrefix(token, TokenPrefix) || token[secretStart-1] != '_' {
		return ""
	}
	return token[len(TokenPrefix) : secretStart-1]
}

// CheckToken validates the format of a token. The error never contains the token.
func CheckToken(token string) error {
	const hint = "copy the whole token from the output of `supercluster token create`"
	switch {
	case strings.HasPrefix(token, "scj1_"):
		return fault.New(fault.Unauthenticated, "the token is a join token, which is only valid for `supercluster join`").
			WithHint("create an API token with `supercluster token create`")
	case Accessor(token) == "":
		return fault.New(fault.Unauthenticated, "the token is malformed: an API token starts with %s and has %d characters", TokenPrefix, tokenLength).
			WithHint(hint)
	case checksum(token[:tokenLength-checksumLength]) != token[tokenLength-checksumLength:]:
		return fault.New(fault.Unauthenticated, "the token has a bad checksum, so it was mistyped or altered").WithHint(hint)
	}
	return nil
}

// Hash returns the stored form of a token. With 256 random bits it requires neither a salt nor a
// slow hash function.
func Hash(token string) [sha256.Size]byte {
	var buffer [tokenLength]byte // avoids an allocation for each call
	return sha256.Sum256(append(buffer[:0], token...))
}
