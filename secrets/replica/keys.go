package replica

import (
	"bytes"
	"context"
	"crypto/hpke"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
	"supercluster/region/record"
	"supercluster/secrets/keyring"
)

// privateKey returns the key of this region for which a record is encrypted, or else the current one. It publishes
// the current public key, and creates it when another region first names this one.
func (r *Runner) privateKey(ctx context.Context, rec *pb.StoredSecretReplica) (hpke.PrivateKey, error) {
	r.keyMu.Lock()
	defer r.keyMu.Unlock()
	if r.cfg.Level() < record.LevelHardened {
		return nil, fault.New(fault.Unsupported, "secrets require feature level %d", record.LevelHardened).
			WithHint("finish the upgrade of this region")
	}
	seed, err := r.cfg.RegionKey(ctx, keyring.ReplicationKey)
	if err != nil {
		return nil, err
	}
	current, err := r.derive(seed)
	if err != nil {
		return nil, err
	}
	public, wanted := current.PublicKey().Bytes(), entryOf(rec, r.cfg.Self).GetKeyId()
	if err := r.cfg.Publish(ctx, public); err != nil || len(wanted) == 0 || bytes.Equal(wanted, keyID(public)) {
		return current, err
	}
	former, err := r.cfg.FormerKeys(ctx, keyring.ReplicationKey)
	for _, seed := range former {
		if key, err := r.derive(seed); err != nil || bytes.Equal(wanted, keyID(key.PublicKey().Bytes())) {
			return key, err
		}
	}
	return current, err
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
		if failures++; err == nil {
			failures = 0
		} else {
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
