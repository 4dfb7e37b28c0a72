//go:build integration

package rotation

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/secretspec"
	"supercluster/secrets/store"
	"supercluster/test/testutil/testpg"
	"supercluster/test/testutil/wait"
)

const adminPassword = "canary-admin-password"

// pgNode has a secret db for a role of its own, and an admin that is not a superuser.
type pgNode struct {
	*node
	pg          *testpg.Server
	role, admin string
}

func (n *pgNode) connectTo(address, more string) {
	n.configure("db", `postgres {address: %q role: %q admin_secret: "admin" %s}`, address, n.role, more)
}

func (n *pgNode) sql(format string, args ...any) []string {
	n.Helper()
	column, err := n.pg.Query(n.Context(), fmt.Sprintf(format, args...))
	n.check(err)
	return column
}

func (n *pgNode) login(f fields) error {
	conn, err := n.pg.Connect(n.Context(), f["user"], f["password"])
	if err != nil {
		return err
	}
	return conn.Close(n.Context())
}

func (n *pgNode) wantDead(f fields) {
	n.Helper()
	if err := n.login(f); codeOf(err) != invalidPassword {
		n.Fatalf("the login of %s returned %v, want a rejection", f["user"], err)
	}
}

func (n *pgNode) logins() []string {
	return n.sql("SELECT rolname FROM pg_roles WHERE starts_with(rolname, %s) AND shobj_description(oid, 'pg_authid') IS NOT NULL", literal(n.role[:9]))
}

func (n *pgNode) awaitOnlyCurrentLogin() {
	n.Helper()
	wait.For(n, time.Minute, "the old logins to be dropped", func() bool {
		time.Sleep(50 * time.Millisecond) // each query starts a process
		return slices.Equal(n.logins(), []string{n.read("db", 0)["user"]})
	})
}

func (n *pgNode) expires(f fields) bool {
	return n.sql("SELECT coalesce(isfinite(rolvaliduntil), false) FROM pg_roles WHERE rolname = %s", literal(f["user"]))[0] == "t"
}

// underLoad rotates under clients that keep reading the secret and connecting.
func underLoad(n *pgNode) {
	rotations, err := strconv.Atoi(cmp.Or(os.Getenv("SUPERCLUSTER_ROTATIONS"), "20"))
	n.check(err)
	var done atomic.Bool
	var logins atomic.Int64
	var clients sync.WaitGroup
	defer clients.Wait()
	defer done.Store(true)
	for range 2 {
		clients.Go(func() {
			for !done.Load() {
				if err := n.login(n.read("db", 0)); err != nil {
					n.Error(err)
				}
				logins.Add(1)
			}
		})
	}
	var all []fields
	for range rotations {
		all = append(all, n.rotate("db", time.Hour))
	}
	for _, f := range all { // beyond max_versions, too
		n.check(n.login(f))
		if strings.Contains(n.pg.Log(), f["password"]) {
			n.Fatal("a password is in the log of PostgreSQL")
		}
	}
	n.Logf("%d rotations under %d logins", rotations, logins.Load())
}

func lifeOfALogin(n *pgNode) {
	n.sql(`CREATE SCHEMA life AUTHORIZATION %s; ALTER ROLE %[1]s SET search_path = life, "Other One"; ALTER ROLE %[1]s IN DATABASE postgres SET work_mem = '7MB'`,
		identifier(n.role))
	first := n.read("db", 0)
	second := n.rotate("db", 0)
	n.wantDead(first)
	n.wantAudited("Rotation/Reveal", "admin")
	if second["host"] != "db.example" || len(second["user"]) > 63 || !secretspec.Version(n.secret("db"), 1).GetRetired() {
		n.Fatal(second, n.secret("db"))
	}
	session, err := n.pg.Connect(n.Context(), second["user"], second["password"])
	n.check(err)
	defer session.Close(n.Context())
	got, err := testpg.Column(n.Context(), session, "CREATE TABLE t (); SELECT tableowner FROM pg_tables WHERE schemaname = 'life'; SHOW search_path; SHOW work_mem")
	if want := []string{n.role, `life, "Other One"`, "7MB"}; err != nil || !slices.Equal(got, want) {
		n.Fatalf("got %q, %v, want %q", got, err, want)
	}

	n.rotate("db", 0)
	n.wantDead(second)
	due := n.status("db").GetCleanup().AsTime().Add(dropDelay)
	wait.For(n, time.Minute, "an attempt to drop the login", func() bool { return n.status("db").GetCleanup().AsTime().After(due) })
	_, err = testpg.Column(n.Context(), session, "SELECT session_user; RESET ROLE; SELECT count(*) FROM t")
	n.check(errors.Join(err, session.Close(n.Context())))
	n.awaitOnlyCurrentLogin()
	n.sql("SELECT count(*) FROM life.t")

	// PostgreSQL ends the overlap period even without a leader.
	third := n.read("db", 0)
	fourth := n.rotate("db", 300*time.Millisecond)
	n.stop()
	wait.For(n, time.Minute, "the end of the overlap period", func() bool { return n.login(third) != nil })
	n.wantDead(third)
	n.check(n.login(fourth))
}

// storeFaults fails, and then crashes, before and after each update of a rotation.
func storeFaults(n *pgNode) {
	for _, crash := range []bool{false, true} {
		for point := int32(1); point <= 8; point++ {
			before, req := n.version("db"), Request{Name: "db", ID: fmt.Sprint(crash, point)}
			reached := n.at(point, func() error {
				if crash {
					n.crash()
				}
				return fault.New(fault.OutcomeUnknown, "injected")
			})
			if resp, err := n.request(req); !reached.Load() || err == nil && len(resp.GetWarnings()) == 0 {
				n.Fatalf("the fault at %d had no effect", point)
			}
			if crash {
				n.stop()
			}
			n.check(n.login(n.read("db", 0)))
			if crash {
				n.start()
				if n.settle("db"); point >= beforeInstall && n.version("db") != before+1 {
					n.Fatalf("the next leader did not finish the rotation that crashed at %d", point)
				}
			}
			_, err := n.request(req)
			n.check(cmp.Or(err, n.login(n.read("db", 0))))
			if n.version("db") != before+1 {
				n.Fatalf("%s: the version went from %d to %d", req.ID, before, n.version("db"))
			}
			n.settle("db")
		}
	}
	if logins := n.logins(); len(logins) != 16 {
		n.Fatalf("16 rotations created the logins %q", logins)
	}
	for version := uint64(1); version < n.version("db"); version++ {
		if f := n.read("db", version); n.login(f) != nil || !n.expires(f) {
			n.Fatalf("version %d is not in its overlap period", version)
		}
	}
}

// cutter forwards connections to a server. After a number of client messages, it forwards one more
// and drops the response.
func (n *pgNode) cutter(left *atomic.Int32) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	n.check(err)
	var running sync.WaitGroup
	n.Cleanup(func() { _ = listener.Close(); n.stop(); running.Wait() })
	running.Go(func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			server, err := net.Dial("tcp", n.pg.Address)
			if err != nil {
				n.Error(err, client.Close())
				return
			}
			running.Go(func() { _, _ = io.Copy(client, server); _ = client.Close() })
			running.Go(func() {
				defer server.Close()
				buffer := make([]byte, 64<<10)
				for size, err := client.Read(buffer); err == nil; size, err = client.Read(buffer) {
					if left.Add(-1) == 0 {
						_ = client.Close()
					}
					_, _ = server.Write(buffer[:size])
				}
			})
		}
	})
	return listener.Addr().String()
}

// networkFaults loses the response to each message of a rotation in turn.
func networkFaults(n *pgNode) {
	var left atomic.Int32
	n.connectTo(n.cutter(&left), `sslmode: "disable"`)
	failures := 0
	for cut, wasCut := int32(1), true; wasCut; cut++ {
		before, req := n.version("db"), Request{Name: "db", ID: fmt.Sprint(cut)}
		left.Store(cut)
		resp, err := n.request(req)
		wasCut = left.Swap(0) <= 0
		n.check(n.login(n.read("db", 0)))
		if err != nil {
			if failures++; strings.Contains(err.Error(), "sslmode") {
				n.Errorf("cut %d blames the settings: %v", cut, err)
			}
			_, err = n.request(req)
			n.check(cmp.Or(err, n.login(n.read("db", 0))))
		}
		if n.version("db") != before+1 {
			n.Fatalf("cut %d: the version went from %d to %d", cut, before, n.version("db"))
		}
		if len(resp.GetWarnings()) > 0 { // work that is left over would add messages to each later rotation
			n.rotate("db", time.Hour)
		}
	}
	if logins := n.logins(); failures < 10 || len(logins) != int(n.version("db"))-1 {
		n.Fatalf("%d failures and %d versions left %d logins", failures, n.version("db"), len(logins))
	}
}

func rollbacks(n *pgNode) {
	first := n.read("db", 0)
	second := n.rotate("db", time.Hour)
	if !n.expires(first) {
		n.Fatal("the password of the role does not expire")
	}
	n.check(n.rollback("db", 1))
	if n.settle("db"); n.expires(first) || n.expires(second) {
		n.Fatal("a password expires after the rollback")
	}
	fourth := n.rotate("db", time.Hour)
	n.check(n.rollback("db", 2))
	if n.settle("db"); n.expires(second) || !n.expires(first) {
		n.Fatal("the wrong password expires after the rollback")
	}
	n.rotate("db", 30*time.Second)
	n.wantError(n.rollback("db", 2), "less than a minute")
	if !n.expires(second) || !n.expires(fourth) {
		n.Fatal("a login that a rollback replaced never expires")
	}
	n.put("db", fields{"host": "other"}) // versions 6 and 7 have the same login
	n.rotate("db", 0)
	n.wantError(n.rollback("db", 6), "has been revoked")
	n.wantError(n.rollback("db", 7), "has been revoked")
	n.check(n.login(n.read("db", 0)))
}

func concurrentWrites(n *pgNode) {
	during := func(write func()) error {
		n.at(beforeCommit, func() error { write(); return nil })
		return n.attempt("db")
	}
	n.check(during(func() { n.put("db", fields{"host": "moved"}) }))
	if f := n.read("db", 0); f["host"] != "moved" || n.version("db") != 3 || n.login(f) != nil {
		n.Fatal("a write during a rotation was lost:", f)
	}

	n.wantError(during(func() { n.edit("db", func(d *store.Draft) { d.Delete(secretspec.Version(d.Secret, 0)) }) }), "was deleted")
	n.wantError(n.attempt("db"), "secret undelete")
	n.edit("db", func(d *store.Draft) { n.check(d.Undelete(secretspec.Version(d.Secret, 0))) })
	if n.settle("db"); n.version("db") != 4 || len(n.logins()) != 2 {
		n.Fatal("the rotation did not continue after the undelete:", n.secret("db"))
	}

	_, port, _ := net.SplitHostPort(n.pg.Address)
	n.wantError(during(func() { n.connectTo("127.0.0.1:0"+port, `sslmode: "require"`) }), "settings changed")
	n.settle("db")
	wait.For(n, time.Minute, "the abandoned login to be dropped", func() bool { return n.version("db") == 5 && len(n.logins()) == 3 })

	current := n.read("db", 0)
	n.wantError(during(func() { n.edit("db", func(d *store.Draft) { d.Secret = nil }) }), "was deleted")
	if _, exists := n.views.View().Secret(ref("db").NamespaceKey, "db"); exists || len(n.logins()) != 3 {
		n.Fatal("the rotation of a removed secret left something behind")
	}
	n.check(n.login(current))
}

func foreignRoles(n *pgNode) {
	lookalike := fields{"user": loginName(n.role, newID()), "password": "other"}
	n.sql("CREATE ROLE %s LOGIN PASSWORD 'other' IN ROLE %s", identifier(lookalike["user"]), identifier(n.role))
	n.configure("sibling", `postgres {address: %q role: %q admin_secret: "admin" sslmode: "disable"}`, n.pg.Address, n.role)
	sibling := n.rotate("sibling", 0)
	for _, f := range []fields{lookalike, sibling, n.read("admin", 0)} {
		n.put("db", f)
		n.rotateWarned(0, fmt.Sprint(n.version("db"), " is not revoked"))
		if n.login(f) != nil || n.expires(f) || secretspec.Version(n.secret("db"), n.version("db")-1).GetRetired() {
			n.Fatalf("role %s was retired", f["user"])
		}
	}

	// A login that owns an object cannot be dropped, which is not a failure.
	owner := n.read("db", 0)
	n.sql("CREATE SCHEMA stray AUTHORIZATION %s", identifier(owner["user"]))
	n.rotateWarned(0, "is not revoked")
	n.wantDead(owner)
	due := n.status("db").GetCleanup().AsTime().Add(dropDelay)
	wait.For(n, time.Minute, "an attempt to drop the login", func() bool { return n.status("db").GetCleanup().AsTime().After(due) })
	if n.status("db").GetError() != "" {
		n.Fatal(n.status("db"))
	}
}

func connectionErrors(n *pgNode) {
	fails := func(text string) {
		n.Helper()
		err := n.attempt("db")
		if n.wantError(err, text); strings.Contains(err.Error(), "canary") || n.version("db") != 1 || !strings.Contains(n.status("db").GetError(), text) {
			n.Fatal(err, n.secret("db"))
		}
	}
	n.connectTo(n.pg.Address, "")
	fails("certificate")
	n.connectTo(n.pg.Address, `sslmode: "require" database: "missing"`)
	fails("the database does not exist")
	// The rotation is retried in the background, so each fault begins before the last one ends.
	n.put("admin", fields{"password": adminPassword + "\n"})
	n.connectTo(n.pg.Address, `sslmode: "require"`)
	fails("white space")
	n.put("admin", fields{"password": ""})
	fails(`has no text in the field "password"`)

	n.edit("db", func(d *store.Draft) { d.Secret.Status.TenantBound = true })
	n.put("admin", fields{"password": adminPassword})
	fails("tenant-bound")
	n.start(func(c *Config) { c.IsServer = func(to netip.AddrPort) bool { return to.String() == n.pg.Address } })
	n.edit("db", func(d *store.Draft) { d.Secret.Status.TenantBound = false })
	fails("belongs to a server of this region")
	n.start(func(c *Config) { c.Paused = true })
	n.wantError(n.attempt("db"), "webhooks.paused")

	n.sql("ALTER ROLE %s NOCREATEROLE", n.admin)
	n.edit("db", func(d *store.Draft) { d.Secret.Status.Rotation = &pb.SecretRotationStatus{} })
	n.start()
	fails("CREATEROLE")
	n.check(n.login(n.read("db", 0)))
	n.sql("ALTER ROLE %s CREATEROLE", n.admin)
	wait.For(n, time.Minute, "the retry", func() bool { return n.version("db") == 2 && n.status("db").GetError() == "" })
	n.check(n.login(n.read("db", 0)))
}

func TestNeutralConfig_IgnoresTheEnvironment(t *testing.T) {
	for _, name := range strings.Fields("HOST PORT DATABASE USER PASSWORD PASSFILE APPNAME CONNECT_TIMEOUT SSLMODE SSLKEY SSLCERT SSLSNI SSLROOTCERT SSLCERTMODE " +
		"SSLPASSWORD SSLNEGOTIATION TARGETSESSIONATTRS SERVICE SERVICEFILE TZ OPTIONS MINPROTOCOLVERSION MAXPROTOCOLVERSION CHANNELBINDING REQUIREAUTH") {
		t.Setenv("PG"+name, "ambient")
	}
	c, err := neutralConfig()
	if err != nil || c.TLSConfig != nil || c.ValidateConnect != nil || c.RequireAuth != "" || c.Password != "unset" {
		t.Fatalf("got %+v, %v", c, err)
	}
}
