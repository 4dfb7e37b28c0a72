package keyspace

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"time"

	"supercluster/api/core"
	"supercluster/internal/base/election"
	"supercluster/internal/base/fault"
	"supercluster/region/lease"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/registry/access"
)

// Region is the replicated store.
type Region interface {
	core.Region
	Pin() (rows state.Reader, release func(), err error)
	Leases() *lease.Keeper
	Leaderless() time.Duration
}

// Config holds the dependencies of Keys.
type Config struct {
	Core *core.Core
	// Region is nil if the node serves no keys.
	Region Region
	// Stopping is closed when the node begins to stop. Watches and waits for locks end then.
	Stopping <-chan struct{}
	// Group is nil if the node can have no replica of a group.
	Group Group
}

// Keys is the keys, leases and locks of all namespaces.
type Keys struct {
	cfg    Config
	hub    hub
	counts counts
	sights sights
}

// New returns the keys of a region. It starts nothing.
func New(cfg Config) *Keys {
	return &Keys{cfg: cfg, hub: hub{region: cfg.Region, core: cfg.Core}, counts: counts{seed: maphash.MakeSeed()}}
}

// Revision returns the revision that this node has reached.
func (k *Keys) Revision() uint64 {
	if k.cfg.Region == nil {
		return 0
	}
	return k.cfg.Region.Freshness().Positions.Data
}

// ElectionTimeout returns the election timeout of this node.
func (k *Keys) ElectionTimeout() time.Duration { return election.Of(k.cfg.Region).Duration() }

// Leaderless returns for how long this node has known no leader, or 0 if it knows one.
func (k *Keys) Leaderless() time.Duration {
	if k.cfg.Region == nil {
		return 0
	}
	return k.cfg.Region.Leaderless()
}

// Causes of errors that an API may have to report in its own words. Use errors.Is.
var (
	ErrNoLease      = errors.New("lease not found")
	ErrLeaseExists  = errors.New("lease exists")
	ErrNoKey        = errors.New("key not found")
	ErrDuplicateKey = errors.New("duplicate key")
	// ErrNoSpace is a write beyond a storage quota or the disk.
	ErrNoSpace = errors.New("no space")
	// ErrTooMany is a request of an acceptable size that affects or returns too many keys.
	ErrTooMany = errors.New("too many keys")
)

// Space is the keys of one namespace, as one caller sees them. It keeps its store, so it must not outlive the call.
type Space struct {
	// keys has the store of the namespace. host belongs to the node that serves the call, and audits and counts it.
	keys, host *Keys
	// unrouted is why this node cannot use the store now.
	unrouted error
	caller   *core.Caller
	name     registry.NamespaceKey
	// truncateAt is set by Truncating.
	truncateAt int
}

// Space returns the keys of a namespace. An empty tenant or namespace means `default`.
func (k *Keys) Space(caller *core.Caller, tenant, namespace string) Space {
	s := Space{caller: caller, name: registry.NamespaceOf(tenant, namespace)}
	k.route(&s)
	return s
}

// Name returns the namespace.
func (s Space) Name() registry.NamespaceKey { return s.name }

// place is the numeric IDs of a namespace.
type place struct{ tenant, namespace uint32 }

func (p place) key(name string) record.Key { return record.KVKey(p.tenant, p.namespace, name) }

func (p place) lease(id uint64) record.LeaseKey {
	return record.LeaseKey{Tenant: p.tenant, Namespace: p.namespace, ID: id}
}

// resolve finds the namespace. Callers authorize first, so that the error reveals nothing.
func (s Space) resolve(ctx context.Context) (place, error) {
	if s.unrouted != nil {
		return place{}, s.unrouted
	}
	if s.keys.cfg.Region == nil {
		return place{}, fault.New(fault.Unsupported, "this node does not serve keys and leases")
	}
	at, err := core.Find(ctx, s.keys.cfg.Core.Reads, func(v *registry.View) (place, error) {
		tenant, namespace, ok := v.NamespaceIDs(s.name.Tenant, s.name.Namespace)
		if !ok {
			return place{}, fault.New(fault.NotFound, "namespace %q does not exist in tenant %q", s.name.Namespace, s.name.Tenant)
		}
		return place{tenant, namespace}, nil
	})
	if fault.Is(err, fault.NotFound) { // a client would take this for a missing key or lease, although the group may have it
		err = cmp.Or(s.keys.awaitRecovery(ctx, place{}), err)
	}
	return at, err
}

// Span is the keys from From up to, but not including, To. An empty To has no upper end.
type Span struct{ From, To string }

// One returns the span of a single key.
func One(key string) Span { return Span{key, key + "\x00"} }

// Prefix returns the span of the keys with a prefix.
func Prefix(prefix string) Span { return Span{prefix, record.PrefixEnd(prefix)} }

// Single reports whether the span is one key.
func (s Span) Single() bool {
	return len(s.To) == len(s.From)+1 && s.To[len(s.From)] == 0 && s.To[:len(s.From)] == s.From
}

// Contains reports whether a key is in the span.
func (s Span) Contains(key string) bool { return key >= s.From && (s.To == "" || key < s.To) }

// Request returns the permission for a verb on the keys of a span.
func (s Space) Request(verb access.Verb, span Span) access.Request {
	r := access.Request{Verb: verb, Kind: record.KindKV, Tenant: s.name.Tenant, Namespace: s.name.Namespace, Name: span.From, Match: access.MatchName}
	switch {
	case span.Single():
	case span.To == record.PrefixEnd(span.From) && s.caller.Current().Allows(withMatch(r, access.MatchPrefix)):
		r.Match = access.MatchPrefix
	default:
		r.Match, r.End = access.MatchRange, span.To
	}
	return r
}

func withMatch(r access.Request, m access.Match) access.Request {
	r.Match = m
	return r
}

func (s Space) allow(verb access.Verb, span Span) error {
	return s.caller.Decide(s.Request(verb, span))
}

// allowRead requires get for one key, and list for several.
func (s Space) allowRead(span Span) error {
	if span.Single() {
		return s.allow(access.VerbGet, span)
	}
	return s.allow(access.VerbList, span)
}

// snapshot is the state of this node at one revision. It must be released.
type snapshot struct {
	place
	restore          record.Restore
	rows             state.Reader
	revision, system uint64
	release          func()
}

// pin returns the current state. Unless local is set, it includes every acknowledged write. The
// region bounds the wait for that.
func (k *Keys) pin(ctx context.Context, at place, local bool) (*snapshot, error) {
	if !local {
		if err := k.awaitRecovery(ctx, at); err != nil {
			return nil, err
		}
		if _, err := k.cfg.Region.Linearize(ctx); err != nil {
			return nil, err
		}
	}
	snap, err := pin(k.cfg.Region, at)
	if err != nil {
		return nil, err
	}
	if err := k.checkHold(at, snap.system, snap.rows); err != nil {
		snap.release()
		return nil, err
	}
	return snap, nil
}

// awaitRecovery fails while a region that has lost data cannot tell whether its store has the keys of a namespace.
func (k *Keys) awaitRecovery(ctx context.Context, at place) error {
	if gate, ok := k.cfg.Region.(interface {
		AwaitKeys(ctx context.Context, tenant, namespace uint32) error
	}); ok {
		return gate.AwaitKeys(ctx, at.tenant, at.namespace)
	}
	return nil
}

func pin(region Region, at place) (*snapshot, error) {
	rows, release, err := region.Pin()
	if err != nil {
		return nil, err
	}
	positions, err := state.PositionsOf(rows)
	if err != nil {
		release()
		return nil, err
	}
	restore, _ := record.RestoreOf(region) // until it is known, the lost revisions are in the future
	return &snapshot{place: at, rows: rows, revision: positions.Data, system: positions.System, restore: restore, release: release}, nil
}

// open resolves the namespace and pins its state.
func (s Space) open(ctx context.Context, local bool) (*snapshot, error) {
	at, err := s.resolve(ctx)
	if err != nil {
		return nil, err
	}
	return s.keys.pin(ctx, at, local)
}

// readable returns an error unless the keys can be read at a revision.
func (s *snapshot) readable(revision uint64) error {
	if revision > s.revision {
		return fault.New(fault.FutureRevision, "revision %d does not exist yet; the latest is %d", revision, s.revision).WithRevision(s.revision)
	}
	if err := s.restore.Check(record.ShardData, revision); err != nil {
		return err
	}
	floor, err := state.KeyFloor(s.rows, s.tenant, s.namespace)
	if err == nil && revision < floor {
		return errCompacted(revision, floor)
	}
	return err
}

func errCompacted(revision, floor uint64) error {
	return fault.New(fault.Compacted, "revision %d has been compacted; the oldest is %d", revision, floor).WithRevision(floor)
}
