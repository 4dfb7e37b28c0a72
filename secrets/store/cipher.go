package store

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"fmt"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// place is where a secret is stored.
type place struct {
	ref    registry.Ref
	key    record.Key
	tenant string // UID
}

func locate(v *registry.View, ref registry.Ref) (place, error) {
	key, err := registry.ResourceKey(v, ref)
	tenant, _ := v.Tenant(ref.Tenant)
	return place{ref, key, tenant.GetUid()}, err
}

func (p place) binding(version uint64) []byte {
	return Binding(p.tenant, p.ref.Namespace, registry.SecretValueKey(p.key, version).Name)
}

// Binding returns the associated data of a version's record, given the record's name. It prevents a
// copy of the record from being read in another place.
func Binding(tenantUID, namespace, recordName string) []byte {
	return fmt.Appendf(nil, "secret/%s/%s/%s", tenantUID, namespace, recordName)
}

// onlyNonce is the nonce of every value, because a data key encrypts nothing else.
var onlyNonce [12]byte

func dataCipher(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, damaged()
	}
	return cipher.NewGCM(block)
}

func (s *Store) encrypt(ctx context.Context, binding []byte, tenant string, value *pb.SecretValue) ([]byte, error) {
	plain, err := proto.Marshal(value)
	if err != nil {
		return nil, fault.Field("value", "has a text field that is not valid UTF-8")
	}
	key := make([]byte, 32)
	_, _ = rand.Read(key) // crypto/rand does not fail
	aead, err := dataCipher(key)
	if err != nil {
		return nil, err
	}
	stored := &pb.StoredSecretValue{Data: aead.Seal(plain[:0], onlyNonce[:], plain, binding)}
	if stored.KeyVersion, stored.DataKey, err = s.keys.Wrap(ctx, tenant, key, binding); err != nil {
		return nil, err
	}
	return proto.Marshal(stored)
}

func (s *Store) decrypt(ctx context.Context, binding []byte, tenant string, encoded []byte) (*pb.SecretValue, error) {
	stored, value := &pb.StoredSecretValue{}, &pb.SecretValue{}
	if proto.Unmarshal(encoded, stored) != nil {
		return nil, damaged()
	}
	key, err := s.keys.Unwrap(ctx, tenant, stored.GetKeyVersion(), stored.GetDataKey(), binding)
	if err != nil {
		return nil, err
	}
	aead, err := dataCipher(key)
	if err != nil {
		return nil, err
	}
	plain, err := aead.Open(stored.GetData()[:0], onlyNonce[:], stored.GetData(), binding)
	if err != nil || proto.Unmarshal(plain, value) != nil {
		return nil, damaged()
	}
	return value, nil
}

func damaged() error {
	return fault.New(fault.Corrupt, "the stored secret is damaged or belongs to a different name").WithHint("write the secret again")
}
