package rbac

import (
	"supercluster/internal/base/tree"
	"supercluster/region/record"
)

// initializedSetting exists once `rbac init` or `rbac reset` has run. Nothing deletes it.
const initializedSetting = SettingPrefix + "initialized"

// Initialized reports whether `rbac init` or `rbac reset` has run in the region. From then on, a
// server without TLS does not treat loopback callers as operators.
func (p *Policy) Initialized() bool {
	_, ok := tree.Of(p.settings).Get(initializedSetting)
	return ok
}

// Initialize adds the setting that Initialized reads to a transaction. Of two transactions that are
// built from the same policy, only one commits.
func (p *Policy) Initialize(txn *record.Txn) {
	key := SettingKey(initializedSetting)
	current, _ := tree.Of(p.settings).Get(initializedSetting)
	Require(txn, key, current.Revision)
	txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnPut, Key: key})
}
