//go:build integration

package rotation

import (
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/secretspec"
	"supercluster/secrets/store"
	"supercluster/test/testutil/testpg"
)

// rotateWarned rotates the secret db, and requires warnings with some texts.
func (n *pgNode) rotateWarned(overlap time.Duration, texts ...string) {
	n.Helper()
	resp, err := n.request(Request{Name: "db", Overlap: &overlap})
	n.check(err)
	for _, text := range texts {
		if all := resp.GetWarnings(); len(all) != len(texts) || !strings.Contains(strings.Join(all, "\n"), text) {
			n.Fatalf("got the warnings %q, want %q", all, texts)
		}
	}
}

func (n *pgNode) replaceFirst(with fields) {
	n.edit("db", func(d *store.Draft) { d.SetValue(1, &pb.SecretValue{Fields: with}) })
}

func usernameFields(n *pgNode) {
	old := n.read("db", 0)
	n.replaceFirst(fields{"username": n.role, "password": "first"})
	for range 2 {
		next := n.rotate("db", 0)
		n.wantDead(old)
		old = fields{"user": next["username"], "password": next["password"]}
		n.check(n.login(old))
	}
}

func destroyedInOverlap(n *pgNode) {
	first := n.read("db", 0)
	n.rotate("db", time.Hour)
	n.edit("db", func(d *store.Draft) { d.Destroy(secretspec.Version(d.Secret, 1)) })
	n.rotate("db", time.Hour)
	n.check(n.login(first))
	n.rotate("db", 0)
	n.wantDead(first)
}

// unknownCredentials leaves the role alone, because nothing shows that the secret had its password.
func unknownCredentials(n *pgNode) {
	first := n.read("db", 0)
	n.edit("db", func(d *store.Draft) { d.Destroy(secretspec.Version(d.Secret, 1)) })
	n.put("db", fields{"login": n.role, "password": "first", "url": "postgres://app:canary@db/app"})
	for _, overlap := range []time.Duration{time.Hour, 0} {
		n.rotateWarned(overlap, "version 1, 2 is not revoked", `field "url"`)
	}
	n.check(n.login(first))
}

func replicationRoles(n *pgNode) {
	n.role = "replicator"
	n.sql("CREATE ROLE replicator LOGIN REPLICATION PASSWORD 'first'; GRANT replicator TO %s WITH ADMIN OPTION", n.admin)
	first := fields{"user": n.role, "password": "first"}
	n.replaceFirst(first)
	n.connectTo(n.pg.Address, `sslmode: "disable"`)
	n.check(n.pg.AddRule(n.Context(), "host replication replicator 127.0.0.1/32 scram-sha-256"))
	n.wantError(n.attempt("db"), "has the attribute REPLICATION")
	n.sql("ALTER ROLE %s SUPERUSER", n.admin)
	if n.wantError(n.attempt("db"), "but not for its members"); n.expires(first) {
		n.Fatal("a rotation that failed has set an expiry")
	}
	n.check(n.pg.AddRule(n.Context(), "host replication +replicator 127.0.0.1/32 scram-sha-256"))
	for _, attributes := range []string{"REPLICATION", "NOREPLICATION SUPERUSER"} {
		n.sql("ALTER ROLE replicator %s", attributes)
		if attributes == "REPLICATION" {
			n.rotate("db", 0)
		} else {
			n.rotateWarned(0, "is a superuser")
		}
		f := n.read("db", 0)
		for _, mode := range []string{"true", "database"} {
			conn, err := pgconn.Connect(n.Context(), fmt.Sprintf("postgres://%s:%s@%s/postgres?sslmode=disable&replication=%s", f["user"], f["password"], n.pg.Address, mode))
			n.check(err)
			_, err = testpg.Column(n.Context(), conn, "IDENTIFY_SYSTEM")
			disconnect(n.Context(), conn)
			n.check(err)
		}
	}
}
