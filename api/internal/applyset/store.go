package applyset

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"iter"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/valid"
)

// The records are in the namespace `default`, which lives as long as its tenant. Their values are JSON.
const (
	setPrefix   = "set/"    // followed by NAMESPACE/NAME, in the tenant of the set
	entryPrefix = "member/" // followed by the digest of a resource, in the tenant of the resource

	digestBytes = 20
	maxAttempts = 8
)

// setID has the number of the tenant, so that a new tenant with the same name inherits no members.
type setID struct {
	Tenant uint32 `json:"tenant"`
	Path   string `json:"path"`
}

type storedSet struct {
	Run string `json:"run"`
	// Tenants have held entries of the set. The list is only appended to.
	Tenants []uint32 `json:"tenants"`
	// Incarnation is that of the region when a run last found the entries complete.
	Incarnation uint64 `json:"incarnation,omitempty"`
	// Complete is set while peers have returned, or may return, members without entries. See completeUntil.
	Complete *uint64 `json:"complete,omitempty"`
}

// entry assigns a resource to a set.
type entry struct {
	Set       setID       `json:"set"`
	Kind      record.Kind `json:"kind"`
	Tenant    string      `json:"tenant"`
	Namespace string      `json:"namespace"`
	Name      string      `json:"name"`
	Confirmed bool        `json:"confirmed"`
	// Created is the create revision of the confirmed record, or 0 if this region did not own one.
	Created uint64 `json:"created"`
}

func (e entry) ref() registry.Ref { return registry.RefTo(e.Kind, e.Tenant, e.Namespace, e.Name) }

func digest(ref registry.Ref) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d/%s/%s/%s", uint16(ref.Kind), ref.Tenant, ref.Namespace, ref.Name))
	return hex.EncodeToString(sum[:digestBytes])
}

// openSet is a set as one call has read it.
type openSet struct {
	storedSet
	region   core.Region
	view     *registry.View
	id       setID
	key      record.Key
	revision uint64

	federation record.Federation
}

// open authorizes a call in the namespace of a set, and reads the set. run, if set, must be the latest.
func (s *Service) open(ctx context.Context, verb access.Verb, name *pb.ApplySet, run string) (*openSet, error) {
	in, c := registry.NamespaceOf(name.GetTenant(), name.GetNamespace()), core.CallFrom(ctx).Caller
	need := access.Request{Verb: access.VerbDelete, Tenant: in.Tenant, Namespace: in.Namespace, Match: access.MatchAny}
	if !c.Principal.Allows(need) {
		need.Verb = verb
	}
	if err := cmp.Or(c.Decide(need), valid.Label("set.namespace", in.Namespace), valid.Label("set.name", name.GetName())); err != nil {
		return nil, err
	}
	if err := s.Core.Reads.CatchUp(ctx); err != nil {
		return nil, err
	}
	set := &openSet{region: s.Region, view: s.Views.View()}
	tenant, err := set.view.FindTenant(in.Tenant)
	if err != nil {
		return nil, err
	}
	path := in.Namespace + "/" + name.GetName()
	set.id = setID{tenant.GetId(), in.Tenant + "/" + path}
	set.key, _ = set.keyIn(in.Tenant, setPrefix+path)
	if set.revision, err = set.read(ctx, set.key, &set.storedSet); err != nil {
		return nil, err
	}
	if set.federation, err = s.federation(); err != nil {
		return nil, err
	}
	if run != "" && run != set.Run {
		return nil, fault.New(fault.Conflict, "another apply of set %s has started", set.id.Path).
			WithHint("let it finish, and apply again if your files are the newer ones")
	}
	return set, nil
}

// change commits the transaction that build fills in, and starts again if its records have changed.
func (s *Service) change(ctx context.Context, name *pb.ApplySet, run string, build func(*openSet, *record.Txn) error) error {
	for range maxAttempts {
		set, err := s.open(ctx, access.VerbDelete, name, run)
		if err != nil {
			return err
		}
		with := s.Core.Writes.Of(ctx, core.CallFrom(ctx).Caller, nil)
		txn := &record.Txn{Shard: record.ShardData, Writer: with.Writer, Trace: with.Trace}
		expect(txn, set.key, set.revision)
		if err := build(set, txn); err != nil || len(txn.Then) == 0 {
			return err
		}
		res, err := s.Core.Writes.Apply(ctx, record.Op{Type: record.OpTxn, Tenant: set.key.Tenant, Txn: txn})
		if err != nil || res.Txn != nil && res.Txn.Succeeded {
			return err
		}
	}
	return fault.New(fault.Busy, "too many concurrent changes of the set or its members").WithHint("retry later")
}

// keyIn returns the key of a record, and whether its tenant exists.
func (s *openSet) keyIn(tenant, name string) (record.Key, bool) {
	t, ns, ok := s.view.NamespaceIDs(tenant, registry.DefaultNamespace)
	return record.Key{Shard: record.ShardData, Tenant: t, Namespace: ns, Kind: record.KindApplySet, Scope: record.ScopeRegion, Name: name}, ok
}

// read decodes a record and returns its revision, which is 0 if there is none.
func (s *openSet) read(ctx context.Context, key record.Key, into any) (uint64, error) {
	rec, found, _, err := s.region.Get(ctx, key, 0, record.LevelLocal)
	if err != nil || !found {
		return 0, err
	}
	return rec.ModifyRevision, decode(&rec, into)
}

// entries yields the entries of the set in one tenant whose digests follow after.
func (s *openSet) entries(ctx context.Context, tenant uint32, after string) iter.Seq2[entry, error] {
	return func(yield func(entry, error) bool) {
		name, more := s.view.TenantName(tenant)
		key, _ := s.keyIn(name, entryPrefix+after)
		for more {
			page, _, err := s.region.Range(ctx, record.Range{
				Shard: key.Shard, Tenant: key.Tenant, Namespace: key.Namespace, Kind: key.Kind, Scope: key.Scope,
				From: key.Name + "\x00", To: record.PrefixEnd(entryPrefix), Limit: pageSize,
			}, 0, record.LevelLocal)
			if err = cmp.Or(err, ctx.Err()); err != nil {
				yield(entry{}, err)
				return
			}
			for i := range page.Records {
				var e entry
				if err := decode(&page.Records[i], &e); (err != nil || e.Set == s.id) && !yield(e, err) {
					return
				}
				key.Name = page.Records[i].Key.Name
			}
			more = page.More
		}
	}
}

func decode(rec *record.Record, into any) error {
	if err := json.Unmarshal(rec.Value, into); err != nil {
		return fault.Wrap(fault.Corrupt, err, "cannot decode a stored set entry")
	}
	return nil
}

func put(txn *record.Txn, key record.Key, value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "cannot encode a set entry")
	}
	txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnPut, Key: key, Value: data})
	return nil
}

func expect(txn *record.Txn, key record.Key, revision uint64) {
	txn.Compare = append(txn.Compare, record.Compare{Key: key, Target: record.CompareModifyRevision, Operator: record.CompareEqual, Number: revision})
}
