package keyring

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/secrets/envelope"
)

// Wrapper encrypts master keys. Its errors are of type fault.Error, with a hint.
type Wrapper interface {
	// Name identifies the key for people.
	Name() string
	Encrypt(ctx context.Context, plain []byte) ([]byte, error)
	Decrypt(ctx context.Context, encrypted []byte) ([]byte, error)
}

// KMS is a key in a key management service. Package secrets/kms implements it.
type KMS interface {
	Wrapper
	// Renew extends the node's credential if that is due. It is called every second.
	Renew(ctx context.Context) error
}

// Keys are the keys that a node is configured with.
type Keys struct {
	// Key and Previous are the keys in `secrets.key` and `secrets.previous-key`, or nil.
	Key, Previous *envelope.Key
	// KMS encrypts new master keys unless it is nil or DecryptOnly is set.
	KMS         KMS
	DecryptOnly bool
	// Problem is the reason why a configured file cannot be used.
	Problem error

	// Managed is set if no operator provides the keys. Problem then explains any missing one.
	Managed bool
	// held are former key files that stored certificates or webhooks still need. They exist only in memory.
	held []*envelope.Key
}

const (
	filePrefix = "file:"
	// kmsTimeout limits one operation of a KMS.
	kmsTimeout = 5 * time.Second
	keysDoc    = "docs/operations/secret-keys.md"
)

func (k *Keys) usesKMS() bool { return k.KMS != nil && !k.DecryptOnly }

// primary returns the wrapper of new master keys.
func (k *Keys) primary() (Wrapper, error) {
	switch {
	case k.usesKMS():
		return k.KMS, nil
	case k.Key != nil:
		return fileWrapper{k.Key}, nil
	case k.Problem != nil:
		return nil, k.Problem
	default:
		return nil, fault.New(fault.Sealed, "neither secrets.key nor secrets.kms is set").
			WithHint("set secrets.key on every node to the same file, made with `openssl rand -base64 32`; see %s", keysDoc)
	}
}

func (k *Keys) primaryName() string {
	if w, err := k.primary(); err == nil {
		return w.Name()
	}
	return ""
}

func (k *Keys) files() (all []*envelope.Key) {
	for _, key := range []*envelope.Key{k.Key, k.Previous} {
		if key != nil {
			all = append(all, key)
		}
	}
	return append(all, k.held...)
}

// file returns the key file with an ID, or nil.
func (k *Keys) file(id string) *envelope.Key {
	for _, key := range k.files() {
		if key.ID() == id {
			return key
		}
	}
	return nil
}

// unwrapped is a decrypted master key.
type unwrapped struct {
	stored *pb.StoredKey
	key    *key
	// file is the key file that decrypted it; nil for a KMS.
	file *envelope.Key
}

// unwrap decrypts a master key with the key file or KMS that it names.
func (k *Keys) unwrap(ctx context.Context, stored *pb.StoredKey) (*unwrapped, error) {
	out := &unwrapped{stored: stored}
	var w Wrapper
	id, isFile := strings.CutPrefix(stored.GetWrapper(), filePrefix)
	switch out.file = k.file(id); {
	case out.file != nil:
		w = fileWrapper{out.file}
	case isFile:
		return nil, k.lacks("the master key is", id)
	case k.KMS == nil:
		return nil, fault.New(fault.Sealed, "the master key is encrypted by the KMS key %s, but secrets.kms is not set", stored.GetWrapper()).
			WithHint("configure secrets.kms as on the other nodes; see %s", keysDoc)
	default:
		w = k.KMS // under any name, because its mount can move
	}
	ctx, cancel := context.WithTimeout(ctx, kmsTimeout)
	defer cancel()
	plain, err := w.Decrypt(ctx, stored.GetWrapped())
	if err == nil {
		out.key, err = newKey(stored.GetVersion(), plain)
	}
	if err != nil && w.Name() != stored.GetWrapper() {
		return nil, explain(fault.Sealed, fmt.Sprintf("the master key is encrypted by the KMS key %s, but secrets.kms names %s", stored.GetWrapper(), w.Name()), err)
	}
	return out, err
}

// lacks explains that no configured file has a key.
func (k *Keys) lacks(subject, id string) *fault.Error {
	if k.Managed && k.Problem != nil {
		return asFault(k.Problem)
	}
	has := "secrets.key is not set"
	if k.Problem != nil {
		has = asFault(k.Problem).Message
	} else if k.Key != nil {
		has = "secrets.key contains key " + k.Key.ID()
	}
	return fault.New(fault.Sealed, "%s encrypted with key %s, but %s", subject, id, has).
		WithHint("restore the file with key %s from another node or from your copy, and set secrets.key to it; see %s", id, keysDoc)
}

type fileWrapper struct{ key *envelope.Key }

func (w fileWrapper) Name() string { return filePrefix + w.key.ID() }

func (w fileWrapper) Encrypt(_ context.Context, plain []byte) ([]byte, error) {
	s, err := w.key.Seal(masterName, plain, Random)
	if err != nil {
		return nil, err
	}
	return proto.Marshal(&pb.SealedKey{Key: s.Key, DataKey: s.DataKey, Data: s.Data})
}

func (w fileWrapper) Decrypt(_ context.Context, encrypted []byte) ([]byte, error) {
	s := &pb.SealedKey{}
	if proto.Unmarshal(encrypted, s) != nil {
		return nil, damaged(masterName)
	}
	plain, err := w.key.Open(masterName, envelope.Sealed{Key: s.GetKey(), DataKey: s.GetDataKey(), Data: s.GetData()})
	if err != nil {
		return nil, damaged(masterName)
	}
	return plain, nil
}

// Random is the envelope.Random of a server.
func Random() (b [16]byte) {
	_, _ = rand.Read(b[:]) // crypto/rand does not fail
	return b
}

func asFault(err error) *fault.Error {
	if e, ok := fault.As(err); ok {
		return e
	}
	return fault.New(fault.KindOf(err), "%v", err)
}

// explain returns an error that starts with a statement, and has the message and hint of its cause.
func explain(kind fault.Kind, statement string, cause error) *fault.Error {
	why := asFault(cause)
	return fault.New(kind, "%s: %s", statement, why.Message).WithHint("%s", cmp.Or(why.Hint, "see "+keysDoc))
}

func (r *Ring) sealed(cause error) *fault.Error {
	if r.cfg.Node == "" {
		return explain(fault.Sealed, "this node is sealed", cause)
	}
	return explain(fault.Sealed, "node "+r.cfg.Node+" is sealed", cause)
}

func damaged(name string) *fault.Error {
	return fault.New(fault.Corrupt, "the record %q of the key ring is damaged", name).WithHint("restore the region from a backup")
}
