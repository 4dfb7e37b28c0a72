package core

import (
	"context"
	"fmt"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// maySetVaultGrants rejects a change of unrestricted_vault_grants by anyone but an administrator of the tenant.
func maySetVaultGrants(c *Caller, v *registry.View, ref registry.Ref, in *pb.Namespace) (changes bool, err error) {
	old, _ := v.Namespace(ref.Tenant, ref.Name)
	changes = old.GetUnrestrictedVaultGrants() != in.GetUnrestrictedVaultGrants()
	if changes && !c.Principal.Administers(ref.Tenant) {
		err = fault.Deny(c.Principal.Name, "only an administrator of tenant %q can change unrestricted_vault_grants",
			ref.Tenant).WithHint("keep its value %t", old.GetUnrestrictedVaultGrants())
	}
	return changes, err
}

// putNamespace writes a namespace. If that depends on the stored version, it fails when the version has been replaced.
func (w *Writes) putNamespace(
	ctx context.Context, c *Caller, ref registry.Ref, in *pb.Namespace, build Build,
) (op record.Op, res record.Result, err error) {
	var changes bool
	for range conflictRetries {
		if err = w.reads.CatchUp(ctx); err != nil {
			break
		}
		op, res, err = w.Put(ctx, func(v *registry.View) (op record.Op, err error) {
			// A creation fails if the namespace exists, so it changes nothing that is stored.
			if op, err = build(v); err != nil || op.Txn == nil && !in.GetUnrestrictedVaultGrants() {
				changes = false
				return op, err
			}
			if changes, err = maySetVaultGrants(c, v, ref, in); err == nil && op.Txn != nil && !c.Principal.Administers(ref.Tenant) {
				registry.PinNamespace(v, op.Txn, ref)
			}
			return op, err
		})
		if !fault.Is(err, fault.Conflict) {
			break
		}
	}
	if err == nil && changes {
		c.Note = fmt.Sprintf("set unrestricted_vault_grants to %t", in.GetUnrestrictedVaultGrants())
	}
	return op, res, err
}
