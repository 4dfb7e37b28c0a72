package etcd

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"math/bits"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

// Source is a [Cluster] or a [Snapshot].
type Source interface {
	// Close releases the connections or files.
	Close()

	// describe returns what the source is, and what it holds beside keys and leases.
	describe(ctx context.Context, prefix string) (description, error)
	// revision returns the latest revision. It requires only the permission to read the prefix.
	revision(ctx context.Context, prefix string) (int64, error)
	// scan visits the keys with a prefix as of a revision, in key order. It fails with the kind Compacted
	// if the revision disappears.
	scan(ctx context.Context, prefix string, revision int64, visit func(*mvccpb.KeyValue) error) error
	// leases returns the IDs of all leases.
	leases(ctx context.Context) ([]int64, error)
	// ttl returns the seconds that a lease was granted for, or 0 if it has ended. It is called concurrently.
	ttl(ctx context.Context, lease int64) (int64, error)
}

type description struct {
	name string
	// identity stays the same when an import is repeated.
	identity     string
	users, roles []string
	warnings     []string
}

// digest summarizes a set of keys, in any order. It is the sum of their SHA-256 hashes.
type digest [4]uint64

func (d *digest) add(key, value []byte, lease int64) {
	h := sha256.New()
	h.Write(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(lease)), uint64(len(key))))
	h.Write(key)
	h.Write(value)
	sum, carry := h.Sum(nil), uint64(0)
	for i := len(d) - 1; i >= 0; i-- {
		d[i], carry = bits.Add64(d[i], binary.BigEndian.Uint64(sum[8*i:]), carry)
	}
}

func (d digest) String() string {
	var b []byte
	for _, word := range d {
		b = binary.BigEndian.AppendUint64(b, word)
	}
	return hex.EncodeToString(b)
}
