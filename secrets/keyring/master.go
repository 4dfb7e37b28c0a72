package keyring

import (
	"bytes"
	"context"
	"sync"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// master is the result of decrypting one revision of the master record.
type master struct {
	// revision is 0 while the region has no ring.
	revision uint64
	stored   *pb.StoredKeySet
	// err is the reason why the node is sealed. The fields below are set only without it.
	err *fault.Error

	current *unwrapped
	keys    map[uint64]*key
	// sets caches the other records, by name.
	sets sync.Map
}

func (m *master) cached(name string) *keySet {
	v, _ := m.sets.Load(name)
	s, _ := v.(*keySet)
	return s
}

// unsealed returns the decrypted master record, which may not exist.
func (r *Ring) unsealed(ctx context.Context, level record.Level) (*master, error) {
	m, err := r.open(ctx, level, false)
	if err == nil && m.err != nil {
		return nil, m.err
	}
	return m, err
}

// open returns the state of the master record. It decrypts the record if it has changed, or if retry
// is set and the last attempt failed.
func (r *Ring) open(ctx context.Context, level record.Level, retry bool) (*master, error) {
	rec, _, _, err := r.cfg.Region.Get(ctx, recordKey(masterName), 0, level)
	if err != nil {
		return nil, err
	}
	settled := func(m *master) bool {
		return m.revision > rec.ModifyRevision || m.revision == rec.ModifyRevision && (m.err == nil || !retry)
	}
	if m := r.master.Load(); settled(m) {
		return m, nil
	}
	if err := r.opening.acquire(ctx); err != nil {
		return nil, err
	}
	defer r.opening.release()
	if m := r.master.Load(); settled(m) {
		return m, nil
	}
	m := &master{revision: rec.ModifyRevision}
	if err := r.decryptMaster(ctx, m, rec); err != nil {
		if ctx.Err() != nil { // this says nothing about the key
			return nil, ctx.Err()
		}
		m.err = r.sealed(err)
	}
	r.master.Store(m)
	return m, nil
}

func (r *Ring) decryptMaster(ctx context.Context, m *master, rec record.Record) (err error) {
	if m.stored, err = decode(rec); err != nil {
		return err
	}
	last := newest(m.stored)
	var current *unwrapped
	for _, known := range []*unwrapped{r.master.Load().current, r.candidate.Load()} {
		if known != nil && known.key.version == last.GetVersion() && bytes.Equal(known.stored.GetWrapped(), last.GetWrapped()) {
			current = known
		}
	}
	if current == nil {
		if current, err = r.loadKeys().unwrap(ctx, last); err != nil {
			return err
		}
	}
	keys := map[uint64]*key{last.GetVersion(): current.key}
	for _, old := range m.stored.GetKeys()[:len(m.stored.GetKeys())-1] {
		if keys[old.GetVersion()], err = current.key.unwrap(masterName, old); err != nil {
			return err
		}
	}
	m.current, m.keys = current, keys
	return nil
}
