package archive

import (
	"context"
	"strings"

	"filippo.io/age"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// ErrNoKey is the error of a Protection that has nothing to encrypt with, and was not asked for plaintext.
var ErrNoKey = fault.New(fault.Invalid, "there is no secrets.key or KMS key to encrypt the backup with").
	WithHint("add --recipient with a key from `supercluster backup keygen`, or --plaintext")

// Protection decides how a backup is encrypted. Every backup, manual or scheduled, follows it.
type Protection struct {
	// Recipients are age public keys. They take the place of the region's keys.
	Recipients []string
	Plaintext  bool
	// Keys returns those of the region, or none. It may be nil.
	Keys func(context.Context) ([]Key, error)
	// ShowFileKey, if set, receives the age file key of a backup that is encrypted for Keys.
	ShowFileKey func([]byte)
}

// Encryption is the result of a Protection. It is zero for plaintext.
type Encryption struct {
	Recipients []age.Recipient
	// ID is equal for backups that the same keys decrypt.
	ID string
}

// For returns the encryption of a backup with a feature level.
func (p Protection) For(ctx context.Context, level uint32) (Encryption, error) {
	if len(p.Recipients) > 0 {
		recipients, err := Recipients(p.Recipients)
		return Encryption{recipients, strings.Join(p.Recipients, " ")}, err
	}
	// Until the level rises, a backup is the way back to release 0.5.0, which cannot use the region's keys.
	if p.Plaintext || level < record.LevelSafeDefaults {
		return Encryption{}, nil
	}
	if p.Keys == nil {
		return Encryption{}, ErrNoKey
	}
	keys, err := p.Keys(ctx)
	if err != nil {
		return Encryption{}, fault.Wrap(fault.KindOf(err), err, "cannot encrypt the backup").
			WithHint("restore the key, which `supercluster secret keys` describes, or name a recipient from `supercluster backup keygen`")
	}
	if len(keys) == 0 {
		return Encryption{}, ErrNoKey
	}
	var ids []string
	for _, key := range keys {
		ids = append(ids, key.ID)
	}
	return Encryption{[]age.Recipient{regionRecipient{keys, p.ShowFileKey}}, strings.Join(ids, " ")}, nil
}
