package rbac

import (
	"fmt"
	"iter"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/secrets/envelope"
)

// SealedPrefix follows the name of a realm in the name of a setting whose value is a SealedKey.
const SealedPrefix = "sealed/"

// Seal encrypts a secret for the record with a key.
func Seal(k *envelope.Key, at record.Key, secret []byte, random envelope.Random) (*pb.SealedKey, error) {
	s, err := k.Seal(at.Name, secret, random)
	return &pb.SealedKey{Key: s.Key, DataKey: s.DataKey, Data: s.Data}, err
}

// Open is the inverse of Seal.
func Open(k *envelope.Key, at record.Key, s *pb.SealedKey) ([]byte, error) {
	return k.Open(at.Name, envelope.Sealed{Key: s.GetKey(), DataKey: s.GetDataKey(), Data: s.GetData()})
}

// SealedUser returns the record of an etcd user if it is encrypted, as it is in a group. A region stores a JSON object.
func SealedUser(value []byte) *pb.SealedKey {
	sealed := &pb.SealedKey{}
	if len(value) == 0 || value[0] == '{' || proto.Unmarshal(value, sealed) != nil {
		return nil
	}
	return sealed
}

// Sealed lists the records of the realms of a namespace that hold a secret, each with the ID of its key.
func (p *Policy) Sealed(tenant, namespace uint32) iter.Seq2[record.Key, string] {
	prefix := namespacePrefix(tenant, namespace)
	return func(yield func(record.Key, string) bool) {
		for s := range p.Settings(prefix) {
			_, name, _ := strings.Cut(s.Name[len(prefix):], "/")
			sealed := &pb.SealedKey{}
			if strings.HasPrefix(name, SealedPrefix) && proto.Unmarshal(s.Value, sealed) == nil && !yield(SettingKey(s.Name), sealed.GetKey()) {
				return
			}
		}
		for s := range p.Settings(fmt.Sprintf("%setcd/%x/%x/user/", SettingPrefix, tenant, namespace)) {
			if sealed := SealedUser(s.Value); sealed != nil && !yield(SettingKey(s.Name), sealed.GetKey()) {
				return
			}
		}
		for t := range p.Granted(prefix) {
			if sealed := t.GetGrant().GetSealed(); sealed != nil && !yield(t.RecordKey(), sealed.GetKey()) {
				return
			}
		}
	}
}

// Reseal changes a record that Sealed lists so that the current key of k encrypts its secret.
func Reseal(k *envelope.Key, r *record.Record, random envelope.Random) error {
	sealed, token := &pb.SealedKey{}, &pb.StoredToken{}
	var m proto.Message = sealed
	if r.Key.Kind == record.KindToken {
		m = token
	}
	err := proto.Unmarshal(r.Value, m)
	if r.Key.Kind == record.KindToken {
		sealed = token.GetGrant().GetSealed()
	}
	if err != nil || sealed == nil {
		return fault.New(fault.Corrupt, "the record has no encrypted secret")
	}
	secret, err := Open(k, r.Key, sealed)
	if err != nil {
		return err
	}
	next, err := Seal(k, r.Key, secret, random)
	if err != nil {
		return err
	}
	sealed.Key, sealed.DataKey, sealed.Data = next.GetKey(), next.GetDataKey(), next.GetData()
	r.Value, err = proto.Marshal(m)
	return err
}
