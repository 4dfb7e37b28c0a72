//go:build full

package node

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"supercluster/test/testutil/testpg"
	"supercluster/test/testutil/testvault"
	"supercluster/test/testutil/wait"
)

// TestVaultDatabase_Settings runs the same cases against Vault and SuperCluster, and then those that only SuperCluster passes.
func TestVaultDatabase_Settings(t *testing.T) {
	t.Parallel()
	common := func(t *testing.T, e vaultEndpoint) *vaultDatabase {
		db := startVaultDatabase(t, e)
		db.sql(t, "CREATE TABLE notes (note text); ALTER TABLE notes OWNER TO keeper; GRANT CREATE ON SCHEMA public TO keeper")
		t.Run("URLs", db.testURLs)
		t.Run("Failover", db.testFailover)
		t.Run("Statements", db.testStatementForms)
		t.Run("Stored", db.testStoredStatements)
		t.Run("Revocations", db.testRevocations)
		t.Run("Static", db.testStaticUser)
		t.Run("Locked", db.testLockedUsers)
		t.Run("Rename", db.testRenameAndMove)
		t.Run("Usual", db.testUsualSettings)
		t.Run("Root", db.testRotateRoot)
		return db
	}
	t.Run("Vault", func(t *testing.T) { common(t, newVaultEndpoint(t, testvault.StartRecent(t).URL, testvault.Token)) })
	t.Run("SuperCluster", func(t *testing.T) {
		d := startVaultDev(t)
		db := common(t, d.vaultEndpoint)
		t.Run("Guards", func(t *testing.T) { db.testURLGuards(t, d) })
		t.Run("LateStatements", db.testLateStatements)
		t.Run("StaticMethods", func(t *testing.T) { db.testStaticMethods(t, d) })
		t.Run("Expiry", func(t *testing.T) { db.testInheritedExpiry(t, d) })
		t.Run("Owners", func(t *testing.T) { db.testPasswordOwners(t, d) })
		t.Run("Cuts", db.testCutRotations)
	})
}

func jsonText(value any) string { return string(importOK(json.Marshal(value))) }

// connectionBody has the password that admin was created with.
func connectionBody(admin, url, more string) string {
	return fmt.Sprintf(`{"plugin_name":"postgresql-database-plugin","allowed_roles":"*","username":%q,"password":"CANARY-admin",
		"connection_url":%q%s}`, admin, url, more)
}

func postgresURL(hosts, query string) string {
	return "postgresql://{{username}}:{{password}}@" + hosts + "/postgres?" + query
}

func (db *vaultDatabase) wantEnded(t *testing.T, login vaultReply) {
	t.Helper()
	wait.For(t, time.Minute, "the end of "+login.LeaseID, func() bool { return !db.exists(t, login.text("username")) })
	if db.works(t, login.text("username"), login.text("password")) {
		t.Errorf("the login of %s still works", login.LeaseID)
	}
}

// dropByHand is needed for Vault, whose admin does not become a member of the login.
const dropByHand = `REVOKE ALL ON orders FROM "{{name}}"; DROP ROLE "{{name}}"`

func (db *vaultDatabase) testURLs(t *testing.T) {
	host, port, _ := strings.Cut(db.address, ":")
	keywords := "host=" + host + " port=" + port + " user={{username}} password={{password}} dbname=postgres "
	note := `INSERT INTO notes SELECT concat_ws(' ', ssl, current_setting('lock_timeout'), current_setting('application_name'))
		FROM pg_stat_ssl WHERE pid = pg_backend_pid();`
	db.role(t, "url", `"db_name":"url","creation_statements":`+jsonText(note+createLogin))
	for _, c := range []struct{ url, more, want string }{
		{postgresURL(db.address, "connect_timeout=5&application_name=a&lock_timeout=7s"), "", "t 7s a"},
		{postgresURL(db.address, "sslmode=allow&application_name=b&options=-c%20lock_timeout%3D8s"), "", "f 8s b"},
		{postgresURL(db.address, "sslmode=verify-ca&application_name=c"), `,"tls_ca":` + jsonText(db.pg.CA), "t 0 c"},
		{keywords + "sslmode=disable application_name='d e'", `,"tls_ca":""`, "f 0 d e"},
	} {
		db.want(t, "PUT database/config/url", connectionBody("keeper", c.url, c.more), 204, "")
		db.issue(t, db.vaultEndpoint, "creds/url")
		if got := db.sql(t, "DELETE FROM notes RETURNING note"); !slices.Equal(got, []string{c.want}) {
			t.Errorf("%s: the session had %q, want %q", c.url, got, c.want)
		}
	}
	db.want(t, "PUT database/config/bad", connectionBody("keeper", postgresURL(db.address, "nonsense=1"), ""), 400, "nonsense")
	db.want(t, "PUT database/config/bad", connectionBody("keeper", postgresURL(db.address, "sslmode=verify-ca"), ""), 400, "certificate")
}

// testFailover has two servers, which are read-only in turn.
func (db *vaultDatabase) testFailover(t *testing.T) {
	other := testpg.Start(t)
	servers := []*testpg.Server{other, db.pg}
	for _, pg := range servers {
		importOK(pg.Query(t.Context(), "CREATE ROLE mover LOGIN SUPERUSER PASSWORD 'CANARY-admin'; CREATE ROLE moved LOGIN"))
	}
	for i, primary := range []*testpg.Server{db.pg, other} {
		for _, pg := range servers {
			importOK(pg.Query(t.Context(), fmt.Sprintf("ALTER ROLE mover SET default_transaction_read_only = %t", pg != primary)))
			importOK(pg.Query(t.Context(), "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE usename = 'mover'"))
		}
		if i == 0 {
			url := postgresURL(other.Address+","+db.address, "target_session_attrs=read-write")
			db.want(t, "PUT database/config/pair", connectionBody("mover", url, ""), 204, "")
			db.role(t, "pair", `"db_name":"pair","creation_statements":"CREATE ROLE \"{{name}}\" LOGIN PASSWORD '{{password}}'"`)
			db.want(t, "PUT database/static-roles/moved", `{"db_name":"pair","username":"moved","rotation_period":"24h"}`, 204, "")
			standby := postgresURL(other.Address, "target_session_attrs=read-write")
			db.want(t, "PUT database/config/bad", connectionBody("mover", standby, ""), 400, "only")
		}
		db.want(t, "PUT database/rotate-role/moved", "", 204, "")
		for _, path := range []string{"creds/pair", "static-creds/moved"} {
			login := db.ok(t, "GET database/"+path, "")
			_ = importOK(primary.Connect(t.Context(), login.text("username"), login.text("password"))).Close(t.Context())
		}
	}
}

func (db *vaultDatabase) testStatementForms(t *testing.T) {
	encode := func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
	for _, form := range []func(sql string) any{
		func(sql string) any { return jsonText([]string{sql, "SELECT 1"}) },
		func(sql string) any { return encode(sql) },
		func(sql string) any { return encode(jsonText([]string{sql})) },
		func(sql string) any { return "BEGIN; " + sql + "; COMMIT;" },
		func(sql string) any { return []string{"START TRANSACTION ISOLATION LEVEL SERIALIZABLE", sql, "COMMIT"} },
		func(sql string) any { return "DO $$ BEGIN " + sql + "; END $$;" },
	} {
		create := form(strings.TrimSuffix(createLogin, ";"))
		db.role(t, "app-form", fmt.Sprintf(`"creation_statements":%s,"renew_statements":%s,"revocation_statements":%s`,
			jsonText(create), jsonText(form("INSERT INTO notes VALUES ('renewed')")), jsonText(form(dropByHand))))
		login := db.issue(t, db.vaultEndpoint, "creds/app-form")
		db.ok(t, "PUT sys/leases/renew", leaseBody(login))
		db.want(t, "PUT sys/leases/revoke", leaseBody(login), 204, "")
		db.wantEnded(t, login)
		if len(db.sql(t, "DELETE FROM notes RETURNING note")) != 1 {
			t.Errorf("%v: the renewal statements did not run", form("SQL"))
		}
	}
}

func (db *vaultDatabase) notingRole(t *testing.T, name, note string) {
	db.role(t, name, fmt.Sprintf(`"renew_statements":"INSERT INTO notes VALUES ('renew %s')","revocation_statements":%q`, note,
		`INSERT INTO notes VALUES ('revoke `+note+`'); GRANT "{{name}}" TO keeper; REASSIGN OWNED BY "{{name}}" TO keeper; `+dropByHand))
}

func (db *vaultDatabase) wantNotes(t *testing.T, want ...string) {
	t.Helper()
	if got := db.sql(t, "DELETE FROM notes RETURNING note"); !slices.Equal(got, want) {
		t.Errorf("the statements noted %q, want %q", got, want)
	}
}

// testStoredStatements checks that a lease uses the present statements of its role, and its own once the role is gone.
func (db *vaultDatabase) testStoredStatements(t *testing.T) {
	db.notingRole(t, "app-stored", "old")
	changed, deleted := db.issue(t, db.vaultEndpoint, "creds/app-stored"), db.issue(t, db.vaultEndpoint, "creds/app-stored")
	db.sql(t, `CREATE TABLE kept (); ALTER TABLE kept OWNER TO "`+deleted.text("username")+`"`)
	db.notingRole(t, "app-stored", "new")
	db.ok(t, "PUT sys/leases/renew", leaseBody(changed))
	db.want(t, "PUT sys/leases/revoke", leaseBody(changed), 204, "")
	db.want(t, "DELETE database/roles/app-stored", "", 204, "")
	db.want(t, "PUT sys/leases/renew", leaseBody(deleted), 400, "role")
	db.want(t, "PUT sys/leases/revoke", leaseBody(deleted), 204, "")
	db.wantEnded(t, changed)
	db.wantEnded(t, deleted)
	db.wantNotes(t, "renew new", "revoke new", "revoke old")
	db.sql(t, "TABLE kept")
}

// testLateStatements has a lease without statements, and one whose role moves to another connection.
func (db *vaultDatabase) testLateStatements(t *testing.T) {
	db.role(t, "app-late", `"max_ttl":0`)
	bare := db.issue(t, db.vaultEndpoint, "creds/app-late")
	db.notingRole(t, "app-late", "late")
	db.want(t, "DELETE database/roles/app-late", "", 204, "")
	db.want(t, "PUT sys/leases/revoke", leaseBody(bare), 204, "")
	db.wantEnded(t, bare)

	db.notingRole(t, "app-late", "own")
	left := db.issue(t, db.vaultEndpoint, "creds/app-late")
	db.role(t, "app-late", `"db_name":"url","renew_statements":"SELECT 1/0","revocation_statements":"SELECT 1/0"`)
	db.ok(t, "PUT sys/leases/renew", leaseBody(left))
	db.want(t, "PUT sys/leases/revoke", leaseBody(left), 204, "")
	db.wantEnded(t, left)
	db.wantNotes(t, "revoke late", "renew own", "revoke own")
}

// testRevocations ends a lease through each endpoint that can.
func (db *vaultDatabase) testRevocations(t *testing.T) {
	for _, request := range []string{
		"PUT sys/leases/revoke/ID", "PUT sys/revoke/ID", "PUT sys/leases/revoke-prefix/ends/creds", "PUT sys/revoke-prefix/ends",
		"PUT sys/leases/revoke-force/ends/creds/a", "PUT sys/revoke-force/ends", "DELETE sys/mounts/ends",
	} {
		db.send(t, "POST sys/mounts/ends", `{"type":"database"}`) // it exists after the first time
		db.want(t, "PUT ends/config/main", connectionBody("keeper", postgresURL(db.address, ""), ""), 204, "")
		db.want(t, "PUT ends/roles/a", fmt.Sprintf(`{"db_name":"main","creation_statements":%q}`, createLogin), 204, "")
		login := db.ok(t, "GET ends/creds/a", "")
		if !db.works(t, login.text("username"), login.text("password")) {
			t.Fatal("the login does not work")
		}
		db.want(t, strings.Replace(request, "ID", login.LeaseID, 1), "", 204, "")
		db.wantEnded(t, login)
	}
}

func (db *vaultDatabase) createUser(t *testing.T, name, options, admin string) {
	db.sql(t, fmt.Sprintf("CREATE ROLE %s PASSWORD 'first' %s; GRANT SELECT ON orders TO %[1]s; GRANT %[1]s TO %[3]s WITH ADMIN OPTION",
		name, options, admin))
}

func staticBody(connection, user string) string {
	return fmt.Sprintf(`{"db_name":%q,"username":%q,"rotation_period":"24h"}`, connection, user)
}

func (db *vaultDatabase) testStaticUser(t *testing.T) {
	db.createUser(t, "fixed", "LOGIN", "keeper")
	db.want(t, "PUT database/static-roles/static", staticBody("main", "fixed"), 204, "")
	previous := "first"
	for range 2 {
		login := db.issue(t, db.vaultEndpoint, "static-creds/static")
		if login.text("username") != "fixed" || db.works(t, "fixed", previous) {
			t.Errorf("the user is %s, or the previous password works", login.text("username"))
		}
		previous = login.text("password")
		db.want(t, "PUT database/rotate-role/static", "", 204, "")
	}
}

// testLockedUsers checks that no static role gets around the lock of an account, unless its statements remove it.
func (db *vaultDatabase) testLockedUsers(t *testing.T) {
	const role = "database/static-roles/app-locked"
	works := func() bool {
		login := db.ok(t, "GET database/static-creds/app-locked", "")
		return db.works(t, login.text("username"), login.text("password"))
	}
	for i, lock := range []string{"NOLOGIN", "LOGIN VALID UNTIL '2020-01-01'"} {
		user := fmt.Sprint("locked", i)
		db.createUser(t, user, lock, "keeper")
		if code, text := db.send(t, "PUT "+role, staticBody("main", user)); code >= 300 { // only SuperCluster warns of an expiry
			t.Fatalf("got %d %s", code, text)
		}
		db.want(t, "PUT database/rotate-role/app-locked", "", 204, "")
		if works() {
			t.Errorf("a user with %s can log in", lock)
		}
		db.want(t, "DELETE "+role, "", 204, "")
		statement := jsonText(`ALTER USER {{name}} WITH LOGIN PASSWORD '{{password}}' VALID UNTIL 'infinity';`)
		db.want(t, "PUT "+role, strings.TrimSuffix(staticBody("main", user), "}")+`,"rotation_statements":`+statement+"}", 204, "")
		login := db.ok(t, "GET database/static-creds/app-locked", "")
		db.want(t, "DELETE "+role, "", 204, "")
		if !db.works(t, user, login.text("password")) {
			t.Errorf("the statement has left %s, or deleting the role has ended the password", lock)
		}
	}
	db.want(t, "PUT "+role+"-first", staticBody("main", "locked0"), 204, "")
	db.want(t, "PUT "+role, staticBody("main", "locked0"), 204, "")
	db.sql(t, "ALTER ROLE locked0 NOLOGIN")
	if works() {
		t.Error("the second role of a locked user can log in")
	}
}

// testStaticMethods checks that a role with logins keeps them until it is deleted.
func (db *vaultDatabase) testStaticMethods(t *testing.T, d *vaultDev) {
	db.createUser(t, "grouped", "NOLOGIN", "keeper")
	db.want(t, "PUT database/static-roles/app-logins", staticBody("main", "grouped"), 204, "")
	stored := d.cli(t, "", "get secret database/static-creds/app-logins -o yaml")
	d.cli(t, strings.Replace(stored, "in_place: true", "in_place: false", 1), "apply -f -")
	db.want(t, "PUT database/config/main", `{"connection_url":`+jsonText(postgresURL(db.address, "application_name=renamed"))+`}`, 204, "")
	db.want(t, "PUT database/static-roles/app-logins", `{"rotation_period":"12h"}`, 204, "")
	db.want(t, "PUT database/rotate-role/app-logins", "", 204, "")
	login := db.issue(t, db.vaultEndpoint, "static-creds/app-logins")
	db.down.Store(true)
	db.want(t, "DELETE database/static-roles/app-logins", "", 500, "stays")
	db.want(t, "DELETE database/static-roles/static", "", 204, "")
	db.down.Store(false)
	db.want(t, "DELETE database/static-roles/app-logins", "", 204, "")
	if got := login.text("username"); !strings.HasPrefix(got, "grouped_") || db.exists(t, got) {
		t.Errorf("the user is %s, or it outlives the role", got)
	}
	if got := d.cli(t, "", "secret get database/config/main --field supercluster-parameters"); got != "application_name=renamed" {
		t.Errorf("rotation gets the parameters %q", got)
	}
	db.sql(t, "CREATE ROLE mighty LOGIN SUPERUSER")
	db.want(t, "PUT database/static-roles/app-mighty", staticBody("main", "mighty"), 500, "permission denied")
	db.want(t, "GET database/static-roles/app-mighty", "", 404, "")
}

func (db *vaultDatabase) wantPasswordOf(t *testing.T, user, path string) {
	t.Helper()
	if login := db.ok(t, "GET "+path, ""); login.text("username") != user || !db.works(t, user, login.text("password")) {
		t.Errorf("%s has the user %s, or its password does not work", path, login.text("username"))
	}
}

// testRenameAndMove creates the new role before it deletes the old one.
func (db *vaultDatabase) testRenameAndMove(t *testing.T) {
	db.createUser(t, "renamed", "LOGIN", "keeper")
	db.want(t, "PUT database/static-roles/app-a", staticBody("main", "renamed"), 204, "")
	db.want(t, "PUT database/static-roles/app-b", staticBody("main", "renamed"), 204, "")
	db.want(t, "DELETE database/static-roles/app-a", "", 204, "")
	db.wantPasswordOf(t, "renamed", "database/static-creds/app-b")
	db.want(t, "PUT database/rotate-role/app-b", "", 204, "")
	db.wantPasswordOf(t, "renamed", "database/static-creds/app-b")

	db.want(t, "POST sys/mounts/second", `{"type":"database"}`, 204, "")
	db.want(t, "PUT second/config/main", connectionBody("keeper", postgresURL(db.address, ""), ""), 204, "")
	db.want(t, "PUT second/static-roles/app-b", staticBody("main", "renamed"), 204, "")
	db.want(t, "DELETE database/static-roles/app-b", "", 204, "")
	db.wantPasswordOf(t, "renamed", "second/static-creds/app-b")
}

// testPasswordOwners continues testRenameAndMove.
func (db *vaultDatabase) testPasswordOwners(t *testing.T, d *vaultDev) {
	db.want(t, "PUT database/static-roles/app-a", staticBody("main", "renamed"), 204, "")
	db.want(t, "DELETE database/static-roles/app-a", "", 204, "")
	db.wantPasswordOf(t, "renamed", "second/static-creds/app-b")

	db.sql(t, "ALTER ROLE renamed PASSWORD 'foreign'")
	db.want(t, "DELETE sys/mounts/second", "", 204, "")
	if !db.works(t, "renamed", "foreign") {
		t.Error("a password that someone else has set was removed")
	}

	const destroy = "DELETE secret/metadata/database/static-creds/app-gone"
	db.want(t, "PUT database/static-roles/app-gone", staticBody("main", "renamed"), 204, "")
	db.want(t, "PUT sys/policies/acl/kv", `{"policy":"path \"secret/*\" { capabilities = [\"delete\"] }"}`, 204, "")
	var issued struct {
		Auth struct {
			Token string `json:"client_token"`
		}
	}
	_, text := db.send(t, "POST auth/token/create", `{"policies":["kv"]}`)
	if err := json.Unmarshal([]byte(text), &issued); err != nil || issued.Auth.Token == "" {
		t.Fatal("no token was issued:", err)
	}
	d.as(issued.Auth.Token).send(t, destroy, "")
	db.ok(t, "PUT secret/data/database/static-creds/app-gone", `{"data":{"a":"b"}}`)
	db.want(t, destroy, "", 204, "")
	login := db.ok(t, "GET database/static-creds/app-gone", "")
	db.want(t, destroy, "", 204, "")
	db.want(t, "GET database/static-roles/app-gone", "", 404, "")
	if !db.works(t, "renamed", login.text("password")) {
		t.Error("destroying the secret has removed the password")
	}
}

func (db *vaultDatabase) testUsualSettings(t *testing.T) {
	statement := jsonText([]string{`ALTER USER "{{name}}" WITH PASSWORD '{{password}}';`})
	for _, query := range []string{"prefer_simple_protocol=true", "statement_cache_mode=describe&statement_cache_capacity=0", "sslsni=0"} {
		body := connectionBody("keeper", postgresURL(db.address, query), `,"root_rotation_statements":`+statement)
		db.want(t, "PUT database/config/usual", body, 204, "")
	}
	db.want(t, "GET database/config/usual", "", 200, "ALTER USER")
	db.want(t, "PUT database/reset/usual", "", 204, "")
	db.role(t, "usual", `"db_name":"usual","rollback_statements":"SELECT 'undo'"`)
	db.want(t, "GET database/roles/usual", "", 200, "undo")
	db.createUser(t, "usual", "LOGIN", "keeper")
	body := strings.TrimSuffix(staticBody("usual", "usual"), "}") + `,"rotation_statements":` + statement + "}"
	db.want(t, "PUT database/static-roles/stated", body, 204, "")
	db.want(t, "GET database/static-roles/stated", "", 200, "ALTER USER")
	db.wantPasswordOf(t, "usual", "database/static-creds/stated")
}

func (db *vaultDatabase) testRotateRoot(t *testing.T) {
	db.sql(t, "CREATE ROLE chief LOGIN CREATEROLE PASSWORD 'CANARY-admin' IN ROLE keeper")
	db.createUser(t, "served", "LOGIN", "chief")
	db.want(t, "PUT database/config/root", connectionBody("chief", postgresURL(db.address, "sslmode=disable"), ""), 204, "")
	db.role(t, "root", `"db_name":"root"`)
	db.want(t, "PUT database/static-roles/served", staticBody("root", "served"), 204, "")
	for range 2 {
		db.want(t, "PUT database/rotate-root/root", "", 204, "")
		db.wantRootWorks(t)
	}
	if db.works(t, "chief", "CANARY-admin") {
		t.Error("the first password of the admin still works")
	}
}

func (db *vaultDatabase) wantRootWorks(t *testing.T) {
	t.Helper()
	db.want(t, "PUT database/config/root", `{"allowed_roles":"*"}`, 204, "")
	db.issue(t, db.vaultEndpoint, "creds/root")
	db.want(t, "PUT database/rotate-role/served", "", 204, "")
	db.issue(t, db.vaultEndpoint, "static-creds/served")
}

// testCutRotations loses the response to each message of rotate-root in turn. A failed request stores nothing more, so it
// leaves what a crash would.
func (db *vaultDatabase) testCutRotations(t *testing.T) {
	unfinished := 0
	for cut, wasCut := int64(1), true; wasCut; cut++ {
		db.left.Store(cut)
		_, text := db.send(t, "PUT database/rotate-root/root", "")
		wasCut = db.left.Swap(0) <= 0
		if strings.Contains(text, "keeps the old and the new password") {
			unfinished++
		}
		db.wantRootWorks(t)
	}
	if unfinished < 4 {
		t.Errorf("only %d rotations were interrupted", unfinished)
	}
	var clients sync.WaitGroup
	for range 4 {
		clients.Go(func() { db.want(t, "PUT database/rotate-root/root", "", 204, "") })
	}
	clients.Wait()
	db.wantRootWorks(t)

	db.createUser(t, "cut", "LOGIN", "chief")
	for cut, wasCut := int64(1), true; wasCut; cut++ {
		db.sql(t, "ALTER ROLE cut PASSWORD 'first'")
		db.left.Store(cut)
		db.send(t, "PUT database/static-roles/cut", staticBody("root", "cut"))
		wasCut = db.left.Swap(0) <= 0
		if code, _ := db.send(t, "GET database/static-roles/cut", ""); code == 404 {
			if !db.works(t, "cut", "first") {
				t.Fatalf("cut %d has lost the password of the user", cut)
			}
			continue
		}
		db.want(t, "PUT database/rotate-role/cut", "", 204, "")
		db.issue(t, db.vaultEndpoint, "static-creds/cut")
		db.want(t, "DELETE database/static-roles/cut", "", 204, "")
	}
}

// testURLGuards checks that a further host gets neither the stored password nor past the address filter.
func (db *vaultDatabase) testURLGuards(t *testing.T, d *vaultDev) {
	both := postgresURL(db.address+","+db.pg.Address, "")
	db.want(t, "PUT database/config/main", `{"connection_url":`+jsonText(both)+`}`, 400, "password: is required")
	db.want(t, "PUT database/config/main", `{"connection_url":`+jsonText(both)+`}`, 400, "secret get database/config/main --field password")
	d.cli(t, "", "secret get database/config/main --field password --tenant default --namespace default")
	db.want(t, "PUT database/config/main", `{"root_rotation_statements":"SELECT 1"}`, 400, "root_rotation_statements")
	db.want(t, "PUT database/static-roles/stated", `{"rotation_statements":"SELECT 1"}`, 400, "rotation_statements")
	configurer := d.withPaths(t, "configurer", "create:database/config/*")
	_, got := configurer.send(t, "PUT database/config/bound", connectionBody("keeper", both, ""))
	if strings.Count(got, "it is a loopback") != 2 {
		t.Errorf("got %s", got)
	}
	db.want(t, "PUT database/roles/x", `{"db_name":"main","creation_statements":"[\"CREATE ROLE {{name}}\""}`, 400, "not a JSON list")
}
