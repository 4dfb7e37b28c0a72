package xds

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/testutil/wait"
	"supercluster/registry"
	"supercluster/xds/resources"
)

// countingApp counts the requests that arrive with and without a verified caller.
type countingApp struct {
	port          int
	mutual, plain atomic.Int64
}

func runCountingApp(t *testing.T) *countingApp {
	a := &countingApp{}
	a.port = handler(t, func(_ http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Forwarded-Client-Cert") != "" {
			a.mutual.Add(1)
		} else {
			a.plain.Add(1)
		}
	})
	return a
}

// endJoinDelay publishes what the end of the next join delay changes.
func (p *publisher) endJoinDelay() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, t := range p.tenants {
		if end := t.mesh.Ends(); !end.IsZero() {
			p.step(t.mesh.Advance(p.view, end))
		}
	}
}

func (m *meshRig) endJoinDelay() {
	m.awaitPublished(m.t)
	m.variants.mu.Lock()
	defer m.variants.mu.Unlock()
	for _, x := range m.variants.all {
		x.publisher.endJoinDelay()
	}
}

func TestSidecar_AdoptionFailsNoRequest(t *testing.T) {
	m, one, two := newMeshRig(t, func(c *Config) { c.Limits.Join = time.Hour }), runCountingApp(t), runCountingApp(t)
	m.r.register(t, "db", one.port)
	options := resources.EnvoyBootstrapOptions{Service: "db", Instance: fmt.Sprint(one.port)}
	web, sidecar, port := m.caller("web"), m.sidecar(options), freePort(t)
	web.awaitStatus("db", "/", http.StatusOK)
	wait.For(t, patience, "the sidecar waits for its port", m.warns("has no sidecar port"))
	load := web.press("db", 2)
	grows := func(what string, n *atomic.Int64) {
		t.Helper()
		from := n.Load()
		wait.For(t, patience, what, func() bool { return n.Load() > from+20 })
		if load.failed.Load() > 0 {
			load.stop()
			t.Fatalf("%s: %d requests failed; the first: %s", what, load.failed.Load(), load.first)
		}
	}
	plain := &envoy{t: t, listen: localAddress(port), client: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}}

	open := func(port int) {
		m.r.register(t, "db", one.port, withSidecarPort(port))
		m.awaitSidecar(localAddress(port), registry.ServiceOf("", "", "db"))
		m.endJoinDelay()
	}
	open(port)
	grows("the only instance gains a sidecar", &one.mutual)
	m.r.register(t, "db", two.port)
	grows("the other serves beside it", &two.plain)
	for range 2 {
		m.setMode("db", pb.MutualTLS_MUTUAL_TLS_STRICT)
		plain.awaitStatus("db", "/", 0)
		wait.For(t, patience, "strict mode skips the instance without a sidecar", func() bool {
			before := two.plain.Load()
			grows("strict", &one.mutual)
			return two.plain.Load() == before
		})
		m.setMode("db", pb.MutualTLS_MUTUAL_TLS_PERMISSIVE)
		plain.awaitStatus("db", "/", http.StatusOK)
		grows("permissive", &two.plain)
	}

	for _, st := range m.snapshot() {
		st.end(errors.New("reconnect"))
		wait.For(t, patience, "a proxy reconnects", func() bool {
			now := m.snapshot()
			return len(now) == 2 && now[0] != st && now[1] != st
		})
		grows("after a reconnect", &one.mutual)
	}

	sidecar.stop()
	grows("the sidecar is down", &two.plain)
	m.sidecar(options)
	m.awaitSidecar(plain.listen, registry.ServiceOf("", "", "db"))
	grows("the sidecar is back", &one.mutual)

	m.r.deregister(t, "db", two.port)
	grows("one instance is left", &one.mutual)
	open(freePort(t))
	grows("the sidecar port changes", &one.mutual)
	m.r.register(t, "db", one.port)
	grows("the only instance loses its sidecar", &one.plain)
}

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
	other := runCountingApp(t)
	m.r.register(t, "db", other.port)
	wait.For(t, patience, "the second instance", func() bool { web.get("db", "/"); return other.plain.Load() > 0 })
	ejected := func() bool {
		body := (&envoy{t: t, listen: admin, client: web.client}).awaitStatus("admin", "/clusters", http.StatusOK)
		return strings.Contains(body, "failed_outlier_check")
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
	m.r.register(t, "db", app, withSidecarPort(port))
	db := m.sidecar(resources.EnvoyBootstrapOptions{Service: "db", Instance: fmt.Sprint(app)}, choosy[2:]...)
	db.listen = localAddress(port)
	db.awaitStatus("db", "/admin", http.StatusOK)
	m.intend("admin", "*", "db", pb.IntentionAction_INTENTION_ACTION_DENY, &pb.HTTPRule{Regex: "/admin|/[a-z]{700}"})
	db.awaitStatus("db", "/admin", http.StatusForbidden)
	db.awaitStatus("db", "/open", http.StatusForbidden)
	wait.For(t, patience, "a warning", m.warns("the sidecar denies all requests"))
	m.intend("admin", "*", "db", pb.IntentionAction_INTENTION_ACTION_DENY, &pb.HTTPRule{Prefix: "/admin"})
	db.awaitStatus("db", "/open", http.StatusOK)
	db.awaitStatus("db", "/admin", http.StatusForbidden)
}
