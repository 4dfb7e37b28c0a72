package keyring

import (
	"context"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// Protector returns the name of the key file or the KMS key that Protect uses, or "" if there is none. That is the one
// which encrypts the master key, so it changes with a rotation of that.
func (r *Ring) Protector(ctx context.Context) string {
	if m, err := r.open(ctx, record.LevelLocal, false); err == nil && m.revision != 0 {
		return newest(m.stored).GetWrapper()
	}
	return r.keys.Load().primaryName()
}

// Protect encrypts a key that is stored outside the region. Recover needs the key file or the KMS, but not the ring.
func (r *Ring) Protect(ctx context.Context, plain []byte) (*pb.StoredKey, error) {
	keys, name := r.keys.Load(), r.Protector(ctx)
	w, err := keys.primary()
	for _, file := range keys.files() {
		if (fileWrapper{file}).Name() == name {
			w, err = fileWrapper{file}, nil
		}
	}
	if err != nil {
		return nil, r.sealed(err)
	}
	if w.Name() != name && (IsFile(name) || IsFile(w.Name())) { // only the name of a KMS key can change
		return nil, r.sealed(fault.New(fault.Sealed, "it does not have the key %s", name))
	}
	ctx, cancel := context.WithTimeout(ctx, kmsTimeout)
	defer cancel()
	wrapped, err := w.Encrypt(ctx, plain)
	return &pb.StoredKey{Wrapped: wrapped, Wrapper: name}, err
}

// Recover decrypts a result of Protect.
func (r *Ring) Recover(ctx context.Context, stored *pb.StoredKey) ([]byte, error) {
	return r.keys.Load().Recover(ctx, stored)
}

// IsFile reports whether a result of Protector names a key file.
func IsFile(protector string) bool { return strings.HasPrefix(protector, filePrefix) }
