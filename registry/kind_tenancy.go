package registry

import (
	"encoding/hex"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/tree"
	"supercluster/region/record"
	"supercluster/registry/valid"
)

// CreateTenantOp creates a tenant and its namespace `default`. uid is 16 random bytes: the tenant's name for
// other regions.
func CreateTenantOp(in *pb.Tenant, uid [16]byte, w Write) (record.Op, *pb.Tenant, error) {
	if err := w.check(); err != nil {
		return record.Op{}, nil, err
	}
	if in == nil {
		return record.Op{}, nil, fault.Field("tenant", "is missing")
	}
	if err := valid.Label("tenant.name", in.GetName()); err != nil {
		return record.Op{}, nil, err
	}
	if err := valid.Text("tenant.description", in.GetDescription(), MaxDescription); err != nil {
		return record.Op{}, nil, err
	}
	out := &pb.Tenant{Name: in.GetName(), Description: in.GetDescription(), Uid: hex.EncodeToString(uid[:])}
	value, err := encode(out)
	if err != nil {
		return record.Op{}, nil, err
	}
	return w.tenancy(record.OpCreateTenant, 0, record.Tenancy{Tenant: out.GetName(), UID: uid, Value: value}), out, nil
}

// DeleteTenantOp deletes a tenant. The store refuses while it has a namespace other than an empty `default`.
func DeleteTenantOp(name string, w Write) (record.Op, error) {
	if err := w.check(); err != nil {
		return record.Op{}, err
	}
	if err := valid.Label("name", name); err != nil {
		return record.Op{}, err
	}
	if name == DefaultTenant {
		return record.Op{}, fault.Field("name", "tenant %q is built in and cannot be deleted", name)
	}
	return w.tenancy(record.OpDeleteTenant, 0, record.Tenancy{Tenant: name}), nil
}

// CreateNamespaceOp creates a namespace of a tenant.
func CreateNamespaceOp(v *View, in *pb.Namespace, w Write) (record.Op, *pb.Namespace, error) {
	if err := w.check(); err != nil {
		return record.Op{}, nil, err
	}
	if in == nil {
		return record.Op{}, nil, fault.Field("namespace", "is missing")
	}
	t, err := v.tenantOf("namespace.tenant", in.GetTenant())
	if err != nil {
		return record.Op{}, nil, err
	}
	if err := valid.UnreservedLabel("namespace.name", in.GetName()); err != nil {
		return record.Op{}, nil, err
	}
	if err := valid.Text("namespace.description", in.GetDescription(), MaxDescription); err != nil {
		return record.Op{}, nil, err
	}
	out := storedNamespace(t.GetName(), in)
	value, err := encode(out)
	if err != nil {
		return record.Op{}, nil, err
	}
	op := w.tenancy(record.OpCreateNamespace, t.GetId(), record.Tenancy{Tenant: t.GetName(), Namespace: out.GetName(), Value: value})
	return op, out, nil
}

func storedNamespace(tenant string, in *pb.Namespace) *pb.Namespace {
	return &pb.Namespace{
		Tenant: tenant, Name: in.GetName(), Description: in.GetDescription(), UnrestrictedVaultGrants: in.GetUnrestrictedVaultGrants(),
	}
}

// DeleteNamespaceOp deletes a namespace. The store refuses while it holds a record.
func DeleteNamespaceOp(v *View, tenant, namespace string, w Write) (record.Op, error) {
	if err := w.check(); err != nil {
		return record.Op{}, err
	}
	t, err := v.tenantOf("tenant", tenant)
	if err != nil {
		return record.Op{}, err
	}
	if err := valid.Label("name", namespace); err != nil {
		return record.Op{}, err
	}
	if namespace == DefaultNamespace {
		return record.Op{}, fault.Field("name", "namespace %q can only be deleted together with its tenant", namespace)
	}
	return w.tenancy(record.OpDeleteNamespace, t.GetId(),
		record.Tenancy{Tenant: t.GetName(), Namespace: namespace}), nil
}

// tenantOf finds a tenant; an empty name stands for `default`.
func (v *View) tenantOf(field, name string) (*pb.Tenant, error) {
	if name == "" {
		name = DefaultTenant
	}
	if err := valid.Label(field, name); err != nil {
		return nil, err
	}
	t, ok := tree.Of(v.tenants).Get(name)
	if !ok {
		return nil, v.unknownTenant(field, name)
	}
	return t, nil
}

// hasPort reports whether an address ends in a port number, as `host:port` and `[v6]:port` do.
func hasPort(s string) bool {
	at := strings.LastIndexByte(s, ':')
	if at < 0 || strings.Contains(s[:at], ":") != (strings.HasPrefix(s, "[") && s[at-1] == ']') {
		return false
	}
	n, err := strconv.ParseUint(s[at+1:], 10, 16)
	return err == nil && n > 0
}

// Tenants and namespaces as resources: a put creates one, or changes its settings.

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
	return storedNamespace(NamespaceOf(in.GetTenant(), "").Tenant, in), validNamespace(in)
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
	key := record.Key{Shard: record.ShardSystem, Kind: record.KindTenant, Name: in.GetName()}
	op, err := w.describe(key, 0, &pb.Tenant{Name: in.GetName(), Description: in.GetDescription(), Uid: old.GetUid()}, c)
	if err != nil {
		return op, nil, err
	}
	// The UID comes from the view, which may be stale. Secrets are bound to it, so it must never change.
	op.Txn.Compare = append(op.Txn.Compare, created(key, old.GetMeta().GetCreateRevision()))
	op.Txn.Else = append(op.Txn.Else, peek(key))
	return op, nil, nil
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
		storedNamespace(t.GetName(), in), c)
	return op, nil, err
}

// PinNamespace makes the transaction that changes a namespace fail if the namespace differs from the view.
func PinNamespace(v *View, t *record.Txn, ref Ref) {
	old, _ := v.Namespace(ref.Tenant, ref.Name)
	guard(t, t.Then[0].Key, old.GetMeta().GetModifyRevision())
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

// FindTenant returns a tenant, or an error that says how to create it.
func (v *View) FindTenant(name string) (*pb.Tenant, error) { return v.tenantOf("tenant", name) }

// SetQuotaOp changes the limits that are present in a request. A quota is not part of the tenant's
// record, so writing or rolling back that record never changes it.
func SetQuotaOp(v *View, req *pb.SetTenantQuotaRequest, w Write) (record.Op, error) {
	if err := w.check(); err != nil {
		return record.Op{}, err
	}
	tenant, err := v.FindTenant(req.GetTenant())
	if err != nil {
		return record.Op{}, err
	}
	set := &record.SetQuota{Tenant: tenant.GetName(), Writer: w.Writer, Trace: w.Trace}
	for l, value := range [record.LimitCount]*uint64{req.MaxEntries, req.MaxBytes, req.MaxInstances, req.MaxRequests, req.MaxWatches, req.MaxProxies} {
		if value != nil {
			set.Set(record.Limit(l), *value)
		}
	}
	if set.Given == 0 {
		return record.Op{}, fault.New(fault.Invalid, "the request must contain at least one limit").
			WithHint("set max_entries, max_bytes, max_instances, max_requests, max_watches or max_proxies; 0 removes a limit")
	}
	return record.Op{Type: record.OpSetQuota, RequestID: w.RequestID, Seen: w.Seen, SetQuota: set}, nil
}

// QuotaUsages returns the parts of a quota, indexed by record.Limit.
func QuotaUsages(q *pb.TenantQuota) [record.LimitCount]*pb.QuotaUsage {
	return [...]*pb.QuotaUsage{q.GetEntries(), q.GetBytes(), q.GetInstances(), q.GetRequests(), q.GetWatches(), q.GetProxies()}
}
