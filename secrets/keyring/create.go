package keyring

import (
	"context"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// ensureMaster returns the decrypted master record, which it creates if necessary.
func (r *Ring) ensureMaster(ctx context.Context) (*master, error) {
	if m, err := r.unsealed(ctx, record.LevelLocal); err != nil || m.revision != 0 {
		return m, err
	}
	if err := r.creating.acquire(ctx); err != nil {
		return nil, err
	}
	defer r.creating.release()
	for {
		if m, err := r.unsealed(ctx, record.LevelLinearizable); err != nil || m.revision != 0 {
			return m, err
		}
		if err := r.blocked.Load(); err != nil {
			return nil, err
		}
		keys := r.readKeys() // the ring must not depend on a file that was lost since the start
		first, err := r.firstMaster(ctx, keys)
		if err != nil {
			return nil, err
		}
		retired := keys.files()
		if first.stored.GetWrapper() != keys.primaryName() {
			retired = nil // the old file, which may have leaked, must not reveal the new one
		}
		if _, err := r.commit(ctx, 0,
			write{masterName, 0, &pb.StoredKeySet{Keys: []*pb.StoredKey{first.stored}}},
			write{envelopeName, 0, nextEnvelopes(nil, first, retired)}); err != nil {
			return nil, err
		}
	}
}

// firstMaster generates the master key of a new ring. A node with the wrong key must not create the
// ring, because that would seal all the others.
func (r *Ring) firstMaster(ctx context.Context, keys *Keys) (*unwrapped, error) {
	primary, err := keys.primary()
	if err == nil {
		err = r.foreignKey(keys)
	}
	if err != nil {
		return nil, r.sealed(err)
	}
	first, err := generateMaster(ctx, keys, primary, 1)
	if err != nil {
		if ctx.Err() == nil {
			r.blocked.Store(r.sealed(err))
		}
		return nil, r.sealed(err)
	}
	agree, differ := r.vote(ctx, first)
	if len(differ) == 0 {
		return first, nil
	}
	// While the key is replaced node by node, all nodes still have the old one.
	for _, file := range keys.files() {
		if w := (fileWrapper{file}); w.Name() != primary.Name() {
			if other, err := generateMaster(ctx, keys, w, 1); err == nil {
				if _, differ := r.vote(ctx, other); len(differ) == 0 {
					return other, nil
				}
			}
		}
	}
	if len(differ) > agree {
		return nil, r.sealed(fault.New(fault.Sealed, "its key %s is not the key of %s", primary.Name(), strings.Join(differ, ", ")).
			WithHint("use the same secrets.key file or KMS key on every node"))
	}
	return first, nil
}

// vote counts the nodes that can decrypt a master key, and names those with a different key.
func (r *Ring) vote(ctx context.Context, candidate *unwrapped) (agree int, differ []string) {
	agree = 1
	for _, reply := range r.offer(ctx, candidate) {
		switch {
		case reply.err != nil:
		case !reply.status.GetSealed():
			agree++
		case reply.status.GetWrapper() != "" && reply.status.GetWrapper() != candidate.stored.GetWrapper():
			differ = append(differ, reply.node)
		}
	}
	return agree, differ
}

// generateMaster returns a new master key, after checking that this node can decrypt it again.
func generateMaster(ctx context.Context, keys *Keys, w Wrapper, version uint64) (*unwrapped, error) {
	limited, cancel := context.WithTimeout(ctx, kmsTimeout)
	defer cancel()
	wrapped, err := w.Encrypt(limited, randomKey())
	if err != nil {
		return nil, err
	}
	return keys.unwrap(ctx, &pb.StoredKey{Version: version, Created: timestamppb.Now(), Wrapped: wrapped, Wrapper: w.Name()})
}
