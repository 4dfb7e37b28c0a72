package replica

import (
	"bytes"
	"context"
	"crypto/hpke"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
	"supercluster/secrets/keyring"
)

// maxFormerKeys is the number of earlier keys that the document of a region can list.
const maxFormerKeys = 64

// privateKey returns the key of this region for which a record is encrypted, or else the current one. It publishes
// the current public key, and creates it when another region first names this one.
func (r *Runner) privateKey(ctx context.Context, rec *pb.StoredSecretReplica) (hpke.PrivateKey, error) {
	r.keyMu.Lock()
	defer r.keyMu.Unlock()
	seed, err := r.cfg.RegionKey(ctx, keyring.ReplicationKey)
	if err != nil {
		return nil, err
	}
	former, err := r.cfg.FormerKeys(ctx, keyring.ReplicationKey)
	if err != nil {
		return nil, err
	}
	current, err := r.derive(seed)
	if err != nil {
		return nil, err
	}
	chosen, ids := current, make([][]byte, len(former))
	for i, seed := range former {
		key, err := r.derive(seed)
		if err != nil {
			return nil, err
		}
		ids[i] = keyID(key.PublicKey().Bytes())
		if r.encryptedFor(key, rec) {
			chosen = key
		}
	}
	// In the other order, a home would see that its records are for an unknown key.
	if err := r.cfg.PublishFormer(ctx, ids[max(0, len(ids)-maxFormerKeys):]); err != nil {
		return nil, err
	}
	return chosen, r.cfg.Publish(ctx, current.PublicKey().Bytes())
}

// encryptedFor reports whether the entry of this region in a record names a key.
func (r *Runner) encryptedFor(key hpke.PrivateKey, rec *pb.StoredSecretReplica) bool {
	return bytes.Equal(entryOf(rec, r.cfg.Self).GetKeyId(), keyID(key.PublicKey().Bytes()))
}

// lacksKey reports whether a record is encrypted for a key that this region has lost or cannot read.
func (r *Runner) lacksKey(ctx context.Context, rec *pb.StoredSecretReplica) bool {
	key, err := r.privateKey(ctx, rec)
	return len(entryOf(rec, r.cfg.Self).GetDataKey()) > 0 && (err != nil || !r.encryptedFor(key, rec))
}

// derive returns the key pair of a seed. The caller holds keyMu.
func (r *Runner) derive(seed []byte) (hpke.PrivateKey, error) {
	if key := r.derived[string(seed)]; key != nil {
		return key, nil
	}
	key, err := kem.DeriveKeyPair(seed)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot derive the replication key")
	}
	r.derived[string(seed)] = key
	return key, nil
}

// publishRotations publishes a rotated key at once. Otherwise a home would encrypt its next secret for the former one.
func (t *term) publishRotations(ctx context.Context) error {
	for failures := 0; ; {
		former, err := t.cfg.FormerKeys(ctx, keyring.ReplicationKey)
		if len(former) > 0 {
			_, err = t.privateKey(ctx, nil)
		}
		var again <-chan time.Time
		if err == nil {
			failures = 0
		} else {
			failures++
			again = time.After(retry.Pause(firstPause, maxPause, failures))
		}
		select {
		case <-ctx.Done():
			return nil
		case <-t.ringChanged:
		case <-again:
		}
	}
}
