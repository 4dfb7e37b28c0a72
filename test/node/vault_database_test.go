//go:build full

package node

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/testpg"
	"supercluster/test/testutil/wait"
)

const createLogin = `CREATE ROLE "{{name}}" WITH LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'; GRANT SELECT, INSERT ON orders TO "{{name}}";`

var failingLeases = regexp.MustCompile(`(?m)^supercluster_secrets_leases_failing\{.*tenant="default".*`)

// vaultDatabase is the mount database/, whose admin is not a superuser. It reaches PostgreSQL through a
// relay, which closes every connection while down is set. It drops the response to the message that takes left to 0.
type vaultDatabase struct {
	vaultEndpoint
	pg      *testpg.Server
	address string
	down    atomic.Bool
	refused atomic.Int64
	left    atomic.Int64
}

func startVaultDatabase(t *testing.T, e vaultEndpoint) *vaultDatabase {
	db := &vaultDatabase{vaultEndpoint: e, pg: testpg.Start(t)}
	db.sql(t, "CREATE ROLE keeper LOGIN CREATEROLE PASSWORD 'CANARY-admin'; CREATE TABLE orders (id int); ALTER TABLE orders OWNER TO keeper")
	l := importOK(new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0"))
	var relays sync.WaitGroup
	t.Cleanup(func() {
		_ = l.Close()
		relays.Wait()
	})
	relays.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			relays.Go(func() { db.relay(t.Context(), conn) })
		}
	})
	db.address = l.Addr().String()
	db.want(t, "POST sys/mounts/database", `{"type":"database"}`, 204, "")
	db.want(t, "PUT database/config/main", fmt.Sprintf(`{"plugin_name":"postgresql-database-plugin","allowed_roles":"app*, static","username":"keeper",
		"password":"CANARY-admin","connection_url":"postgresql://{{username}}:{{password}}@%s/postgres"}`, db.address), 204, "")
	db.role(t, "app", `"default_ttl":"1h","max_ttl":"2h"`)
	return db
}

func (db *vaultDatabase) relay(ctx context.Context, conn net.Conn) {
	defer conn.Close()
	if db.down.Load() {
		db.refused.Add(1)
		return
	}
	server, err := new(net.Dialer).DialContext(ctx, "tcp", db.pg.Address)
	if err != nil {
		return
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	var back sync.WaitGroup
	back.Go(func() {
		_, _ = io.Copy(conn, server)
		_ = conn.Close()
	})
	buffer := make([]byte, 64<<10)
	for size, err := conn.Read(buffer); err == nil; size, err = conn.Read(buffer) {
		if db.left.Add(-1) == 0 {
			_ = conn.Close()
		}
		_, _ = server.Write(buffer[:size])
	}
	_ = server.Close()
	back.Wait()
}

func (db *vaultDatabase) sql(t *testing.T, statements string) []string {
	t.Helper()
	column, err := db.pg.Query(t.Context(), statements)
	if err != nil {
		t.Fatal(err)
	}
	return column
}

func (db *vaultDatabase) role(t *testing.T, name, more string) {
	body := map[string]any{"db_name": "main", "creation_statements": createLogin}
	importOK(0, json.Unmarshal([]byte("{"+more+"}"), &body))
	db.want(t, "PUT database/roles/"+name, jsonText(body), 204, "")
}

// works reports whether a login can read the table.
func (db *vaultDatabase) works(t *testing.T, user, password string) bool {
	conn, err := db.pg.Connect(t.Context(), user, password)
	if err != nil {
		return false
	}
	defer conn.Close(t.Context())
	_, err = testpg.Column(t.Context(), conn, "SELECT * FROM orders")
	return err == nil
}

// issue gets a login as e, and checks it.
func (db *vaultDatabase) issue(t *testing.T, e vaultEndpoint, path string) vaultReply {
	t.Helper()
	login := e.ok(t, "GET database/"+path, "")
	if !db.works(t, login.text("username"), login.text("password")) {
		t.Fatalf("the login %s does not work", login.text("username"))
	}
	return login
}

func (db *vaultDatabase) exists(t *testing.T, user string) bool {
	return len(db.sql(t, "SELECT 1 FROM pg_roles WHERE rolname = '"+user+"'")) > 0
}

func leaseBody(login vaultReply) string { return fmt.Sprintf(`{"lease_id":%q}`, login.LeaseID) }

func (db *vaultDatabase) awaitDropped(t *testing.T, logins ...vaultReply) {
	t.Helper()
	for _, login := range logins {
		wait.Until(2*time.Minute, 100*time.Millisecond, func() bool {
			_, text := db.send(t, "PUT sys/leases/lookup", leaseBody(login))
			return strings.Contains(text, "invalid lease")
		})
		if db.exists(t, login.text("username")) {
			t.Fatalf("the login of %s was not dropped", login.LeaseID)
		}
	}
}

func (d *vaultDev) testDatabase(t *testing.T) {
	db := startVaultDatabase(t, d.vaultEndpoint)
	t.Run("Lease", db.testLease)
	t.Run("BadInput", db.testBadInput)
	t.Run("Static", db.testStatic)
	t.Run("Move", db.testMove)
	t.Run("Owner", db.testOwner)
	t.Run("Locks", db.testLocks)
	t.Run("Expiry", db.testExpiryWithRenewal)
	t.Run("Reports", db.testPublicReports)
	t.Run("CLI", db.testCLI)
	t.Run("Server", func(t *testing.T) { // the state between the two writes that move a connection
		d.cli(t, "", "secret put database/config/main user=keeper password=other supercluster-server=elsewhere")
		db.want(t, "PUT database/rotate-role/static", "", 500, "for another server")
		db.want(t, "GET database/creds/app", "", 500, "for another server")
		db.want(t, "PUT database/config/main", `{}`, 409, "for another server")
		d.cli(t, "", "secret destroy --yes database/config/main")
		db.want(t, "PUT database/config/main", `{"password":"CANARY-admin"}`, 204, "")
	})
	t.Run("Taken", func(t *testing.T) {
		d.cli(t, "", "secret put database/static-creds/app-taken v=1")
		db.want(t, "PUT database/static-roles/app-taken", `{"db_name":"main","username":"shop","rotation_period":"24h"}`,
			400, "is not a static role")
		d.cli(t, "", "secret destroy --yes database/static-creds/app-taken")
	})
	t.Run("Tenant", func(t *testing.T) {
		body := fmt.Sprintf(`{"plugin_name":"postgresql-database-plugin","connection_url":"postgres://keeper:CANARY-admin@%s/postgres"}`, db.address)
		d.withPaths(t, "configurer", "create:database/config/*").want(t, "PUT database/config/bound", body, 400, "it is a loopback address")
		// OpenTofu's provider uses such a token. Only loopback addresses are closed to it.
		child := d.issued(t, "auth/token/create", "")
		child.want(t, "PUT database/config/bound", body, 400, "it is a loopback address")
		child.set(t, "database/config/remote", `{"plugin_name":"postgresql-database-plugin","verify_connection":false,
			"connection_url":"postgres://keeper:CANARY-admin@db.invalid/postgres?sslmode=require"}`)
	})
	t.Run("Quota", func(t *testing.T) {
		login := db.issue(t, d.vaultEndpoint, "creds/app")
		d.cli(t, "", "tenant quota default --max-bytes 1")
		defer d.cli(t, "", "tenant quota default --max-bytes unlimited")
		db.want(t, "GET database/creds/app", "", 507, "quota")
		db.want(t, "PUT sys/leases/revoke/"+login.LeaseID, `{"sync":false}`, 204, "")
		db.awaitDropped(t, login)
	})
	t.Run("Parent", db.testParentToken)
	t.Run("Ends", func(t *testing.T) {
		app := d.withPaths(t, "orders", "read:database/creds/app", "update:sys/leases/renew", "update:sys/leases/revoke-prefix/*", "update:sys/leases/revoke/own/*")
		db.role(t, "app-short", `"default_ttl":1`)
		kept, ofToken := db.issue(t, d.vaultEndpoint, "creds/app"), db.issue(t, app, "creds/app")
		app.want(t, "GET database/creds/app-short", "", 403, "permission denied")
		app.want(t, "PUT sys/leases/revoke-prefix/database", "", 403, "sudo")
		app.want(t, "PUT sys/leases/revoke/own/x", leaseBody(kept), 400, "differs")
		short, revoked := db.issue(t, d.vaultEndpoint, "creds/app-short"), db.issue(t, d.vaultEndpoint, "creds/app")

		db.down.Store(true)
		db.want(t, "GET database/creds/app", "", 500, "cannot log in as the admin")
		db.want(t, "PUT sys/leases/renew", leaseBody(kept), 500, "cannot log in as the admin")
		db.want(t, "PUT sys/leases/revoke", leaseBody(revoked), 500, "cannot log in as the admin")
		db.want(t, "PUT sys/leases/renew", leaseBody(revoked), 400, "lease not found (it has expired or was revoked")
		app.want(t, "PUT auth/token/revoke-self", "", 204, "")
		before := db.refused.Load()
		wait.For(t, time.Minute, "two attempts of the leader", func() bool { return db.refused.Load() >= before+2 })
		failing := func() string {
			resp := importOK(d.client.Do(importOK(http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+d.addresses["http"]+"/metrics", nil))))
			defer resp.Body.Close()
			return string(failingLeases.Find(importOK(io.ReadAll(resp.Body))))
		}
		wait.For(t, time.Minute, "three failing leases", func() bool { return strings.HasSuffix(failing(), " 3") })
		db.down.Store(false)
		db.awaitDropped(t, short, revoked, ofToken)
		wait.For(t, time.Minute, "no failing lease", func() bool { return failing() == "" })
		if !db.works(t, kept.text("username"), kept.text("password")) {
			t.Error("a login was dropped before its lease ended")
		}
		wait.For(t, time.Minute, "the audit entry", func() bool { return strings.Contains(d.cli(t, "", "audit list -o json"), short.text("username")) })

		static := db.issue(t, d.vaultEndpoint, "static-creds/static")
		db.down.Store(true)
		db.want(t, "DELETE sys/mounts/database", "", 500, "cannot log in as the admin")
		db.want(t, "DELETE sys/mounts/database", "", 500, "its leases have ended")
		db.want(t, "DELETE database/config/main", "", 400, "has leases")
		db.down.Store(false)
		db.want(t, "DELETE sys/mounts/database", "", 204, "")
		db.awaitDropped(t, kept)
		if !db.works(t, static.text("username"), static.text("password")) {
			t.Error("the password of a user has ended with the mount")
		}
		if out := d.cli(t, "", "secret list --deleted"); strings.Contains(out, "database/") {
			t.Errorf("secrets of the mount are left: %s", out)
		}
	})
}

func (db *vaultDatabase) testLease(t *testing.T) {
	login := db.issue(t, db.vaultEndpoint, "creds/app")
	session := importOK(db.pg.Connect(t.Context(), login.text("username"), login.text("password")))
	defer session.Close(t.Context())
	if login.Duration != 3600 || !strings.HasPrefix(login.LeaseID, "database/creds/app/") {
		t.Errorf("the lease is %s, for %d s", login.LeaseID, login.Duration)
	}
	db.want(t, "PUT sys/leases/renew/"+login.LeaseID, `{"increment":"90m"}`, 200, `"renewable":true,"lease_duration":5400,`)
	if left := db.sql(t, "SELECT round(extract(epoch FROM rolvaliduntil - now()) / 600) FROM pg_roles WHERE rolname = '"+login.text("username")+"'"); left[0] != "9" {
		t.Errorf("the password expires in %s0 minutes", left[0])
	}
	if capped := db.ok(t, "PUT sys/leases/renew/"+login.LeaseID, `{"increment":"9h"}`); capped.Duration > 7200 || capped.Duration < 7000 {
		t.Errorf("the lease was renewed for %d s", capped.Duration)
	}
	db.want(t, "PUT sys/leases/lookup", leaseBody(login), 200, `"renewable":true,"ttl":7`)
	db.want(t, "LIST sys/leases/lookup/database/creds", "", 200, `["app/"]`)
	db.want(t, "PUT sys/leases/revoke-prefix/database/creds/ap", "", 204, "")
	if _, err := testpg.Column(t.Context(), session, "SELECT * FROM orders"); err != nil {
		t.Errorf("a prefix that ends within a name revoked the lease: %v", err)
	}
	db.want(t, "PUT sys/leases/revoke", leaseBody(login), 204, "")
	if _, err := testpg.Column(t.Context(), session, "SELECT 1"); err == nil || db.exists(t, login.text("username")) {
		t.Errorf("after the revocation, the session returned %v, or the login exists", err)
	}
	db.want(t, "PUT sys/leases/revoke", leaseBody(login), 204, "")

	var clients sync.WaitGroup
	for range 6 {
		clients.Go(func() { db.want(t, "GET database/creds/app", "", 200, "password") })
	}
	clients.Wait()
	for range 3 { // they drop the same logins, as a client and the leader can
		clients.Go(func() { db.want(t, "PUT sys/leases/revoke-prefix/database/creds/app", "", 204, "") })
	}
	clients.Wait()
	if left := db.sql(t, "SELECT rolname FROM pg_roles WHERE rolname LIKE 'v-%'"); len(left) > 0 {
		t.Errorf("these logins are left: %v", left)
	}

	db.want(t, "PUT database/config/main", `{"password_authentication":"scram-sha-256"}`, 204, "")
	if hashed := db.issue(t, db.vaultEndpoint, "creds/app"); strings.Contains(db.pg.Log(), hashed.text("password")) {
		t.Error("the password is in the log of PostgreSQL")
	}
}

func (db *vaultDatabase) testBadInput(t *testing.T) {
	config := func(url, more string) string {
		return fmt.Sprintf(`{"plugin_name":"postgresql-database-plugin","username":"keeper","connection_url":%q%s}`, url, more)
	}
	db.role(t, "other", `"max_ttl":0`)
	db.role(t, "app-broken", `"creation_statements":["CREATE ROLE \"{{name}}\" LOGIN", "SELECT '{{password}}CANARY'::int"]`)
	for _, step := range []struct {
		request, body string
		status        int
		want          string
	}{
		{"PUT database/config/b", `{"plugin_name":"mysql-database-plugin"}`, 400, "no other database"},
		{"PUT database/config/b", config("host=db password=two CANARY", ""), 400, "must have the form"},
		{"PUT database/config/b", config("postgres://keeper:CANARY@"+db.address+"/postgres?passfile=x", ""), 400, "the parameter passfile"},
		{"PUT database/config/b", config("postgres://keeper:CANARY@"+db.address+"/postgres", ""), 400, "password is wrong"},
		{"PUT database/config/b", config("postgres://"+db.address+"/postgres?sslmode=verify-full", `,"password":"CANARY-admin"`), 400, "error verifying connection"},
		{"PUT database/config/b", config("postgres://"+db.address, `,"username_template":"x"`), 400, "username_template"},
		{"PUT database/config/b", config("postgres://"+db.address+"/CANARY@db/shop", `,"password":"x","verify_connection":false`), 400, "must have the form"},
		{"GET database/config/b", "", 404, ""},
		{"PUT database/config/b", config("postgres://keeper:CANARY-admin@"+db.address+"/postgres?sslmode=verify-full", fmt.Sprintf(`,"tls_ca":%q`, db.pg.CA)), 204, ""},
		{"GET database/config/b", "", 200, "postgres://{{username}}:{{password}}@127.0.0.1"},
		{"PUT database/config/main", config("postgres://"+db.pg.Address+"/postgres", ""), 400, "password: is required"},
		{"GET database/config/main", "", 200, `"allowed_roles":["app*","static"]`},
		{"PUT database/roles/x", `{"db_name":"main","creation_statements":"CREATE ROLE fixed"}`, 400, "creation_statements"},
		{"DELETE database/roles/none", "", 204, ""},
		{"GET database/creds/none", "", 400, "unknown role: none"},
		{"GET database/creds/other", "", 400, "not an allowed role"},
		{"GET database/creds/app-broken", "", 500, "SQLSTATE 22P02"},
		{"PUT database/rotate-root/none", "", 500, "does not exist"},
		{"PUT database/static-roles/static", `{"db_name":"main","username":"missing","rotation_period":"1h"}`, 500, "does not exist"},
		{"GET database/static-roles/static", "", 404, ""},
		{"PUT sys/leases/renew", `{"lease_id":"database/creds/app/none"}`, 400, "lease not found"},
		{"PUT sys/leases/revoke", `{}`, 400, "lease_id"},
	} {
		if got := db.want(t, step.request, step.body, step.status, step.want); strings.Contains(got, "CANARY") {
			t.Errorf("%s: the response has a password: %s", step.request, got)
		}
	}
}

func (db *vaultDatabase) testStatic(t *testing.T) {
	db.sql(t, "CREATE ROLE shop LOGIN PASSWORD 'first'; GRANT SELECT ON orders TO shop; GRANT shop TO keeper WITH ADMIN OPTION")
	db.want(t, "PUT database/static-roles/static", `{"db_name":"main","username":"shop","rotation_period":"24h"}`, 204, "")
	db.want(t, "PUT database/static-roles/static", `{"username":"other"}`, 400, "cannot be changed")
	db.want(t, "LIST database/static-roles", "", 200, `["static"]`)
	first := db.issue(t, db.vaultEndpoint, "static-creds/static")
	if ttl, _ := first.Data["ttl"].(float64); first.text("rotation_period") != "86400" || ttl < 86000 || first.LeaseID != "" {
		t.Errorf("got the period %v and the TTL %v", first.Data["rotation_period"], ttl)
	}
	db.want(t, "PUT database/rotate-role/static", "", 204, "")
	if second := db.issue(t, db.vaultEndpoint, "static-creds/static"); second.text("username") != "shop" {
		t.Errorf("the password belongs to %s", second.text("username"))
	}
	if db.works(t, first.text("username"), first.text("password")) || db.works(t, "shop", "first") {
		t.Error("an earlier password still works")
	}
	db.want(t, "DELETE database/config/main", "", 400, "the connection has")
}

// testMove checks that a static role follows its server to another address, but does not leave its logins on one.
func (db *vaultDatabase) testMove(t *testing.T) {
	other := testpg.Start(t)
	importOK(other.Query(t.Context(), "CREATE ROLE keeper LOGIN CREATEROLE PASSWORD 'CANARY-admin'; CREATE ROLE shop; GRANT shop TO keeper WITH ADMIN OPTION"))
	at := func(address string, verify bool) string {
		return fmt.Sprintf(`{"plugin_name":"postgresql-database-plugin","allowed_roles":"app*, static","verify_connection":%t,
			"connection_url":"postgres://keeper:CANARY-admin@%s/postgres?sslmode=disable"}`, verify, address)
	}
	db.want(t, "PUT database/config/main", at(other.Address, true), 400, "does not have the login")
	db.want(t, "PUT database/config/second", at(other.Address, true), 204, "")
	db.want(t, "PUT database/static-roles/static", `{"db_name":"second"}`, 400, "does not have the login")

	db.want(t, "PUT database/config/second", at(db.pg.Address, true), 204, "")
	db.want(t, "PUT database/static-roles/static", `{"db_name":"second"}`, 204, "")
	db.want(t, "PUT database/config/second", at(other.Address, false), 200, "keeps their logins")
	db.want(t, "PUT database/config/second", at(db.address, true), 200, "keeps their logins")
	db.want(t, "PUT database/static-roles/static", `{"db_name":"main"}`, 204, "")
	db.want(t, "DELETE database/config/second", "", 204, "")
	db.issue(t, db.vaultEndpoint, "static-creds/static")
}

// testLocks checks that the sessions of a login cannot block its revocation.
func (db *vaultDatabase) testLocks(t *testing.T) {
	for _, statement := range []string{"BEGIN; ALTER ROLE CURRENT_USER PASSWORD 'own'", "SELECT pg_advisory_lock(hashtext('supercluster leases'))"} {
		login := db.issue(t, db.vaultEndpoint, "creds/app")
		session := importOK(db.pg.Connect(t.Context(), login.text("username"), login.text("password")))
		importOK(testpg.Column(t.Context(), session, statement))
		db.want(t, "PUT sys/leases/revoke", leaseBody(login), 204, "")
		if db.exists(t, login.text("username")) {
			t.Errorf("after %s, the login outlives its lease", statement)
		}
		_ = session.Close(t.Context())
	}
}

// testExpiryWithRenewal checks that a password expires without the region, whatever the statements are.
func (db *vaultDatabase) testExpiryWithRenewal(t *testing.T) {
	db.role(t, "app-renewed", `"default_ttl":"1h","renew_statements":"SELECT 1","creation_statements":"CREATE ROLE \"{{name}}\" LOGIN PASSWORD '{{password}}'"`)
	user := db.ok(t, "GET database/creds/app-renewed", "").text("username")
	if len(db.sql(t, "SELECT 1 FROM pg_roles WHERE rolvaliduntil < now() + '61 min' AND rolname = '"+user+"'")) == 0 {
		t.Error("the password does not expire")
	}
}

// testPublicReports follows bug reports in the repository hashicorp/vault.
func (db *vaultDatabase) testPublicReports(t *testing.T) {
	// 6752 and 21610: a password has characters that are special in a URL. 14744: it is read back if it is encoded.
	const password = "CANARY#@/{(!)"
	db.sql(t, "CREATE ROLE odd LOGIN PASSWORD '"+password+"'")
	for _, userinfo := range []string{"{{username}}:{{password}}", url.UserPassword("odd", password).String()} {
		db.want(t, "PUT database/config/odd", fmt.Sprintf(`{"plugin_name":"postgresql-database-plugin","username":"odd","password":%q,
			"connection_url":"postgres://%s@%s/postgres"}`, password, userinfo, db.address), 204, "")
		if got := db.want(t, "GET database/config/odd", "", 200, "{{password}}"); strings.Contains(got, "CANARY") {
			t.Errorf("the response has the password: %s", got)
		}
	}
	db.want(t, "DELETE database/config/odd", "", 204, "")
	db.want(t, "GET database/config/odd", "", 404, "")

	// 1535: a login can use a sequence. 3464: its role is deleted. 9420: so is its connection. 8668: a session has set a role.
	db.sql(t, "CREATE SEQUENCE ids; ALTER SEQUENCE ids OWNER TO keeper; CREATE ROLE staff; GRANT staff TO keeper WITH ADMIN OPTION")
	db.role(t, "app-gone", fmt.Sprintf(`"creation_statements":%q`, createLogin+`GRANT ALL ON SEQUENCE ids TO "{{name}}"; GRANT staff TO "{{name}}"`))
	login := db.issue(t, db.vaultEndpoint, "creds/app-gone")
	session := importOK(db.pg.Connect(t.Context(), login.text("username"), login.text("password")))
	defer session.Close(t.Context())
	importOK(testpg.Column(t.Context(), session, "SET ROLE staff"))
	db.want(t, "DELETE database/roles/app-gone", "", 204, "")
	db.want(t, "DELETE database/config/main", "", 400, "has leases")
	db.want(t, "PUT sys/leases/revoke", leaseBody(login), 204, "")
	if _, err := testpg.Column(t.Context(), session, "SELECT 1"); err == nil || db.exists(t, login.text("username")) {
		t.Errorf("after the revocation, the session returned %v, or the login exists", err)
	}
}

// testOwner checks that dropping a login never drops its tables.
func (db *vaultDatabase) testOwner(t *testing.T) {
	login := db.issue(t, db.vaultEndpoint, "creds/app")
	user := login.text("username")
	db.sql(t, `CREATE TABLE owned (id int); ALTER TABLE owned OWNER TO "`+user+`"`)
	db.want(t, "PUT sys/leases/revoke", leaseBody(login), 500, "owns objects")
	if db.works(t, user, login.text("password")) {
		t.Error("the login still works")
	}
	db.want(t, "PUT sys/leases/revoke-force/"+login.LeaseID, "", 204, "")
	db.want(t, "PUT sys/leases/lookup", leaseBody(login), 400, "invalid lease")

	db.role(t, "app-owner", `"revocation_statements":"ALTER TABLE owned OWNER TO keeper; DROP OWNED BY \"{{name}}\"; DROP ROLE \"{{name}}\""`)
	login = db.issue(t, db.vaultEndpoint, "creds/app-owner")
	db.sql(t, `GRANT CREATE ON SCHEMA public TO keeper; ALTER TABLE owned OWNER TO "`+login.text("username")+`"`)
	db.want(t, "PUT sys/leases/revoke", leaseBody(login), 204, "")
	if owner := db.sql(t, "SELECT tableowner FROM pg_tables WHERE tablename = 'owned'"); !slices.Equal(owner, []string{"keeper"}) {
		t.Errorf("the owner of the table is %v", owner)
	}
}

// testParentToken checks that a lease ends with the parent of its token.
func (db *vaultDatabase) testParentToken(t *testing.T) {
	const policy = `path "database/creds/app" { capabilities = ["read"] }
		path "auth/token/create" { capabilities = ["update"] }`
	db.want(t, "PUT sys/policies/acl/db", fmt.Sprintf(`{"policy":%q}`, policy), 204, "")
	childOf := func(e vaultEndpoint) vaultEndpoint {
		var reply struct {
			Auth struct {
				Token string `json:"client_token"`
			}
		}
		importOK(0, json.Unmarshal([]byte(e.want(t, "PUT auth/token/create", `{"policies":["db"],"ttl":"1h"}`, 200, "")), &reply))
		return e.as(reply.Auth.Token)
	}
	parent := childOf(db.vaultEndpoint)
	child := childOf(parent)
	login := db.issue(t, child, "creds/app")
	child.want(t, "PUT sys/leases/renew", leaseBody(login), 200, "") // the policy `default` allows it
	parent.want(t, "PUT auth/token/revoke-self", "", 204, "")
	db.want(t, "PUT sys/leases/renew", leaseBody(login), 400, "lease not found")
	db.awaitDropped(t, login)

	db.set(t, "sys/auth/db", `{"type":"approle"}`)
	batch := db.issued(t, "auth/db/login",
		db.appRole(t, "auth/db/role/batch", `{"token_policies":"db","token_type":"batch","token_ttl":"2m"}`, ""))
	service := db.issued(t, "auth/db/login", db.appRole(t, "auth/db/role/service", `{"token_policies":"db","token_ttl":"2m"}`, ""))
	short, long := db.issue(t, batch.vaultEndpoint, "creds/app"), db.issue(t, childOf(service.vaultEndpoint), "creds/app")
	if renewed := db.ok(t, "PUT sys/leases/renew", leaseBody(short)); short.Duration > 120 || renewed.Duration > 120 || long.Duration <= 120 {
		t.Errorf("the leases last %d s, %d s after a renewal, and %d s", short.Duration, renewed.Duration, long.Duration)
	}
	db.set(t, "sys/leases/revoke-prefix/auth/db/", "")
	db.awaitDropped(t, short, long)
}

func (db *vaultDatabase) testCLI(t *testing.T) {
	vault := recentVault(t, db.vaultEndpoint)
	vault(0, "Success!", "write database/roles/app-cli db_name=main default_ttl=1h", "creation_statements="+createLogin)
	id := vault(0, "database/creds/app-cli/", "read -field=lease_id database/creds/app-cli")
	vault(0, "lease_duration 30m", "lease renew -increment=30m", id)
	vault(0, "renewable true", "lease lookup", id)
	vault(0, "", "lease revoke", id)
	wait.For(t, time.Minute, "the login to be dropped", func() bool { return len(db.sql(t, "SELECT 1 FROM pg_roles WHERE rolname LIKE '%app-cli%'")) == 0 })
}

// TestVaultEngines_LeaderIsKilled ends leases while the leader and the database are both down.
func TestVaultEngines_LeaderIsKilled(t *testing.T) {
	need.Server(t)
	if testing.Short() || testcli.Race {
		t.Skip("SKIP: it takes several seconds: run it without -short and -race")
	}
	testpg.Programs(t)
	useSecretsKey(t)
	d := &drill{T: t, group: procs.GroupFor(t)}
	d.region = importOK(d.group.StartRegionAt(t.Context(), "supercluster", 3, procs.Place{Vault: true}))
	d.await(`"feature_level": *9`, "status", "-o", "json")
	leader := leaderOf(d)
	token := strings.TrimSpace(string(importOK(exec.CommandContext(t.Context(), "supercluster", "rbac", "init", "--config", d.region.Configs[leader]).Output())))
	node := func(i int) vaultEndpoint {
		return newVaultEndpoint(t, "http://"+d.region.Listen[(leader+i)%3]["vault"], token)
	}
	db := startVaultDatabase(t, node(1))
	db.role(t, "app-short", `"default_ttl":2`)
	node(0).want(t, "POST sys/mounts/transit", `{"type":"transit"}`, 204, "")
	ciphertext := node(2).ok(t, "PUT transit/encrypt/a", plainCanary).text("ciphertext")
	kept, revoked, short := db.issue(t, node(0), "creds/app"), db.issue(t, node(2), "creds/app"), db.issue(t, node(0), "creds/app-short")

	db.down.Store(true)
	node(0).want(t, "PUT sys/leases/revoke/"+revoked.LeaseID, `{"sync":false}`, 204, "")
	d.check(d.region.Servers[leader].Kill())
	before := db.refused.Load()
	wait.For(t, 2*time.Minute, "two attempts of the new leader", func() bool { return db.refused.Load() >= before+2 })
	if !db.exists(t, short.text("username")) {
		t.Fatal("the login was dropped before the outage")
	}
	db.down.Store(false)
	db.awaitDropped(t, revoked, short)
	node(2).want(t, "PUT sys/leases/renew", leaseBody(kept), 200, `"lease_duration":3600`)
	node(1).want(t, "PUT transit/decrypt/a", cipherBody(ciphertext), 200, plainCanary)
	if !db.works(t, kept.text("username"), kept.text("password")) {
		t.Error("a login was dropped before its lease ended")
	}
}
