//go:build integration

package scenario

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/test/testutil/wait"
)

// killedServers kills the leader, and then each node in turn, while transactions are written. Every
// client therefore loses its server at least once, and must still see each transaction, in order.
func (s *suite) killedServers(t *testing.T) {
	pair := func(n int64) object { return object{"app/killed/a": n, "app/killed/b": -n} }
	s.txn(t, pair(0))
	one, both := s.clients.watch(t, "app/killed/a", 0), s.clients.prefix(t, "app/killed/", pair(0))

	// The writer stays close enough to the clients that no callback queue can overflow.
	const maxLead = 500
	var written atomic.Int64
	var revision uint64
	var writeErr error
	stop, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for writeErr == nil {
			select {
			case <-stop:
				return
			case <-time.After(5 * time.Millisecond):
			}
			n := written.Load() + 1
			if slices.ContainsFunc(s.clients, func(d *driver) bool { return n-int64(len(d.changesOf(both.id))) > maxLead }) {
				continue
			}
			revision, writeErr = s.commit(context.WithoutCancel(t.Context()), pair(n))
			one.expect(n)
			both.expect(pair(n))
			written.Store(n)
		}
	}()
	finish := sync.OnceFunc(func() { close(stop); <-done })
	defer finish()

	progress := func() {
		t.Helper()
		goal := written.Load() + 20
		s.clients.eventually(t, func(d *driver) error {
			got, err := one.get(d)
			if n, _ := got.Value.(float64); err == nil && int64(n) < goal {
				return fmt.Errorf("want at least %d of the %d writes, got %s", goal, written.Load(), encode(got))
			}
			return err
		})
	}
	for _, victim := range []int{s.leader(t), 0, 1, 2} {
		progress()
		must(t, s.nodes[victim].process.Kill())
		progress()
		// Adding and removing a target reopens the stream in the middle of the writes.
		s.clients.each(t, func(d *driver) error {
			if err := d.call(object{"op": "watch", "handle": "extra", "name": "app/killed/b"}, nil); err != nil {
				return err
			}
			return d.call(object{"op": "close", "handle": "extra"}, nil)
		})
		s.recoverNodes(t)
	}
	finish()
	must(t, writeErr)
	one.catchesUp(t)
	both.catchesUp(t)
	one.isCurrent(t, revision)
	t.Logf("%d transactions", written.Load())
}

// startingWith makes clients try the node with the given index first.
func (s *suite) startingWith(first int) func(int, object) {
	return func(i int, command object) {
		servers := s.addresses(s.sdks[i].grpc)
		command["servers"] = slices.Concat(servers[first:], servers[:first])
	}
}

// lostMajority leaves the clients with one server, which has no leader and was frozen during the last
// writes. They must neither go back to its state nor report their values as fresh.
func (s *suite) lostMajority(t *testing.T) {
	const name = "app/majority"
	s.put(t, name, 0)
	leader := s.leader(t)
	survivor, third := s.nodes[(leader+1)%3], s.nodes[(leader+2)%3]
	h := s.connect(t, s.startingWith(leader)).watch(t, name, 0)

	must(t, wait.Poll(context.Background(), patience, pollInterval, survivor.process.Pause))
	healthy := &region{admin: s.nodes[leader].admin}
	for n := 1; n <= 20; n++ {
		_, err := healthy.commit(t.Context(), object{name: n})
		must(t, err)
		h.expect(n)
	}
	h.catchesUp(t)
	must(t, s.nodes[leader].process.Kill())
	must(t, third.process.Kill())
	must(t, survivor.process.Resume())
	h.is(t, "an age above the heartbeat interval", func(s status) bool { return s.AgeMS > 6500 })

	s.recoverNodes(t)
	revision := s.put(t, name, 21)
	h.reaches(t, 21)
	h.isCurrent(t, revision)
}

// frozenServer stops the process of a server, which leaves its connections open but silent.
func (s *suite) frozenServer(t *testing.T) {
	const name = "app/out/frozen"
	victim := (s.leader(t) + 1) % len(s.nodes)
	revision := s.put(t, name, 0)
	running, starting := s.connect(t, s.startingWith(victim)), s.connect(t, s.startingWith(victim))
	h := running.watch(t, name, 0)
	h.isCurrent(t, revision)
	lastMessage := time.Now()
	s.put(t, name, 1) // arrives on the stream, which proves that it is open
	h.reaches(t, 1)

	must(t, wait.Poll(context.Background(), patience, pollInterval, s.nodes[victim].process.Pause))
	healthy := &region{admin: s.nodes[(victim+1)%len(s.nodes)].admin}
	for n := 2; n <= 4; n++ {
		var err error
		revision, err = healthy.commit(t.Context(), object{name: n})
		must(t, err)
		h.expect(n)
	}
	running.each(t, func(d *driver) error {
		// No client leaves a silent server this soon.
		if seen := h.seen(d); len(seen) != 2 && time.Since(lastMessage) < 5*time.Second {
			return fmt.Errorf("saw %v, so it was not connected to the first server of its list", seen)
		}
		return nil
	})

	// A client that starts now must not wait for the frozen server forever.
	starting.each(t, func(d *driver) error {
		return d.call(object{"op": "watch", "handle": "late", "name": name}, nil)
	})
	h.catchesUp(t)
	h.isCurrent(t, revision)
	running.each(t, func(d *driver) error {
		return d.call(object{"op": "put", "name": name + "-" + d.name, "value": 1}, nil)
	})

	// What the server sends when it continues must not take a client back.
	s.recoverNodes(t)
	s.put(t, name, 5)
	h.reaches(t, 5)
}

func cacheFile(dir string, i int) string { return filepath.Join(dir, fmt.Sprint("cache-", i)) }

func cacheContains(file, text string) error {
	content, err := os.ReadFile(file)
	if err == nil && !strings.Contains(string(content), text) {
		return fmt.Errorf("%s does not contain %q: %.1000s", file, text, content)
	}
	return err
}

// application is one handle of each type.
type application struct{ entry, typed, prefix, layers, service *handle }

func openApplication(t *testing.T, f fleet) application {
	t.Helper()
	limits := object{"max": 1, "unit": "€"}
	app := application{
		entry:   f.watch(t, "app/down/limits", limits),
		typed:   f.open(t, object{"op": "watch", "name": "app/down-typed", "type": "int"}, 5),
		prefix:  f.prefix(t, "app/down/", object{"app/down/limits": limits, "app/down/text": "hello"}),
		layers:  f.open(t, object{"op": "layers", "defaults": object{}, "shared": "app/down/limits", "region": "app/down/{region}"}, limits),
		service: f.open(t, object{"op": "service", "name": "down"}, []string{"127.0.0.1:9001"}),
	}
	f.evaluates(t, "outage", object{}, false, evaluation{true, "on", "STATIC"})
	return app
}

func (a application) handles() []*handle {
	return []*handle{a.entry, a.typed, a.prefix, a.layers, a.service}
}

// writeCaches runs an application with each library, and returns the cache files that they leave.
// The last value of the typed entry is invalid, so the files must contain the one before it.
func (s *suite) writeCaches(t *testing.T) [][]byte {
	t.Helper()
	dir := t.TempDir()
	writers := s.connect(t, func(i int, command object) { command["cache_file"] = cacheFile(dir, i) })
	app := openApplication(t, writers)
	s.put(t, "app/down-typed", "five")
	app.typed.is(t, "a decode error", func(s status) bool { return s.Error == "decode" })
	writers.stop(t)
	for _, h := range app.handles() {
		h.closed = true
	}
	var caches [][]byte
	for i, d := range writers {
		info, err := os.Stat(cacheFile(dir, i))
		must(t, err)
		if info.Mode().Perm() != 0o600 {
			t.Errorf("%s: the cache file has mode %v", d.name, info.Mode())
		}
		content, err := os.ReadFile(cacheFile(dir, i))
		must(t, err)
		caches = append(caches, content)
	}
	return caches
}

// allServersDown checks that running clients keep their values, that each library starts from the
// cache file of every library, and that all of them recover.
func (s *suite) allServersDown(t *testing.T) {
	s.txn(t, object{"app/down/limits": object{"max": 1, "unit": "€"}, "app/down/text": "hello", "app/down-typed": 5})
	s.apply(t, `{kind: flag, name: outage, variants: {"on": true, "off": false}, default_variant: "on"}`)
	s.addInstance(t, "down", 9001)
	running := openApplication(t, s.clients)
	caches := s.writeCaches(t)

	s.clients.forgetReports()
	must(t, s.KillAll())
	for _, h := range running.handles() {
		h.is(t, "no connection", func(s status) bool { return !s.Connected && s.Error != "" && !s.FromCache })
	}
	s.clients.reports(t, "unavailable")
	running.entry.ages(t)
	s.clients.evaluates(t, "outage", object{}, false, evaluation{true, "on", "STATIC"})

	apps := []application{running}
	for shift := range caches {
		dir := t.TempDir()
		readers := s.connect(t, func(i int, command object) {
			command["cache_file"] = cacheFile(dir, i)
			must(t, os.WriteFile(cacheFile(dir, i), caches[(i+shift)%len(caches)], 0o600))
		})
		for i, d := range readers {
			d.name += " with the cache of " + s.sdks[(i+shift)%len(caches)].name
		}
		app := openApplication(t, readers)
		for _, h := range app.handles() {
			h.is(t, "a cached value that is over a second old", func(s status) bool { return s.FromCache && !s.Connected && s.AgeMS >= 1000 })
		}
		apps = append(apps, app)
	}

	s.recoverNodes(t)
	limits := object{"max": 2}
	revision := s.txn(t, object{"app/down/limits": limits, "app/down/text": nil, "app/down-typed": 6})
	s.addInstance(t, "down", 9002)
	s.apply(t, `{kind: flag, name: outage, variants: {"on": true, "off": false}, default_variant: "off"}`)
	for _, app := range apps {
		app.entry.reaches(t, limits)
		app.entry.isCurrent(t, revision)
		app.typed.reaches(t, 6)
		app.prefix.reaches(t, object{"app/down/limits": limits})
		app.layers.reaches(t, limits)
		app.service.reaches(t, []string{"127.0.0.1:9001", "127.0.0.1:9002"})
		app.entry.fleet.evaluates(t, "outage", object{}, true, evaluation{false, "off", "STATIC"})
	}
}

func (s *suite) revokedToken(t *testing.T) {
	const name = "app/revoked"
	dir := t.TempDir()
	tokenFile := filepath.Join(dir, "token")
	s.createToken(t, "leaked", tokenFile)
	secret, err := os.ReadFile(tokenFile)
	must(t, err)
	s.put(t, name, "before")
	clients := s.connect(t, func(i int, command object) {
		command["token_file"], command["cache_file"] = tokenFile, cacheFile(dir, i)
	})
	h, unaffected := clients.watch(t, name, "before"), s.clients.watch(t, name, "before")
	for i := range clients {
		must(t, wait.Poll(context.Background(), patience, pollInterval, func() error { return cacheContains(cacheFile(dir, i), "before") }))
	}

	s.cli(t, "", "token", "revoke", "leaked", "-t", tenant)
	s.settle(t)
	rejected := func(s status) bool { return !s.Connected && s.Error == "unauthenticated" }
	h.is(t, "unauthenticated", rejected)
	clients.reports(t, "unauthenticated")
	s.put(t, name, "during")
	unaffected.reaches(t, "during")
	h.ages(t)
	h.is(t, "unauthenticated", rejected)
	clients.rejects(t, "unauthenticated", object{"op": "put", "name": "app/out/revoked", "value": 1})

	// The cache file must not let a program with a revoked token start.
	restarted := s.connect(t, func(i int, command object) {
		content, err := os.ReadFile(cacheFile(dir, i))
		must(t, err)
		command["token_file"], command["cache_file"] = tokenFile, cacheFile(dir, i)+"-copy"
		must(t, os.WriteFile(cacheFile(dir, i)+"-copy", content, 0o600))
	})
	restarted.rejects(t, "unauthenticated", object{"op": "watch", "handle": "cached", "name": name})

	revision := s.put(t, name, "after")
	unaffected.reaches(t, "after")
	s.createToken(t, "replacement", tokenFile)
	h.expect("during")
	h.reaches(t, "after")
	h.isCurrent(t, revision)
	clients.each(t, func(d *driver) error {
		if strings.Contains(encode(d.reported())+d.process.Tail(), strings.TrimSpace(string(secret))) {
			return fmt.Errorf("an error or %s contains the token", d.process.Log)
		}
		return nil
	})
}
