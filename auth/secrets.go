package auth

import (
	"cmp"
	"crypto/cipher"
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"
	"time"

	"golang.org/x/crypto/chacha20poly1305"

	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/policy"
)

// Secrets are the keys of sessions and the secrets of OAuth2 clients. They are immutable.
type Secrets struct {
	keys    []cipher.AEAD // the first encrypts, all decrypt
	clients map[client]string
}

// client names a secret. It is bound to tenant and issuer, so that no policy can have it sent elsewhere.
type client struct{ tenant, issuer, id string }

// ParseSecrets reads the file of --secrets. No error quotes it.
func ParseSecrets(text []byte) (*Secrets, error) {
	file, err := readSecretsFile(text)
	if err != nil {
		return nil, err
	}
	s := &Secrets{clients: map[client]string{}}
	for n, encoded := range file.SessionKeys {
		key, undecoded := base64.StdEncoding.DecodeString(encoded)
		aead, err := chacha20poly1305.NewX(key) // its nonces are long enough to be random, however many logins strangers begin
		if undecoded != nil || err != nil {
			return nil, fault.Field("--secrets", "session_keys[%d] must be 32 bytes encoded as base64", n).WithHint("generate a key with `openssl rand -base64 32`")
		}
		s.keys = append(s.keys, aead)
	}
	for n, c := range file.Clients {
		if !policy.IsHTTPS(c.Issuer) || c.ID == "" || c.Secret == "" {
			return nil, fault.Field("--secrets", "clients[%d] requires an https issuer URL, a client_id and a secret", n)
		}
		key := client{cmp.Or(c.Tenant, registry.DefaultTenant), c.Issuer, c.ID}
		if earlier := s.clients[key]; earlier != "" && earlier != c.Secret {
			return nil, fault.Field("--secrets", "clients[%d] has the same tenant, issuer and client_id as an earlier client", n).WithHint("specify one secret per client")
		}
		s.clients[key] = c.Secret
	}
	return s, nil
}

// seal encrypts a value and the time for one purpose.
func (s *Secrets) seal(purpose string, value []byte, now time.Time) string {
	nonce := make([]byte, chacha20poly1305.NonceSizeX)
	_, _ = rand.Read(nonce) // never fails
	plain := append(binary.BigEndian.AppendUint64(nil, uint64(now.Unix())), value...)
	return base64.RawURLEncoding.EncodeToString(s.keys[0].Seal(nonce, nonce, plain, []byte(purpose)))
}

// open returns a value that was sealed for the purpose after a time.
func (s *Secrets) open(purpose, text string, after time.Time) ([]byte, bool) {
	const nonce = chacha20poly1305.NonceSizeX
	sealed, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(sealed) < nonce {
		return nil, false
	}
	for _, key := range s.keys {
		if plain, err := key.Open(nil, sealed[:nonce], sealed[nonce:], []byte(purpose)); err == nil && int64(binary.BigEndian.Uint64(plain)) > after.Unix() {
			return plain[8:], true
		}
	}
	return nil, false
}
