package sidecar

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"supercluster/test/testutil/procs"
)

func showRequest(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Server", "app")
	if r.URL.Path == "/large" {
		w.Header().Set("Large", strings.Repeat("a", 80_000))
	}
	_, caller, _ := strings.Cut(r.Header.Get("X-Forwarded-Client-Cert"), "URI=")
	fmt.Fprintf(w, "from=%s for=%s proto=%s retry=%s id=%s", filepath.Base(caller),
		r.Header.Get("X-Forwarded-For"), r.Header.Get("X-Forwarded-Proto"), r.Header.Get("X-Envoy-Retry-On"), r.Header.Get("X-Request-Id"))
}

func TestSidecars_Requests(t *testing.T) {
	onEachPair(t, func(u *user, e engines) {
		listen, app := u.FreePort(), u.serveHTTP(showRequest)
		u.registerAt("api", "api-1", app, "--sidecar-port", u.FreePort())
		u.registerAt("legacy", "legacy-1", app)
		u.apply("{kind: mesh, name: api, target: {kind: service, name: api}, mtls: strict}")
		u.sidecar(e.callee, "api-1", "--service api --instance api-1")
		u.sidecar(e.caller, "web-1", "--service web --listen 127.0.0.1:%s --uses api", listen)

		u.becomes(`^200 app from=web for= proto=http retry= id=[0-9a-f-]{36}$`, func() string { return get(listen, "api") })
		passed := []string{
			"X-Forwarded-For", "192.0.2.1, 192.0.2.2", "X-Forwarded-Proto", "https", "X-Request-Id", "mine",
			"X-Forwarded-Client-Cert", "URI=spiffe://other", "X-Envoy-Retry-On", "5xx",
		}
		u.matches(`^200 app from=web for=192.0.2.1, 192.0.2.2 proto=https retry= id=mine$`, get(listen, "api", passed...))
		u.matches(`^200 app from=\. for=192.0.2.1, 192.0.2.2 proto=https retry= id=mine$`, get(listen, "legacy", passed...))
		u.matches("^404 ", get(listen, "missing"))
		u.matches("^200 ", get(listen, "api/large"))
		u.matches(`(?s)web-1 has the identity spiffe://\S+/service/web.*loads services on demand`, u.expect(0, "", "proxy", "status", "web-1"))
		u.expect(0, `"client": "`+e.caller+`"`, "proxy", "status", "web-1", "-o", "json")

		// The client is the last address that the application passes on.
		u.apply("{kind: access, name: a, target: {kind: service, name: legacy}, allow: [{clients: [192.0.2.2/32]}]}")
		u.becomes("^403 ", func() string { return get(listen, "legacy") })
		u.matches("^200 ", get(listen, "legacy", passed...))
		u.apply("{kind: limit, name: a, target: {kind: service, name: api}, scope: global, on_error: deny, timeout: 10s, " +
			"rates: [{requests: 2, per: 1h}]}")
		u.becomes("^429 ", func() string { return get(listen, "api") })
	})
}

func TestSidecars_Upstreams(t *testing.T) {
	onEachPair(t, func(u *user, e engines) {
		db, late := u.FreePort(), u.FreePort()
		u.apply("{kind: service, name: db, protocol: tcp}\n---\n{kind: mesh, name: db, target: {kind: service, name: db}, mtls: strict}")
		u.registerAt("db", "db-1", u.serveEcho(), "--sidecar-port", u.FreePort())
		u.sidecar(e.callee, "db-1", "--service db --instance db-1")
		u.sidecar(e.caller, "web-1", "--service web --upstream db=%s --upstream late=%s", db, late)

		u.becomes("^hello$", func() string { return u.greeting(db) })
		open, _ := u.open(db)
		u.matches("EOF|reset", u.greeting(late))
		u.registerAt("late", "late-1", u.serveEcho())
		u.becomes("^hello$", func() string { return u.greeting(late) })

		u.apply("{kind: access, name: a, target: {kind: service, name: late}, allow: [{clients: [192.0.2.0/24]}]}")
		u.becomes("EOF|reset", func() string { return u.greeting(late) })
		u.matches("^open$", open.echo("open"))
		u.Must(open.Conn.(interface{ CloseWrite() error }).CloseWrite())
		u.matches("^EOF$", open.read())
	})
}

// After SIGTERM, the application can still make the calls that its requests need.
func TestSidecars_Drain(t *testing.T) {
	onEachPair(t, func(u *user, e engines) {
		port, listen, callers := u.FreePort(), u.FreePort(), u.FreePort()
		var arrived atomic.Bool
		release, response := make(chan struct{}), make(chan string, 1)
		u.registerAt("legacy", "legacy-1", u.serveHTTP(showRequest))
		u.registerAt("api", "api-1", u.serveHTTP(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/slow" {
				arrived.Store(true)
				select {
				case <-release:
				case <-r.Context().Done():
				}
				fmt.Fprint(w, get(listen, "legacy"))
			}
		}), "--sidecar-port", port)
		api := u.sidecar(e.callee, "api-1", "--service api --instance api-1 --listen 127.0.0.1:%s --min-drain 0s --drain-timeout 5m", listen)
		u.sidecar(e.caller, "web-1", "--service web --listen 127.0.0.1:%s", callers)
		u.becomes("^200 ", func() string { return get(callers, "api") })

		go func() { response <- get(callers, "api/slow") }()
		u.until("the request", arrived.Load)
		api.signal(syscall.SIGTERM)
		u.becomes("refused", func() string { return get(port, "api") })
		select {
		case <-api.done:
			u.Error("the sidecar has exited during a request")
		case <-time.After(1500 * time.Millisecond): // an unused sidecar would have closed its ports
		}
		close(release)
		u.matches("^200 +200 app ", <-response)
		api.exits(0)
	})
}

func TestBuiltinSidecar_RestartRefusesNoConnection(t *testing.T) {
	u := newUser(t)
	port, listen, upstream, status := u.FreePort(), u.FreePort(), u.FreePort(), u.FreePort()
	u.registerAt("db", "db-1", u.serveEcho())
	u.registerAt("api", "api-1", u.serveHTTP(showRequest), "--sidecar-port", port)
	flags := fmt.Sprintf("--service api --instance api-1 --listen 127.0.0.1:%s --uses db --upstream db=%s --status-listen 127.0.0.1:%s",
		listen, upstream, status)
	old := u.sidecar(builtin, "api-1", "%s", flags)
	u.becomes("^200 app from=api", func() string { return get(listen, "api") })
	for _, host := range []string{"fd00::1:8080", "api:null", "%2Fvar%2Frun"} {
		u.matches("^200 ", get(port, host))
	}
	defer load(t, func() result {
		got := []string{get(listen, "api")[:3], get(port, "api")[:3], get(status, "status/live")[:3], u.greeting(upstream)}
		if text := strings.Join(got, " "); text != "200 200 200 hello" {
			return result{err: errors.New(text)}
		}
		return result{}
	})()

	// Another proxy gets none of the ports.
	u.expect(2, "--status-listen: listen tcp", strings.Fields("proxy run other --engine builtin "+flags)...)
	u.expect(5, "cannot listen on 127.0.0.1:"+upstream,
		strings.Fields("proxy run other --engine builtin --service web --upstream db="+upstream)...)
	// Neither does one that would not be ready.
	u.expect(5, "cannot take over: ",
		strings.Fields("proxy run api-1 --engine builtin "+strings.Replace(flags, "--instance api-1", "--instance typo", 1))...)
	for range 2 {
		open, _ := u.open(upstream)
		next := u.sidecar(builtin, "api-1", "%s", flags)
		u.matches("^open$", open.echo("open"))
		open.Close()
		old.exits(0)
		u.matches("^200 ", get(status, "status/ready"))
		old = next
	}
}

func TestBuiltinSidecar_DenyReachesTheProcessThatDrains(t *testing.T) {
	u := newUser(t)
	upstream := u.FreePort()
	u.apply("{kind: service, name: db, protocol: tcp}")
	u.registerAt("db", "db-1", u.serveEcho(), "--sidecar-port", u.FreePort())
	const flags = "--service db --instance db-1 --drain-timeout 10m"
	old := u.sidecar(builtin, "db-1", flags)
	u.sidecar(builtin, "web-1", "--service web --upstream db=%s", upstream)
	u.becomes("^hello$", func() string { return u.greeting(upstream) })
	open, _ := u.open(upstream)
	u.sidecar(builtin, "db-1", flags)
	u.await("output", "a new process has taken over")
	u.matches("^open$", open.echo("open"))
	u.expect(0, "", "intention", "deny", "web", "db")
	u.matches("EOF|reset", open.read())
	old.exits(0)
}

func TestBuiltinSidecar_StartsWithoutServers(t *testing.T) {
	t.Parallel()
	region, err := startRegion(t.Context(), procs.GroupFor(t))
	if err != nil {
		t.Fatal(err)
	}
	u := newUserOf(t, region.Leader)
	listen := u.FreePort()
	u.registerAt("api", "api-1", u.serveHTTP(showRequest), "--sidecar-port", u.FreePort())
	u.apply("{kind: mesh, name: api, target: {kind: service, name: api}, mtls: strict}")
	const flags = "--service %s --instance api-1 --listen 127.0.0.1:%s --services on-demand --data-dir saved --min-drain 0s"
	p := u.sidecar(builtin, "api-1", flags, "api", listen)
	u.becomes("^200 app from=api", func() string { return get(listen, "api") })
	u.Must(region.Servers[0].Kill())
	p.signal(syscall.SIGTERM)
	p.exits(0)
	if info, err := os.Stat(u.Path("saved/proxy-config")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the saved configuration: %v, %v", info, err)
	}

	// It must not run with the identity and the intentions of another service.
	other := u.spawn(binary, strings.Fields("proxy run api-1 --engine builtin "+fmt.Sprintf(flags, "other", listen))...)
	u.await("output", "ignoring the saved configuration")
	other.signal(syscall.SIGTERM)
	other.exits(0)
	u.sidecar(builtin, "api-1", flags, "api", listen)
	u.matches("^200 app from=api", get(listen, "api"))
}
