package rbac

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/tree"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/valid"
)

// The home of an adoption stores its roles and bindings like its own, and its tokens as settings. The
// policy indexes them with the records of other regions, so that they never meet local names.

func labelOf(name string) string {
	_, label, _ := strings.Cut(name, "@")
	return label
}

// Label returns the label of the adoption that a token, a role or a binding belongs to, or "".
func (i Item) Label() string { return labelOf(i.Name) }

// Qualify returns NAME@LABEL, unless the name already has a label.
func Qualify(name, label string) string {
	if labelOf(name) != "" {
		return name
	}
	return name + "@" + label
}

// CheckName validates the name of a role or a binding, which is NAME@LABEL for an adopted one.
func CheckName(field, name string) error {
	if base, label, _ := strings.Cut(name, "@"); valid.IsLabel(base) && valid.IsLabel(label) {
		return nil
	}
	return valid.Label(field, name)
}

// QualifyReferences adds the label of an adopted binding to its tokens and to its roles that are not built in.
func QualifyReferences(b *pb.Binding) {
	label := labelOf(b.GetName())
	if label == "" {
		return
	}
	for i, name := range b.GetRoles() {
		if b.Roles[i] = strings.TrimSuffix(name, "@"+label); access.BuiltInRules(b.Roles[i]) == nil {
			b.Roles[i] = Qualify(name, label)
		}
	}
	for _, s := range b.GetSubjects() {
		if s.GetToken() != "" {
			s.Type = &pb.Subject_Token{Token: Qualify(s.GetToken(), label)}
		}
	}
}

// checkAdoptedBinding validates a binding as the shared one that it would be without its label.
func checkAdoptedBinding(b *pb.Binding) error {
	plain, label := proto.CloneOf(b), labelOf(b.GetName())
	plain.Name = strings.TrimSuffix(b.GetName(), "@"+label)
	for i, name := range b.GetRoles() {
		plain.Roles[i] = strings.TrimSuffix(name, "@"+label)
	}
	for i, s := range plain.GetSubjects() {
		if s.GetToken() == "" {
			return fault.Field(valid.Indexed("binding.subjects", i), "must be a token in an adopted binding")
		}
		s.Type = &pb.Subject_Token{Token: strings.TrimSuffix(s.GetToken(), "@"+label)}
	}
	return cmp.Or(CheckName("binding.name", b.GetName()), CheckBinding(plain))
}

// isAdopted reports whether a key for which Holds is true is that of an adopted record.
func isAdopted(k record.Key) bool {
	if !strings.Contains(k.Name, "@") {
		return false
	}
	item, ok := ItemOf(k)
	return ok && item.Label() != ""
}

func (t *Token) item() Item { return Item{t.GetTenantId(), ItemToken, t.GetName()} }

// adopted returns a record that this region stores, or nil.
func (p *Policy) adopted(item Item) *sharedRecord {
	s, _ := tree.Of(p.shared).Get(sharedKey(item.Key()))
	return s
}

// Adopted lists the adopted records that this region stores for a tenant. The token is nil for a role or a binding.
func (p *Policy) Adopted(tenant uint32) iter.Seq2[Item, *Token] {
	return func(yield func(Item, *Token) bool) {
		for s := range under(p.shared, byItem+originKey(tenant, record.ScopeRegion)) {
			if !yield(s.item, s.token) {
				return
			}
		}
	}
}

// Replica is a decoded access replica of a token, a role or a binding.
type Replica struct {
	Item    Item
	Regions []string
	// Token is nil for a role or a binding.
	Token *Token

	decoded *sharedRecord
}

// DecodeReplica returns false for an invalid replica, and for that of a setting.
func DecodeReplica(item Item, value []byte) (Replica, bool) {
	s := &sharedRecord{item: item, keys: []string{""}}
	ok := !item.IsSetting() && s.decode(value)
	return Replica{item, s.regions, s.token, s}, ok
}

// Adopt adds the write of the record under a label to a transaction.
func (r Replica) Adopt(txn *record.Txn, label string) (err error) {
	item := Item{r.Item.Tenant, r.Item.Type, Qualify(r.Item.Name, label)}
	if item.Type == ItemToken {
		setting := &pb.StoredSharingSetting{Expires: r.Token.GetExpires()}
		setting.Token, err = proto.Marshal(r.Token.StoredToken)
		putSetting(txn, item, setting)
	} else {
		var meta *pb.Meta
		if editor := r.decoded.meta().GetRegion(); editor != "" {
			meta = &pb.Meta{Region: editor}
		}
		op := record.TxnOp{Type: record.TxnPut, Key: item.Key()}
		op.Value, err = r.decoded.encodeAs(item.Name, meta)
		txn.Then = append(txn.Then, op)
	}
	return err
}

// CheckHome rejects a change of an adopted role or binding in any region but its home, unless it is a copy.
func (p *Policy) CheckHome(key record.Key) error {
	item, _ := ItemOf(key)
	switch a := p.adoptionOf(item); {
	case item.Label() == "" || p.IsCopy(item):
		return nil
	case a == nil:
		return fault.Field("name", "%q belongs to region %q, which this region has not taken over", item.Name, item.Label()).
			WithHint("change it in that region, without the suffix; if it is lost, run `supercluster region adopt %s`", item.Label())
	case a.Home() != p.regionAt(record.ScopeRegion).ID:
		return fault.Field("name", "the home of %s %q is region %q", item.Type, item.Name, p.regionName(a.Home())).
			WithHint("change it in that region; if the region is lost, run `supercluster region adopt %s`", p.regionName(a.Home()))
	}
	return nil
}

// KeptRegions splits the regions in a write of a role or a binding into the IDs that an adopted one keeps,
// and the names that must be peers. It keeps its home, and can list former peers. The origin is implied.
func (p *Policy) KeptRegions(item Item, names []string) (ids, peers []string) {
	if p.IsCopy(item) {
		return p.copyRegions(p.adopted(item), names)
	}
	a := p.adoptionOf(item)
	if a == nil {
		return nil, names
	}
	old := p.adopted(item)
	if old == nil || slices.Contains(old.regions, a.Home()) {
		ids = append(ids, a.Home())
	}
	for _, name := range names {
		switch {
		case name == a.Home() || slices.Contains(p.regionNames, name):
			ids = append(ids, a.Home())
		case old != nil && slices.Contains(old.regions, name):
			ids = append(ids, name)
		case name != item.Label():
			peers = append(peers, name)
		}
	}
	return ids, peers
}

// checkAdoptedRoles is CheckRoles for an adopted binding.
func (p *Policy) checkAdoptedRoles(tenant uint32, b *pb.Binding) error {
	for i, name := range b.GetRoles() {
		if access.BuiltInRules(name) != nil {
			continue
		}
		role, field := p.adopted(Item{tenant, ItemRole, name}), valid.Indexed("binding.roles", i)
		if role == nil {
			return fault.Field(field, "there is no role %q", name).WithHint("apply a role with that name first, or use a built-in role")
		}
		for _, region := range b.GetRegions() {
			if !slices.Contains(role.regions, region) {
				return fault.Field(field, "role %q is not shared with region %q", name, p.regionName(region)).
					WithHint("add that region to `regions` of the role")
			}
		}
	}
	return nil
}

// adoptedOfType lists the adopted roles or bindings that this region stores for a tenant.
func (p *Policy) adoptedOfType(tenant uint32, itemType string) iter.Seq[*sharedRecord] {
	return under(p.shared, byItem+originKey(tenant, record.ScopeRegion)+itemType+"/")
}
