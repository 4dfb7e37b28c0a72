package logins

import (
	"crypto/rand"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/rbac"
)

func random() (b [16]byte) {
	_, _ = rand.Read(b[:]) // crypto/rand does not fail
	return b
}

// PutSecret stores the secret of an object, encrypted. An empty text removes it.
func (d *Draft) PutSecret(name, text string) error {
	if name = rbac.SealedPrefix + name; text == "" {
		d.RemoveObject(name)
		return nil
	}
	sealed, err := rbac.Seal(d.secrets.Replacing(), rbac.SettingKey(d.prefix+name), []byte(text), random)
	if err != nil {
		return err
	}
	value, err := proto.Marshal(sealed)
	d.PutBytes(name, value)
	return err
}

// HasSecret reports whether an object has a secret.
func (r *Realm) HasSecret(name string) bool {
	_, ok := r.Get(rbac.SealedPrefix + name)
	return ok
}

// Secret returns the secret of an object, or "" if it has none.
func (s *Service) Secret(r *Realm, name string) (string, error) {
	stored, ok := r.Get(rbac.SealedPrefix + name)
	if !ok {
		return "", nil
	}
	sealed := &pb.SealedKey{}
	if proto.Unmarshal(stored.Value, sealed) != nil {
		return "", fault.New(fault.Corrupt, "cannot decode the secret of %q", name)
	}
	text, err := rbac.Open(r.store.Secrets(), rbac.SettingKey(stored.Name), sealed)
	return string(text), err
}

// SecretOf returns a token that was issued with KeepSecret, and "" for any other.
func (r *Realm) SecretOf(t *rbac.Token) (string, error) {
	if t.GetGrant().GetSealed() == nil {
		return "", nil
	}
	text, err := rbac.Open(r.store.Secrets(), t.RecordKey(), t.GetGrant().GetSealed())
	return string(text), err
}
