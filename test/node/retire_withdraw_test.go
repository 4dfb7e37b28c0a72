//go:build full

package node

import (
	"slices"
	"strings"
	"testing"
	"time"

	"supercluster/federation/adoption"
	"supercluster/federation/transfer"
	"supercluster/region/record"
	"supercluster/test/testutil/wait"
)

// abandonRetirement ends the freeze, and waits until the region has finished its withdrawal.
func (s sharingSite) abandonRetirement(to sharingSite) {
	s.t.Helper()
	order := adoption.RegionOrder{Region: to.Running().Identity.RegionID, Principal: "ops"}
	wait.For(s.t, time.Minute, "the withdrawal ends", func() bool {
		_, _ = s.Running().Federation.Adopter().Retire(s.ctx, s.Running().Identity.RegionID, order) // it lacks --force
		return !slices.ContainsFunc(s.records(record.KindSetting), func(r record.Record) bool {
			return strings.HasPrefix(r.Key.Name, transfer.RunsPrefix)
		})
	})
}

func TestRetireData_WithdrawalLeavesWhatTheHomeUses(t *testing.T) {
	t.Parallel()
	dc1, dc2, dc3 := startSharingSites(t, "vault")
	dc2.trustsFully(dc1)
	from, to := dc1.vaultAdmin(), dc2.vaultAdmin()
	moving := useUsualMounts(t, from, "cards")
	for _, name := range []string{"rewritten", "named", "unused"} {
		from.policy(t, name, `path "secret/*" {capabilities=["read"]}`)
	}
	from.set(t, "auth/approle/role/unused", `{"token_policies":["unused"]}`)
	dc1.run("kv put last 1")
	dc1.interruptRetirement(dc2)
	dc2.prints("kv get last", "1")
	dc2.run("!region retire dc2 --to dc1 --move-data --force", "an unfinished retirement of region dc1")
	dc3.run("!region retire dc3 --to dc2 --move-data --force", "an unfinished retirement of region dc1")

	issued := to.issued(t, "auth/approle/login", moving.login)
	to.set(t, "auth/approle/role/ours", `{"token_policies":["named"]}`)
	to.policy(t, "rewritten", `path "other/*" {capabilities=["read"]}`)
	dc1.abandonRetirement(dc2)
	dc2.run("!kv get last")
	to.as(moving.token).hasEnded(t)
	issued.ok(t, "POST auth/token/renew-self", "")
	to.steps(t, []vaultStep{
		{"GET auth/approle/role/ours", "", 200, ""},
		{"GET sys/policies/acl/named", "", 200, ""},
		{"GET sys/policies/acl/rewritten", "", 200, "other/"},
		{"GET sys/policies/acl/unused", "", 404, ""},
		{"GET auth/approle/role/unused", "", 404, ""},
	})
	dc2.run("federation superseded", "transit/keys/cards", "vault/policy/rewritten", "a copy, in use here")
	dc2.run("federation status -o json", "superseded-records")
	dc1.run("!"+retireWithData, `in region dc2: "vault/policy/rewritten" (`)
	to.want(t, "DELETE sys/policies/acl/rewritten", "", 204, "")
	dc1.run(retireWithData, "all peers have removed")
	dc2.prints("federation superseded", "0 of 0")
	moving.worksAt(t, to)
	issued.want(t, "GET secret/data/roles/cards", "", 200, "of cards")
}

func TestRetireData_RepeatedMoveBringsNothingDeletedBack(t *testing.T) {
	t.Parallel()
	dc1, dc2, _ := startSharingSites(t, "vault")
	dc2.trustsFully(dc1)
	from, to := dc1.vaultAdmin(), dc2.vaultAdmin()
	moving := useUsualMounts(t, from, "cards")
	from.policy(t, "gone", `path "secret/*" {capabilities=["read"]}`)
	from.set(t, "auth/approle/role/gone", `{"token_policies":["gone"]}`)
	for _, name := range []string{"gone", "kept"} {
		from.ok(t, "PUT transit/keys/"+name, "")
		from.ok(t, "PUT transit/keys/"+name+"/config", `{"deletion_allowed":true}`)
	}
	for _, command := range []string{"secret put gone v=1", "secret put part v=1", "secret put part v=2", "kv put gone 1"} {
		dc1.run(command)
	}
	dc1.interruptRetirement(dc2)
	dc2.prints("kv get gone", "1")
	order := adoption.RegionOrder{Region: dc2.Running().Identity.RegionID, Principal: "ops"}
	dc2.restart(func() {
		_, _ = dc1.Running().Federation.Adopter().Retire(dc1.ctx, dc1.Running().Identity.RegionID, order) // it only ends the freeze
		dc1.prints("kv get gone", "1")
		for _, command := range []string{"secret destroy gone --yes", "secret destroy part --version 1 --yes", "kv delete gone"} {
			dc1.run(command)
		}
		for _, path := range []string{"auth/approle/role/gone", "sys/policies/acl/gone", "transit/keys/gone"} {
			from.want(t, "DELETE "+path, "", 204, "")
		}
	})
	dc1.abandonRetirement(dc2)
	from.want(t, "DELETE transit/keys/kept", "", 204, "")
	dc1.run("!"+retireWithData+" --force", "has left copies in region dc2", "transit/keys/gone", "transit/keys/kept")
	to.want(t, "DELETE transit/keys/gone", "", 204, "")
	dc2.run("federation superseded transit/keys/kept --discard --yes")
	dc1.run(retireWithData, "all peers have removed")
	for _, command := range []string{"secret get gone", "secret get part --version 1", "kv get gone"} {
		dc2.run("!" + command)
	}
	dc2.run("secret get part --field v", "2")
	to.steps(t, []vaultStep{
		{"GET auth/approle/role/gone", "", 404, ""}, {"GET sys/policies/acl/gone", "", 404, ""}, {"GET transit/keys/kept", "", 200, ""},
	})
	moving.worksAt(t, to)
}

func TestRetireData_ListOfCopiesOutlastsARetirementWithoutData(t *testing.T) {
	t.Parallel()
	dc1, dc2, _ := startSharingSites(t)
	dc1.run("kv put k 1")
	dc1.interruptRetirement(dc2)
	dc2.prints("kv get k", "1")
	dc2.run("kv put k 2")
	dc1.abandonRetirement(dc2)
	dc1.run("region retire dc1 --to dc2 --force", "all peers have removed")
	dc2.run("federation superseded", "dc1", "a copy, in use here")
}

func TestRetireData_AdoptionEndsTheWithdrawal(t *testing.T) {
	t.Parallel()
	dc1, dc2, _ := startSharingSites(t, "vault")
	dc2.trustsFully(dc1)
	moving := useUsualMounts(t, dc1.vaultAdmin(), "cards")
	dc1.run("kv put last 1")
	dc1.interruptRetirement(dc2)
	dc2.prints("kv get last", "1")
	dc1.restart(func() { dc2.prints("region adopt dc1 --force", "has copied here now stays") })
	dc1.abandonRetirement(dc2)
	dc2.run("kv get last", "1")
	moving.worksAt(t, dc2.vaultAdmin())
}

func TestRetireData_CopiesStayOutOfAGroup(t *testing.T) {
	_, all := startGroupRegions(t, 3)
	dc1, dc2 := all[0], all[1]
	dc1.do("kv put k 1")
	dc1.succeeds("region retire dc1 --to dc2 --move-data --dry-run")
	order := adoption.RegionOrder{Region: dc2.Running().Identity.RegionID, Principal: "ops", MoveData: true, Force: true}
	interruptRetirement(t, dc1.Running(), order)
	dc2.shows("kv get k", "1")
	dc2.rejects(enableSurvival, "an unfinished `region retire --move-data`")
	wait.For(t, 2*time.Minute, "the copies are withdrawn", func() bool {
		_, remarks, _ := dc1.try("", enableSurvival+" --dry-run")
		return !strings.Contains(remarks, "an unfinished")
	})
	dc1.succeeds(enableSurvival)
	dc2.succeeds(returnToDC2)
	dc2.shows("kv get k", "1")
}
