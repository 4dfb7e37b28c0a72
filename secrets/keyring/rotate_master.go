package keyring

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

const (
	unchanged          = "the master key was not changed"
	keptReplicationKey = "the key with which this region receives secrets was not replaced; repeat the command after this rotation"
)

// Begun describes the start of a rotation of the master key.
type Begun struct {
	Version uint64
	// Resumed is true if the rotation had already started.
	Resumed  bool
	Warnings []string
}

// BeginMaster stores a new master key, encrypted by the configured key file or KMS, unless a rotation
// is unfinished. From then on, that file or KMS alone decrypts the whole ring.
func (r *Ring) BeginMaster(ctx context.Context) (Begun, error) {
	for {
		if _, err := r.open(ctx, record.LevelLinearizable, true); err != nil {
			return Begun{}, err
		}
		m, err := r.ensureMaster(ctx)
		if err != nil {
			return Begun{}, err
		}
		replication, _, err := r.read(ctx, regionPrefix+ReplicationKey, record.LevelLocal)
		if err != nil {
			return Begun{}, err
		}
		if m.stored.GetRekeying() {
			resumed := Begun{Version: m.current.key.version, Resumed: true}
			if replication != nil && replication.revision != m.revision { // one transaction replaces both keys
				resumed.Warnings = []string{keptReplicationKey}
			}
			return resumed, nil
		}
		envelopes, _, err := r.read(ctx, envelopeName, record.LevelLocal)
		if err != nil {
			return Begun{}, err
		} else if envelopes == nil {
			return Begun{}, damaged(envelopeName)
		}
		keys := r.loadKeys()
		next, warnings, err := r.nextMaster(ctx, keys, m.current.key.version+1)
		if err != nil {
			return Begun{}, err
		}
		previous := next.key.wrap(masterName, m.current.key.version, m.current.key.bytes)
		writes := []write{
			{masterName, m.revision, &pb.StoredKeySet{Keys: []*pb.StoredKey{previous, next.stored}, Rekeying: true}},
			{envelopeName, envelopes.revision, nextEnvelopes(envelopes, next, append(keys.files(), m.current.file))},
		}
		if replication != nil { // the earlier versions stay, for the records that were encrypted for them
			set := replication.under(next.key)
			set.Keys = append(set.Keys, next.key.wrap(replication.name, replication.current.version+1, randomKey()))
			writes = append(writes, write{replication.name, replication.revision, set})
		}
		applied, err := r.commit(ctx, m.revision, writes...)
		if applied || err != nil {
			return Begun{Version: next.key.version, Warnings: warnings}, err
		}
	}
}

// nextMaster generates a master key that every live node can decrypt.
func (r *Ring) nextMaster(ctx context.Context, keys *Keys, version uint64) (next *unwrapped, warnings []string, err error) {
	w, err := keys.primary()
	if err == nil {
		next, err = generateMaster(ctx, keys, w, version)
	}
	if err != nil {
		return nil, nil, explain(fault.Conflict, unchanged, err)
	}
	for _, reply := range r.offer(ctx, next) {
		switch {
		case reply.err != nil:
			return nil, nil, fault.Wrap(fault.Unavailable, reply.err, "%s: node %s did not confirm that it can decrypt the new one", unchanged, reply.node).WithHint("retry")
		case reply.status.GetSealed():
			return nil, nil, fault.New(fault.Conflict, "%s: node %s could not decrypt the new one: %s", unchanged, reply.node, reply.status.GetReason()).
				WithHint("configure %s on that node, reload it with SIGHUP, and repeat the command", w.Name())
		}
	}
	if _, down := r.others(); len(down) > 0 {
		warnings = append(warnings, fmt.Sprintf("these nodes are down and were not checked: %s; they need %s to decrypt secrets", strings.Join(down, ", "), w.Name()))
	}
	return next, warnings, nil
}

// CountKeys returns the number of keys of tenants and of the region.
func (r *Ring) CountKeys(ctx context.Context) (uint64, error) {
	rng := recordsWith(regionPrefix)
	rng.To, rng.CountOnly = record.PrefixEnd(tenantPrefix), true
	found, _, err := r.cfg.Region.Range(ctx, rng, 0, record.LevelLocal)
	return found.Count, err
}

// RewrapKeys encrypts the keys of tenants and of the region with the current master key. It writes
// one batch, and more until a time. It returns the number of keys that remain, and of all keys.
func (r *Ring) RewrapKeys(ctx context.Context, until time.Time) (left, total int, err error) {
	m, err := r.unsealed(ctx, record.LevelLinearizable)
	if err != nil {
		return 0, 0, err
	}
	wrote := false
	rewrap := func(page []record.Record) error {
		writes, err := m.outdated(page)
		total, left = total+len(page), left+len(writes)
		if err != nil || len(writes) == 0 || wrote && time.Now().After(until) {
			return err
		}
		applied, err := r.commit(ctx, m.revision, writes...)
		if wrote = true; applied {
			left -= len(writes)
		}
		return err
	}
	for _, prefix := range []string{regionPrefix, tenantPrefix} {
		if err := r.pages(ctx, prefix, rewrap); err != nil {
			return 0, 0, err
		}
	}
	return left, total, nil
}

// outdated returns the writes that move records to the current master key.
func (m *master) outdated(page []record.Record) (writes []write, err error) {
	for _, rec := range page {
		stored, err := decode(rec)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(stored.GetKeys(), func(k *pb.StoredKey) bool { return k.GetMasterVersion() < m.current.key.version }) {
			set, err := m.decrypt(rec)
			if err != nil {
				return nil, err
			}
			writes = append(writes, write{set.name, set.revision, set.under(m.current.key)})
		}
	}
	return writes, nil
}

// FinishMaster removes the previous master key. RewrapKeys must have reported that no key remains
// since the rotation to the version began; by I2, none can be added.
func (r *Ring) FinishMaster(ctx context.Context, version uint64) (warnings []string, err error) {
	m, err := r.unsealed(ctx, record.LevelLinearizable)
	if err != nil || m.revision == 0 || m.current.key.version != version || !m.stored.GetRekeying() {
		return nil, err
	}
	// A conflict means that another call has finished the rotation.
	_, err = r.commit(ctx, m.revision, write{masterName, m.revision, &pb.StoredKeySet{Keys: []*pb.StoredKey{m.current.stored}}})
	if has, want := m.current.stored.GetWrapper(), r.loadKeys().primaryName(); want != "" && has != want {
		warnings = append(warnings, fmt.Sprintf("the rotation began with %s, which is still needed; run the command again to change to %s", has, want))
	}
	return warnings, err
}
