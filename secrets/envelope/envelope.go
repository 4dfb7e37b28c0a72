// Package envelope encrypts secrets for the store of a region.
//
// It owns the key that the servers of a region share, and the form of what it encrypts. It reads no files, and gets its random
// bytes from the caller.
//
// Invariants:
//
//	I1 each secret is encrypted with a data key of its own, which the shared key encrypts (AES-256-GCM both)
//	I2 a secret opens only under the name that it was sealed for: a copy under another name is an error
//	I3 no error and no text form shows a key or a secret
//
// A Key is immutable and safe for concurrent use.
package envelope

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"slices"

	"supercluster/internal/base/fault"
)

const keySize, nonceSize = 32, 12 // bytes

// Key is the key that the servers of a region share.
type Key struct {
	id     string
	shared cipher.AEAD
	// raw is a function so that printing a Key does not show it.
	raw                func() []byte
	resolve, replacing Resolver
}

// Sealed is an encrypted secret.
type Sealed struct {
	// Key is the id of the shared key.
	Key string
	// DataKey is a nonce and the data key, encrypted with the shared key; Data is the secret, encrypted with the data key.
	DataKey, Data []byte
}

// Random gives 16 random bytes.
type Random func() [16]byte

func (r Random) bytes(n int) []byte {
	var b []byte
	for len(b) < n {
		more := r()
		b = append(b, more[:]...)
	}
	return b[:n]
}

// NewKey makes the text of a new key.
func NewKey(random Random) []byte {
	return append(base64.StdEncoding.AppendEncode(nil, random.bytes(keySize)), '\n')
}

// Parse reads the text of a key.
func Parse(text []byte) (*Key, error) {
	key, flaw := decodeKey(text)
	if flaw != "" {
		return nil, fault.New(fault.Invalid, "expected %d bytes encoded as base64, but %s", keySize, flaw).
			WithHint("copy the file from another node; for a new region, generate a key with `openssl rand -base64 %d`", keySize)
	}
	return FromBytes(key)
}

// FromBytes returns the key that consists of 32 bytes.
func FromBytes(key []byte) (*Key, error) {
	if len(key) != keySize {
		return nil, fault.New(fault.Invalid, "a key has %d bytes, not %d", keySize, len(key))
	}
	key = slices.Clone(key)
	shared, err := aead(key)
	if err != nil {
		return nil, err
	}
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte("supercluster secrets key id"))
	return &Key{id: hex.EncodeToString(mac.Sum(nil)[:8]), shared: shared, raw: func() []byte { return slices.Clone(key) }}, nil
}

// Bytes returns a copy of the key, to store it under another key. The key must not be dynamic.
func (k *Key) Bytes() []byte { return k.raw() }

// ID identifies a key without revealing it. It is empty for a dynamic key.
func (k *Key) ID() string { return k.id }

// Seal encrypts a secret for a name.
func (k *Key) Seal(name string, secret []byte, random Random) (Sealed, error) {
	k, err := k.require("")
	if err != nil {
		return Sealed{}, err
	}
	key, nonce := random.bytes(keySize), random.bytes(nonceSize)
	data, err := aead(key)
	if err != nil {
		return Sealed{}, err
	}
	return Sealed{k.id, k.shared.Seal(nonce, nonce, key, []byte(name)), data.Seal(nil, once[:], secret, []byte(name))}, nil
}

// Open decrypts the secret of a name.
func (k *Key) Open(name string, s Sealed) ([]byte, error) {
	k, err := k.require(s.Key)
	if err != nil {
		return nil, err
	}
	if s.Key != k.id {
		return nil, fault.New(fault.Invalid, "it is encrypted with key %s, but this server has key %s", s.Key, k.id).
			WithHint("use the same secrets.key file on every server of the region")
	}
	if len(s.DataKey) < nonceSize {
		return nil, damaged()
	}
	key, err := k.shared.Open(nil, s.DataKey[:nonceSize], s.DataKey[nonceSize:], []byte(name))
	if err != nil {
		return nil, damaged()
	}
	data, err := aead(key)
	if err != nil {
		return nil, damaged()
	}
	secret, err := data.Open(nil, once[:], s.Data, []byte(name))
	if err != nil {
		return nil, damaged()
	}
	return secret, nil
}

func damaged() error {
	return fault.New(fault.Corrupt, "the stored secret is damaged or belongs to a different name").WithHint("write the secret again")
}

// once is the nonce of a secret: its data key encrypts nothing else.
var once [nonceSize]byte

func aead(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot create the cipher")
	}
	return cipher.NewGCM(block)
}
