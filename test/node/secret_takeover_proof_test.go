package node

import (
	"testing"

	"supercluster/region/record"
	"supercluster/registry"
)

// A move takes no secret along, so it needs no key. A takeover does, and must be able to read each copy.
func TestSecretHomes_OnlyReadableCopiesAreTakenOver(t *testing.T) {
	t.Parallel()
	dc1, dc2, dc3 := startWithSecrets(t)
	dc1.put("local", "stays")
	dc1.run("namespace move default --to dc3 --timeout 1m")
	dc1.reads("local", 0, "stays")
	for _, s := range []sharingSite{dc2, dc3} {
		s.hasHome("db/main", "dc1")
		s.reads("db/main", 0, replicaCanary+"1")
	}
	dc1.run("namespace move default --to dc1 --timeout 1m")

	dc1.cutFrom(true, "dc2", "dc3")
	tenant, namespace, err := dc2.Running().DefaultIDs(dc2.ctx)
	dc2.must(err)
	secret := record.Key{
		Shard: record.ShardData, Tenant: tenant, Namespace: namespace, Kind: record.KindSecret, Scope: record.ScopeRegion, Name: "db/main",
	}
	damage := record.TxnOp{Type: record.TxnPut, Key: registry.SecretValueKey(secret, 1), Value: []byte("damaged")}
	_, err = dc2.Running().Region.Propose(dc2.ctx, record.Op{
		Type: record.OpTxn, Tenant: tenant, Txn: &record.Txn{Shard: record.ShardData, Then: []record.TxnOp{damage}},
	})
	dc2.must(err)
	dc2.prints("region adopt dc1 --timeout 1m", "1 of the secrets cannot be read at their newest version")
	dc2.hasHome("db/main", "dc1")
}
