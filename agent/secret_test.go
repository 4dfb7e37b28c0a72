package agent

import (
	"io/fs"
	"os"
	"strings"
	"syscall"
	"testing"

	"supercluster/agent/data"
	"supercluster/internal/base/fault"
)

const password = `{{secret "db#password"}}`

func secretFixture(t *testing.T) *fixture {
	f := newFixture(t, map[string]string{"v": "1"})
	f.Set(data.Key{Kind: data.Secret, Name: "db"}, data.Fields{"password": "hunter2", "json": `{"a": "hunter2"}`})
	return f
}

func modeOf(t *testing.T, path string) fs.FileMode {
	t.Helper()
	info, err := os.Stat(path)
	must(t, err)
	return info.Mode().Perm()
}

func TestOnce_ModeOfSecrets(t *testing.T) {
	f := secretFixture(t)
	must(t, os.Chmod(write(t, "changed", "old"), 0o666))
	must(t, os.Chmod(write(t, "same", "hunter2"), 0o644))
	must(t, os.Chmod(write(t, "public", "old"), 0o644))
	err := f.configure(Debounce{},
		Template{Contents: password, Destination: "new"},
		Template{Contents: password, Destination: "changed", Check: Command{Line: `cp -p "$CANDIDATE" candidate`}},
		Template{Contents: password, Destination: "same"},
		Template{Contents: password, Destination: "group", Mode: 0o640},
		Template{Contents: password, Destination: "world", Mode: 0o644},
		Template{Contents: "hunter2", Destination: "public"}).agent.Once(t.Context(), f.store)
	if _, missing := os.Stat("world"); missing == nil || !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "as 0644 does") {
		t.Errorf("a mode for all users: %v", err)
	}
	for path, want := range map[string]fs.FileMode{"new": 0o600, "changed": 0o600, "candidate": 0o600, "same": 0o600, "group": 0o640, "public": 0o644} {
		if got := modeOf(t, path); got != want || read(path) != "hunter2" {
			t.Errorf("%s has the mode %o and the content %q", path, got, read(path))
		}
	}
}

// A template that has become invalid keeps its previous version, which must not get the new mode.
func TestRun_RereadCannotExposeASecret(t *testing.T) {
	f := secretFixture(t)
	templates := []Template{{Contents: password, Destination: "out"}}
	f.configure(Debounce{}, templates...).start()
	f.await("out", "hunter2")
	templates[0].Contents, templates[0].Mode = "{{", 0o644
	f.reread <- syscall.SIGHUP
	f.awaitLog("must not give access to other users")
	if mode := modeOf(t, "out"); mode != 0o600 {
		t.Errorf("the mode is %o", mode)
	}
}

func TestOnce_CommandsDoNotLogSecrets(t *testing.T) {
	f := secretFixture(t)
	shared := Command{Line: "cat b; cat b >&2"}
	write(t, "b", "hunter2")
	err := f.configure(Debounce{},
		Template{Contents: password, Destination: "a", Check: Command{Line: `cat "$CANDIDATE"; cat "$CANDIDATE" >&2; false`}},
		Template{Contents: password, Destination: "b", Reload: shared},
		Template{Contents: "x", Destination: "c", Reload: shared},
		Template{Contents: "x", Destination: "d", Reload: Command{Line: "echo visible"}}).agent.Once(t.Context(), f.store)
	if log := read("log"); err == nil || !strings.Contains(err.Error(), "its output is discarded") ||
		strings.Contains(log, "hunter2") || !strings.Contains(log, "visible") {
		t.Errorf("got %v; log:\n%s", err, log)
	}
}

func TestDryRun_ShowsNoSecrets(t *testing.T) {
	f := secretFixture(t).configure(Debounce{},
		Template{Contents: `{{key "v"}} ` + password + ` {{secret "db#password" | base64Encode | base64Decode}}`, Destination: "a"},
		Template{Contents: `{{(secret "db#json" | parseJSON).a}}`, Destination: "b"},
		Template{Contents: `{{secret "db#typo"}}`, Destination: "c"})
	var out strings.Builder
	err := f.agent.DryRun(t.Context(), f.store, &out)
	const want = "==> a <==\n1 <secret db#password> <secret db#password>\n==> b <==\n(the template is valid, but"
	if !fault.Is(err, fault.NotFound) || !strings.HasPrefix(out.String(), want) || strings.Contains(out.String(), "hunter2") {
		t.Errorf("got %q, %v", out.String(), err)
	}
}
