//go:build full && linux

package builtin

import (
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

const notReloaded = "not reloaded"

func listenersOn(ports ...int) string {
	var all []string
	for n, port := range ports {
		all = append(all, fmt.Sprintf("{name: l%d, address: 127.0.0.1, port: %d}", n, port))
	}
	return "{kind: gateway, name: edge, listeners: [" + strings.Join(all, ", ") + "]}"
}

// unitRig stands in for systemd, and runs a copy of the program.
type unitRig struct {
	*rig
	mu       sync.Mutex
	messages []string
}

func newUnitRig(t *testing.T) *unitRig {
	r := &unitRig{rig: newRig(t)}
	manager, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: r.Path("notify")})
	r.Must(err)
	var reading sync.WaitGroup
	reading.Go(func() {
		for buffer := make([]byte, 4096); ; {
			n, err := manager.Read(buffer)
			if err != nil {
				return
			}
			r.mu.Lock()
			r.messages = append(r.messages, string(buffer[:n]))
			r.mu.Unlock()
		}
	})
	t.Cleanup(func() {
		for _, rest := range r.heard("MAINPID=") {
			if pid, _ := strconv.Atoi(strings.Fields(rest)[0]); pid > 0 {
				_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended
			}
		}
		_ = manager.Close()
		reading.Wait()
	})
	r.Env = append(r.Env, "NOTIFY_SOCKET="+r.Path("notify"), "RUNTIME_DIRECTORY="+r.Path(""))
	program, err := os.ReadFile(r.binary)
	r.Must(err)
	syscall.ForkLock.Lock() // a child of another test would keep the file open for writing
	defer syscall.ForkLock.Unlock()
	r.Must(os.WriteFile(r.Path("new"), program, 0o700))
	r.Must(os.Symlink(r.binary, r.Path("program")))
	r.binary = r.Path("program")
	return r
}

// heard returns the rest of the messages that have a prefix.
func (r *unitRig) heard(prefix string) (all []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range r.messages {
		if rest, ok := strings.CutPrefix(m, prefix); ok {
			all = append(all, rest)
		}
	}
	return all
}

func (r *unitRig) startUnit(flags string) *procs.Process {
	p := r.start("proxy run " + r.id + " -f lb.yaml --gateway edge " + flags)
	wait.For(r.T, patience, "READY=1", func() bool { return len(r.heard("READY=1")) > 0 })
	return p
}

// upgrade replaces the program and reloads. It waits for a text, since the new process inherits the output of the command.
func (r *unitRig) upgrade(p *procs.Process, want string) {
	r.Helper()
	r.Must(os.Rename(r.Path("new"), r.binary))
	reload := r.start(fmt.Sprint("proxy reload --timeout 1m ", p.Cmd.Process.Pid))
	if !wait.Until(patience, time.Millisecond, func() bool { return strings.Contains(reload.Output(), want) }) {
		r.Fatalf("the reload did not print %q:\n%s", want, reload.Output())
	}
}

func TestUnit_UpgradeAfterAMoveToAPortInUse(t *testing.T) {
	for name, saved := range map[string]bool{"with a copy": true, "without": false} {
		t.Run(name, func(t *testing.T) {
			r := newUnitRig(t)
			r.Write("lb.yaml", listenersOn(r.port), respond("ok"))
			old := r.startUnit("--data-dir data")
			r.after(old, "in use", func() { r.Write("lb.yaml", listenersOn(r.backend("a").port), respond("ok")) })
			if saved {
				r.upgrade(old, "error: "+notReloaded)
				r.Exits(old, 0)
			} else {
				// The old process writes a missing copy again, unless a file has taken the place of the directory.
				wait.For(t, patience, "the loss of the copy", func() bool {
					return os.RemoveAll(r.Path("data")) == nil && os.WriteFile(r.Path("data"), nil, 0o600) == nil
				})
				r.upgrade(old, "has failed to start")
				if len(r.heard("MAINPID=")) > 0 {
					t.Error("a process without a listener has claimed the unit")
				}
			}
			r.expect("/", "200 ok")
		})
	}
}

func TestUnit_UpgradeUnstoresWhatOnlyTheOldProcessHad(t *testing.T) {
	r := newUnitRig(t)
	ports, err := procs.FreePorts(1)
	r.Must(err)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	r.Must(err)
	r.Write("lb.yaml", listenersOn(r.port, ports[0]), respond("ok"))
	old := r.startUnit("")
	// The old process must keep its second port until the upgrade, while the files name another that is free by then.
	r.after(old, "in use", func() { r.Write("lb.yaml", listenersOn(r.port, taken.Addr().(*net.TCPAddr).Port), respond("ok")) })
	r.Must(taken.Close())
	r.upgrade(old, "upgraded: ")
	wait.For(t, patience, "the new main process", func() bool { return len(r.heard("MAINPID=")) > 0 })
	before, _, _ := strings.Cut(strings.Join(r.heard(""), "\n"), "MAINPID=")
	if strings.Count(before, "FDSTOREREMOVE=1") != 1 {
		t.Errorf("want one socket removed while systemd listens to the old process:\n%s", before)
	}
	r.expect("/", "200 ok")
}

func TestFiles_RestartAfterAPortInUse(t *testing.T) {
	for _, name := range []string{"added", "moved", "stopped", "protected"} {
		t.Run(name, func(t *testing.T) {
			const flags = "-f lb.yaml --gateway edge --data-dir data"
			r := newRig(t)
			edit := []string{listenersOn(r.port, r.backend("a").port), respond("new")}
			if name == "moved" {
				edit[0] = listenersOn(r.backend("b").port)
			} else if name == "protected" {
				edit = append(edit, requireKey)
			}
			r.Write("lb.yaml", listenersOn(r.port), respond("old"))
			p := r.proxy(flags)
			if name != "stopped" {
				r.after(p, "reloaded: ", func() { r.Write("lb.yaml", edit...) })
				edit[1] = respond("newer")
				r.after(p, "reloaded: ", func() { r.Write("lb.yaml", edit...) })
			}
			p.Stop()
			r.Write("lb.yaml", edit...)
			want := map[string]string{"added": "200 newer", "moved": "200 newer", "stopped": "200 old", "protected": "401"}[name]
			for range 2 {
				p.Stop()
				p = r.proxy(flags)
				r.Prints(p, 0, "starts with the last valid configuration")
				r.Prints(p, 0, notReloaded)
				r.expect("/", want)
			}
			r.after(p, "reloaded: ", func() { r.Write("lb.yaml", listenersOn(r.port), respond("corrected")) })
			r.expect("/", "200 corrected")
		})
	}
}

func TestFiles_LoadedOnceThePortIsFree(t *testing.T) {
	const flags = "-f lb.yaml --gateway edge --data-dir data"
	r := newRig(t)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	r.Must(err)
	r.Write("lb.yaml", listenersOn(r.port), respond("old"))
	r.proxy(flags).Stop()
	r.Write("lb.yaml", listenersOn(r.port, taken.Addr().(*net.TCPAddr).Port), respond("new"))
	p := r.proxy(flags)
	r.expect("/", "200 old")
	r.after(p, "documents, ", func() { r.Must(taken.Close()) })
	r.expect("/", "200 new")
}

func TestUnit_AccessLogIsTriedAgain(t *testing.T) {
	r := newUnitRig(t)
	const log = "{kind: telemetry, name: log, target: {kind: gateway, name: edge}, access_log: {to: logs/later/access.log}}"
	r.Write("logs/other")
	r.Write("lb.yaml", listenersOn(r.port), respond("ok"), log)
	r.run("proxy run -f lb.yaml --check --allow-path logs", 0, "cannot write the access log")
	p := r.startUnit("--allow-path logs")
	reload := fmt.Sprint("proxy reload --timeout 1m ", p.Cmd.Process.Pid)
	r.Write("lb.yaml", strings.Replace(listenersOn(r.port), "port:", "deny_clients: [127.0.0.1], port:", 1), respond("ok"), log)
	r.run(reload, 2, "cannot open the access log")
	if got := r.get("/"); strings.HasPrefix(got, "200") {
		t.Errorf("the new restriction is not applied: %s", got)
	}
	r.Write("lb.yaml", listenersOn(r.port), respond("ok"), log)
	r.run(reload, 2, "cannot open the access log")

	r.Must(os.Mkdir(r.Path("logs/later"), 0o700))
	wait.For(t, patience, "an entry", func() bool {
		r.expect("/logged", "200 ok")
		text, _ := os.ReadFile(r.Path("logs/later/access.log"))
		return strings.Contains(string(text), "/logged")
	})
	r.run(reload, 0)
	if out := r.run("proxy run -f lb.yaml --check --allow-path logs", 0); strings.Contains(out, "cannot write") {
		t.Errorf("a warning for a writable log: %s", out)
	}
}

func TestACME_WarnsAServedTenantOfAWildcard(t *testing.T) {
	r := newACMERig(t)
	r.servers(1)
	r.run("tenant create shop", 0)
	r.Write("edge.yaml", r.listenerGateway("serves: [{tenant: shop, hosts: ['*.shop.example']}],", "ACME"))
	r.run("apply -f edge.yaml", 0)
	r.Write("shop.yaml", "{kind: route, name: all, hosts: ['*.eu.shop.example'], answer: {status: 200}}")
	r.run("apply -t shop -f shop.yaml", 0, "obtains no certificate for *.eu.shop.example")
}
