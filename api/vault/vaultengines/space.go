package vaultengines

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"iter"
	"strings"
	"sync"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lazy"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/secrets/rotation"
	"supercluster/secrets/store"
)

const (
	tableName   = "mounts"
	maxAttempts = 32
	pageSize    = 256
	// maxListed limits the names in one list.
	maxListed = 100_000
	// systemActor is the author of the changes that the leader makes by itself.
	systemActor = "vault-leases"
)

// Engines is the secrets engines of a region.
type Engines struct {
	store    *store.Store
	rotation *rotation.Runner
	// tables has the decoded Table of each namespace that has one, by the key of its record.
	tables   sync.Map
	sessions sessionLimits
}

// New returns the engines. rotator connects to databases.
func New(secrets *store.Store, rotator *rotation.Runner) *Engines {
	e := &Engines{store: secrets, rotation: rotator}
	secrets.UseMounts(e)
	return e
}

// Author is who changes a Space.
type Author struct {
	registry.Write
	// Propose has the meaning of the field of store.Change.
	Propose func(context.Context, record.Op) (record.Result, error)
	// Origin is the value of Holder.Region if the author's token is in another store than the Space.
	Origin string
	// Decide checks permissions of the author. Enable requires it.
	Decide func([]access.Request) error
}

// Space is the engines of one namespace.
type Space struct {
	Table
	// Author must be set before a change that a client has requested.
	Author Author
	// Revision is that of the last change that was made through the Space.
	Revision uint64

	engines   *Engines
	in        registry.NamespaceKey
	base      record.Key
	tenantUID string
	// missing is the reason why the namespace cannot have mounts.
	missing error
}

// Local returns a namespace as this node has it. A namespace that does not exist has only the built-in
// mount, as has every namespace of nil Engines.
func (e *Engines) Local(ctx context.Context, in registry.NamespaceKey) (*Space, error) {
	s := &Space{Table: defaultTable, engines: e, in: in}
	return s, s.load(ctx)
}

// Latest is Local, but includes every change that was acknowledged before the call.
func (e *Engines) Latest(ctx context.Context, in registry.NamespaceKey) (*Space, error) {
	s := &Space{Table: defaultTable, engines: e, in: in}
	return s, s.CatchUp(ctx)
}

// CatchUp reads the mounts again, with every change that was acknowledged before the call.
func (s *Space) CatchUp(ctx context.Context) error {
	if s.engines != nil {
		if err := s.engines.store.CatchUp(ctx); err != nil {
			return err
		}
	}
	return s.load(ctx)
}

// IsIn reports whether a Space belongs to some engines.
func (s *Space) IsIn(e *Engines) bool { return s.engines == e }

// CheckHold fails if the namespace is moving to another store, or has done so.
func (s *Space) CheckHold() error {
	if s.engines == nil || s.view().Hold(s.in) == 0 {
		return nil
	}
	return fault.Wrap(fault.Unavailable, record.ErrHeld, "the data of the namespace is moving to another store; try again")
}

// Reload reads the mounts again, as this node has them.
func (s *Space) Reload(ctx context.Context) error { return s.load(ctx) }

func (s *Space) load(ctx context.Context) error {
	if s.engines == nil {
		s.missing = fault.New(fault.Unsupported, "this server does not store secrets")
		return nil
	}
	v := s.view()
	if s.base, s.missing = registry.ResourceKey(v, s.secret(tableName)); s.missing != nil {
		s.Table = defaultTable
		return nil
	}
	tenant, _ := v.Tenant(s.in.Tenant)
	s.tenantUID, s.base.Kind = tenant.GetUid(), record.KindVaultEngine
	rec, found, _, err := s.region().Get(ctx, s.base, 0, record.LevelLocal)
	if s.Table = defaultTable; err != nil || !found {
		return err
	}
	if cached, ok := s.engines.tables.Load(s.base); ok && cached.(Table).revision == rec.ModifyRevision {
		s.Table = cached.(Table)
		return nil
	}
	table := Table{revision: rec.ModifyRevision}
	if err := decode(&rec, &table.Mounts); err != nil {
		return err
	}
	s.Table = table
	s.engines.tables.Store(s.base, table)
	return nil
}

func (s *Space) region() store.Region { return s.engines.store.Region() }

func (s *Space) view() *registry.View { return s.engines.store.Views().View() }

func (s *Space) secret(name string) registry.Ref {
	return registry.Ref{NamespaceKey: s.in, Kind: record.KindSecret, Name: name}
}

// HasSecret reports whether this node knows a secret of the namespace.
func (s *Space) HasSecret(name string) bool { return s.findSecret(name) != nil }

func (s *Space) findSecret(name string) *pb.Secret {
	if s.missing != nil {
		return nil
	}
	if secret, ok := s.view().Secret(s.in, name); ok {
		return secret.Message
	}
	return nil
}

// StoresConfig reports whether the region can store Mount.Config.
func (s *Space) StoresConfig() bool { return s.missing == nil }

func (s *Space) key(name string) record.Key {
	key := s.base
	key.Name = name
	return key
}

func (s *Space) under(kind record.Kind, prefix string) record.Range {
	k := s.base
	return record.Range{Shard: k.Shard, Tenant: k.Tenant, Namespace: k.Namespace, Kind: kind, Scope: k.Scope, From: prefix, To: record.PrefixEnd(prefix), Limit: pageSize}
}

// records lists a range in pages, which may have different revisions.
func (s *Space) records(ctx context.Context, rng record.Range) iter.Seq2[*record.Record, error] {
	return func(yield func(*record.Record, error) bool) {
		for more := s.missing == nil; more; {
			page, _, err := s.region().Range(ctx, rng, 0, record.LevelLocal)
			if err := cmp.Or(err, ctx.Err()); err != nil {
				yield(nil, err)
				return
			}
			for i := range page.Records {
				if rng.From = page.Records[i].Key.Name + "\x00"; !yield(&page.Records[i], nil) {
					return
				}
			}
			more = page.More
		}
	}
}

// names lists the records that have a prefix, without the prefix.
func (s *Space) names(ctx context.Context, kind record.Kind, prefix string) (names []string, err error) {
	rng := s.under(kind, prefix)
	rng.KeysOnly = true
	for rec, err := range s.records(ctx, rng) {
		if err != nil {
			return nil, err
		}
		if names = append(names, rec.Key.Name[len(prefix):]); len(names) > maxListed {
			return nil, fault.New(fault.TooLarge, "the list has more than %d names", maxListed)
		}
	}
	return names, nil
}

func decode(rec *record.Record, into any) error {
	if json.Unmarshal(rec.Value, into) != nil {
		return fault.New(fault.Corrupt, "the record %q of the Vault mounts is damaged", rec.Key.Name)
	}
	return nil
}

// read returns a record and its revision, or nil and 0 if it does not exist.
func read[T any](ctx context.Context, s *Space, name string) (*T, uint64, error) {
	if s.missing != nil {
		return nil, 0, nil
	}
	rec, found, _, err := s.region().Get(ctx, s.key(name), 0, record.LevelLocal)
	if err != nil || !found {
		return nil, 0, err
	}
	value := new(T)
	return value, rec.ModifyRevision, decode(&rec, value)
}

// txn is a change of a Space that is being built.
type txn struct {
	record.Txn
	space *Space
}

// watch is read, and makes the transaction depend on the result.
func watch[T any](ctx context.Context, t *txn, name string) (*T, error) {
	value, revision, err := read[T](ctx, t.space, name)
	t.expect(name, revision)
	return value, err
}

func (t *txn) expect(name string, revision uint64) {
	t.Compare = append(t.Compare, record.Compare{Key: t.space.key(name), Target: record.CompareModifyRevision, Operator: record.CompareEqual, Number: revision})
}

func (t *txn) put(name string, value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "cannot encode a record of the Vault mounts")
	}
	t.Then = append(t.Then, record.TxnOp{Type: record.TxnPut, Key: t.space.key(name), Value: data})
	return nil
}

func (t *txn) remove(name string) {
	t.Then = append(t.Then, record.TxnOp{Type: record.TxnDelete, Key: t.space.key(name)})
}

// discard removes a record unless it is gone, which the region would report as an error.
func (s *Space) discard(ctx context.Context, m *Mount, name string) error {
	return s.change(ctx, m, func(t *txn) error {
		found, err := watch[json.RawMessage](ctx, t, name)
		if found != nil {
			t.remove(name)
		}
		return err
	})
}

// change commits the transaction that build fills in, and builds it again if the mounts or a record that
// it watches have changed. If m is not nil, that mount must still be enabled.
func (s *Space) change(ctx context.Context, m *Mount, build func(*txn) error) error {
	for range maxAttempts {
		if s.missing != nil {
			return s.missing
		}
		if m != nil {
			if current := s.withID(m.ID); current == nil || current.Disabling {
				return fault.New(fault.Invalid, "the mount %q has been disabled", m.Path)
			}
		}
		t := &txn{Txn: record.Txn{Shard: record.ShardData, Writer: s.Author.Writer, Trace: s.Author.Trace}, space: s}
		if t.Writer.Actor == "" {
			t.Writer = record.Writer{Actor: systemActor, Time: time.Now().UnixNano()}
		}
		t.expect(tableName, s.revision)
		if err := build(t); err != nil || len(t.Then) == 0 {
			return err
		}
		switch res, err := s.propose(ctx, record.Op{Type: record.OpTxn, Tenant: s.base.Tenant, Txn: &t.Txn}); {
		case err == nil:
			s.Revision = res.Revision
			return s.load(ctx)
		case res.Txn == nil || res.Txn.Succeeded:
			return err
		}
		if err := s.CatchUp(ctx); err != nil {
			return err
		}
	}
	return fault.New(fault.Busy, "too many concurrent changes").WithHint("nothing was changed; retry later")
}

func (s *Space) propose(ctx context.Context, op record.Op) (record.Result, error) {
	if s.Author.Propose != nil {
		return s.Author.Propose(ctx, op)
	}
	res, err := s.region().Propose(ctx, op)
	if err != nil && res.Status == record.StatusOK {
		return res, err
	}
	return res, registry.Outcome(op, res)
}

// newID returns random lower-case letters and digits, at most 26.
func newID(length int) string { return strings.ToLower(rand.Text()[:length]) }

var validName = lazy.Regexp(`^\w([\w.-]{0,126}\w)?$`)

// CheckName validates the name of a key, a connection or a role.
func CheckName(name string) error {
	if !validName().MatchString(name) {
		return fault.Field("name", "must have 1 to 128 letters, digits, underscores, dots and hyphens, and must not begin or end with a dot or a hyphen")
	}
	return nil
}
