package keyring

import (
	"context"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/secrets/envelope"
)

// resolveTimeout limits the search for the key of a certificate, whose caller has no context.
const resolveTimeout = 10 * time.Second

// Envelope returns the key of certificates and webhook secrets. It encrypts with `secrets.key` until
// the region has a ring, and then with a key of the ring. It decrypts with any of them.
func (r *Ring) Envelope() *envelope.Key {
	return envelope.Dynamic(r.resolver(false), r.resolver(true))
}

func (r *Ring) resolver(replacing bool) envelope.Resolver {
	return func(id string) (*envelope.Key, error) {
		ctx, cancel := context.WithTimeout(context.Background(), resolveTimeout)
		defer cancel()
		if id == "" {
			return r.sealingKey(ctx, replacing)
		}
		return r.openingKey(ctx, id)
	}
}

func (r *Ring) sealingKey(ctx context.Context, replacing bool) (*envelope.Key, error) {
	keys := r.keys.Load()
	set, _, err := r.read(ctx, envelopeName, record.LevelLocal)
	if err == nil && set == nil && (keys.usesKMS() || keys.Previous != nil || keys.Key != nil && len(keys.held) > 0) {
		if _, err = r.ensureMaster(ctx); err == nil {
			set, _, err = r.read(ctx, envelopeName, record.LevelLocal)
		}
	}
	switch {
	case set != nil:
		return set.envelopes[string(newest(set.stored).GetPublic())], nil
	case keys.Key == nil && keys.Problem != nil && err == nil:
		return nil, r.sealed(keys.Problem)
	case keys.Key == nil && err == nil:
		return nil, nil
	case err == nil:
		if err := r.foreignKey(keys); err != nil && (!replacing || !r.allReplaced(ctx, keys)) {
			return nil, r.sealed(err)
		}
		return keys.Key, nil
	default:
		return nil, err
	}
}

func (r *Ring) openingKey(ctx context.Context, id string) (*envelope.Key, error) {
	keys := r.keys.Load()
	if file := keys.file(id); file != nil {
		return file, nil
	}
	set, _, err := r.read(ctx, envelopeName, record.LevelLocal)
	switch current := r.master.Load().current; {
	case err != nil:
		return nil, err
	case set != nil && set.envelopes[id] != nil:
		return set.envelopes[id], nil
	case current != nil && current.file != nil && current.file.ID() == id:
		return current.file, nil
	default:
		return keys.Key, nil
	}
}

// nextEnvelopes returns the record envelope for a new master key. It keeps the old keys and adds the
// key files that are being retired, because the history of certificates needs them. The file that
// encrypts the master key is left out: otherwise a leaked master key would reveal its successors.
func nextEnvelopes(old *keySet, next *unwrapped, files []*envelope.Key) *pb.StoredKeySet {
	set := &pb.StoredKeySet{}
	if old != nil {
		set = old.under(next.key)
	}
	fresh, _ := envelope.FromBytes(randomKey()) // it has the right size
	for _, k := range append(files, fresh) {
		if k == nil || (fileWrapper{k}).Name() == next.stored.GetWrapper() ||
			slices.ContainsFunc(set.GetKeys(), func(s *pb.StoredKey) bool { return string(s.GetPublic()) == k.ID() }) {
			continue
		}
		stored := next.key.wrap(envelopeName, newest(set).GetVersion()+1, k.Bytes())
		stored.Public = []byte(k.ID())
		set.Keys = append(set.Keys, stored)
	}
	return set
}
