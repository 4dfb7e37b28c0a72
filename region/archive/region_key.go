package archive

import (
	"cmp"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/base64"
	"slices"
	"strings"

	"filippo.io/age"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// Key is a key that encrypts backups, as keyring.BackupKey describes it.
type Key = struct {
	ID     string
	Secret func() []byte
	Copies []*pb.StoredKey
}

// KeySource has key files or a KMS, and decrypts the copies of a Key. Package secrets/keyring implements it.
type KeySource interface {
	CanRecover(wrapper string) bool
	Recover(ctx context.Context, stored *pb.StoredKey) ([]byte, error)
	// Err says why a configured key is missing.
	Err() error
}

// stanzaType marks an entry of an age header for a Key. Its two arguments are the name of a key file or a KMS key, and
// the copy that this has encrypted, both in base64. Its body is the file key, encrypted with a key that derives from the Key.
const stanzaType = "supercluster"

func fileKeyCipher(secret []byte) (cipher.AEAD, error) {
	key, err := hkdf.Key(sha256.New, secret, nil, "supercluster backup file key", 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// regionRecipient encrypts for the key files or KMS keys of regions.
type regionRecipient struct {
	keys  []Key
	shown func(fileKey []byte)
}

// Wrap implements age.Recipient.
func (r regionRecipient) Wrap(fileKey []byte) (all []*age.Stanza, err error) {
	encode := base64.RawStdEncoding.EncodeToString
	for _, key := range r.keys {
		aead, err := fileKeyCipher(key.Secret())
		if err != nil {
			return nil, err
		}
		body := aead.Seal(nil, nil, fileKey, nil)
		for _, c := range key.Copies {
			all = append(all, &age.Stanza{Type: stanzaType, Args: []string{encode([]byte(c.GetWrapper())), encode(c.GetWrapped())}, Body: body})
		}
	}
	if r.shown != nil {
		r.shown(slices.Clone(fileKey))
	}
	return all, nil
}

// RegionIdentity returns an identity that decrypts with key files and KMS keys. Even without any, its errors name the key that a
// backup needs. It is not safe for concurrent use.
func RegionIdentity(ctx context.Context, keys []KeySource) age.Identity {
	return &regionIdentity{ctx: ctx, keys: keys, recovered: map[string][]byte{}}
}

type regionIdentity struct {
	ctx  context.Context
	keys []KeySource
	// recovered has the keys by their copies, so that a chain of files needs one call of the KMS.
	recovered map[string][]byte
}

// Unwrap implements age.Identity.
func (r *regionIdentity) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	var needed []string
	var problem error
	for _, s := range stanzas {
		if s.Type != stanzaType || len(s.Args) != 2 {
			continue
		}
		wrapper, badName := base64.RawStdEncoding.DecodeString(s.Args[0])
		wrapped, badCopy := base64.RawStdEncoding.DecodeString(s.Args[1])
		if err := cmp.Or(badName, badCopy); err != nil {
			return nil, err
		}
		secret, err := r.recover(&pb.StoredKey{Wrapper: string(wrapper), Wrapped: wrapped})
		if fault.Is(err, fault.Corrupt) {
			return nil, errDamagedKey
		}
		if secret != nil {
			return openFileKey(secret, s.Body)
		}
		needed, problem = append(needed, string(wrapper)), cmp.Or(problem, err)
	}
	if needed == nil {
		return nil, age.ErrIncorrectIdentity
	}
	return nil, r.lacks(needed, problem)
}

var errDamagedKey = fault.New(fault.Corrupt, "the header of the encrypted backup is corrupt").
	WithHint("this file cannot be restored: use another backup")

func openFileKey(secret, body []byte) ([]byte, error) {
	aead, err := fileKeyCipher(secret)
	if err != nil {
		return nil, err
	}
	fileKey, err := aead.Open(nil, nil, body, nil)
	if err != nil {
		return nil, errDamagedKey
	}
	return fileKey, nil
}

// recover decrypts a copy. Both results are nil if none of the keys applies.
func (r *regionIdentity) recover(stored *pb.StoredKey) (secret []byte, err error) {
	if known := r.recovered[string(stored.GetWrapped())]; known != nil {
		return known, nil
	}
	for _, keys := range r.keys {
		if !keys.CanRecover(stored.GetWrapper()) {
			continue
		}
		if secret, err = keys.Recover(r.ctx, stored); err == nil {
			r.recovered[string(stored.GetWrapped())] = secret
			break
		}
	}
	return secret, err
}

// lacks explains that none of the keys is one of those that a backup needs.
func (r *regionIdentity) lacks(needed []string, problem error) error {
	const hint = "specify the secrets.key of that time with --secrets-key FILE, or with --config a configuration that names it or the KMS"
	slices.Sort(needed)
	names := strings.Join(slices.Compact(needed), " or ")
	if len(r.keys) == 0 {
		return fault.New(fault.Invalid, "the backup is encrypted for the key %s", names).WithHint(hint)
	}
	for _, keys := range r.keys {
		problem = cmp.Or(problem, keys.Err())
	}
	if problem != nil {
		return fault.New(fault.Denied, "the backup is encrypted for the key %s: %v", names, problem).WithHint(hint)
	}
	return fault.New(fault.Denied, "the backup is encrypted for a different key, %s", names).WithHint(hint)
}
