package registry

import (
	"iter"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client/flags"
	"supercluster/internal/fault"
	"supercluster/internal/tree"
	"supercluster/region/record"
)

const (
	// MaxOverrides is the number of overrides that a namespace can have.
	MaxOverrides       = 100
	maxOverrideSummary = 48
)

// Override is an override as the view shows it. Config values stay in the store, since they can be large.
type Override struct {
	// Target is the key of the record that it replaces.
	Target   record.Key
	Revision uint64
	Expires  time.Time
	Writer   record.Writer
	// Summary is the default variant of a flag, or the start of a config value.
	Summary string
	// Flag is nil for a config entry.
	Flag *FlagView
}

// Overridable reports whether the records of a kind can have overrides.
func Overridable(k record.Kind) bool { return k == record.KindConfig || k == record.KindFlag }

// OverrideKey returns the key of the override of a record.
func OverrideKey(target record.Key) record.Key {
	return namespaceIDs{target.Tenant, target.Namespace}.key(record.KindOverride, target.Kind.Name()+"/"+target.Name)
}

// OverrideTarget is the inverse of OverrideKey.
func OverrideTarget(k record.Key) record.Key {
	kind, name, _ := strings.Cut(k.Name, "/")
	return namespaceIDs{k.Tenant, k.Namespace}.key(record.KindNamed(kind), name)
}

// OverrideExpiry returns the time at which the record of an override expires.
func OverrideExpiry(r *record.Record) time.Time { return time.UnixMilli(int64(r.Attributes.Flags)) }

// OverrideOf returns the override of a record, or nil.
func OverrideOf(v *View, target record.Key) *Override {
	if !HasOverrides(v) {
		return nil
	}
	o, _ := tree.Of(v.overrides).Get(packed(target))
	return o
}

// HasOverrides reports whether the region has any override.
func HasOverrides(v *View) bool { return tree.Of(v.overrides).Len() > 0 }

// Overrides lists the overrides of the region.
func Overrides(v *View) iter.Seq[*Override] {
	return func(yield func(*Override) bool) {
		tree.Of(v.overrides).Scan(func(_ string, o *Override) bool { return yield(o) })
	}
}

// OverridesIn returns the overrides of a namespace, by kind and name.
func OverridesIn(v *View, tenant, namespace uint32) (all []*Override) {
	if !HasOverrides(v) {
		return nil
	}
	tree.Of(v.overrides).Ascend(packed(record.Key{Shard: record.ShardData, Tenant: tenant, Namespace: namespace}), func(_ string, o *Override) bool {
		inside := o.Target.Tenant == tenant && o.Target.Namespace == namespace
		if inside {
			all = append(all, o)
		}
		return inside
	})
	return all
}

// PutOverrideOp writes the override of a config entry or a flag. It is validated like an ordinary put.
func PutOverrideOp(v *View, in *pb.Resource, expires time.Time, w Write) (record.Op, error) {
	op, _, err := PutResourceOp(v, in, Condition{}, w)
	if err != nil {
		return record.Op{}, err
	}
	write := op.Txn.Then[0]
	if OverrideOf(v, write.Key) == nil && len(OverridesIn(v, write.Key.Tenant, write.Key.Namespace)) >= MaxOverrides {
		return record.Op{}, fault.New(fault.Invalid, "a namespace can have at most %d overrides", MaxOverrides).
			WithHint("remove one with `supercluster override delete`")
	}
	write.Key, write.Attributes.Flags = OverrideKey(write.Key), uint64(expires.UnixMilli())
	return w.txn(op.Tenant, record.ShardData, nil, []record.TxnOp{write}, nil), nil
}

// DeleteOverrideOp removes the override of a record. Unless expect is 0, the override must have that revision.
func DeleteOverrideOp(target record.Key, expect uint64, w Write) (record.Op, error) {
	key := OverrideKey(target)
	compare, otherwise := expecting(key, expect)
	return w.txn(key.Tenant, record.ShardData, compare, []record.TxnOp{remove(key)}, otherwise), w.check()
}

// DecodeOverride decodes the record of an override. It returns nil if that fails.
func DecodeOverride(r *record.Record) *Override {
	o := &Override{Target: OverrideTarget(r.Key), Revision: r.ModifyRevision, Expires: OverrideExpiry(r), Writer: r.Attributes.Writer}
	if o.Target.Kind != record.KindFlag {
		if o.Summary = strings.ToValidUTF8(string(r.Value[:min(len(r.Value), maxOverrideSummary)]), ""); len(r.Value) > maxOverrideSummary {
			o.Summary += "..."
		}
		return o
	}
	def := &pb.Flag{}
	if proto.Unmarshal(r.Value, def) != nil {
		return nil
	}
	def.Name = o.Target.Name
	compiled, err := flags.Compile(def)
	o.Summary, o.Flag = def.GetDefaultVariant(), &FlagView{RecordView[*pb.Flag]{Message: def, Meta: metaOf(r)}, compiled, err}
	return o
}

// overrideKind has no verbs, because an override is authorized as the record that it replaces.
func overrideKind() Kind {
	shown := Shown{scopes{record.ScopeRegion, record.ScopeRegion}, setOverride, removeOverride}
	return Kind{Words{"the override of", "override", "overrides", noOverride}, nil, shown, nil, Watch{}, Resource{}, nil}
}

func noOverride(stored string) error {
	kind, name, _ := strings.Cut(stored, "/")
	return fault.New(fault.NotFound, "%s %q has no override in this region", kind, name).WithHint("see `supercluster override list`")
}

func setOverride(s *step, r *record.Record) bool {
	o := DecodeOverride(r)
	if o != nil {
		s.next.overrides = tree.Fork(s.next.overrides)
		tree.Of(s.next.overrides).Set(packed(o.Target), o)
	}
	return o != nil
}

func removeOverride(s *step, k record.Key, _ uint64) {
	s.next.overrides = tree.Fork(s.next.overrides)
	tree.Of(s.next.overrides).Delete(packed(OverrideTarget(k)))
}
