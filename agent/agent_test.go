package agent

import (
	"context"
	"io"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"supercluster/agent/data"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/testsource"
	"supercluster/test/testutil/wait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func write(t *testing.T, path, text string) string {
	t.Helper()
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func read(path string) string {
	text, _ := os.ReadFile(path) // a missing file is empty
	return string(text)
}

// fixture is an agent in a temporary working directory. Its log is the file "log".
type fixture struct {
	*testsource.Source
	t      *testing.T
	store  *data.Store
	agent  *Agent
	reread chan os.Signal
}

func newFixture(t *testing.T, entries map[string]string) *fixture {
	t.Chdir(t.TempDir())
	f := &fixture{t: t, reread: make(chan os.Signal)}
	f.Source, f.store = testsource.New(t, entries)
	return f
}

func (f *fixture) configure(debounce Debounce, templates ...Template) *fixture {
	log, err := os.Create("log")
	must(f.t, err)
	f.t.Cleanup(func() { log.Close() })
	f.agent, err = New(Options{
		Load: func() (Config, error) { return Config{Debounce: debounce, Templates: templates}, nil },
		Log:  slog.New(slog.NewTextHandler(log, nil)), Environ: os.Environ(), Stdout: log, Stderr: log,
	})
	must(f.t, err)
	return f
}

func (f *fixture) start() (stop func()) {
	ctx, cancel := context.WithCancel(f.t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		f.agent.Run(ctx, f.store, f.reread)
	}()
	stop = func() { cancel(); <-done }
	f.t.Cleanup(stop)
	return stop
}

func (f *fixture) until(what string, ready func() bool) {
	f.t.Helper()
	if !wait.Until(30*time.Second, 2*time.Millisecond, ready) {
		f.t.Fatalf("timed out waiting for %s; log:\n%s", what, read("log"))
	}
}

func (f *fixture) await(path, want string) {
	f.t.Helper()
	f.until(path+" to be "+strconv.Quote(want), func() bool { return read(path) == want })
}

func (f *fixture) awaitLog(want string) {
	f.t.Helper()
	f.until(want, func() bool { return strings.Contains(read("log"), want) })
}

func TestRun_FollowsNestedDependencies(t *testing.T) {
	f := newFixture(t, map[string]string{"active": "blue", "blue": "1", "green": "2"})
	f.configure(Debounce{}, Template{Contents: `{{key (key "active")}}`, Destination: "out"}).start()
	f.await("out", "1")
	f.Put("active", "green")
	f.await("out", "2")
	if open := f.Open(); !slices.Equal(open, []string{"active", "green"}) {
		t.Errorf("the subscriptions are %q", open)
	}
	f.Put("green", "3")
	f.await("out", "3")
}

func TestRun_FailingTemplateKeepsItsFile(t *testing.T) {
	f := newFixture(t, map[string]string{"db": `{"host": "hunter2"}`, "other": "1"})
	f.configure(Debounce{},
		Template{Contents: `{{if}}`, Destination: "broken"},
		Template{Contents: `host={{(config "db").host}}`, Destination: "db"},
		Template{Contents: `{{key "other"}}`, Destination: "other"}).start()
	f.await("db", "host=hunter2")
	f.Put("db", `{}`)
	f.awaitLog("no entry for key")
	f.Delete("db")
	f.awaitLog("does not exist")
	f.Put("other", "2")
	f.await("other", "2")
	if log := read("log"); read("db") != "host=hunter2" || strings.Count(log, "level=ERROR") != 3 || strings.Contains(log, "hunter2") {
		t.Errorf("the file is %q; log:\n%s", read("db"), log)
	}
	f.Put("db", `{"host": "b"}`)
	f.await("db", "host=b")
}

// A failed lookup must not look like a service without instances.
func TestRun_NeverRendersPartialData(t *testing.T) {
	f := newFixture(t, nil)
	write(t, "out", "old")
	f.Fail("web", fault.New(fault.Unavailable, "no leader"))
	f.configure(Debounce{}, Template{Contents: `{{len (service "web")}}`, Destination: "out"}).start()
	f.awaitLog("no leader")
	if read("out") != "old" {
		t.Errorf("the file is %q", read("out"))
	}
	f.Fail("web", nil)
	f.await("out", "0")
}

func TestRun_ReloadsOncePerBatch(t *testing.T) {
	f := newFixture(t, map[string]string{"v": "1", "unrelated": "1"})
	reload := Command{Line: "cat a b >> reloads"}
	stop := f.configure(Debounce{},
		Template{Contents: `{{key "v"}}`, Destination: "a", Reload: reload},
		Template{Contents: `{{key "v"}};`, Destination: "b", Reload: reload},
		Template{Contents: `{{key "unrelated"}}`, Destination: "c"}).start()
	f.await("reloads", "11;")
	f.Put("v", "2")
	f.await("reloads", "11;22;")
	f.Put("unrelated", "2")
	f.await("c", "2")
	if stop(); read("reloads") != "11;22;" {
		t.Errorf("the reloads are %q", read("reloads"))
	}
}

func TestRun_RetriesCommands(t *testing.T) {
	f := newFixture(t, map[string]string{"v": "good"})
	f.configure(Debounce{}, Template{
		Contents: `{{key "v"}}`, Destination: "out",
		Check: Command{Line: `grep -q good "$CANDIDATE" || test -e lenient`}, Reload: Command{Line: "test -e up && cp out loaded"},
	}).start()
	f.awaitLog("the reload command failed: exit status 1")
	f.reread <- syscall.SIGHUP // must not forget the reload
	write(t, "up", "")
	f.await("loaded", "good")
	f.Put("v", "bad")
	f.awaitLog("the check command failed")
	if read("out") != "good" {
		t.Errorf("the file is %q", read("out"))
	}
	write(t, "lenient", "")
	f.await("loaded", "bad")
}

func TestRun_Debounce(t *testing.T) {
	f := newFixture(t, map[string]string{"v": "0"})
	f.configure(Debounce{Min: time.Hour, Max: 300 * time.Millisecond}, Template{Contents: `{{key "v"}}`, Destination: "out"}).start()
	f.await("out", "0") // the first render does not wait
	start := time.Now()
	f.until("a render during constant changes", func() bool {
		f.Put("v", time.Now().String())
		return read("out") != "0"
	})
	if took := time.Since(start); took < 300*time.Millisecond {
		t.Errorf("it rendered after %v", took)
	}
}

func TestRun_Reread(t *testing.T) {
	f := newFixture(t, map[string]string{"v": "1"})
	f.configure(Debounce{}, Template{Source: write(t, "in", "\ufeffa{{key `v`}}\r\n"), Destination: "out"}).start()
	f.await("out", "a1\r\n")
	write(t, "in", "b{{key `v`}}")
	f.reread <- syscall.SIGHUP
	f.await("out", "b1")
	write(t, "in", "c{{")
	f.reread <- syscall.SIGHUP
	f.awaitLog("keeping the previous version")
	f.Put("v", "2")
	f.await("out", "b2")
}

func TestRun_FinishesTheReloadWhenStopped(t *testing.T) {
	f := newFixture(t, nil)
	stop := f.configure(Debounce{}, Template{Contents: "x", Destination: "out", Reload: Command{Line: "sleep 0.1; cp out loaded"}}).start()
	f.await("out", "x")
	if stop(); read("loaded") != "x" {
		t.Errorf("the reload did not finish; log:\n%s", read("log"))
	}
}

func TestOnce_DaemonAndTimeout(t *testing.T) {
	f := newFixture(t, nil)
	must(t, syscall.Mkfifo("alive", 0o600))
	alive, err := os.OpenFile("alive", os.O_RDONLY|syscall.O_NONBLOCK, 0)
	must(t, err)
	defer alive.Close()
	err = f.configure(Debounce{},
		Template{Contents: "x", Destination: "a", Reload: Command{Line: "sleep 600 > alive & wait", Timeout: 200 * time.Millisecond}},
		Template{Contents: "x", Destination: "b", Reload: Command{Line: "sleep 600 & echo $! > daemon"}}).agent.Once(t.Context(), f.store)
	if !fault.Is(err, fault.Deadline) || !strings.HasPrefix(err.Error(), "a was not reloaded: the reload command was killed after 200ms") {
		t.Errorf("got %v", err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(read("daemon")))
	must(t, err)
	must(t, syscall.Kill(pid, syscall.SIGKILL))
	must(t, alive.SetReadDeadline(time.Now().Add(30*time.Second)))
	if _, err := io.ReadAll(alive); err != nil {
		t.Errorf("a child of the killed command is still running: %v", err)
	}
}

func TestOnce_AndDryRun(t *testing.T) {
	f := newFixture(t, nil).configure(Debounce{},
		Template{Contents: `{{key "no"}}`, Destination: "a"},
		Template{Contents: "<% 1 %>{{", LeftDelimiter: "<%", RightDelimiter: "%>", Destination: "b", Reload: Command{Line: "cp b loaded"}})
	var out strings.Builder
	if err := f.agent.DryRun(t.Context(), f.store, &out); !fault.Is(err, fault.NotFound) || out.String() != "==> b <==\n1{{\n" || read("b") != "" {
		t.Errorf("dry run: %q, %v", out.String(), err)
	}
	if err := f.agent.Once(t.Context(), f.store); !fault.Is(err, fault.NotFound) || read("loaded") != "1{{" {
		t.Errorf("once: %q, %v", read("loaded"), err)
	}
	if _, err := os.Stat("a"); err == nil {
		t.Error("a failed template created its file")
	}
}

func TestOnce_RemembersAFailedReload(t *testing.T) {
	for _, name := range []string{"out.conf", strings.Repeat("x", 255)} {
		f := newFixture(t, nil)
		once := func() error {
			template := Template{Contents: "x", Destination: "d/" + name, Reload: Command{Line: "echo d/* >> runs; test -e up"}}
			return f.configure(Debounce{}, template).agent.Once(t.Context(), f.store)
		}
		if first, second := once(), once(); first == nil || second == nil {
			t.Fatalf("got %v and then %v", first, second)
		}
		write(t, "up", "")
		must(t, once())
		must(t, once())
		if left, _ := os.ReadDir("d"); len(left) != 1 || read("runs") != strings.Repeat("d/"+name+"\n", 3) {
			t.Errorf("the directory has %v after the reloads %q", left, read("runs"))
		}
	}
}

func TestRun_ReloadOnStart(t *testing.T) {
	f := newFixture(t, map[string]string{"v": "1"})
	stop := f.configure(Debounce{},
		Template{Contents: `{{key "no"}}`, Destination: "absent", Reload: Command{Line: "echo absent >> loaded"}, ReloadOnStart: true},
		Template{Contents: `{{key "no"}}`, Destination: write(t, "old", "old;"), Reload: Command{Line: "cat old >> loaded"}, ReloadOnStart: true},
		Template{Contents: `{{key "v"}}`, Destination: write(t, "same", "1"), Reload: Command{Line: "cat same >> loaded"}, ReloadOnStart: true}).start()
	f.await("loaded", "old;1")
	f.reread <- syscall.SIGHUP
	f.reread <- syscall.SIGHUP // the first one has been handled
	if stop(); read("loaded") != "old;1" {
		t.Errorf("the reloads are %q", read("loaded"))
	}
}

func TestOnce_WarnsOfAnEmptyServiceOncePerChange(t *testing.T) {
	f := newFixture(t, nil).configure(Debounce{}, Template{Contents: `{{service "web" "port=nope"}}`, Destination: "out"})
	for _, step := range []struct{ endpoints, warnings int }{{0, 1}, {0, 1}, {1, 1}, {0, 2}} {
		f.Set(data.Key{Kind: data.Service, Name: "web", Port: "nope"}, make([]data.Endpoint, step.endpoints))
		must(t, f.agent.Once(t.Context(), f.store))
		if strings.Count(read("log"), "service=web port=nope") != step.warnings {
			t.Fatalf("%+v: log:\n%s", step, read("log"))
		}
	}
}
