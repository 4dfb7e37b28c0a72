//go:build full

package rotation

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"supercluster/test/testutil/testpg"
)

// results returns what each of some statements gives in a new session: its first column, or its SQLSTATE.
func (n *pgNode) results(f fields, database string, statements ...string) (all []string) {
	n.Helper()
	config, err := pgconn.ParseConfig("postgres://" + n.pg.Address + "/" + database + "?sslmode=disable")
	n.check(err)
	config.User, config.Password = f["user"], f["password"]
	conn, err := pgconn.ConnectConfig(n.Context(), config)
	n.check(err)
	defer conn.Close(n.Context())
	for _, statement := range statements {
		column, err := testpg.Column(n.Context(), conn, statement)
		all = append(all, fmt.Sprint(statement, column, codeOf(err), "\n"))
	}
	return all
}

// wantLikeRole rotates, and checks that some statements have the same results for the login as for the role.
func (n *pgNode) wantLikeRole(statements ...string) {
	n.Helper()
	login := n.rotate("db", time.Hour)
	for _, database := range []string{"postgres", "template1"} {
		got := n.results(login, database, statements...)
		want := n.results(fields{"user": n.role, "password": "first"}, database, statements...)
		if !slices.Equal(got, want) {
			n.Fatalf("in %s, the login gets\n%s\nand the role\n%s", database, got, want)
		}
	}
}

func memberships(n *pgNode) {
	n.sql(`ALTER ROLE %s NOINHERIT CREATEDB; CREATE ROLE owner; CREATE ROLE reader; CREATE ROLE stranger; GRANT owner TO %[1]s;
		CREATE TABLE owned (); ALTER TABLE owned OWNER TO owner;
		CREATE TABLE shown (); GRANT SELECT ON shown TO reader`, identifier(n.role))
	if n.sql("SELECT current_setting('server_version_num')::int >= 160000")[0] == "t" {
		n.sql("GRANT reader TO %s WITH INHERIT TRUE, SET FALSE, ADMIN TRUE", identifier(n.role))
	}
	uses := []string{
		"SELECT current_user", "TABLE owned", "TABLE shown", "SELECT rolcreatedb FROM pg_roles WHERE rolname = current_user",
		"BEGIN; GRANT reader TO stranger", "ROLLBACK", "SET ROLE reader", "SET ROLE stranger", "SET ROLE owner", "TABLE owned",
		"RESET ROLE", "SELECT current_user", "SET ROLE NONE", "TABLE owned", "TABLE shown",
	}
	n.wantLikeRole(uses...)
	for _, setting := range []string{"SET role = owner", "IN DATABASE template1 SET role = none", "SET role = stranger"} {
		n.sql("ALTER ROLE %s %s", identifier(n.role), setting)
		n.wantLikeRole(uses...)
	}
	// A superuser can become any role, but its login cannot.
	n.sql("ALTER ROLE %s SUPERUSER; ALTER ROLE %s SUPERUSER", identifier(n.role), n.admin)
	n.rotateWarned(time.Hour, "its parameter role", "is a superuser")
	if got := n.results(n.read("db", 0), "postgres", "SELECT current_user"); !strings.Contains(got[0], n.role) {
		n.Fatal("the login of a superuser gets", got)
	}
}

func roleSettings(n *pgNode) {
	var shown []string
	for _, setting := range []string{
		`SET search_path = "$user", 'a, b', 'Q"uote', 'it''s'`, `IN DATABASE template1 SET search_path = ''`, "SET DateStyle = SQL, DMY",
		"SET default_transaction_read_only = on", "SET default_transaction_isolation = serializable",
		"SET temp_tablespaces = pg_default, 'No such'",
		"IN DATABASE template1 SET default_text_search_config = 'only.there'", "SET client_encoding = LATIN1",
		"SET statement_timeout = '1min'",
	} {
		n.sql("ALTER ROLE %s %s", identifier(n.role), setting)
		_, rest, _ := strings.Cut(setting, "SET ")
		shown = append(shown, "SHOW "+strings.Fields(rest)[0])
	}
	n.wantLikeRole(shown...)

	n.sql("ALTER ROLE %s SET app.tenant = 'a=b'", identifier(n.role))
	n.wantError(n.attempt("db"), "has the parameter app.tenant, which the admin cannot give")
	n.sql("GRANT SET ON PARAMETER app.tenant TO %s", n.admin)
	n.wantLikeRole("SHOW app.tenant")
}

func connectionLimits(n *pgNode) {
	n.sql("ALTER ROLE %s CONNECTION LIMIT 0", identifier(n.role))
	n.rotateWarned(0, "CONNECTION LIMIT 0")
	n.check(n.login(n.read("db", 0)))
	n.sql("ALTER ROLE %s CONNECTION LIMIT 7", identifier(n.role))
	if got := n.sql("SELECT rolconnlimit FROM pg_roles WHERE rolname = %s", literal(n.rotate("db", 0)["user"])); got[0] != "7" {
		n.Fatal("the limit of the login is", got)
	}
}

// severalHosts skips a server that hangs and one that is read-only, and applies both guards to every server.
func severalHosts(n *pgNode) {
	hung, err := net.Listen("tcp", "127.0.0.1:0")
	n.check(err)
	defer hung.Close()
	standby := testpg.Start(n.T)
	_, err = standby.Query(n.Context(), fmt.Sprintf(
		"CREATE ROLE %s LOGIN PASSWORD '%s'; ALTER ROLE %[1]s SET default_transaction_read_only = on",
		n.admin, adminPassword))
	n.check(err)
	n.connectTo(hung.Addr().String(), fmt.Sprintf(`sslmode: "disable" connect_timeout {seconds: 2} fallback_addresses: [%q, %q]`,
		standby.Address, n.pg.Address))
	n.check(n.login(n.rotate("db", time.Hour)))

	n.connectTo(standby.Address, fmt.Sprintf(`sslmode: "disable" fallback_addresses: %q`, n.pg.Address))
	n.start(func(c *Config) { c.IsServer = func(to netip.AddrPort) bool { return to.String() == n.pg.Address } })
	err = n.attempt("db")
	n.wantError(err, standby.Address+": the server is read-only")
	n.wantError(err, "belongs to a server of this region")
	n.put("admin", fields{ServerField: standby.Address + "?sslmode=disable"})
	n.wantError(n.attempt("db"), "is for another server")
}

func verifiedChain(n *pgNode) {
	_, port, _ := net.SplitHostPort(n.pg.Address)
	address := "localhost:" + port // the certificate has only the IP address
	n.connectTo(address, fmt.Sprintf(`sslmode: "verify-ca" ca: %q`, n.pg.CA))
	n.rotate("db", time.Hour)
	for _, settings := range []string{`sslmode: "verify-ca"`, fmt.Sprintf("ca: %q", n.pg.CA)} {
		n.connectTo(address, settings)
		n.wantError(n.attempt("db"), "cannot log in as the admin")
	}

	// Without Server Name Indication, the name is verified all the same.
	n.put("admin", fields{ParametersField: "sslsni=0"})
	n.wantError(n.attempt("db"), "cannot log in as the admin")
	n.connectTo(n.pg.Address, fmt.Sprintf("ca: %q", n.pg.CA))
	n.rotate("db", time.Hour)
	if name := (cluster{hidesName: true}).tlsConfig("db.example").ServerName; name != "" {
		n.Fatal("the handshake has the name", name)
	}
}
