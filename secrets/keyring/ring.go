package keyring

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/secrets/envelope"
)

// Region is the replicated store. Package region implements it.
type Region interface {
	Propose(ctx context.Context, op record.Op) (record.Result, error)
	Get(ctx context.Context, k record.Key, revision uint64, level record.Level) (record.Record, bool, record.Freshness, error)
	Range(ctx context.Context, rng record.Range, revision uint64, level record.Level) (record.RangeResult, record.Freshness, error)
}

// Config configures a Ring. Only Region is required.
type Config struct {
	Region Region
	// Key is the key in `secrets.key`, or nil. It is used if Load is nil.
	Key *envelope.Key
	// Load reads the configured keys. It is called often, and must not call the KMS.
	Load func() Keys
	// Node is the name of this node, and Peers reaches the others.
	Node  string
	Peers Peers
	// View returns the registry, whose certificates and webhooks tell whether a key file is the
	// region's while there is no ring.
	View func() *registry.View
	// Changed is called by Check when the node may be able to decrypt more than before.
	Changed func()
	Log     *slog.Logger
}

// Ring is the key ring as one node sees it.
type Ring struct {
	cfg    Config
	keys   atomic.Pointer[Keys]
	master atomic.Pointer[master]
	// opening is held while the master key is decrypted, and creating while it is created.
	opening, creating lock
	// candidate is the master key that was last proposed to this node.
	candidate atomic.Pointer[unwrapped]
	// blocked is the reason why this node cannot create the ring.
	blocked atomic.Pointer[fault.Error]
	warning atomic.Pointer[warning]

	checking    lock
	reported    report // guarded by checking
	ready, wake chan struct{}
}

// New returns a Ring. It works without Run, but then it does not retry after it is sealed.
func New(cfg Config) *Ring {
	if cfg.Load == nil {
		cfg.Load = func() Keys { return Keys{Key: cfg.Key} }
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	r := &Ring{
		cfg: cfg, opening: make(lock, 1), creating: make(lock, 1), checking: make(lock, 1),
		ready: make(chan struct{}), wake: make(chan struct{}, 1),
	}
	r.master.Store(&master{})
	r.warning.Store(&warning{})
	r.loadKeys()
	return r
}

// maxWriteAge is how far a node may be behind when it encrypts. It is far less than retiredFor.
const maxWriteAge = time.Minute

// Wrap encrypts a data key with the current key of a tenant, which it creates if necessary.
func (r *Ring) Wrap(ctx context.Context, tenant string, dataKey, binding []byte) (uint64, []byte, error) {
	set, age, err := r.ensure(ctx, tenantPrefix+tenant, record.LevelLocal)
	if err == nil && age > maxWriteAge {
		set, _, err = r.ensure(ctx, tenantPrefix+tenant, record.LevelLinearizable)
	}
	if err != nil {
		return 0, nil, err
	}
	return set.current.version, set.current.seal(dataKey, binding), nil
}

// Unwrap decrypts a data key.
func (r *Ring) Unwrap(ctx context.Context, tenant string, version uint64, wrapped, binding []byte) ([]byte, error) {
	name := tenantPrefix + tenant
	k := r.master.Load().cached(name).version(version)
	if k == nil {
		set, _, err := r.read(ctx, name, record.LevelLocal)
		if err == nil && set.version(version) == nil {
			set, _, err = r.read(ctx, name, record.LevelLinearizable)
		}
		if err != nil {
			return nil, err
		}
		if k = set.version(version); k == nil {
			return nil, fault.New(fault.Corrupt, "the key ring does not have version %d of the tenant's key", version).WithHint("write the secret again")
		}
	}
	dataKey, err := k.aead.Open(nil, nil, wrapped, binding)
	if err != nil {
		return nil, fault.New(fault.Corrupt, "the stored secret is damaged or belongs to a different name").WithHint("write the secret again")
	}
	return dataKey, nil
}

// RegionKey returns the 32 bytes of a key that belongs to the region, which it creates if necessary.
// Except for ReplicationKey, it changes only if the ring is replaced after its master key was lost.
func (r *Ring) RegionKey(ctx context.Context, name string) ([]byte, error) {
	set, _, err := r.ensure(ctx, regionPrefix+name, record.LevelLocal)
	if err != nil {
		return nil, err
	}
	return append([]byte(nil), set.current.bytes...), nil
}

// FormerRegionKeys returns the earlier versions of a region key, oldest first. It creates nothing, and a sealed node
// fails only if there are some.
func (r *Ring) FormerRegionKeys(ctx context.Context, name string) (former [][]byte, err error) {
	rec, found, _, err := r.cfg.Region.Get(ctx, recordKey(regionPrefix+name), 0, record.LevelLocal)
	if err != nil || !found {
		return nil, err
	}
	if stored, err := decode(rec); err != nil || len(stored.GetKeys()) == 1 {
		return nil, err
	}
	set, _, err := r.read(ctx, regionPrefix+name, record.LevelLocal)
	if set == nil {
		return nil, err
	}
	for _, k := range set.stored.GetKeys()[:len(set.keys)-1] {
		former = append(former, append([]byte(nil), set.keys[k.GetVersion()].bytes...))
	}
	return former, nil
}

// lock is a mutex whose wait ends with a context.
type lock chan struct{}

func (l lock) acquire(ctx context.Context) error {
	select {
	case l <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (l lock) release() { <-l }
