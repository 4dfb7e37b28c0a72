package rbac

import (
	"encoding/json"
	"iter"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/tree"
	"supercluster/region/record"
	"supercluster/registry/access"
)

// A group stores a Version of each item that its members share, and each member repeats it in a setting. The version of
// another region's item replaces the access replicas of that item.
const (
	groupPrefix   = SettingPrefix + "group/"
	versionPrefix = groupPrefix + "version/"
	// editorPrefix starts the settings that keep the link to a region that has changed a role or a binding of another one.
	editorPrefix = groupPrefix + "editor/"
)

// Homed is an item with the alias of the region whose record it is.
type Homed struct {
	Item Item
	Home uint32
}

// Own reports whether the item is a record of this region.
func (h Homed) Own() bool { return h.Home == record.ScopeRegion }

// VersionKey returns the key of the setting that has the item's Version.
func (h Homed) VersionKey() record.Key {
	return SettingKey(versionPrefix + originKey(h.Item.Tenant, h.Home) + h.Item.String())
}

func (h Homed) replicaKey() record.Key {
	return record.Key{Tenant: h.Item.Tenant, Kind: record.KindAccessReplica, Scope: h.Home, Name: h.Item.String()}
}

func homedOf(setting string) (h Homed, ok bool) {
	rest, ok := strings.CutPrefix(setting, versionPrefix)
	if !ok {
		return h, false
	}
	tenant, rest, _ := SplitName(rest)
	h.Home, rest, _ = SplitName(rest)
	h.Item, ok = ItemOf(record.Key{Tenant: tenant, Kind: record.KindAccessReplica, Name: rest})
	return h, ok && !h.Item.IsSetting()
}

// Version is one state of a shared token, role or binding. It is stored as JSON.
type Version struct {
	// Number is the time of the change in Unix nanoseconds, and exceeds Base, the number of the version that it replaces.
	// It is 0 if there is no version.
	Number int64 `json:"number"`
	Base   int64 `json:"base,omitempty"`
	// Value is that of the item's access replica, or nil if the item has ended.
	Value []byte `json:"value,omitempty"`
	// Unshared is set if the record still exists in its home, without regions.
	Unshared bool `json:"unshared,omitempty"`
	// Revoked is the accessor of a token that has ended.
	Revoked string `json:"revoked,omitempty"`
	// Region is the ID of the region that made the change, and Actor its caller.
	Region string `json:"region"`
	Actor  string `json:"actor,omitempty"`

	// Revision is that of the setting that was read.
	Revision uint64 `json:"-"`
}

// DecodeVersion reads a setting. A missing or malformed one has the number 0.
func DecodeVersion(value []byte, revision uint64) (v Version) {
	if json.Unmarshal(value, &v) != nil {
		v = Version{}
	}
	v.Revision = revision
	return v
}

// Next returns the version that replaces v.
func (v Version) Next(item Item, value []byte, region string, w record.Writer) Version {
	next := Version{Number: max(v.Number+1, w.Time), Base: v.Number, Value: value, Region: region, Actor: w.Actor}
	if value == nil {
		next.Revoked = AccessorIn(item, v.Value)
	}
	return next
}

// Replace adds the write of a version to a transaction, which fails unless the setting is still at v.
func (v Version) Replace(txn *record.Txn, key record.Key, next Version) {
	op := record.TxnOp{Type: record.TxnDelete, Key: key}
	if next.Number != 0 {
		op.Type = record.TxnPut
		op.Value, _ = json.Marshal(next) // it has no field that can fail
	}
	Require(txn, key, v.Revision)
	txn.Then = append(txn.Then, op)
}

// AccessorIn returns the accessor in the replica of a token, or "".
func AccessorIn(item Item, value []byte) string {
	if r, ok := DecodeReplica(item, value); ok && r.Token != nil {
		return r.Token.Accessor
	}
	return ""
}

// Version returns the version of an item that this region has.
func (p *Policy) Version(h Homed) Version {
	s, _ := p.Setting(h.VersionKey().Name)
	return DecodeVersion(s.Value, s.Revision)
}

// Versioned lists the items of which this region has a version.
func (p *Policy) Versioned() iter.Seq[Homed] {
	return func(yield func(Homed) bool) {
		for s := range p.Settings(versionPrefix) {
			if h, ok := homedOf(s.Name); ok && !yield(h) {
				return
			}
		}
	}
}

// HasVersions reports whether Versioned lists anything.
func (p *Policy) HasVersions() bool {
	for range p.Settings(versionPrefix) {
		return true
	}
	return false
}

// InGroup reports whether this region has a token of another one from the group, and so can revoke it everywhere.
func (p *Policy) InGroup(t *Token) bool {
	return t.home > record.ScopeRegion && p.Version(Homed{t.item(), t.home}).Number != 0
}

// putVersion indexes a setting if it is the version of another region's item. Its key has no namespace, unlike a replica.
func (p *Policy) putVersion(r *record.Record) {
	h, ok := homedOf(r.Key.Name)
	if !ok || h.Own() {
		return
	}
	if v := DecodeVersion(r.Value, 0); v.Value != nil {
		p.putShared(&record.Record{Key: h.replicaKey(), Value: v.Value}, v.Number)
	}
}

func (p *Policy) removeVersion(setting string) {
	if strings.HasPrefix(setting, groupPrefix) {
		p.ownRules()
	}
	if h, ok := homedOf(setting); ok && !h.Own() {
		p.RemoveShared(h.replicaKey())
	}
}

// replaced reports whether a record is an access replica of an item that has a version.
func (p *Policy) replaced(s *sharedRecord) bool {
	if s.versionName == "" {
		return false
	}
	_, found := p.Setting(s.versionName)
	return found
}

// fromGroup reports whether a record is the version of an item in its current home, whether or not it applies here.
func (p *Policy) fromGroup(s *sharedRecord) bool {
	if s.version == 0 || p.regionAt(s.alias).ID == "" {
		return false
	}
	a := p.adoptionOf(s.item)
	return s.item.Label() == "" || a != nil && a.Home() == p.regionAt(s.alias).ID
}

// editorOf returns the ID of the region that has last written a role or a binding, unless that was its home. The stored
// message has it in Meta, which a caller cannot set, so that it stays with the record in replicas, backups and takeovers.
func editorOf(m interface{ GetMeta() *pb.Meta }) string { return m.GetMeta().GetRegion() }

func editorKey(tenant uint32, editor string) record.Key {
	return SettingKey(editorPrefix + scoped(tenant, editor))
}

// editedBy limits rules to what this region accepts from their editor, and returns nil if that is nothing. The last
// ceiling of a removed link still applies.
func (p *Policy) editedBy(editor string, tenant uint32, rules *access.RuleSet) *access.RuleSet {
	if editor == "" || rules == nil || editor == p.regionAt(record.ScopeRegion).ID {
		return rules
	}
	var ceiling *access.RuleSet
	kept, _ := p.Setting(editorKey(tenant, editor).Name)
	if l, linked := p.link(tenant, editor); linked {
		ceiling = l.ceiling
	} else if a := new(pb.LinkAccess); proto.Unmarshal(kept.Value, a) == nil && a.GetAccept() {
		ceiling = access.Ceiling(a.GetCeilingVerbs(), a.GetCeilingKinds())
	}
	if ceiling == nil {
		return nil
	}
	return rules.Within(ceiling)
}

// keepEditors adds the writes that copy the settings of the links to editors.
func (p *Policy) keepEditors(txn *record.Txn) {
	seen := map[Item]bool{}
	keep := func(tenant uint32, editor string) {
		if editor == "" || seen[Item{tenant, ItemLink, editor}] {
			return
		}
		seen[Item{tenant, ItemLink, editor}] = true
		key, link, a := editorKey(tenant, editor), p.LinkAccess(tenant, editor), new(pb.LinkAccess)
		kept, _ := p.Setting(key.Name)
		if link != nil && (proto.Unmarshal(kept.Value, a) != nil || !proto.Equal(a, link)) && addPut(txn, key, link) == nil {
			Require(txn, key, kept.Revision)
		}
	}
	for s := range under(p.shared, byItem) {
		keep(s.item.Tenant, s.meta().GetRegion())
	}
	for b := range under(p.rules.bindings, "") {
		keep(b.tenant, editorOf(b))
	}
	tree.Of(p.rules.roles).Ascend("", func(name string, r *role) bool {
		tenant, _, _ := SplitName(name)
		keep(tenant, r.editor)
		return true
	})
}
