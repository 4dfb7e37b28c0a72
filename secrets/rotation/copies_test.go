//go:build integration

package rotation

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/secretspec"
	"supercluster/secrets/store"
	"supercluster/test/testutil/wait"
)

type unreachableCopies struct{ noCopies }

func (unreachableCopies) AwaitDelivery(context.Context, registry.Ref, *pb.Secret) error {
	return failed("dc2 is away")
}

func withUnreachableCopy(c *Config) { c.Copies = unreachableCopies{} }

func TestCopies_RetirementWaitsForARegion(t *testing.T) {
	n := newNode(t)
	s := newIssuer(n)
	s.attach("api", "/", "overlap {}") // the setting does not make a rotation urgent
	n.rotate("api", 0)
	n.start(withUnreachableCopy)
	for _, id := range []string{"a", "b", "b"} {
		resp, err := n.request(Request{Name: "api", ID: id})
		if n.check(err); !strings.Contains(strings.Join(resp.GetWarnings(), ""), notRevoked+"dc2 is away") {
			t.Fatalf("request %s has the warnings %q", id, resp.GetWarnings())
		}
	}
	if n.stop(); len(s.retired) > 0 {
		t.Fatal("a credential was retired:", s.retired)
	}
	n.start()
	n.check(n.attempt("api"))
	s.wantOnlyCurrent()
}

func TestCopies_OverlapBeginsWithDelivery(t *testing.T) {
	n := newNode(t)
	newIssuer(n)
	n.rotate("api", 0)
	n.start(withUnreachableCopy)
	_, err := n.request(Request{Name: "api", Overlap: new(2 * time.Hour)})
	n.check(err)
	n.stop()
	n.edit("api", func(d *store.Draft) {
		const outage = 3 * 3600
		secretspec.Version(d.Secret, 1).ValidUntil.Seconds -= outage
		secretspec.Version(d.Secret, 2).Created.Seconds -= outage
		d.Secret.Status.Rotation.Attempted.Seconds -= outage
	})
	n.start()
	n.settle("api")
	m := proto.CloneOf(n.secret("api"))
	if v := secretspec.Version(m, 1); v.GetRetired() || time.Until(v.GetValidUntil().AsTime()).Round(10*time.Minute) != 2*time.Hour {
		t.Fatal("want two more hours for", v)
	}
	if deferOverlaps(m, false, time.Now()) || deferOverlaps(m, true, time.Now()) {
		t.Fatal("a second outage restarts the overlap period")
	}
}

func TestCopies_OnlyLeakedVersionsSkipDelivery(t *testing.T) {
	n := newNode(t)
	s := newIssuer(n)
	s.attach("api", "/", "overlap {}")
	n.rotate("api", 0)
	n.start(withUnreachableCopy)
	s.respond(func(w http.ResponseWriter, _ *http.Request, r *hookRequest) bool {
		fails := r.Step == stepRetire && r.Version == 1
		if fails {
			w.WriteHeader(http.StatusInternalServerError)
		}
		return fails
	})
	_, err := n.request(Request{Name: "api", Overlap: new(time.Duration(0))})
	n.check(err)
	n.check(n.attempt("api"))
	s.override.Store(nil)
	n.check(n.attempt("api"))
	for _, v := range n.secret("api").GetStatus().GetVersions() {
		if v.GetRetired() != (v.GetVersion() == 1) {
			t.Errorf("version %d: retired is %t", v.GetVersion(), v.GetRetired())
		}
	}
}

func TestCopies_BacklogLeavesRoomForALeak(t *testing.T) {
	n := newNode(t)
	s := newIssuer(n)
	n.start(withUnreachableCopy)
	for range secretspec.MaxVersions / 2 {
		n.check(n.attempt("api"))
	}
	n.wantError(n.attempt("api"), "dc2 is away")
	resp, err := n.request(Request{Name: "api", Overlap: new(time.Duration(0))})
	if n.check(err); len(resp.GetWarnings()) != 1 || !strings.Contains(resp.GetWarnings()[0], "cannot log in") {
		t.Fatal(resp.GetWarnings())
	}
	s.wantOnlyCurrent()
}

// loginsOfAnUnreachableCopy sets no expiry, but still removes that of a login that is current again.
func loginsOfAnUnreachableCopy(n *pgNode) {
	restored, served := n.rotate("db", 0), n.rotate("db", time.Hour)
	n.start(withUnreachableCopy)
	n.check(n.rollback("db", 2))
	wait.For(n, time.Minute, "the removal of the expiry", func() bool { return !n.expires(restored) })
	for range 2 {
		n.rotateWarned(time.Microsecond, "dc2 is away")
	}
	if n.login(served) != nil || n.expires(served) {
		n.Fatal("the login of the copy was retired")
	}
	n.start()
	wait.For(n, time.Minute, "the retirement", func() bool { return secretspec.Version(n.secret("db"), 3).GetRetired() })
	n.wantDead(served)
}

// leakWhileUndeliverable ends a login although its rotation is interrupted before or after the commit.
func leakWhileUndeliverable(n *pgNode) {
	n.start(func(c *Config) { c.Copies = newerCopies{obstacle: failed("fenced")} })
	for _, point := range []int32{beforeCommit, beforeCommit + 1} {
		leaked, version := n.read("db", 0), n.version("db")
		if err := n.attempt("db"); err == nil || !strings.Contains(fault.TextOf(err), "--overlap 0s") {
			n.Fatal(err)
		}
		n.at(point, func() error { return failed("interrupted") })
		_, err := n.request(Request{Name: "db", Overlap: new(time.Duration(0))})
		n.wantError(err, "interrupted")
		wait.For(n, time.Minute, "the retry", func() bool { return secretspec.Version(n.secret("db"), version).GetRetired() })
		n.wantDead(leaked)
	}
}

func TestConnectionString(t *testing.T) {
	for text, want := range map[string]bool{
		"password=x host=db": true, "host=db\npassword = x": true, "postgres://app:x@db": true, "postgres://app@db": false, "sslpassword=x": false,
	} {
		if connectionString().MatchString(text) != want {
			t.Errorf("%q: want %t", text, want)
		}
	}
}
