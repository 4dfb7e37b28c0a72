package vaultengines

import (
	"cmp"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/base64"
	"strconv"
	"strings"

	"supercluster/internal/base/fault"
)

// ciphertextPrefix is followed by the version of the key, a colon, and in base64 the nonce, the
// encrypted text and the tag.
const ciphertextPrefix = "vault:v"

// maxPlaintext limits a plaintext with its binding, so that its ciphertext fits in a request to decrypt it.
const maxPlaintext = 5 << 20

// Cipher encrypts and decrypts with a transit key during one request. An error of the kind Invalid is
// due to the input.
type Cipher struct {
	key       *Key
	load      func(ctx context.Context, version int) ([]byte, error)
	materials map[int][]byte
}

// Binding is what a ciphertext is bound to. Decryption needs the same values.
type Binding struct {
	// Context is required for a derived key, and has no effect on another.
	Context        []byte
	AssociatedData []byte
}

func (c *Cipher) aead(ctx context.Context, version int, b Binding) (_ cipher.AEAD, err error) {
	if c.key.Derived && len(b.Context) == 0 {
		return nil, fault.Field("context", "is required, because the key is derived")
	}
	material := c.materials[version]
	if material == nil {
		if material, err = c.load(ctx, version); err != nil {
			return nil, err
		}
		c.materials[version] = material
	}
	if c.key.Derived {
		if material, err = hkdf.Key(sha256.New, material, nil, string(b.Context), len(material)); err != nil {
			return nil, fault.Wrap(fault.Internal, err, "cannot derive the key")
		}
	}
	block, err := aes.NewCipher(material)
	if err != nil {
		return nil, fault.New(fault.Corrupt, "version %d of the key is damaged", version)
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// Encrypt returns the ciphertext and the version that it used. Version 0 is the latest.
func (c *Cipher) Encrypt(ctx context.Context, plaintext []byte, version int, b Binding) (string, int, error) {
	if len(plaintext)+len(b.Context)+len(b.AssociatedData) > maxPlaintext {
		return "", 0, fault.Field("plaintext", "exceeds %s, together with the context and the associated data", fault.Size(maxPlaintext))
	}
	least := max(c.key.MinEncryption, c.key.MinDecryption)
	if version = cmp.Or(version, c.key.Latest()); version < least || version > c.key.Latest() {
		return "", 0, fault.Field("key_version", "must be between %d and %d", least, c.key.Latest())
	}
	aead, err := c.aead(ctx, version, b)
	if err != nil {
		return "", 0, err
	}
	return ciphertextPrefix + strconv.Itoa(version) + ":" + base64.StdEncoding.EncodeToString(aead.Seal(nil, nil, plaintext, b.AssociatedData)), version, nil
}

// Decrypt returns the plaintext of a result of Encrypt.
func (c *Cipher) Decrypt(ctx context.Context, ciphertext string, b Binding) ([]byte, error) {
	rest, ok := strings.CutPrefix(ciphertext, ciphertextPrefix)
	number, encoded, _ := strings.Cut(rest, ":")
	version, _ := strconv.Atoi(number)
	sealed, err := base64.StdEncoding.Strict().DecodeString(encoded)
	switch {
	case !ok || version < 1 || number != strconv.Itoa(version) || err != nil:
		return nil, fault.New(fault.Invalid, "invalid ciphertext: it does not have the form vault:vVERSION:BASE64")
	case version > c.key.Latest():
		return nil, fault.New(fault.Invalid, "invalid ciphertext: version is too new").WithHint("a restore loses the versions of a key that are newer than the backup")
	case version < c.key.MinDecryption:
		return nil, fault.New(fault.Invalid, "the version of the ciphertext is disallowed by policy (too old)").WithHint("min_decryption_version is %d", c.key.MinDecryption)
	}
	aead, err := c.aead(ctx, version, b)
	if err != nil {
		return nil, err
	}
	plaintext, err := aead.Open(nil, nil, sealed, b.AssociatedData)
	if err != nil {
		return nil, fault.New(fault.Invalid, "cipher: message authentication failed").
			WithHint("the ciphertext or its context was altered, or it belongs to another key, such as a version that a restore has lost")
	}
	return plaintext, nil
}
