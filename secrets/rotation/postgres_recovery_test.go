//go:build integration

package rotation

import (
	"context"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/secretspec"
	"supercluster/secrets/store"
	"supercluster/test/testutil/wait"
)

// prunedVersions finds the logins of versions that are gone, or that a restored backup never had.
func prunedVersions(n *pgNode) {
	n.rotate("db", 0)
	n.rotate("db", 0)
	n.edit("db", func(d *store.Draft) {
		d.Secret.Rotation.Overlap.Reset()
		d.Secret.Status.Versions = d.Secret.Status.Versions[:1]
		d.Secret.Status.Version, d.Secret.Status.Rotation = 1, nil
	})
	n.rotate("db", 0)
	n.awaitOnlyCurrentLogin()
	n.check(n.login(n.read("db", 0)))
}

// adoptedLogins changes the marker of a secret, as an adoption in another region does.
func adoptedLogins(n *pgNode) {
	n.configure("sibling", `postgres {address: %q role: %q admin_secret: "admin" sslmode: "disable"}`, n.pg.Address, n.role)
	sibling, former := n.rotate("sibling", 0), n.rotate("db", 0)
	n.edit("db", func(d *store.Draft) { d.Secret.Status.Created, d.Secret.Status.Rotation = timestamppb.Now(), nil })
	n.rotate("db", 0)
	n.wantDead(former)

	// The rotation ID of another secret's login is not enough.
	id := secretspec.Version(n.secret("sibling"), 0).GetRotationId()
	n.put("db", fields{"user": sibling["user"], "password": "unknown"})
	n.edit("db", func(d *store.Draft) {
		v := secretspec.Version(d.Secret, 0)
		v.Rotated, v.RotationId, v.RevokedBy = true, id, secretspec.MethodPostgres
	})
	if n.rotateWarned(0, "is not revoked"); n.login(sibling) != nil || n.expires(sibling) {
		n.Fatal("the login of another secret was retired")
	}
}

// restoredLogins returns to a version whose login has since expired, and then been dropped.
func restoredLogins(n *pgNode) {
	for _, drop := range []bool{false, true} {
		lost := n.rotate("db", 0)
		session, err := n.pg.Connect(n.Context(), lost["user"], lost["password"]) // keeps the login from being dropped
		n.check(err)
		backup := proto.CloneOf(n.secret("db").GetStatus())
		working := n.rotate("db", 0)
		n.stop()
		if drop {
			n.sql("DROP ROLE %s", identifier(lost["user"]))
		}
		backup.Rotation.Cleanup = timestamppb.Now()
		n.edit("db", func(d *store.Draft) { d.Secret.Status = proto.CloneOf(backup); d.Secret.Rotation.Overlap.Reset() })
		n.start()
		wait.For(n, time.Minute, "the failure", func() bool { return strings.Contains(n.status("db").GetError(), "has been dropped or has expired") })
		if n.login(working) != nil || n.expires(working) {
			n.Fatal("the only login that works was retired")
		}
		n.check(n.login(n.rotate("db", time.Hour)))
		n.wantDead(working)
		n.wantDead(lost)
		if v := secretspec.Version(n.secret("db"), backup.GetVersion()); !v.GetRetired() || secretspec.InOverlap(v, time.Now()) {
			n.Fatal("a login that does not work is in its overlap period:", v)
		}
		if n.check(session.Close(n.Context())); n.status("db").GetError() != "" {
			n.Fatal(n.status("db"))
		}
	}
}

// leakDuringAnOutage ends all earlier logins, although the first attempt cannot log in.
func leakDuringAnOutage(n *pgNode) {
	old := []fields{n.read("db", 0), n.rotate("db", time.Hour), n.rotate("db", time.Hour)}
	n.put("admin", fields{"password": "wrong"})
	_, err := n.request(Request{Name: "db", Overlap: new(time.Duration(0))})
	n.wantError(err, "the rotation will be retried")
	n.put("admin", fields{"password": adminPassword})
	wait.For(n, time.Minute, "the retry", func() bool { return secretspec.Version(n.secret("db"), 3).GetRetired() })
	for _, f := range old {
		n.wantDead(f)
	}
	if n.check(n.login(n.read("db", 0))); secretspec.Previous(n.secret("db"), time.Now()) != nil || n.status("db").GetError() != "" {
		n.Fatal(n.secret("db"))
	}
}

func TestLoginName_FitsForAnyID(t *testing.T) {
	for size := range 100 {
		if name := loginName(strings.Repeat("é", 31), strings.Repeat("a", size)); len(name) > secretspec.MaxPostgresName || !utf8.ValidString(name) {
			t.Errorf("an ID of %d bytes gives %q", size, name)
		}
	}
}

// newerCopies are ahead of a secret until it has a version after the restored one.
type newerCopies struct {
	restored uint64
	obstacle error
}

func (c newerCopies) CheckDelivery(registry.Ref) error { return c.obstacle }

func (c newerCopies) AwaitDelivery(context.Context, registry.Ref, *pb.Secret) error {
	return c.obstacle
}

func (c newerCopies) MayBeAhead(m *pb.Secret) (bool, error) {
	return m.GetStatus().GetVersion() == c.restored, nil
}

// loginsOfCopies keeps a login that only other regions know, until a new version replaces it.
func loginsOfCopies(n *pgNode) {
	n.rotate("db", 0)
	backup := proto.CloneOf(n.secret("db").GetStatus())
	served := n.rotate("db", time.Hour)
	n.stop()
	backup.Rotation.Cleanup = timestamppb.Now()
	n.edit("db", func(d *store.Draft) { d.Secret.Status = proto.CloneOf(backup); d.Secret.Rotation.Overlap.Reset() })
	n.start(func(c *Config) { c.Copies = newerCopies{obstacle: failed("not sent")} })
	wait.For(n, time.Minute, "the failure", func() bool { return strings.Contains(n.status("db").GetError(), "not sent") })
	n.wantError(n.attempt("db"), "not sent")
	n.start(func(c *Config) { c.Copies = newerCopies{restored: backup.GetVersion()} })
	if n.settle("db"); n.login(served) != nil || n.expires(served) {
		n.Fatal("the login of the copies was retired")
	}
	n.rotate("db", 0)
	n.wantDead(served)
}
