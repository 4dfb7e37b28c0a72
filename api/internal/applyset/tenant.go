package applyset

import (
	"context"
	"slices"

	"supercluster/api/core"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// ClearTenant prepares the deletion of a tenant. It removes the tenant's sets and entries if they are
// its only records, because the store deletes only empty tenants.
func (s *Service) ClearTenant(ctx context.Context, tenant registry.Ref) error {
	c := core.CallFrom(ctx).Caller
	if tenant.Name == registry.DefaultTenant || !c.Principal.Allows(core.About(access.VerbDelete, tenant)) {
		return nil // the deletion reports the error
	}
	if err := s.Core.Reads.CatchUp(ctx); err != nil {
		return err
	}
	v := s.Views.View()
	id, namespace, ok := v.NamespaceIDs(tenant.Name, registry.DefaultNamespace)
	if !ok || len(slices.Collect(v.Namespaces(tenant.Name))) > 1 {
		return nil
	}
	sets := record.Range{Shard: record.ShardData, Tenant: id, Namespace: namespace, Kind: record.KindApplySet, Scope: record.ScopeRegion, Limit: pageSize}
	for {
		if only, err := s.hasOnly(ctx, sets); err != nil || !only {
			return err
		}
		txn := &record.Txn{Shard: record.ShardData, Writer: s.Core.Writes.Of(ctx, c, nil).Writer, Then: []record.TxnOp{{Type: record.TxnDeleteRange, Range: sets}}}
		if _, err := s.Core.Writes.Apply(ctx, record.Op{Type: record.OpTxn, Tenant: id, Txn: txn}); err != nil {
			return err
		}
	}
}

// hasOnly reports whether the namespace of a range has records of its kind, and of no other.
func (s *Service) hasOnly(ctx context.Context, wanted record.Range) (bool, error) {
	for _, kind := range record.Kinds() {
		if kind < record.FirstDataKind {
			continue
		}
		r := wanted
		r.Kind, r.Scope, r.Limit, r.KeysOnly = kind, kind.Row().Scope, 1, true
		page, _, err := s.Region.Range(ctx, r, 0, record.LevelLocal)
		if found := len(page.Records) > 0; err != nil || found != (kind == wanted.Kind) {
			return false, err
		}
	}
	return true, nil
}
