//go:build full

package node

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"supercluster/region"
	"supercluster/test/testutil/testreceiver"
	"supercluster/test/testutil/wait"
)

// writeUntilStopped adds keys and secrets through a region. Its result stops that, and requires each acknowledged one in a region.
func (r meshRegion) writeUntilStopped(prefix string, mayFail bool) (check func(in meshRegion)) {
	ctx, stop := context.WithCancel(r.t.Context())
	var writers sync.WaitGroup
	r.t.Cleanup(writers.Wait)
	commands := map[string]string{"kv list " + prefix: "kv put %s v", "secret list " + prefix: "secret put %s v=1"}
	var acknowledged sync.Map
	for list, put := range commands {
		writers.Go(func() {
			for n, pace := 0, time.Tick(30*time.Millisecond); ctx.Err() == nil; n++ {
				name := fmt.Sprintf("%s%05d", prefix, n)
				if _, remarks, code := r.try("", fmt.Sprintf(put+" --timeout 30s", name)); code == 0 {
					acknowledged.Store([2]string{list, name}, true)
				} else if !mayFail && ctx.Err() == nil {
					r.t.Errorf("%s: %s", fmt.Sprintf(put, name), remarks)
				}
				<-pace
			}
		})
	}
	return func(in meshRegion) {
		r.t.Helper()
		stop()
		writers.Wait()
		lists := map[string]string{}
		for list := range commands {
			in.succeeds(list)
			lists[list] = in.do("%s", list)
		}
		count := 0
		for key := range acknowledged.Range {
			if write := key.([2]string); !strings.Contains(lists[write[0]], write[1]) {
				r.t.Errorf("%s lacks %s", write[0], write[1])
			}
			count++
		}
		if count < 2 {
			r.t.Errorf("only %d writes were acknowledged", count)
		}
	}
}

func TestSurvival_SwitchesUnderLoad(t *testing.T) {
	_, all := startVaultRegions(t, 3)
	dc1, dc2 := all[0], all[1]
	b := dc1.furnish()
	check := dc1.writeUntilStopped("load/", false)
	ctx, stop := context.WithCancel(t.Context())
	var consul sync.WaitGroup
	defer consul.Wait()
	defer stop()
	consul.Go(func() {
		for pace := time.Tick(5 * time.Millisecond); ctx.Err() == nil; <-pace {
			if got, _ := dc1.askConsul(http.MethodPut, "kv/consul", "v"); !strings.HasPrefix(got, "200") {
				t.Errorf("a write through the Consul API: %s", got)
			}
		}
	})
	for range 2 {
		dc2.succeeds(enableSurvival)
		dc2.has(b)
		dc2.do("namespace federate default --survive node --home dc1")
		dc1.has(b)
	}
	check(dc1)
}

// Each region is killed once in each direction, while the data is being copied.
func TestSurvival_KilledWhileDataMoves(t *testing.T) {
	d, all := startVaultRegions(t, 3)
	dc1 := all[0]
	b := dc1.furnish()
	check := dc1.writeUntilStopped("load/", true)
	for n, victim := range all {
		all[1].succeeds(fmt.Sprintf("secret put merged%d v=of-dc2", n))
		for _, command := range []string{enableSurvival, "namespace federate default --survive node --home dc1"} {
			other, ended := all[(n+1)%3], make(chan struct{})
			go func() {
				defer close(ended)
				other.try("", command+" --wait 2s")
			}()
			wait.Until(time.Minute, 5*time.Millisecond, func() bool {
				select {
				case <-ended:
					return true
				default:
					status := other.groupStatus().String()
					return strings.Contains(status, "enabling") || strings.Contains(status, "disabling")
				}
			})
			importOK(0, d.Kill(victim.Config.Region))
			<-ended
			importOK(0, victim.Start(t.Context()))
			other.succeeds(command)
			dc1.has(b)
			dc1.shows(fmt.Sprintf("secret get merged%d --field v", n), "of-dc2")
		}
		all[1].succeeds("namespace release default --yes")
	}
	check(dc1)
}

func TestSurvival_NamesWhatCannotMove(t *testing.T) {
	_, all := startVaultRegions(t, 4)
	dc1, dc2, dc3, dc4 := all[0], all[1], all[2], all[3]
	dc1.do("secret put a v=1")
	session := dc1.wantConsul(http.MethodPut, "session/create", `{"Name":"patroni","TTL":"600s"}`, "200")
	id := strings.Split(session, `"`)[3]
	dc2.shows(enableSurvival, "session "+id+" of ")
	dc1.wantConsul(http.MethodPut, "session/destroy/"+id, "", "200")

	dc1.do("secret destroy --yes a")
	for _, r := range []meshRegion{dc3, dc4} {
		r.do("secret put c v=1")
		dc2.rejects(enableSurvival, "not one of the regions that would store them")
		r.do("secret destroy --yes c")
	}

	dc1.apply("{kind: secret, name: sent, regions: [dc4]}")
	dc2.rejects(enableSurvival, `secret "sent" names region dc4`)
	dc1.apply("{kind: secret, name: sent, regions: [dc2]}")
	dc1.do("secret put sent v=CANARY")
	dc2.shows("secret get sent --field v", "CANARY")
	dc2.succeeds(enableSurvival)
	dc2.succeeds("secret put sent v=changed")
	dc2.checkInput("{kind: secret, name: sent, regions: [dc4]}", "apply -f -", false, "dc4")
	dc4.shows("secret get sent", "not a member")
	dc4.awaitVault("", "GET sys/health", "", "503 ")
	dc2.rejects("namespace federate default --survive node --home dc4", "can return only")
	dc2.do("namespace federate default --survive node --home dc1")
	dc1.succeeds("secret put sent v=returned")
	dc2.shows("secret get sent --field v", "returned")
}

func TestSurvival_WitnessRevealsNoSecret(t *testing.T) {
	_, all := startVaultRegions(t, 3)
	dc1, dc3 := all[0], all[2]
	b := dc1.furnish()
	users := importOK(clientv3.New(clientv3.Config{Endpoints: []string{dc1.Config.Listen.Etcd}}))
	defer users.Close()
	importOK(users.UserAdd(t.Context(), "before", "password"))
	dc1.succeeds(enableSurvival)
	importOK(users.UserAdd(t.Context(), "after", "password"))
	dc1.do("secret put after password=CANARY-after")
	dc1.do("kv put marker VISIBLE-MARKER")
	dc3.shows("kv get marker", "VISIBLE-MARKER")
	dc3.vaultAPI().want(t, "GET team/data/db", "", 503, "witness")
	dc3.vaultAPI().want(t, "PUT transit/decrypt/cards", jsonOf("ciphertext", b.ciphertext), 503, "witness")

	file := importOK(region.OpenBackup(dc3.groupBackup("")))
	defer file.Close()
	all3 := importOK(io.ReadAll(file))
	dc3.Stop()
	importOK(0, filepath.WalkDir(dc3.Config.DataDir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			all3 = append(all3, importOK(os.ReadFile(path))...)
		}
		return err
	}))
	if !bytes.Contains(all3, []byte("VISIBLE-MARKER")) {
		t.Fatal("the search does not find a plain value")
	}
	for _, secret := range []string{"CANARY", `{"hash":`, b.token, b.child, b.consul} {
		if bytes.Contains(all3, []byte(secret)) {
			t.Errorf("the witness has %q", secret)
		}
	}
}

func TestSurvival_EtcdUsers(t *testing.T) {
	d, all := startVaultRegions(t, 3)
	ctx := within(t, 3*time.Minute)
	connect := func(r meshRegion, cfg clientv3.Config) *clientv3.Client {
		cfg.Endpoints = []string{r.Config.Listen.Etcd}
		c := importOK(clientv3.New(cfg))
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	admin := connect(all[0], clientv3.Config{})
	for _, name := range []string{"root", "app"} {
		importOK(admin.UserAdd(ctx, name, "password"))
		importOK(admin.RoleAdd(ctx, name))
		importOK(admin.UserGrantRole(ctx, name, name))
	}
	importOK(admin.RoleGrantPermission(ctx, "app", "app/", "app0", clientv3.PermissionType(clientv3.PermReadWrite)))
	importOK(admin.AuthEnable(ctx))
	token := importOK(admin.Authenticate(ctx, "app", "password")).Token
	puts := func(c *clientv3.Client, key, want string) {
		t.Helper()
		awaitText(t, want, func() string { _, err := c.Put(within(t, 3*time.Second), key, "v"); return fmt.Sprint(err) })
	}
	works := func(r meshRegion) {
		t.Helper()
		earlier := connect(r, clientv3.Config{Token: token})
		puts(earlier, "app/k", "<nil>")
		puts(earlier, "other", "permission denied")
		puts(connect(r, clientv3.Config{Username: "app", Password: "password"}), "app/k", "<nil>")
		puts(connect(r, clientv3.Config{}), "app/k", "user name is empty")
	}
	all[1].succeeds(enableSurvival)
	works(all[0])
	works(all[1])
	if _, err := connect(all[2], clientv3.Config{}).Put(within(t, time.Second), "app/k", "v"); err == nil {
		t.Error("the witness accepts a write without a user")
	}
	all[0].do("secret rekey --master")
	importOK(0, d.Kill("dc1"))
	works(all[1])
	importOK(0, all[0].Start(t.Context()))
	all[1].succeeds(returnToDC2)
	works(all[1])
	all[1].succeeds(enableSurvival)
	works(all[0])
	importOK(connect(all[0], clientv3.Config{Username: "root", Password: "password"}).UserRevokeRole(ctx, "app", "app"))
	if _, err := connect(all[1], clientv3.Config{Token: token}).Put(ctx, "app/k", "v"); err == nil {
		t.Error("a user can write in another member without a role")
	}
}

func TestSurvival_TokensEndWithTheirParents(t *testing.T) {
	_, all := startVaultRegions(t, 3)
	dc1, dc2 := all[0], all[1]
	b := dc1.furnish()
	dc1.apply("{kind: binding, name: ops, roles: [admin], subjects: [{token: ops}]}")
	out := dc1.do("token create ops")
	ops := dc1.vaultAPI().as(strings.Fields(out[strings.Index(out, "sct_"):])[0])
	before := ops.issued(t, "auth/token/create", `{"policies":["app"]}`)
	dc1.succeeds(enableSurvival)
	after, heir := ops.issued(t, "auth/token/create", `{"policies":["app"]}`), ops.issued(t, "auth/token/create", `{}`)
	heir.want(t, "GET team/data/db", "", 200, "CANARY-new")
	for _, child := range []string{before.Token, after.Token} {
		dc2.awaitVault(child, "GET team/data/db", "", "CANARY-new")
	}
	dc1.do("delete binding ops")
	for _, r := range all[:2] {
		r.awaitVault(after.Token, "GET team/data/db", "", "403")
	}
	dc1.apply("{kind: binding, name: ops, roles: [admin], subjects: [{token: ops}]}")
	dc2.awaitVault(after.Token, "GET team/data/db", "", "CANARY-new")
	dc1.do("token revoke ops")
	heir.hasEnded(t)
	for _, r := range all[:2] {
		r.vaultAPI().as(before.Token).hasEnded(t)
		r.vaultAPI().as(after.Token).hasEnded(t)
	}
	dc2.vaultAPI().as(b.token).set(t, "auth/token/revoke-self", "")
	dc1.vaultAPI().as(b.child).hasEnded(t)
}

func TestSurvival_DatabaseLeases(t *testing.T) {
	d, all := startVaultRegions(t, 3)
	dc1, dc2 := all[0], all[1]
	b := dc1.furnish()
	db := startVaultDatabase(t, dc1.vaultAPI())
	moved, ofToken := db.issue(t, dc1.vaultAPI(), "creds/app"), db.issue(t, dc1.vaultAPI().as(b.token), "creds/app")
	db.role(t, "app-short", `"default_ttl":"5s"`)
	dc1.succeeds(enableSurvival)
	short := db.issue(t, dc1.vaultAPI(), "creds/app-short")
	importOK(0, d.Kill("dc1"))

	db.vaultEndpoint = dc2.vaultAPI()
	dc2.awaitVault("dev", "PUT sys/leases/renew", leaseBody(moved), "200")
	db.awaitDropped(t, short)
	for _, login := range []vaultReply{moved, ofToken} {
		if !db.works(t, login.text("username"), login.text("password")) {
			t.Errorf("the login of %s has ended", login.LeaseID)
		}
	}
	later := db.issue(t, dc2.vaultAPI().as(b.token), "creds/app")
	db.set(t, "sys/leases/revoke", leaseBody(moved))
	db.as(b.token).set(t, "auth/token/revoke-self", "")
	db.awaitDropped(t, moved, ofToken, later)
}

func TestSurvival_RotatesOnceAndReplacesKeys(t *testing.T) {
	d, all := startVaultRegions(t, 3)
	dc1, dc2 := all[0], all[1]
	b := dc1.furnish()
	dc1.succeeds(enableSurvival)
	dc2.succeeds("secret rotate session --password key --every 30d")
	dc1.do("secret rotate session")
	dc1.do("secret rekey")
	dc2.do("secret rekey --master")
	dc1.has(b)
	importOK(0, d.Kill("dc1"))
	dc2.succeeds("kv put k v")
	dc2.has(b)
	dc2.do("secret rotate session") // the witness can win the election, and leads for a moment
	dc2.checkInput("", "secret get session -o json", true, `"version": "3"`)
}

func TestSurvival_SecretsOutliveTwoRegions(t *testing.T) {
	d, all := startVaultRegions(t, 3)
	dc1, dc2 := all[0], all[1]
	b := dc1.furnish()
	dc1.succeeds(enableSurvival)
	all[2].succeeds("kv get app/key")
	file := all[2].groupBackup("")
	importOK(0, d.Kill("dc1"))
	importOK(0, d.Kill("dc3"))
	importOK(0, dc2.restoreGroup(file))
	dc2.shows("region readiness", "survival-fenced")
	dc2.succeeds("region unfence --group --yes")
	dc2.has(b)
}

func TestSurvival_SecretsInDocumentsAndWebhooks(t *testing.T) {
	_, all := startVaultRegions(t, 3)
	dc1, dc2, receiver := all[0], all[1], testreceiver.Start(t)
	surviveEverywhere(all)
	dc2.apply("%s", webhookDocument("secrets", receiver.URL, "kinds: [secret], "+withSecret))
	const config = "{kind: config, name: c, value: v}\n"
	dc1.checkInput(config+"---\n{kind: secret, name: db, description: orders}", "apply -f - --set app", true, "db")
	dc2.checkInput("", "get secret db -o yaml", true, "orders")
	dc2.checkInput("", "get secret", true, "db")
	receiver.Await("db")
	dc2.do("secret put db password=kept")
	dc1.try(config, "apply -f - --set app --prune")
	dc1.checkInput("", "secret get db --field password", true, "kept")
	dc2.do("secret destroy --yes db")
	dc1.shows("secret get db", "there is no secret")
}
