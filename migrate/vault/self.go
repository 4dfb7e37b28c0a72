package vault

import (
	"slices"
	"time"

	"supercluster/internal/fault"
	"supercluster/registry/secretspec"
)

// ownAccessor is the accessor of the mount in SuperCluster's Vault API. Those of Vault end with
// hexadecimal digits.
const ownAccessor = "kv_secret"

// readsItself reports whether the source shows the very version that is current here. A copy would
// have been created later.
func (c *copier) readsItself() bool {
	current := secretspec.Version(c.local, 0)
	return c.mount.Accessor == ownAccessor && c.newest.value != nil && current.GetVersion() == c.newest.Number &&
		current.GetCreated().AsTime().Equal(c.newest.Created) && secretspec.State(current, time.Now()) == secretspec.Active
}

// checkSource fails if the import has only compared secrets with themselves. Another namespace,
// another region and a restored backup are valid sources.
func (r *Report) checkSource() error {
	if r.Unchanged == 0 || r.Copied > 0 || slices.ContainsFunc(r.Items, func(i Item) bool { return i.Result == Unchanged && !i.itself }) {
		return nil
	}
	return fault.New(fault.Invalid, "the source is SuperCluster, and shows the secrets that the import would write to").
		WithHint("specify the address of Vault with --vault-addr or VAULT_ADDR")
}
