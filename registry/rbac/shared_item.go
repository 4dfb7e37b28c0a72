package rbac

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/valid"
)

// Item identifies a record of a tenant that an access replica can carry. The replica is named
// TYPE/NAME and has the value of the record.
type Item struct {
	Tenant     uint32
	Type, Name string
}

// The types of items. Other regions only store links and revocations, so that a restore can recover them.
const (
	ItemToken      = "token"
	ItemRole       = "role"
	ItemBinding    = "binding"
	ItemLink       = "link"     // named by the ID of a peer
	ItemRevocation = "revoked"  // named by the ID of a peer, a slash and an accessor
	ItemAdoption   = "adoption" // named by its label
)

// adoptedPrefix starts the name of the replica of an adopted record.
const adoptedPrefix = "adopted/"

// SharingPrefix starts the names of the settings of links and revocations.
const SharingPrefix = SettingPrefix + "shared/"

// ItemOf returns the item of a replica, of its digest, or of a key that Item.Key returns.
func ItemOf(k record.Key) (item Item, ok bool) {
	name := k.Name
	switch {
	case k.Kind == record.KindAccessReplica || k.Kind == record.KindReplicaDigest:
		item.Tenant, ok = k.Tenant, true
	case k.Kind == record.KindToken:
		item.Tenant, name, ok = ReservedName(name)
		name = ItemToken + "/" + name
	case k.Kind == record.KindRole || k.Kind == record.KindBinding:
		item.Tenant, name, ok = SplitName(name)
		name = k.Kind.Name() + "/" + name
	case k.Kind == record.KindSetting && strings.HasPrefix(name, SharingPrefix):
		item.Tenant, name, ok = SplitName(name[len(SharingPrefix):])
	default:
		return item, false
	}
	item.Type, item.Name, _ = strings.Cut(strings.TrimPrefix(name, adoptedPrefix), "/")
	return item, ok && item.Tenant != RegionID && (item.IsSetting() || item.Type == ItemToken || item.Type == ItemRole || item.Type == ItemBinding)
}

// SharedItem returns the item of a token, a role or a binding that names other regions, and their IDs.
func SharedItem(k record.Key, value []byte) (item Item, regions []string) {
	switch {
	case k.Kind == record.KindToken && Holds(k):
		if m := new(pb.StoredToken); proto.Unmarshal(value, m) == nil {
			return Item{m.GetTenantId(), ItemToken, m.GetName()}, m.GetRegions()
		}
	case k.Kind == record.KindSetting && isAdopted(k):
		item, _ = ItemOf(k)
		r, _ := DecodeReplica(item, value)
		return item, r.Regions
	case k.Kind == record.KindRole:
		if m := new(pb.Role); proto.Unmarshal(value, m) == nil && !marksCopy(m.GetMeta()) {
			regions = m.GetRegions()
		}
	case k.Kind == record.KindBinding:
		if m := new(pb.Binding); proto.Unmarshal(value, m) == nil && !marksCopy(m.GetMeta()) {
			regions = m.GetRegions()
		}
	}
	item, _ = ItemOf(k)
	return item, regions
}

// String returns the name of the replica.
func (i Item) String() string {
	if i.Label() != "" {
		return adoptedPrefix + i.Type + "/" + i.Name
	}
	return i.Type + "/" + i.Name
}

// IsSetting reports whether the item is a link, a revocation or an adoption.
func (i Item) IsSetting() bool {
	return i.Type == ItemLink || i.Type == ItemRevocation || i.Type == ItemAdoption
}

// Key returns the key of the record, or for a token that this region created, that of its name record.
func (i Item) Key() record.Key {
	switch {
	case i.IsSetting() || i.Type == ItemToken && i.Label() != "":
		return SettingKey(SharingPrefix + scoped(i.Tenant, i.String()))
	case i.Type == ItemToken:
		return nameKey(i.Tenant, i.Name)
	}
	return Key(record.KindNamed(i.Type), i.Tenant, i.Name)
}

// Key returns the key of a token of this region.
func (t *Token) Key() record.Key { return tokenKey(t.Accessor) }

// Recover returns the operations that make the record of an item match its replica, which is nil if
// it was withdrawn. A withdrawn token was revoked. A withdrawn role or binding may have been deleted
// or only made local, so it loses its regions. A withdrawn link accepts nothing, and a revocation stays.
// A withdrawn adopted record was deleted.
func (i Item) Recover(current *record.Record, replica []byte) (ops []record.TxnOp, err error) {
	txn := &record.Txn{}
	switch {
	case i.Type == ItemToken && i.Label() == "":
		err = i.recoverToken(txn, current, replica)
	case replica != nil:
		txn.Then = []record.TxnOp{{Type: record.TxnPut, Key: i.Key(), Value: replica}}
	case i.Type == ItemLink || i.Label() != "":
		txn.Then = []record.TxnOp{{Type: record.TxnDelete, Key: i.Key()}}
	case !i.IsSetting():
		var m proto.Message = &pb.Role{}
		if i.Type == ItemBinding {
			m = &pb.Binding{}
		}
		if err = proto.Unmarshal(current.Value, m); err == nil {
			m.ProtoReflect().Clear(m.ProtoReflect().Descriptor().Fields().ByName("regions"))
			err = addPut(txn, i.Key(), m)
		}
	}
	return txn.Then, err
}

func (i Item) recoverToken(txn *record.Txn, current *record.Record, replica []byte) error {
	m := &pb.StoredToken{}
	if err := proto.Unmarshal(replica, m); err != nil {
		return err
	}
	key := tokenKey(m.GetShared().GetAccessor())
	if current.Key == key {
		return nil // a token never changes
	}
	if current.ModifyRevision > 0 {
		txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnDelete, Key: current.Key})
	}
	if replica == nil {
		txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnDelete, Key: i.Key()})
		return nil
	}
	m.TenantId = i.Tenant // a recovered tenant can have another number
	txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnPut, Key: i.Key()})
	return addPut(txn, key, m)
}

// CheckRegions validates the regions with which a record of a tenant is shared.
func CheckRegions(field, tenant string, regions []string) error {
	if tenant == access.AllTenants && len(regions) > 0 {
		return fault.Field(field, "is valid only in a tenant: region-wide access cannot be shared with other regions").
			WithHint("specify a tenant, or grant region-wide access in each region")
	}
	return each(field, regions, 0, maxRegions, valid.Label)
}

func checkSharedBinding(b *pb.Binding) error {
	if err := CheckRegions("binding.regions", b.GetTenant(), b.GetRegions()); err != nil || len(b.GetRegions()) == 0 {
		return err
	}
	if i := slices.IndexFunc(b.GetSubjects(), func(s *pb.Subject) bool { return s.GetToken() == "" }); i >= 0 {
		return fault.Field(valid.Indexed("binding.subjects", i), "must be a token in a binding with regions, because each region authenticates other subjects itself").
			WithHint("apply a binding without regions for that subject in each region")
	}
	return nil
}

// checkSharedRoles rejects a binding whose roles do not reach its regions. The roles exist.
func (p *Policy) checkSharedRoles(tenant uint32, b *pb.Binding) error {
	for _, region := range b.GetRegions() {
		for i, name := range b.GetRoles() {
			switch r, field := p.role(tenant, name), valid.Indexed("binding.roles", i); {
			case access.BuiltInRules(name) != nil:
			case r.key != Key(record.KindRole, tenant, name):
				return fault.Field(field, "%q is a region-wide role, which a binding with regions cannot grant", name).
					WithHint("use a built-in role, or a role of the tenant that names the same regions")
			case !slices.Contains(r.sharedWith, region):
				return fault.Field(field, "role %q is not shared with region %q", name, p.regionName(region)).WithHint("add that region to `regions` of the role")
			}
		}
	}
	return nil
}

// checkSharer requires an administrator for a record that names other regions. The check for
// escalation cannot cover it, because rules can differ between regions.
func (p *Policy) checkSharer(writer *access.Principal, op *record.TxnOp) error {
	item, regions := SharedItem(op.Key, op.Value)
	shares := len(regions) > 0 || op.Type == record.TxnPut && isAdopted(op.Key)
	if tenant, _ := p.TenantName(item.Tenant); shares && !writer.Administers(tenant) {
		return fault.Deny(writer.Name, "only an administrator of tenant %q can share a %s with other regions", tenant, item.Type).
			WithHint("omit the regions, or ask a caller with the role admin")
	}
	return nil
}
