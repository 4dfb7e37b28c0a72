//go:build integration

package rotation

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/registry/secretspec"
	"supercluster/secrets/store"
	"supercluster/test/testutil/testreceiver"
	"supercluster/test/testutil/wait"
)

// issuer is an endpoint that keeps the installed passwords by rotation ID.
type issuer struct {
	*httptest.Server
	n *node
	// override, if set, may respond instead.
	override atomic.Pointer[func(http.ResponseWriter, *http.Request, *hookRequest) (responded bool)]

	mu        sync.Mutex
	installed map[string]string
	retired   []hookRequest
}

func newIssuer(n *node) *issuer {
	s := &issuer{n: n, installed: map[string]string{}}
	s.Server = httptest.NewTLSServer(s)
	n.Cleanup(func() { n.stop(); s.Close() })
	n.put("signing", fields{"key": testreceiver.Secret + "\n"})
	s.attach("api", "/", "")
	return s
}

func (s *issuer) attach(name, path, more string) {
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})
	s.n.configure(name, `webhook {url: %q ca: %q signing_secret: "signing#key" timeout {seconds: 30}} %s`, s.URL+path, ca, more)
}

func (s *issuer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	var req hookRequest
	if (&testreceiver.Request{Header: r.Header, Body: body}).Verify(testreceiver.Secret) != nil || json.Unmarshal(body, &req) != nil {
		s.n.Errorf("the request %s is not valid", body)
	}
	if override := s.override.Load(); override != nil && (*override)(w, r, &req) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if req.Step == stepRetire {
		delete(s.installed, req.RotationID)
		s.retired = append(s.retired, req)
		return
	}
	s.installed[req.RotationID] = req.Fields["password"]
	fmt.Fprintf(w, `{"fields": {"key_id": "canary-%s"}}`, req.RotationID)
}

func (s *issuer) respond(with func(http.ResponseWriter, *http.Request, *hookRequest) bool) {
	s.override.Store(&with)
}

// wantOnlyCurrent checks that the endpoint has the credential of the current version, and no other.
func (s *issuer) wantOnlyCurrent() {
	s.n.Helper()
	s.n.settle("api")
	f := s.n.read("api", 0)
	s.mu.Lock()
	defer s.mu.Unlock()
	if want := (fields{strings.TrimPrefix(f["key_id"], "canary-"): f["password"]}); !maps.Equal(s.installed, want) {
		s.n.Fatalf("the endpoint has %v, want %v", s.installed, want)
	}
}

func TestEndpoint_InstallsAndRetires(t *testing.T) {
	n := newNode(t)
	s := newIssuer(n)
	n.edit("api", func(d *store.Draft) { d.Secret.MaxVersions = 1 })
	n.put("api", fields{"password": "first", "user": "app"})
	second := n.rotate("api", 0)
	s.wantOnlyCurrent()
	if second["user"] != "app" || len(s.retired) != 1 || s.retired[0].Fields["password"] != "first" || s.retired[0].RotationID != "" {
		t.Fatal(second, s.retired)
	}
	n.wantAudited("Rotation/Reveal", "signing")
	n.wantAudited("Rotation/Reveal", "api")

	// Versions that share a credential keep it, and retire it once.
	n.put("api", fields{"user": "other"})
	n.put("api", fields{"user": "third"})
	s.wantOnlyCurrent()
	n.rotate("api", 100*time.Millisecond)
	wait.For(n, time.Minute, "the retirement", func() bool { return secretspec.Version(n.secret("api"), 2).GetRetired() })
	if s.wantOnlyCurrent(); len(s.retired) != 2 {
		t.Fatal(s.retired)
	}

	// A failed retirement is retried, even if the version is destroyed meanwhile.
	s.respond(func(w http.ResponseWriter, _ *http.Request, r *hookRequest) bool {
		if r.Step == stepRetire {
			http.Error(w, "canary", http.StatusInternalServerError)
		}
		return r.Step == stepRetire
	})
	if resp, err := n.request(Request{Name: "api", Overlap: new(time.Duration(0))}); err != nil || len(resp.GetWarnings()) != 1 {
		t.Fatal(resp, err)
	}
	n.edit("api", func(d *store.Draft) { d.Destroy(secretspec.Version(d.Secret, 5)) })
	s.override.Store(nil)
	s.wantOnlyCurrent()
	if n.wantHidden("canary"); n.status("api").GetError() != "" {
		t.Fatal(n.status("api"))
	}
}

func TestEndpoint_KeepsTheCurrentCredentialOfADestroyedVersion(t *testing.T) {
	n := newNode(t)
	s := newIssuer(n)
	n.rotate("api", 0)
	n.put("api", fields{"user": "app"})
	n.rotate("api", time.Hour)
	n.stop()
	n.edit("api", func(d *store.Draft) { d.Destroy(secretspec.Version(d.Secret, 1)) })
	n.check(n.rollback("api", 2))
	n.edit("api", func(d *store.Draft) {
		d.Destroy(secretspec.Version(d.Secret, 2))
		for _, v := range d.Secret.GetStatus().GetVersions()[:2] { // the overlap period ends
			v.ValidUntil = v.GetCreated()
		}
	})
	n.start()
	if n.settle("api"); len(s.retired) > 0 {
		t.Fatal("the current credential was retired:", s.retired)
	}
	n.rotate("api", 0)
	if s.wantOnlyCurrent(); len(s.retired) != 2 {
		t.Fatal(s.retired)
	}
}

func TestEndpoint_RetryKeepsTheOverlap(t *testing.T) {
	n := newNode(t)
	newIssuer(n)
	n.rotate("api", 0)
	n.at(beforeCommit, func() error { return failed("injected") })
	_, err := n.request(Request{Name: "api", Overlap: new(time.Duration(0)), Message: "leak"})
	n.wantError(err, "injected")
	n.check(n.attempt("api"))
	if m := n.secret("api"); !secretspec.Version(m, 1).GetRetired() || secretspec.Version(m, 2).GetMessage() != "leak" {
		t.Fatal(m)
	}
}

func TestEndpoint_CrashAtEveryStep(t *testing.T) {
	n := newNode(t)
	s := newIssuer(n)
	n.rotate("api", 0)
	for point := int32(beforeInstall); point <= 8; point++ {
		before := n.version("api")
		reached := n.at(point, func() error { n.crash(); return context.Canceled })
		_, _ = n.request(Request{Name: "api", Overlap: new(time.Duration(0)), Actor: "alice"})
		n.stop()
		if f := n.read("api", 0); !reached.Load() || s.installed[strings.TrimPrefix(f["key_id"], "canary-")] != f["password"] {
			t.Fatalf("after a crash at %d, the current version is not installed", point)
		}
		n.start()
		if s.wantOnlyCurrent(); n.version("api") != before+1 || secretspec.Version(n.secret("api"), 0).GetAuthor() != "alice" {
			t.Fatal(point, n.secret("api"))
		}
	}

	// The credential that went to the old URL is retired, and never becomes a version.
	var leaked string
	n.at(beforeCommit, func() error { s.attach("api", "/moved", ""); leaked = n.status("api").GetPending(); return nil })
	_, err := n.request(Request{Name: "api", Overlap: new(time.Duration(0))})
	n.wantError(err, "settings changed")
	if s.wantOnlyCurrent(); secretspec.Version(n.secret("api"), 0).GetRotationId() == leaked {
		t.Fatal("the credential went to two endpoints")
	}
}

func TestEndpoint_BadResponses(t *testing.T) {
	n := newNode(t)
	s := newIssuer(n)
	var ids sync.Map
	for _, c := range []struct {
		status     int
		body, want string
	}{
		{500, "canary", "500 Internal Server Error"},
		{307, "", "redirects are not followed"},
		{202, "", "not complete"},
		{200, "<html>canary", "not valid"},
		{200, `{"password": "canary"}`, "not valid"},
		{200, `{"fields": {"canary": null}}`, "not valid"},
		{200, `{"fields": {"canary\n": "x"}}`, "invalid field name"},
		{200, `{"fields": {"a": "` + strings.Repeat("canary", 11000) + `"}}`, "exceeds 64 KiB"},
	} {
		s.respond(func(w http.ResponseWriter, _ *http.Request, r *hookRequest) bool {
			ids.Store(r.RotationID, true)
			w.Header().Set("Location", s.URL+"/canary")
			w.WriteHeader(c.status)
			fmt.Fprint(w, c.body)
			return true
		})
		err := n.attempt("api")
		if n.wantError(err, c.want); strings.Contains(err.Error(), "canary") || n.version("api") != 0 {
			t.Fatal(err, n.secret("api"))
		}
		n.wantHidden("canary")
	}
	if status := n.status("api"); status.GetFailures() < 8 || status.GetNext().AsTime().Sub(status.GetAttempted().AsTime()) < 2*time.Minute {
		t.Fatal("no backoff:", status)
	}
	s.override.Store(nil)
	n.rotate("api", 0)
	for id := range ids.Range {
		if id != secretspec.Version(n.secret("api"), 0).GetRotationId() {
			t.Fatal("the rotation ID changed between attempts")
		}
	}
}

func TestEndpoint_NeedsTheAuditLog(t *testing.T) {
	n := newNode(t)
	s := newIssuer(n)
	n.start(func(c *Config) {
		c.Audit = func(context.Context, Event) error { return fault.New(fault.Exhausted, "the audit log is full") }
	})
	if n.wantError(n.attempt("api"), "the audit log is full"); len(s.installed) > 0 {
		t.Fatal("a value was sent without an audit entry")
	}
}

func TestEndpoint_ThatHangsDelaysNoOtherSecret(t *testing.T) {
	n := newNode(t)
	s := newIssuer(n)
	var waiting, most atomic.Int32
	s.respond(func(_ http.ResponseWriter, r *http.Request, _ *hookRequest) bool {
		most.Store(max(most.Load(), waiting.Add(1)))
		<-r.Context().Done()
		waiting.Add(-1)
		return true
	})
	for i := range 2 * maxTenantJobs {
		s.attach(fmt.Sprint("slow/", i), "/", "every {seconds: 3600}")
	}
	wait.For(n, time.Minute, "the requests", func() bool { return waiting.Load() >= maxTenantTargetJobs })
	n.configure("quick", "password {} every {seconds: 3600}")
	if n.settle("quick"); most.Load() != maxTenantTargetJobs || n.version("quick") != 1 {
		t.Fatalf("%d requests waited at once", most.Load())
	}
}

func TestReturnedFields_DamagedResponses(t *testing.T) {
	const good = "\ufeff" + `{"fields": {"canary": "canary"}}` + "\r\n"
	if got, err := returnedFields([]byte(good)); err != nil || got["canary"] != "canary" {
		t.Fatal(got, err)
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		body := []byte(good)
		body[random.IntN(len(body))] = byte(random.Uint32())
		got, err := returnedFields(body)
		if err != nil && strings.Contains(err.Error(), "anar") || err == nil && len(got) != 1 {
			t.Fatalf("%q: got %v, %v", body, got, err)
		}
	}
}
