package rbac

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/tree"
	"supercluster/region/record"
	"supercluster/registry/valid"
)

// A member also stores the roles and bindings that it has from the group as NAME@ORIGIN, so that callers can read and write
// them like its own. Such a copy grants nothing. Its stored Meta has the alias of the home and the number of the version.

// maxDerived limits the copies that one transaction changes. It is also full at maxDerivedBytes.
const (
	maxDerived      = 64
	maxDerivedBytes = 256 << 10
)

func (s *sharedRecord) meta() *pb.Meta {
	if s.role != nil {
		return s.role.GetMeta()
	}
	return s.binding.GetMeta()
}

// isCopy works on a nil record.
func (s *sharedRecord) isCopy() bool {
	return s != nil && s.alias == record.ScopeRegion && marksCopy(s.meta())
}

func marksCopy(meta *pb.Meta) bool { return meta.GetCreateRevision() != 0 }

// IsCopy reports whether an item is the copy of a role or a binding of another member.
func (p *Policy) IsCopy(item Item) bool { return p.adopted(item).isCopy() }

// copyItem returns the item of the copy of a version. Adopted records keep their label, so an origin then has its ID.
func (p *Policy) copyItem(s *sharedRecord) Item {
	home := p.regionAt(s.alias)
	if !valid.IsLabel(home.Name) || p.Adoption(s.item.Tenant, home.Name) != nil {
		home.Name = home.ID
	}
	return Item{s.item.Tenant, s.item.Type, Qualify(s.item.Name, home.Name)}
}

// original returns the version that a copy shows, or nil.
func (p *Policy) original(c *sharedRecord) *sharedRecord {
	plain, _, _ := strings.Cut(c.item.Name, "@")
	for _, name := range []string{c.item.Name, plain} {
		h := Homed{Item{c.item.Tenant, c.item.Type, name}, uint32(c.meta().GetCreateRevision())}
		if s, ok := tree.Of(p.shared).Get(sharedKey(h.replicaKey())); ok && p.fromGroup(s) && p.copyItem(s) == c.item {
			return s
		}
	}
	return nil
}

// encodeAs returns a role or a binding with another name and Meta. The references of a binding follow the label of its name.
func (s *sharedRecord) encodeAs(name string, meta *pb.Meta) ([]byte, error) {
	if s.role != nil {
		m := proto.CloneOf(s.role)
		m.Name, m.Meta = name, meta
		return proto.Marshal(m)
	}
	m, suffix := proto.CloneOf(s.binding), "@"+s.item.Label()
	for i := range m.GetRoles() {
		m.Roles[i] = strings.TrimSuffix(m.GetRoles()[i], suffix)
	}
	for _, subject := range m.GetSubjects() {
		subject.Type = &pb.Subject_Token{Token: strings.TrimSuffix(subject.GetToken(), suffix)}
	}
	m.Name, m.Meta = name, meta
	QualifyReferences(m)
	return proto.Marshal(m)
}

func copyMeta(home uint32, version int64) *pb.Meta {
	return &pb.Meta{CreateRevision: uint64(home), Version: uint64(version)}
}

// Derive returns the next transaction that brings the copies, and the kept links to editors, up to date. It is empty if they are.
func (p *Policy) Derive() (*record.Txn, error) {
	txn, size := &record.Txn{Shard: record.ShardSystem}, 0
	for s := range under(p.shared, byItem) {
		switch {
		case len(txn.Then) >= maxDerived || size >= maxDerivedBytes:
			return txn, nil
		case s.isCopy() && p.original(s) == nil:
			Require(txn, s.item.Key(), s.revision)
			txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnDelete, Key: s.item.Key()})
		case s.token == nil && p.fromGroup(s):
			item, meta, revision := p.copyItem(s), copyMeta(s.alias, s.version), uint64(0)
			have := p.adopted(item)
			if have != nil && (!have.isCopy() || p.original(have) != s || have.meta().GetVersion() == meta.GetVersion()) ||
				slices.ContainsFunc(txn.Then, func(op record.TxnOp) bool { return op.Key == item.Key() }) {
				continue
			} else if have != nil {
				revision = have.revision
			}
			value, err := s.encodeAs(item.Name, meta)
			if err != nil {
				return nil, err
			}
			Require(txn, item.Key(), revision)
			txn.Then, size = append(txn.Then, record.TxnOp{Type: record.TxnPut, Key: item.Key(), Value: value}), size+len(value)
		}
	}
	p.keepEditors(txn)
	return txn, nil
}

// copyRegions is KeptRegions for a copy, which names this region like any other.
func (p *Policy) copyRegions(c *sharedRecord, names []string) (ids, peers []string) {
	self := p.regionAt(record.ScopeRegion).ID
	for _, name := range names {
		switch {
		case name == self || slices.Contains(p.regionNames, name):
			ids = append(ids, self)
		case slices.Contains(c.regions, name):
			ids = append(ids, name)
		case name != c.item.Label():
			peers = append(peers, name)
		}
	}
	return ids, peers
}

// Change is a write of a shared token, role or binding.
type Change struct {
	Homed
	// Revoked is the accessor of the token that the write revokes, or "".
	Revoked string
	// Value is nil if the item ends.
	Value []byte
	// op is the index of the write in its transaction.
	op int
}

// Changes lists the shared items of this region that a transaction writes, and those of other members of the group. It omits
// the removal of expired tokens.
func (p *Policy) Changes(txn *record.Txn, now time.Time) (all []Change) {
	for i, op := range txn.Then {
		if !Holds(op.Key) {
			continue
		}
		item, regions := SharedItem(op.Key, op.Value)
		c := Change{Homed: Homed{item, record.ScopeRegion}, op: i}
		switch t := p.TokenAt(op.Key); {
		case item.Type == ItemRevocation && op.Type == record.TxnPut:
			_, accessor, _ := strings.Cut(item.Name, "/")
			for s := range under(p.shared, byAccessor+accessor+"/") {
				if p.fromGroup(s) && s.token.revocation() == item {
					all = append(all, Change{Homed: Homed{s.item, s.alias}, Revoked: accessor})
				}
			}
			continue
		case p.IsCopy(item):
			c.Home = 0 // Stage rejects the write if the original has just ended
			if s := p.original(p.adopted(item)); s != nil {
				c.Homed = Homed{s.item, s.alias}
			}
		case len(regions) > 0:
			c.Value = op.Value
			all = slices.DeleteFunc(all, func(replaced Change) bool { return replaced.Homed == c.Homed })
		case t != nil && len(t.GetRegions()) > 0 && !t.Expired(now):
			c.Item, c.Revoked = t.item(), t.Accessor
			if slices.ContainsFunc(all, func(created Change) bool { return created.Homed == c.Homed }) {
				continue
			}
		case item.Type != ItemRole && item.Type != ItemBinding || !p.isShared(item):
			continue
		}
		all = append(all, c)
	}
	return all
}

// isShared reports whether a role or a binding of this region is shared, or was recently.
func (p *Policy) isShared(item Item) bool {
	name := scoped(item.Tenant, item.Name)
	if r, ok := tree.Of(p.rules.roles).Get(name); ok && item.Type == ItemRole && len(r.sharedWith) > 0 {
		return true
	}
	if b, ok := tree.Of(p.rules.bindings).Get(name); ok && item.Type == ItemBinding && len(b.GetRegions()) > 0 {
		return true
	}
	return item.Label() != "" || p.Version(Homed{item, record.ScopeRegion}).Number != 0
}

// Stage adds the next version of another member's item to the transaction that changes its copy, or revokes it here.
func (p *Policy) Stage(txn *record.Txn, c *Change) (err error) {
	current, self := p.Version(c.Homed), p.regionAt(record.ScopeRegion).ID
	if current.Value == nil || c.Revoked != AccessorIn(c.Item, current.Value) {
		return fault.New(fault.Conflict, "the %s has just been changed in another region", c.Item.Type).WithHint("try again")
	}
	next := current.Next(c.Item, nil, self, txn.Writer)
	if op := &txn.Then[c.op]; c.Revoked == "" && op.Type == record.TxnPut {
		item, _ := ItemOf(op.Key)
		r, ok := DecodeReplica(item, op.Value)
		if !ok {
			return fault.New(fault.Invalid, "the %s cannot be shared", item.Type)
		}
		if c.Value, err = r.decoded.encodeAs(c.Item.Name, &pb.Meta{Region: self}); err != nil {
			return err
		}
		next.Value = c.Value
		op.Value, err = r.decoded.encodeAs(item.Name, copyMeta(c.Home, next.Number))
	}
	current.Replace(txn, c.VersionKey(), next)
	return err
}

// Follow returns the operations that make a record of this region match a version. A deleted role that a binding still uses
// only loses its regions, because the binding would otherwise grant the region-wide role of that name.
func (p *Policy) Follow(item Item, current *record.Record, v Version) ([]record.TxnOp, error) {
	_, regions := SharedItem(current.Key, current.Value)
	switch {
	case bytes.Equal(current.Value, v.Value), v.Value == nil && len(regions) == 0:
		return nil, nil
	case v.Value == nil && !v.Unshared && (item.Type == ItemBinding || item.Type == ItemRole && p.CheckUnused(item.Key()) == nil):
		return []record.TxnOp{{Type: record.TxnDelete, Key: item.Key()}}, nil
	}
	return item.Recover(current, v.Value)
}
