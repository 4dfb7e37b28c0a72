package replica

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hpke"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// The cipher suite. The KEM is a post-quantum hybrid, because other regions keep the ciphertext.
var (
	kem     = hpke.MLKEM768X25519()
	kdf     = hpke.HKDFSHA256()
	keyAEAD = hpke.AES256GCM()
)

// onlyNonce is the nonce of every record, because a data key encrypts nothing else.
var onlyNonce [12]byte

var errUnreadable = fault.New(fault.Corrupt, "the record is damaged or belongs to a different secret")

// recipient is a region that a secret names.
type recipient struct {
	id [16]byte
	// key is nil if the home cannot encrypt for the region.
	key   hpke.PublicKey
	keyID []byte
	// former has the IDs of earlier keys that the region can still use.
	former [][]byte
}

// newRecipient parses the public key of a region. An invalid key counts as none.
func newRecipient(id [16]byte, public []byte, former ...[]byte) recipient {
	key, err := kem.NewPublicKey(public)
	if err != nil {
		return recipient{id: id}
	}
	return recipient{id, key, keyID(public), former}
}

func keyID(public []byte) []byte {
	sum := sha256.Sum256(public)
	return sum[:8]
}

// origin identifies a secret in all regions.
type origin struct {
	home, tenant    [16]byte
	namespace, name string
}

// binding returns the associated data of a record. The metadata has the version 0.
func (o origin) binding(version uint64, rec *pb.StoredSecretReplica) []byte {
	return fmt.Appendf(nil, "supercluster secret replica/%x/%x/%q/%q/%d/%d.%d/%d", o.home, o.tenant, o.namespace, o.name,
		version, rec.GetCreated().GetSeconds(), rec.GetCreated().GetNanos(), rec.GetIncarnation())
}

func dataCipher(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, errUnreadable
	}
	return cipher.NewGCM(block)
}

// seal encrypts contents into a record, and returns the encoded record.
func (o origin) seal(rec *pb.StoredSecretReplica, version uint64, contents proto.Message, to []recipient) ([]byte, error) {
	plain, err := proto.Marshal(contents)
	if err != nil {
		return nil, fault.New(fault.Internal, "cannot encode the secret")
	}
	key, binding := make([]byte, 32), o.binding(version, rec)
	_, _ = rand.Read(key) // crypto/rand does not fail
	aead, err := dataCipher(key)
	if err != nil {
		return nil, err
	}
	rec.Data = aead.Seal(plain[:0], onlyNonce[:], plain, binding)
	for _, r := range to {
		entry := &pb.StoredSecretRecipient{Region: r.id[:], KeyId: r.keyID}
		if r.key != nil {
			if entry.DataKey, err = hpke.Seal(r.key, kdf, keyAEAD, slices.Concat(r.id[:], binding), key); err != nil {
				return nil, fault.Wrap(fault.Invalid, err, "the public key of region %x is not usable", r.id)
			}
		}
		rec.Recipients = append(rec.Recipients, entry)
	}
	return proto.Marshal(rec)
}

// open decrypts the contents of a record with the private key of a region.
func (o origin) open(rec *pb.StoredSecretReplica, version uint64, region [16]byte, private hpke.PrivateKey, contents proto.Message) error {
	binding := o.binding(version, rec)
	key, err := hpke.Open(private, kdf, keyAEAD, slices.Concat(region[:], binding), entryOf(rec, region).GetDataKey())
	if err != nil {
		return errUnreadable
	}
	aead, err := dataCipher(key)
	if err != nil {
		return err
	}
	plain, err := aead.Open(nil, onlyNonce[:], rec.GetData(), binding)
	if err != nil || (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(plain, contents) != nil {
		return errUnreadable
	}
	return nil
}

// entryOf returns the entry of a region in a record, or nil.
func entryOf(rec *pb.StoredSecretReplica, region [16]byte) *pb.StoredSecretRecipient {
	for _, entry := range rec.GetRecipients() {
		if bytes.Equal(entry.GetRegion(), region[:]) {
			return entry
		}
	}
	return nil
}

// listedIn reports whether a record has an entry for the region and one of its keys.
func (r recipient) listedIn(rec *pb.StoredSecretReplica) bool {
	entry := entryOf(rec, r.id)
	names := func(id []byte) bool { return bytes.Equal(entry.GetKeyId(), id) }
	return entry != nil && (names(r.keyID) || slices.ContainsFunc(r.former, names))
}

// addressedTo reports whether a record is for exactly these regions and keys.
func addressedTo(rec *pb.StoredSecretReplica, to []recipient) bool {
	return len(rec.GetRecipients()) == len(to) && !slices.ContainsFunc(to, func(r recipient) bool { return !r.listedIn(rec) })
}

// narrow removes the entries of all other regions and keys from a record, and reports whether there
// were any.
func narrow(rec *pb.StoredSecretReplica, to []recipient) bool {
	var kept []*pb.StoredSecretRecipient
	for _, r := range to {
		if r.listedIn(rec) {
			kept = append(kept, entryOf(rec, r.id))
		}
	}
	narrowed := len(kept) < len(rec.GetRecipients())
	rec.Recipients = kept
	return narrowed
}
