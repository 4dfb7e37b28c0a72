package state_test

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/rbac"
)

func holdOp(namespace uint32, epoch uint64, release bool) record.Op {
	return record.Op{Type: record.OpHold, Hold: &record.Hold{Tenant: 1, Namespace: namespace, Epoch: epoch, Release: release}}
}

// holdWorld has the namespaces default (1) and prod (2).
func holdWorld(t *testing.T) *replica {
	t.Helper()
	w := newWorld(t)
	for _, line := range []string{"identity 1 dc1", "raise 8", "claim 2 1", "ns-create default prod"} {
		w.ok(t, line)
	}
	return w
}

func (w *replica) wantHolds(t *testing.T, want string) {
	t.Helper()
	got := ""
	err := state.EachHold(w.kv, func(tenant, namespace uint32, epoch uint64) error {
		got += fmt.Sprintf("%d.%d=%d ", tenant, namespace, epoch)
		return nil
	})
	if err != nil || strings.TrimSpace(got) != want {
		t.Errorf("the holds are %q, want %q: %v", got, want, err)
	}
}

func TestHold_Epochs(t *testing.T) {
	w := holdWorld(t)
	w.refused(t, holdOp(2, 0, false), record.StatusInvalid, "epoch")
	w.refused(t, holdOp(9, 1, false), record.StatusNotFound, "no namespace")
	w.take(t, holdOp(2, 5, false), holdOp(2, 3, false), holdOp(1, 1, false), holdOp(1, 2, false))
	w.wantHolds(t, "1.1=2 1.2=5")
	w.refused(t, holdOp(2, 3, true), record.StatusStale, "epoch 5")
	w.refused(t, holdOp(2, 6, true), record.StatusStale, "epoch 5")
	w.refused(t, mustParse(t, "ns-delete default prod"), record.StatusSurvives, "survives")
	w.take(t, holdOp(2, 5, true), holdOp(2, 5, true))
	w.wantHolds(t, "1.1=2")
	w.ok(t, "ns-delete default prod")
}

func TestHold_KeysBelongElsewhere(t *testing.T) {
	w := holdWorld(t)
	for what, ops := range map[string][2]record.Op{
		"leases":           {grantOp(7, 5, false), revokeOp(7)},
		"sessions, leases": {sessionOp("s", false, 0), endSessionOp("s")},
	} {
		w.take(t, ops[0])
		w.refused(t, holdOp(1, 1, false), record.StatusNotEmpty, "has leases")
		w.wantUnholdable(t, 1, what)
		w.take(t, ops[1])
	}
	w.ok(t, "put event:e 1")
	w.take(t, holdOp(1, 1, false))
	compare, nested, retried := keyTxn(), keyTxn(), keyTxn(putKey("a", 1, 0))
	compare.Txn.Compare = []record.Compare{{Key: record.KVKey(1, 1, "a"), Target: record.CompareLock, Operator: record.CompareEqual}}
	nested.Txn.Else = []record.TxnOp{{Type: record.TxnNested, Txn: compare.Txn}}
	compact := compactKeysOp(1, 2)
	retried.Tenant, retried.RequestID, compact.Tenant = 1, "r", 1
	for _, op := range []record.Op{
		retried, compare, nested, keyTxn(deleteKeys("")), keyTxn(record.TxnOp{Type: record.TxnGet, Key: record.KVKey(1, 1, "a")}),
		keyTxn(step(record.StepAcquire, "a", "s", 1)), grantOp(7, 5, false), sessionOp("s", false, 0), revokeOp(7),
		compact, mustParse(t, "put event:f 1"),
	} {
		w.refused(t, op, record.StatusHeld, "another store")
	}
	for _, line := range []string{"put kv@1.2:a 1", "put instance:i 1", "put config:c 1", "put webhook:w 1", "put override:o 1"} {
		w.ok(t, line)
	}
	compact.Tenant = 0
	w.take(t, compact, holdOp(1, 1, true), retried)
	w.key(t, "a")
}

func TestHold_RoutedRecords(t *testing.T) {
	token := record.Key{Kind: record.KindToken, Scope: record.ScopeRegion, Name: "api/a"}
	data := func(kind record.Kind) record.Key {
		return record.Key{Shard: record.ShardData, Tenant: 1, Namespace: 2, Kind: kind, Scope: record.ScopeRegion, Name: "a"}
	}
	regions := []string{"ab"}
	for _, c := range []struct {
		what      string
		namespace uint32 // 0 if no hold affects the record
		key       record.Key
		value     proto.Message
	}{
		{"keys", 2, data(record.KindKV), nil},
		{"secrets", 2, data(record.KindSecret), nil},
		{"", 2, data(record.KindSecretValue), nil},
		{"certificates", 2, data(record.KindCertificate), nil},
		{"records of Vault's engines", 2, data(record.KindVaultEngine), nil},
		{"", 2, rbac.SettingKey(rbac.RealmName(1, 2, "vault") + "state"), nil},
		{"Vault policies and login methods", 2, rbac.SettingKey(rbac.RealmName(1, 2, "vault") + "policy/a"), nil},
		{"Consul ACLs", 2, rbac.SettingKey(rbac.RealmName(1, 2, "consul") + "policy/a"), nil},
		{"etcd users and roles", 2, rbac.SettingKey("access/etcd/1/2/user/a"), nil},
		{"Vault and Consul tokens", 2, token, &pb.StoredToken{TenantId: 1, Grant: &pb.StoredGrant{Api: "vault", NamespaceId: 2}}},
		{"an heir", 0, token, &pb.StoredToken{TenantId: 1, Grant: &pb.StoredGrant{Api: "vault", NamespaceId: 2, Inherits: true}}},
		{"a shared token", 0, token, &pb.StoredToken{TenantId: 1, Regions: regions}},
		{"a local token", 0, token, &pb.StoredToken{TenantId: 1}},
		{"another tenant's token", 0, token, &pb.StoredToken{TenantId: 2, Regions: regions}},
		{"a local role", 0, rbac.Key(record.KindRole, 1, "a"), &pb.Role{Name: "a"}},
		{"a link", 0, rbac.Item{Tenant: 1, Type: rbac.ItemLink, Name: "ab"}.Key(), nil},
		{"an issuer", 0, rbac.SettingKey(rbac.IssuerPrefix + "a"), nil},
	} {
		t.Run(c.what, func(t *testing.T) {
			value, err := proto.Marshal(c.value)
			if err != nil {
				t.Fatal(err)
			}
			w := holdWorld(t)
			put := keyTxn(record.TxnOp{Type: record.TxnPut, Key: c.key, Value: value})
			remove := keyTxn(record.TxnOp{Type: record.TxnDelete, Key: c.key})
			put.Txn.Shard, remove.Txn.Shard = c.key.Shard, c.key.Shard
			if c.namespace == 0 {
				w.take(t, put, holdOp(1, 1, false), holdOp(2, 1, false), put)
				return
			}
			w.take(t, put, holdOp(3-c.namespace, 1, false), put)
			w.wantUnholdable(t, c.namespace, c.what)
			w.take(t, holdOp(c.namespace, 1, false))
			w.refused(t, put, record.StatusHeld, "another store")
			w.refused(t, remove, record.StatusHeld, "another store")
			w.take(t, transferOp(c.namespace, 1, remove.Txn.Then[0], record.Lineage{}), holdOp(c.namespace, 1, true))
			w.wantUnholdable(t, c.namespace, "")
			w.take(t, put, remove)
		})
	}
}

// wantUnholdable checks which data Holdable names, if any.
func (w *replica) wantUnholdable(t *testing.T, namespace uint32, what string) {
	t.Helper()
	err := state.Holdable(w.kv, 1, namespace)
	if (err == nil) != (what == "") || err != nil && !(fault.Is(err, fault.Conflict) && strings.Contains(err.Error(), ": "+what+";")) {
		t.Errorf("Holdable returned %v, want %q", err, what)
	}
}

func transferOp(namespace uint32, epoch uint64, op record.TxnOp, l record.Lineage) record.Op {
	return record.Op{
		Type: record.OpTransfer, Txn: &record.Txn{Shard: op.Key.Shard, Then: []record.TxnOp{op}},
		Transfer: &record.Transfer{Tenant: 1, Namespace: namespace, Epoch: epoch, Lineages: []record.Lineage{l}},
	}
}

func TestTransfer_KeepsLineages(t *testing.T) {
	w := holdWorld(t)
	w.take(t, holdOp(1, 5, false))
	from := record.Lineage{CreateRevision: 900, Version: 7}
	w.refused(t, transferOp(1, 4, putKey("a", 1, 0), from), record.StatusStale, "epoch 5")
	w.refused(t, transferOp(2, 0, putKey("a", 1, 0), from), record.StatusInvalid, "of its namespace")
	w.refused(t, transferOp(1, 5, mustParse(t, "put config:c 1").Txn.Then[0], from), record.StatusInvalid, "regional records")
	w.take(t, transferOp(1, 5, putKey("a", 1, 0), from), holdOp(1, 5, true), keyTxn(putKey("a", 2, 0)))
	if got := w.key(t, "a"); got.CreateRevision != 900 || got.Version != 8 || got.ModifyRevision != 902 {
		t.Errorf("the key is %+v", got)
	}
	w.refused(t, transferOp(1, 5, putKey("a", 1, 0), from), record.StatusStale, "epoch 0")
}

// A command that has passed the API's checks before the hold arrives must still fail.
func TestHold_PlacementsAndLinks(t *testing.T) {
	w := holdWorld(t)
	for _, line := range []string{
		"peer 2 two", "peer 3 three", "link 2 9 1", "link 3 9 1", "place 1 1 9 default - 2", "place 1 1 9 default a 2", "place 1 2 9 prod - 3",
	} {
		w.ok(t, line)
	}
	w.take(t, holdOp(1, 1, false))
	changes := []string{"place 1 1 9 default b 1", "place 1 1 9 default a 3", "place 1 1 9 default - 3", "unlink 2 9"}
	for _, line := range changes {
		w.refused(t, mustParse(t, line), record.StatusSurvives, "survives the loss")
	}
	deletion := mustParse(t, "place 1 1 9 default a 2")
	deletion.Place.Removed = true
	w.refused(t, deletion, record.StatusSurvives, "cannot change")
	w.refused(t, adopting(1, 2), record.StatusSurvives, "cannot change")
	for _, line := range []string{"place 1 1 9 default - 2", "link 2 9 1", "place 1 2 9 prod b 1", "unlink 3 9"} {
		w.ok(t, line)
	}
	copied := mustParse(t, "place 1 1 9 default c 3")
	copied.Place.Writer.Actor = "federation"
	w.take(t, copied, holdOp(1, 1, true))
	for _, line := range changes {
		w.ok(t, line)
	}
}
