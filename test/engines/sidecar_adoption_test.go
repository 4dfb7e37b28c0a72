package engines

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

// A sidecar's 503 for a broken connection to its application counts as that, and no other 503 does.
func TestSidecar_FailsOverWhenTheApplicationIsDown(t *testing.T) {
	m := newMeshRig(t)
	var runs, refusals atomic.Int64
	app := handler(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/break":
			breaking(&runs)(w, r)
		case "/refuse":
			refusals.Add(1)
			w.Header().Set(resources.FailureHeader, "connect")
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
	web := m.caller("web")
	m.serve("db", app)
	web.awaitStatus("db", "/", http.StatusOK)
	post := func(path string) int {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+web.listen+path, strings.NewReader("body"))
		if err != nil {
			t.Fatal(err)
		}
		req.Host = "db"
		res, err := web.client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		if got := res.Header.Get(resources.FailureHeader); got != "" {
			t.Errorf("%s: the caller received the header %q", path, got)
		}
		return res.StatusCode
	}
	if code := post("/break"); code != http.StatusServiceUnavailable || runs.Load() != 1 {
		t.Errorf("a POST with an unknown outcome: status %d after %d runs", code, runs.Load())
	}
	if web.get("db", "/break"); runs.Load() != 4 {
		t.Errorf("a GET ran %d times, want 3", runs.Load()-1)
	}

	admin := localAddress(freePort(t))
	web = m.sidecar(resources.EnvoyBootstrapOptions{ID: "web-2", Service: "web", Listen: localAddress(freePort(t)), Admin: admin})
	other := testxds.RunCountingApp(t)
	m.r.Register(t, "db", other.Port)
	wait.For(t, patience, "the second instance", func() bool { web.get("db", "/"); return other.Plain.Load() > 0 })
	ejected := func() bool {
		client := &envoy{t: t, listen: admin, client: web.client}
		if builtin, _ := builtinSidecars(t); builtin {
			return strings.Contains(client.awaitStatus("admin", "/metrics", http.StatusOK), `ejected_endpoints{service="db"} 1`)
		}
		return strings.Contains(client.awaitStatus("admin", "/clusters", http.StatusOK), "failed_outlier_check")
	}
	sent := int64(0)
	for range 24 {
		if post("/refuse") == http.StatusServiceUnavailable {
			sent++
		}
	}
	if sent == 0 || refusals.Load() != sent || ejected() {
		t.Errorf("%d of the application's %d refusals arrived, ejected: %v", sent, refusals.Load(), ejected())
	}

	m.serve("db", freePort(t))
	wait.For(t, patience, "the instance without an application is ejected", func() bool {
		if code := post("/"); code != http.StatusOK {
			t.Fatalf("a POST was not retried: status %d", code)
		}
		return ejected()
	})
}

// An Envoy that rejects changed intentions must not go on with the previous ones.
func TestSidecar_RejectedIntentionsDenyEverything(t *testing.T) {
	m, app, port := newMeshRig(t), rigApp(t), freePort(t)
	m.r.Register(t, "db", app, withSidecarPort(port))
	db := m.sidecar(resources.EnvoyBootstrapOptions{Service: "db", Instance: fmt.Sprint(app)}, choosy[2:]...)
	db.listen = localAddress(port)
	db.awaitStatus("db", "/admin", http.StatusOK)
	m.Intend("admin", "*", "db", pb.IntentionAction_INTENTION_ACTION_DENY, &pb.HTTPRule{Regex: "/admin|/[a-z]{700}"})
	db.awaitStatus("db", "/admin", http.StatusForbidden)
	db.awaitStatus("db", "/open", http.StatusForbidden)
	wait.For(t, patience, "a warning", m.warns("the sidecar denies all requests"))
	m.Intend("admin", "*", "db", pb.IntentionAction_INTENTION_ACTION_DENY, &pb.HTTPRule{Prefix: "/admin"})
	db.awaitStatus("db", "/open", http.StatusOK)
	db.awaitStatus("db", "/admin", http.StatusForbidden)
}
