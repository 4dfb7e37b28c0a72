package registry

import (
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/region/record"
)

// Tenants and namespaces as resources: a put creates one, or changes its description.

func inRegion(_, _ string) NamespaceKey { return NamespaceKey{} }

func inTenant(tenant, _ string) NamespaceKey {
	return NamespaceKey{Tenant: NamespaceOf(tenant, "").Tenant}
}

func tenantsAt(*View, NamespaceKey) (record.Key, error) {
	return record.Key{Shard: record.ShardSystem, Kind: record.KindTenant}, nil
}

func namespacesAt(v *View, in NamespaceKey) (record.Key, error) {
	t, err := v.tenantOf("tenant", in.Tenant)
	return record.Key{Shard: record.ShardSystem, Tenant: t.GetId(), Kind: record.KindNamespace}, err
}

func normalTenant(m proto.Message) (proto.Message, error) {
	in := m.(*pb.Tenant)
	return &pb.Tenant{Name: in.GetName(), Description: in.GetDescription()}, validTenant(in)
}

func normalNamespace(m proto.Message) (proto.Message, error) {
	in := m.(*pb.Namespace)
	return &pb.Namespace{Tenant: NamespaceOf(in.GetTenant(), "").Tenant, Name: in.GetName(), Description: in.GetDescription()}, validNamespace(in)
}

func putTenant(v *View, m proto.Message, c Condition, w Write) (record.Op, proto.Message, error) {
	in := m.(*pb.Tenant)
	old, exists := v.Tenant(in.GetName())
	if !exists && c.ExpectRevision == 0 || c.CreateOnly {
		if w.NewID == nil {
			return record.Op{}, nil, fault.New(fault.Internal, "cannot generate an id for the tenant")
		}
		op, _, err := CreateTenantOp(in, w.NewID(), w)
		return op, nil, err
	}
	if err := validTenant(in); err != nil {
		return record.Op{}, nil, err
	}
	op, err := w.describe(record.Key{Shard: record.ShardSystem, Kind: record.KindTenant, Name: in.GetName()}, 0,
		&pb.Tenant{Name: in.GetName(), Description: in.GetDescription(), Uid: old.GetUid()}, c)
	return op, nil, err
}

func putNamespace(v *View, m proto.Message, c Condition, w Write) (record.Op, proto.Message, error) {
	in := m.(*pb.Namespace)
	t, err := v.tenantOf("namespace.tenant", in.GetTenant())
	if err != nil {
		return record.Op{}, nil, err
	}
	if _, exists := v.Namespace(t.GetName(), in.GetName()); !exists && c.ExpectRevision == 0 || c.CreateOnly {
		op, _, err := CreateNamespaceOp(v, in, w)
		return op, nil, err
	}
	if err := validNamespace(in); err != nil {
		return record.Op{}, nil, err
	}
	op, err := w.describe(record.Key{Shard: record.ShardSystem, Tenant: t.GetId(), Kind: record.KindNamespace, Name: in.GetName()}, t.GetId(),
		&pb.Namespace{Tenant: t.GetName(), Name: in.GetName(), Description: in.GetDescription()}, c)
	return op, nil, err
}

// describe changes what a tenant or namespace says of itself. Apply keeps its number.
func (w Write) describe(k record.Key, tenant uint32, m proto.Message, c Condition) (record.Op, error) {
	if err := w.check(); err != nil {
		return record.Op{}, err
	}
	value, err := encode(m)
	if err != nil {
		return record.Op{}, err
	}
	compare, otherwise := expecting(k, c.ExpectRevision)
	return w.txn(tenant, record.ShardSystem, compare, []record.TxnOp{put(k, value)}, otherwise), nil
}

func removeTenant(_ *View, ref Ref, w Write) (record.Op, error) { return DeleteTenantOp(ref.Name, w) }

func removeNamespace(v *View, ref Ref, w Write) (record.Op, error) {
	return DeleteNamespaceOp(v, ref.Tenant, ref.Name, w)
}

func showTenant(_ *View, _ NamespaceKey, r *record.Record) proto.Message {
	if t, ok := decodeTenant(r, ""); ok {
		t.Meta = nil
		return t
	}
	return &pb.Tenant{Name: r.Key.Name}
}

func showNamespace(_ *View, _ NamespaceKey, r *record.Record) proto.Message {
	if n, ok := decodeNamespace(r, ""); ok {
		n.Meta = nil
		return n
	}
	return &pb.Namespace{Name: r.Key.Name}
}

func tenantEvent(e *pb.Event, in NamespaceKey, r *record.Record) proto.Message {
	e.Value = &pb.Event_TenantRecord{TenantRecord: showTenant(nil, in, r).(*pb.Tenant)}
	return nil
}

func namespaceEvent(e *pb.Event, in NamespaceKey, r *record.Record) proto.Message {
	e.Value = &pb.Event_NamespaceRecord{NamespaceRecord: showNamespace(nil, in, r).(*pb.Namespace)}
	return nil
}
