package transfer

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/registry/rbac"
	"supercluster/secrets/envelope"
	"supercluster/secrets/keyring"
)

// ID identifies a record within its namespace, in any store.
type ID struct {
	Kind record.Kind
	// Name is that of the record. For a setting, it lacks the numeric IDs.
	Name string
}

// Compare orders IDs.
func (id ID) Compare(other ID) int {
	return cmp.Or(cmp.Compare(id.Kind, other.Kind), cmp.Compare(id.Name, other.Name))
}

// Item is a record without the numeric IDs and the keys of its store.
type Item struct {
	ID
	Value []byte
	// Secret is the part that is stored encrypted.
	Secret           []byte
	Flags, LockIndex uint64
	record.Lineage
}

// sameContent reports whether two items differ at most in their lineages.
func (x *Item) sameContent(other *Item) bool {
	return bytes.Equal(x.Value, other.Value) && bytes.Equal(x.Secret, other.Secret) && x.Flags == other.Flags && x.LockIndex == other.LockIndex
}

// The names of the settings of a namespace start with rbac.SettingPrefix, one of these, and the numeric IDs.
const (
	etcdSettings  = "etcd/"
	loginSettings = "logins/"
)

func idOf(k record.Key) ID {
	if k.Kind != record.KindSetting {
		return ID{k.Kind, k.Name}
	}
	group, _, _ := strings.Cut(strings.TrimPrefix(k.Name, rbac.SettingPrefix), "/")
	return ID{k.Kind, group + "/" + state.OwnerOf(k, nil).Rest}
}

func (s *Space) keyOf(id ID) record.Key {
	k := record.Key{Kind: id.Kind, Scope: record.ScopeRegion, Name: id.Name}
	if k.Shard, _ = id.Kind.Shard(); k.Shard == record.ShardData {
		k.Tenant, k.Namespace = s.tenant, s.namespace
	} else if rest, ok := strings.CutPrefix(id.Name, etcdSettings); ok && id.Kind == record.KindSetting {
		k.Name = s.etcdPrefix() + rest
	} else if id.Kind == record.KindSetting {
		k.Name = fmt.Sprintf("%s%08x/%08x/%s", rbac.RealmPrefix, s.tenant, s.namespace, strings.TrimPrefix(id.Name, loginSettings))
	}
	return k
}

func (s *Space) etcdPrefix() string {
	return fmt.Sprintf("%s%s%x/%x/", rbac.SettingPrefix, etcdSettings, s.tenant, s.namespace)
}

func isSealedSetting(id ID) bool {
	parts := strings.SplitN(id.Name, "/", 3)
	return id.Kind == record.KindSetting && len(parts) == 3 && parts[0]+"/" == loginSettings && strings.HasPrefix(parts[2], rbac.SealedPrefix)
}

func isUser(id ID) bool {
	return id.Kind == record.KindSetting && strings.HasPrefix(id.Name, etcdSettings+"user/")
}

var stable = proto.MarshalOptions{Deterministic: true}

// export converts a record of the space.
func (s *Space) export(ctx context.Context, rec *record.Record) (x *Item, err error) {
	x = &Item{ID: idOf(rec.Key), Value: rec.Value, Flags: rec.Attributes.Flags, LockIndex: rec.Attributes.LockIndex}
	x.Lineage = record.Lineage{CreateRevision: rec.CreateRevision, Version: rec.Version}
	switch {
	case x.Kind == record.KindSecretValue:
		var value *pb.SecretValue
		if value, err = s.Secrets.Unseal(ctx, s.tenantUID(), s.in.Namespace, x.Name, rec.Value); err == nil {
			x.Value = nil
			x.Secret, err = stable.Marshal(value)
		}
	case x.Kind == record.KindCertificate:
		x.Value, err = edit(x.Value, func(m *pb.TLSCertificate) (err error) {
			x.Secret, err = s.open(registry.SealedFor(s.in, m), m.GetSealed())
			m.Sealed = nil
			return err
		})
	case x.Kind == record.KindToken:
		x.Value, err = edit(x.Value, func(m *pb.StoredToken) error { return s.exportToken(x, m) })
	case isSealedSetting(x.ID):
		_, err = edit(x.Value, func(m *pb.SealedKey) (err error) {
			x.Secret, err = s.open(rec.Key.Name, m)
			return err
		})
		x.Value = nil
	case isUser(x.ID):
		if sealed := rbac.SealedUser(x.Value); sealed != nil && s.SealsUsers {
			x.Value, err = s.open(rec.Key.Name, sealed)
		}
		x.Value = editJSON(x.Value, func(user map[string]json.RawMessage) {
			if user["signed"] == nil { // its tokens stay valid
				user["signed"], _ = json.Marshal(s.etcdPrefix())
			}
		})
	case x.Kind == record.KindVaultEngine && strings.HasPrefix(x.Name, "lease/"):
		x.Value = editJSON(x.Value, s.exportLease)
	}
	if f, ok := fault.As(err); ok {
		return nil, fault.Wrap(f.Kind, err, "cannot read %s: %s", describe(x.ID), f.Message).WithHint("%s", f.Hint)
	}
	return x, err
}

// exportToken also notes where the parent of a token is, if that does not move with it.
func (s *Space) exportToken(x *Item, m *pb.StoredToken) (err error) {
	g := m.GetGrant()
	if g.GetParent() != "" && g.GetParentRegion() == "" && s.staysBehind(g.GetParent()) {
		g.ParentRegion = s.Origin()
	}
	if g.GetOwner() != "" {
		g.Owner = idOf(rbac.SettingKey(g.GetOwner())).Name
	}
	x.Secret, err = s.open(x.Name, g.GetSealed())
	m.TenantId, g.NamespaceId, g.Sealed = 0, 0, nil
	return err
}

// exportLease notes where the token of a database lease is, if that does not move with it.
func (s *Space) exportLease(lease map[string]json.RawMessage) {
	if lease["holder"] == nil {
		return
	}
	lease["holder"] = editJSON(lease["holder"], func(holder map[string]json.RawMessage) {
		var accessor string
		_ = json.Unmarshal(holder["accessor"], &accessor) // a holder can lack one
		if holder["region"] == nil && accessor != "" && (holder["origin"] != nil || s.staysBehind(accessor)) {
			holder["region"], _ = json.Marshal(s.Origin())
		}
	})
}

// staysBehind reports whether a token exists, and does not belong to the namespace.
func (s *Space) staysBehind(accessor string) bool {
	rec, _ := s.get(ID{record.KindToken, (&rbac.Token{Accessor: accessor}).RecordKey().Name}) // another read reports the error
	return rec != nil && !s.owns(rec)
}

// restore returns the operation that stores an item in the space.
func (s *Space) restore(ctx context.Context, x *Item) (op record.TxnOp, err error) {
	op = record.TxnOp{Type: record.TxnPut, Key: s.keyOf(x.ID), Value: x.Value}
	op.Attributes = record.Attributes{Flags: x.Flags, LockIndex: x.LockIndex}
	switch {
	case x.Kind == record.KindSecretValue:
		_, err = edit(x.Secret, func(m *pb.SecretValue) (err error) {
			op.Value, err = s.Secrets.Seal(ctx, s.tenantUID(), s.in.Namespace, x.Name, m)
			return err
		})
	case x.Kind == record.KindCertificate:
		op.Value, err = edit(x.Value, func(m *pb.TLSCertificate) (err error) {
			m.Sealed, err = s.seal(registry.SealedFor(s.in, m), x.Secret)
			return err
		})
	case x.Kind == record.KindToken:
		op.Value, err = edit(x.Value, func(m *pb.StoredToken) (err error) {
			g := m.GetGrant()
			if g == nil || g.GetInherits() {
				return fault.New(fault.Invalid, "a token without policies cannot move")
			}
			m.TenantId, g.NamespaceId = s.tenant, s.namespace
			if g.GetOwner() != "" {
				g.Owner = s.keyOf(ID{record.KindSetting, g.GetOwner()}).Name
			}
			g.Sealed, err = s.seal(x.Name, x.Secret)
			return err
		})
	case isSealedSetting(x.ID):
		op.Value, err = s.sealSetting(op.Key.Name, x.Secret)
	case isUser(x.ID) && s.SealsUsers:
		op.Value, err = s.sealSetting(op.Key.Name, x.Value)
	}
	return op, err
}

func (s *Space) sealSetting(name string, secret []byte) ([]byte, error) {
	sealed, err := s.seal(name, secret)
	if err != nil {
		return nil, err
	}
	return proto.Marshal(sealed)
}

func (s *Space) tenantUID() string {
	tenant, _ := s.view.Tenant(s.in.Tenant)
	return tenant.GetUid()
}

func (s *Space) open(name string, m *pb.SealedKey) ([]byte, error) {
	if m == nil {
		return nil, nil
	}
	return s.Envelope.Open(name, envelope.Sealed{Key: m.GetKey(), DataKey: m.GetDataKey(), Data: m.GetData()})
}

func (s *Space) seal(name string, secret []byte) (*pb.SealedKey, error) {
	if secret == nil {
		return nil, nil
	}
	sealed, err := s.Envelope.Seal(name, secret, keyring.Random)
	return &pb.SealedKey{Key: sealed.Key, DataKey: sealed.DataKey, Data: sealed.Data}, err
}

// edit decodes a message, changes it, and encodes it again.
func edit[M any, P interface {
	*M
	proto.Message
}](value []byte, change func(P) error) ([]byte, error) {
	m := P(new(M))
	if proto.Unmarshal(value, m) != nil { // the error could quote the record
		return nil, fault.New(fault.Corrupt, "the record is damaged").WithHint("delete it")
	}
	if err := change(m); err != nil {
		return nil, err
	}
	return stable.Marshal(m)
}

// editJSON is edit for an object. It leaves a damaged one as it is.
func editJSON(value []byte, change func(map[string]json.RawMessage)) []byte {
	var object map[string]json.RawMessage
	if json.Unmarshal(value, &object) != nil || object == nil {
		return value
	}
	change(object)
	if changed, err := json.Marshal(object); err == nil {
		return changed
	}
	return value
}

// describe names a record for people.
func describe(id ID) string {
	name, _, _ := strings.Cut(id.Name, "\x00")
	if id.Kind == record.KindSecretValue {
		return fmt.Sprintf("a version of secret %q", name)
	}
	if id.Kind == record.KindSetting {
		return fmt.Sprintf("%q", strings.TrimPrefix(name, loginSettings))
	}
	if id.Kind == record.KindKV { // its name can contain any byte
		return fmt.Sprintf("key %q", id.Name)
	}
	return fmt.Sprintf("%s %q", id.Kind.Name(), strings.TrimPrefix(name, "api/"))
}
