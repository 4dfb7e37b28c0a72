package vault

import (
	"slices"
	"strings"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/registry/secretspec"
)

// ownAccessor is the accessor of the mount secret/ in SuperCluster's Vault API, and begins those of its
// other KV mounts. Those of Vault have only hexadecimal digits after kv_.
const ownAccessor = "kv_secret"

func (m *mount) isOwn() bool { return strings.HasPrefix(m.Accessor, ownAccessor) }

// readsItself reports whether the source shows the very version that is current here. A copy would
// have been created later.
func (c *copier) readsItself() bool {
	current := secretspec.Version(c.local, 0)
	return c.mount.isOwn() && c.newest.value != nil && current.GetVersion() == c.newest.Number &&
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
