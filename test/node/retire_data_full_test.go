//go:build full

package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"supercluster/federation/adoption"
	"supercluster/region/record"
	"supercluster/test/testutil/wait"
)

func TestRetireData_AbandonedRunEndsItsFreeze(t *testing.T) {
	t.Parallel()
	dc1, dc2, _ := startSharingSites(t)
	dc1.run("kv put k 1")
	dc1.interruptRetirement(dc2)
	dc2.prints("kv get k", "1")
	dc1.restart(func() {})
	dc1.prints("kv put k 2 --timeout 1s", "region dc1 retires")
	wait.For(t, 2*time.Minute, "the freeze ends", func() bool { return !dc1.Running().Live.View().HasHolds() })
	dc1.run("kv get k", "1")
	dc1.run("kv put k 2")
	dc2.until("gone: true", func() string { _, err := dc2.try("kv get k"); return fmt.Sprint("gone: ", err != nil) })
}

func TestRetireData_AbandonedCopiesAreWithdrawn(t *testing.T) {
	t.Parallel()
	dc1, dc2, _ := startSharingSites(t, "vault")
	dc2.trustsFully(dc1)
	from, to := dc1.vaultAdmin(), dc2.vaultAdmin()
	moving, staying := useUsualMounts(t, from, "cards"), useUsualMounts(t, to, "mail")
	revoked := from.issued(t, "auth/approle/login", moving.login)
	from.set(t, "sys/mounts/team", `{"type":"kv-v2"}`)
	from.ok(t, "PUT team/data/db", kvValue("of team"))
	from.ok(t, "PUT transit/keys/rotated", "")
	for _, key := range []string{"changed", "dropped", "kept"} {
		dc1.run("kv put " + key + " original")
	}
	dc1.interruptRetirement(dc2)
	dc1.run("!kv put refused 1 --timeout 1s", "region dc1 retires")
	dc2.prints("kv get kept", "original")
	to.as(revoked.Token).ok(t, "POST auth/token/renew-self", "")
	dc2.run("kv put changed later")
	sealed := to.ok(t, "PUT transit/encrypt/rotated", jsonOf("plaintext", cardNumber)).text("ciphertext")
	to.ok(t, "PUT transit/keys/rotated/rotate", "")

	order := adoption.RegionOrder{Region: dc2.Running().Identity.RegionID, Principal: "ops"}
	dc2.restart(func() { // a call without the data ends the freeze, and dc1 withdraws the copies later
		_, err := dc1.Running().Federation.Adopter().Retire(dc1.ctx, dc1.Running().Identity.RegionID, order)
		if !strings.Contains(fmt.Sprint(err), "cannot withdraw") {
			t.Errorf("the retirement has ended with %v", err)
		}
		dc1.prints("kv get kept", "original")
		revoked.set(t, "auth/token/revoke-self", "")
	})
	dc2.until("no secrets engine", func() string { return fmt.Sprint(to.send(t, "GET team/config", "")) })
	to.as(revoked.Token).hasEnded(t)
	to.steps(t, []vaultStep{
		{"GET auth/approle/role/cards", "", 404, ""},
		{"GET transit/keys/cards", "", 200, ""},
		{"GET secret/data/roles/cards", "", 404, ""},
		{"PUT transit/decrypt/rotated", jsonOf("ciphertext", sealed), 200, cardNumber},
	})
	staying.worksAt(t, to)
	dc2.run("!kv get dropped")
	dc2.run("kv get changed", "later")
	dc2.run("audit list --method WithdrawData --verb delete -o json", `"dropped"`, `"auth/approle/role/cards"`)

	dc1.run("kv delete dropped")
	dc1.run("kv put kept 2")
	dc1.run("!"+retireWithData, `in region dc2: Vault path "transit/keys/rotated", key "changed"`)
	dc2.run("kv delete changed")
	to.ok(t, "PUT transit/keys/rotated/config", `{"deletion_allowed":true}`)
	to.want(t, "DELETE transit/keys/rotated", "", 204, "")

	late := from.issued(t, "auth/approle/login", moving.login)
	dc1.interruptRetirement(dc2)
	dc2.prints("kv get kept", "2")
	to.as(late.Token).set(t, "auth/token/revoke-self", "")
	dc1.restart(func() { dc2.restart(func() {}) })
	dc1.prints(retireWithData, "all peers have removed")
	moving.worksAt(t, to)
	to.as(revoked.Token).hasEnded(t)
	to.as(late.Token).hasEnded(t)
	to.want(t, "GET team/data/db", "", 200, "of team")
	dc2.run("kv get changed", "original")
	dc2.run("!kv get dropped")
}

func TestRetireData_DatabaseLeases(t *testing.T) {
	t.Parallel()
	dc1, dc2, _ := startSharingSites(t, "vault")
	dc2.trustsFully(dc1)
	db, to := startVaultDatabase(t, dc1.vaultAdmin()), dc2.vaultAdmin()
	to.set(t, "sys/mounts/database", `{"type":"database"}`)
	db.policy(t, "orders", `path "database/creds/app" {capabilities=["read"]}`)
	app := db.issued(t, "auth/token/create", `{"policies":["orders"]}`)
	ofAdmin, ofApp := db.issue(t, db.vaultEndpoint, "creds/app"), db.issue(t, app.vaultEndpoint, "creds/app")
	dc1.run(retireWithData, "all peers have removed")

	db.vaultEndpoint = to
	to.want(t, "GET database/creds/app", "", 500, "loopback")
	to.set(t, "database/config/main", `{"password":"CANARY-admin"}`)
	for _, login := range []vaultReply{ofAdmin, ofApp, db.issue(t, to, "creds/app")} {
		to.ok(t, "PUT sys/leases/renew", leaseBody(login))
		if !db.works(t, login.text("username"), login.text("password")) {
			t.Errorf("the login of %s has stopped working", login.LeaseID)
		}
	}
	to.as(app.Token).set(t, "auth/token/revoke-self", "")
	to.set(t, "sys/leases/revoke", leaseBody(ofAdmin))
	db.awaitDropped(t, ofAdmin, ofApp)
}

func TestRetireData_SkipsSurvivingNamespaces(t *testing.T) {
	_, all := startGroupRegions(t, 4)
	dc1, dc4 := all[0], all[3]
	dc1.do(enableSurvival)
	dc1.do("kv put k surviving")
	dc1.do("namespace create plain")
	dc1.do("namespace federate plain --home dc1")
	dc4.succeeds("kv put k moved -n plain")
	if out := dc4.do("region retire dc4 --to dc1 --move-data"); strings.Contains(out, "data of default/default") {
		t.Errorf("the surviving namespace is listed: %s", out)
	}
	dc1.shows("kv get k -n plain", "moved")
	dc1.shows("kv get k", "surviving")
}

func TestRetireData_CopiedTokensWaitForASilentSender(t *testing.T) {
	t.Parallel()
	dc1, dc2, _ := startSharingSites(t, "vault")
	dc2.trustsFully(dc1)
	from, to := dc1.vaultAdmin(), dc2.vaultAdmin()
	moving, staying := useUsualMounts(t, from, "cards"), useUsualMounts(t, to, "mail")
	copied, own := from.issued(t, "auth/approle/login", moving.login), to.issued(t, "auth/approle/login", staying.login)
	dc1.run("kv put last 1")
	dc1.interruptRetirement(dc2)
	dc2.prints("kv get last", "1")
	responds := func(token, want string) {
		t.Helper()
		dc2.until(want, func() string {
			return dc2.compatible("GET", dc2.Config.Listen.Vault+"/v1/auth/token/lookup-self", token, "")
		})
	}
	responds(copied.Token, "200 OK")
	dc1.Stop()
	responds(copied.Token, "may have revoked it")
	responds(own.Token, "200 OK")
	dc2.prints("region adopt dc1", "now stays")
	if got := dc2.compatible("GET", dc2.Config.Listen.Vault+"/v1/auth/token/lookup-self", copied.Token, ""); !strings.HasPrefix(got, "200") {
		t.Errorf("after the takeover: %s", got)
	}
}

func TestRetireData_CopiedEtcdUsersWaitForASilentSender(t *testing.T) {
	t.Parallel()
	dc1, dc2, _ := startSharingSites(t, "etcd")
	dc2.trustsFully(dc1)
	for name, s := range map[string]sharingSite{"copied": dc1, "own": dc2} {
		etcd := s.etcdAs("", "")
		for _, user := range []string{"root", name} {
			importOK(etcd.UserAdd(s.ctx, user, "example"))
			importOK(etcd.UserGrantRole(s.ctx, user, "root"))
		}
		importOK(etcd.AuthEnable(s.ctx))
	}
	dc1.interruptRetirement(dc2)
	conn := importOK(grpc.NewClient(dc2.Config.Listen.Etcd, grpc.WithTransportCredentials(insecure.NewCredentials())))
	defer conn.Close()
	auth := etcdserverpb.NewAuthClient(conn) // etcd's own client would retry
	login := func(user string) func() string {
		return func() string {
			if _, err := auth.Authenticate(dc2.ctx, &etcdserverpb.AuthenticateRequest{Name: user, Password: "example"}); err != nil {
				return err.Error()
			}
			return "accepted"
		}
	}
	wait.For(t, time.Minute, "the user arrives", func() bool { // failed logins are limited
		return slices.ContainsFunc(dc2.records(record.KindSetting), func(r record.Record) bool {
			return strings.HasSuffix(r.Key.Name, "/user/copied")
		})
	})
	dc2.until("accepted", login("copied"))
	dc1.Stop()
	dc2.until("may have revoked it", login("copied"))
	dc2.until("accepted", login("own"))
	dc2.until("accepted", login("root"))
	dc2.prints("region adopt dc1", "now stays")
	dc2.until("accepted", login("copied"))
}
