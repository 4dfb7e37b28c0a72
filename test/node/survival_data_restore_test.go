//go:build full

package node

import (
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/test/testutil/wait"
)

const returnToDC1 = "namespace federate default --survive node --home dc1"

func (r meshRegion) restoreAndUnfence(file string) {
	r.t.Helper()
	r.restart(func() { importOK(0, r.restoreGroup(file)) })
	r.awaitGroup()
	wait.For(r.t, time.Minute, "the end of the fence", func() bool {
		return !strings.Contains(r.do("federation status -o json"), "survival-fenced")
	})
}

func TestSurvival_RestoreLeavesAReturnedNamespaceAlone(t *testing.T) {
	_, all := startVaultRegions(t, 3)
	dc1, dc2 := all[0], all[1]
	dc1.do("secret put db v=old")
	dc1.succeeds(enableSurvival)
	file := dc1.groupBackup("")
	dc1.succeeds(returnToDC1)
	dc1.do("secret put db v=new")
	dc1.restoreAndUnfence(file)
	dc1.succeeds(returnToDC1)
	dc1.succeeds("kv put k regional")
	dc2.shows("secret get db --timeout 1s", "has moved to region dc1")
	dc1.succeeds(enableSurvival)
	dc2.shows("secret get db --field v", "new")
}

func TestSurvival_RestoreNamesWhatTheBackupLacks(t *testing.T) {
	_, all := startVaultRegions(t, 3)
	dc1 := all[0]
	dc1.do("namespace create first")
	dc1.succeeds("namespace federate first --home dc1 --survive region --regions dc1,dc2 --witness dc3")
	file := dc1.groupBackup("")
	dc1.do("secret put db v=1")
	dc1.succeeds(enableSurvival)
	wait.For(t, time.Minute, "the region keeps only a mirror", func() bool { return dc1.secretValues() == 0 })
	dc1.restoreAndUnfence(file)
	const repair = "namespace federate default --tenant default --home dc1 --survive region"
	for _, r := range all[:2] {
		r.shows("secret get db --timeout 1s", `a backup that lacks namespace "default"`)
		r.shows("federation status", repair)
		r.shows("doctor", "namespace default/default is unavailable")
		r.shows("region readiness", "of which the newest is ")
		r.omits("federation status", "namespace default/first is unavailable")
	}
	dc1.omits("federation status --group", "is federated, but its keys")
	dc1.shows(repair+" --dry-run", "its keys, secrets and logins are lost; look for its data in a later backup, or in the kept replicas")
	dc1.succeeds(repair)
	dc1.omits("federation status", "survival-forgotten")
	dc1.shows("secret get db", "there is no secret")
}

// secretValues counts the encrypted versions that the region's own store has in the default namespace.
func (r meshRegion) secretValues() int {
	tenant, namespace, err := r.Running().DefaultIDs(r.t.Context())
	importOK(0, err)
	all := record.Range{Shard: record.ShardData, Tenant: tenant, Namespace: namespace, Kind: record.KindSecretValue, Scope: record.ScopeRegion}
	found, _, err := r.Running().Region.Range(r.t.Context(), all, 0, record.LevelLocal)
	importOK(0, err)
	return len(found.Records)
}

func TestSurvival_VaultAdministration(t *testing.T) {
	d, all := startVaultRegions(t, 3)
	dc1, dc2, v := all[0], all[1], all[0].vaultAPI()
	dc1.apply("{kind: namespace, name: default, unrestricted_vault_grants: true}")
	v.policy(t, "writer", `path "sys/policies/acl/*" {capabilities=["create","update"]}`)
	dc1.apply("{kind: binding, name: ops, roles: [admin], subjects: [{token: ops}]}")
	out := dc1.do("token create ops")
	ops := v.as(strings.Fields(out[strings.Index(out, "sct_"):])[0])
	dc1.succeeds(enableSurvival)

	child, heir := ops.issued(t, "auth/token/create", `{"policies":["writer"]}`), ops.issued(t, "auth/token/create", `{}`)
	child.policy(t, "wider", `path "secret/*" {capabilities=["read"]}`)
	v.want(t, "LIST auth/token/accessors", "", 200, heir.Accessor)
	dc1.checkInput("", "token list --all -o json", true, heir.Accessor)
	dc1.rejects(returnToDC2, "1 on tokens of region dc1")
	v.set(t, "sys/leases/revoke-prefix/auth/token/create", "")
	child.hasEnded(t)
	heir.hasEnded(t)

	mount := &pb.MountSecretsRequest{Name: "team", Version: 2, Folder: "team"}
	importOK(pb.NewSecretServiceClient(dc2.nativeConn()).MountSecrets(t.Context(), mount))
	v.want(t, "GET sys/mounts", "", 200, `"team/"`)

	dc2.awaitVault("", "GET sys/health", "", "200 ")
	all[2].awaitVault("", "GET sys/health", "", `"sealed":true`)
	for _, other := range []string{"dc1", "dc3"} {
		importOK(0, d.SetCut("dc2", other, true))
	}
	dc2.awaitVault("", "GET sys/health", "", "503 ")
	dc1.shows("secret rekey --master --timeout 2s", "waits for a second region")
}
