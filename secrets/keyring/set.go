package keyring

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/secrets/envelope"
)

// The names of the ring's records.
const (
	masterName   = "master"
	envelopeName = "envelope"
	tenantPrefix = "tenant/"
	regionPrefix = "region/"
)

// ReplicationKey names the region key with which a region receives secrets. Other regions store what is encrypted
// for it, so each rotation of the master key adds a version.
const ReplicationKey = "replication"

const keySize = 32

// key is one decrypted version of a key.
type key struct {
	version uint64
	bytes   []byte
	aead    cipher.AEAD
}

func newKey(version uint64, bytes []byte) (*key, error) {
	block, err := aes.NewCipher(bytes)
	if err != nil || len(bytes) != keySize {
		return nil, fault.New(fault.Corrupt, "a decrypted key has %d bytes instead of %d", len(bytes), keySize)
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	return &key{version, bytes, aead}, err
}

func randomKey() []byte {
	bytes := make([]byte, keySize)
	_, _ = rand.Read(bytes) // crypto/rand does not fail
	return bytes
}

func (k *key) seal(plain, binding []byte) []byte { return k.aead.Seal(nil, nil, plain, binding) }

func keyBinding(name string, version uint64) []byte { return fmt.Appendf(nil, "%s/%d", name, version) }

// wrap returns the stored form of a new version of a key, encrypted by the master key k.
func (k *key) wrap(name string, version uint64, bytes []byte) *pb.StoredKey {
	return &pb.StoredKey{Version: version, Created: timestamppb.Now(), MasterVersion: k.version, Wrapped: k.seal(bytes, keyBinding(name, version))}
}

// unwrap decrypts a stored key with the master key k.
func (k *key) unwrap(name string, stored *pb.StoredKey) (*key, error) {
	bytes, err := k.aead.Open(nil, nil, stored.GetWrapped(), keyBinding(name, stored.GetVersion()))
	if err != nil {
		return nil, damaged(name)
	}
	return newKey(stored.GetVersion(), bytes)
}

// keySet is a decrypted record of the ring. It is immutable. A nil set has no keys.
type keySet struct {
	name     string
	revision uint64
	stored   *pb.StoredKeySet
	keys     map[uint64]*key
	current  *key
	// envelopes has the keys of the record envelope, by ID.
	envelopes map[string]*envelope.Key
}

func (s *keySet) version(v uint64) *key {
	if s == nil {
		return nil
	}
	return s.keys[v]
}

// under returns a copy of the record in which a master key encrypts every version.
func (s *keySet) under(master *key) *pb.StoredKeySet {
	out := proto.CloneOf(s.stored)
	for _, k := range out.GetKeys() {
		k.MasterVersion, k.Wrapped = master.version, master.seal(s.keys[k.GetVersion()].bytes, keyBinding(s.name, k.GetVersion()))
	}
	return out
}

func decode(rec record.Record) (*pb.StoredKeySet, error) {
	stored := &pb.StoredKeySet{}
	if proto.Unmarshal(rec.Value, stored) != nil || len(stored.GetKeys()) == 0 {
		return nil, damaged(rec.Key.Name)
	}
	return stored, nil
}

func newest(s *pb.StoredKeySet) *pb.StoredKey {
	if len(s.GetKeys()) == 0 {
		return nil
	}
	return s.GetKeys()[len(s.GetKeys())-1]
}

// decrypt returns the keys of a record.
func (m *master) decrypt(rec record.Record) (*keySet, error) {
	stored, err := decode(rec)
	if err != nil {
		return nil, err
	}
	s := &keySet{name: rec.Key.Name, revision: rec.ModifyRevision, stored: stored, keys: map[uint64]*key{}, envelopes: map[string]*envelope.Key{}}
	for _, k := range stored.GetKeys() {
		by := m.keys[k.GetMasterVersion()]
		if by == nil {
			return nil, damaged(s.name)
		}
		if s.current, err = by.unwrap(s.name, k); err != nil {
			return nil, err
		}
		s.keys[k.GetVersion()] = s.current
		if s.name == envelopeName {
			if s.envelopes[string(k.GetPublic())], err = envelope.FromBytes(s.current.bytes); err != nil {
				return nil, err
			}
		}
	}
	return s, nil
}

// read returns a record of the ring, or nil if there is none, and how far this node may be behind.
func (r *Ring) read(ctx context.Context, name string, level record.Level) (*keySet, time.Duration, error) {
	for {
		before := r.master.Load()
		rec, found, fresh, err := r.cfg.Region.Get(ctx, recordKey(name), 0, level)
		if err != nil {
			return nil, 0, err
		}
		age := time.Duration(fresh.AgeNanos)
		if s := before.cached(name); s != nil && found && s.revision == rec.ModifyRevision {
			return s, age, nil
		}
		m, err := r.unsealed(ctx, record.LevelLocal)
		switch {
		case err != nil:
			return nil, age, err
		case m.revision != before.revision:
			continue // the record may be older than the master key
		case !found:
			return nil, age, nil
		}
		s, err := m.decrypt(rec)
		if err == nil {
			m.sets.Store(name, s)
		}
		return s, age, err
	}
}

// ensure is read, but creates the key if there is none.
func (r *Ring) ensure(ctx context.Context, name string, level record.Level) (*keySet, time.Duration, error) {
	for ; ; level = record.LevelLinearizable {
		s, age, err := r.read(ctx, name, level)
		if s != nil || err != nil {
			return s, age, err
		}
		m, err := r.ensureMaster(ctx)
		if err != nil {
			return nil, 0, err
		}
		first := &pb.StoredKeySet{Keys: []*pb.StoredKey{r.generate(m, name, 1)}}
		if _, err := r.commit(ctx, m.revision, write{name, 0, first}); err != nil {
			return nil, 0, err
		}
	}
}
