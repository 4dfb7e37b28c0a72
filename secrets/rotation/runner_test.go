//go:build integration

package rotation

import (
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/secretspec"
	"supercluster/secrets/store"
	"supercluster/test/testutil/wait"
)

func TestRotate_Password(t *testing.T) {
	n := newNode(t)
	n.wantError(n.attempt("app"), "there is no secret")
	n.put("app", fields{"user": "app"})
	n.wantError(n.attempt("app"), "supercluster secret rotate app --password password")
	n.configure("app", `password {field: "key" length: 1000 characters: "0123456789999"}`)
	f := n.rotate("app", time.Hour)
	if key := f["key"]; f["user"] != "app" || len(key) != 1000 || strings.Trim(key, "0123456789") != "" || strings.Count(key, "9") > 200 {
		t.Fatal(f)
	}
	if secretspec.Previous(n.secret("app"), time.Now()).GetVersion() != 1 {
		t.Fatal(n.secret("app"))
	}
	n.wantHidden(f["key"])

	var callers sync.WaitGroup
	for i := range 6 {
		callers.Go(func() {
			if _, err := n.request(Request{Name: "app", ID: fmt.Sprint(i % 3)}); err != nil {
				t.Error(err)
			}
		})
	}
	if callers.Wait(); n.version("app") != 5 {
		t.Fatalf("three request IDs led to version %d, want 5", n.version("app"))
	}

	n.edit("app", func(d *store.Draft) { d.Destroy(secretspec.Version(d.Secret, 0)) })
	if f := n.rotate("app", 0); len(f) != 1 {
		t.Fatal(f)
	}
}

func TestKeyPair(t *testing.T) {
	for _, algorithm := range secretspec.KeyAlgorithms[:4] { // the larger RSA keys take seconds
		f, err := keyPair(algorithm)
		if err != nil {
			t.Fatal(err)
		}
		privateBlock, _ := pem.Decode([]byte(f["private_key"]))
		publicBlock, _ := pem.Decode([]byte(f["public_key"]))
		private, errPrivate := x509.ParsePKCS8PrivateKey(privateBlock.Bytes)
		public, errPublic := x509.ParsePKIXPublicKey(publicBlock.Bytes)
		if errPrivate != nil || errPublic != nil || !public.(interface{ Equal(crypto.PublicKey) bool }).Equal(private.(crypto.Signer).Public()) {
			t.Errorf("%s: the keys do not match: %v, %v", algorithm, errPrivate, errPublic)
		}
	}
}

func TestSchedule(t *testing.T) {
	n := newNode(t)
	const hourly = "password {} every {seconds: 3600}"
	names := []string{"missed", "recent", "deleted", "copy"}
	for _, name := range names {
		n.configure(name, hourly)
		n.settle(name)
	}
	n.wantAudited("Rotation/Rotate", "missed")
	n.mu.Lock()
	if !slices.ContainsFunc(n.events, func(e Event) bool { return e.Reason == "scheduled rotation: rotated to version 1" }) {
		t.Errorf("no audit event has the version: %v", n.events)
	}
	n.mu.Unlock()
	recent := n.status("recent").GetNext()
	n.stop()
	for _, name := range names {
		n.edit(name, func(d *store.Draft) {
			if name != "recent" {
				d.Secret.Status.Rotation.Last = timestamppb.New(d.Now.Add(-100 * time.Hour))
			}
			switch name {
			case "deleted":
				d.Delete(secretspec.Version(d.Secret, 0))
			case "copy":
				d.Secret.Status.Home = "dc2"
			}
		})
	}
	n.start()
	n.configure("quick", "password {} every {seconds: 1}")
	wait.For(n, time.Minute, "two scheduled rotations", func() bool { return n.version("quick") >= 2 })
	n.settle("missed")
	for name, want := range map[string]uint64{"missed": 2, "recent": 1, "deleted": 1, "copy": 1} {
		if got := n.version(name); got != want {
			t.Errorf("%s is at version %d, want %d", name, got, want)
		}
	}
	if !n.status("recent").GetNext().AsTime().Equal(recent.AsTime()) {
		t.Error("a restart moved the schedule")
	}
	n.wantError(n.attempt("copy"), "read-only copy")

	n.configure("recent", "password {} every {seconds: 7200}")
	wait.For(n, time.Minute, "the new schedule", func() bool { return n.status("recent").GetNext().AsTime().Equal(recent.AsTime().Add(time.Hour)) })
	n.edit("quick", func(d *store.Draft) { d.Secret.Rotation = nil })
	n.edit("recent", func(d *store.Draft) { d.Secret = nil })
	term := n.runner.term.Load()
	wait.For(n, time.Minute, "only one secret in the queue", func() bool {
		term.mu.Lock()
		defer term.mu.Unlock()
		return term.queue.byTime.Len() == 1 && len(term.queue.byKey) == 1 && n.status("quick").GetNext() == nil
	})
}

func TestSlots_OneTargetCannotFillTheRegion(t *testing.T) {
	s, taken := slots{}, 0
	job := func(tenant int, target string) map[pool]int {
		return (&entry{ref: registry.RefTo(record.KindSecret, fmt.Sprint("t", tenant), "", "a"), target: target}).pools()
	}
	for i := range 1000 {
		if s.take(job(i%100, "dead")) {
			taken++
		}
	}
	if taken != maxTargetJobs || !s.take(job(0, "alive")) || !s.take(job(99, "")) {
		t.Fatalf("one target took %d slots", taken)
	}
}

func TestBackoff(t *testing.T) {
	for failures, want := range map[uint32]time.Duration{1: time.Second, 4: 8 * time.Second, 10: maxBackoff, 1 << 31: maxBackoff} {
		if got := backoff(failures); got != want {
			t.Errorf("after %d failures: got %v, want %v", failures, got, want)
		}
	}
}
