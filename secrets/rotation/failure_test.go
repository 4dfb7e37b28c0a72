//go:build integration

package rotation

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"supercluster/internal/base/fault"
	"supercluster/registry/secretspec"
	"supercluster/secrets/store"
	"supercluster/test/testutil/wait"
)

func TestRotate_Sealed(t *testing.T) {
	n := newNode(t)
	for _, name := range []string{"due", "unscheduled"} {
		n.configure(name, "password {} every {seconds: 3600}")
		n.settle(name)
	}
	n.keys.sealed.Store(fault.New(fault.Sealed, "this node is sealed"))
	if n.wantError(n.attempt("due"), "nothing will be retried"); n.status("due").GetError() != "" {
		t.Fatal(n.status("due"))
	}
	for _, name := range []string{"due", "unscheduled"} {
		n.edit(name, func(d *store.Draft) {
			status, past := d.Secret.Status.Rotation, timestamppb.New(d.Now.Add(-2*time.Hour))
			status.Last, status.Attempted, status.Failures = past, timestamppb.New(d.Now.Add(-time.Hour/2)), 20
		})
		wait.For(n, time.Minute, "the failure without a backoff", func() bool { return n.status(name).GetError() != "" && n.status(name).GetFailures() == 1 })
	}
	n.configure("unscheduled", "password {}")
	wait.For(n, time.Minute, "the obsolete error to be cleared", func() bool { return n.status("unscheduled").GetError() == "" })
	n.keys.sealed.Store(nil)
	wait.For(n, time.Minute, "the rotation", func() bool { return n.version("due") == 2 && n.status("due").GetError() == "" })
}

func TestRotate_RepeatedRequestFailsOnce(t *testing.T) {
	n := newNode(t)
	n.configure("db", `postgres {address: "db.invalid" role: "app" admin_secret: "missing"}`)
	n.wantError(n.attempt("db"), "the rotation will be retried")
	n.stop()
	n.edit("db", func(d *store.Draft) { d.Secret.Status.Rotation.Failures = 20 }) // no retry interferes
	n.start()
	for range 3 {
		_, err := n.request(Request{Name: "db", ID: "one call"})
		n.wantError(err, "cannot read admin_secret")
	}
	if n.status("db").GetFailures() != 21 {
		t.Fatal(n.status("db"))
	}
}

func TestRotate_OverlapLimitsEarlierVersions(t *testing.T) {
	n := newNode(t)
	s := newIssuer(n)
	n.rotate("api", 0)
	n.rotate("api", 10*time.Hour)
	n.check(n.attempt("api"))
	if !secretspec.InOverlap(secretspec.Version(n.secret("api"), 1), time.Now().Add(9*time.Hour)) {
		t.Fatal("the default overlap period shortened an earlier one")
	}
	n.rotate("api", 0)
	if s.wantOnlyCurrent(); secretspec.Previous(n.secret("api"), time.Now()) != nil {
		t.Fatal(n.secret("api"))
	}
}
