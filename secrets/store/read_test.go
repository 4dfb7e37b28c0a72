package store

import (
	"testing"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

func TestRead_IgnoresTheRevisionsOfAnotherStore(t *testing.T) {
	n := newNode(t, newRegion(t))
	n.edit("db", adding(text("moved")))
	version := n.records("db")[0]
	put := record.TxnOp{Type: record.TxnPut, Key: version.Key, Value: version.Value}
	n.region.Do(record.Op{
		Type: record.OpTransfer, Txn: &record.Txn{Shard: record.ShardData, Then: []record.TxnOp{put}},
		Transfer: &record.Transfer{
			Tenant: version.Key.Tenant, Namespace: version.Key.Namespace, Lineages: []record.Lineage{{CreateRevision: 1000, Version: 1}},
		},
	})
	if value, err := n.read("db", 0); err != nil || value.GetFields()["password"] != "moved" {
		t.Fatalf("got %v, %v", value, err)
	}
	n.edit("db", func(d *Draft) error {
		_, err := d.Current(t.Context())
		return err
	})

	outdated := n.region.View()
	n.edit("db", func(d *Draft) error { d.Secret = nil; return nil })
	n.edit("db", adding(text("of another secret")))
	_, _, err := n.Read(t.Context(), outdated, named("db"), 1)
	wantKind(t, err, fault.Conflict)
}
