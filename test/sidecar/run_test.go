package sidecar

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	pb "supercluster/api/gen/supercluster/v1"
)

// bothModes runs a test with and without a supervisor. run returns the arguments for a command.
func bothModes(t *testing.T, test func(u *user, run func(args ...string) []string)) {
	t.Parallel()
	for _, mode := range []string{"--watch=false", "--watch"} {
		t.Run(mode, func(t *testing.T) {
			u := newUser(t)
			u.put("v", "1")
			test(u, func(args ...string) []string { return slices.Concat([]string{"run", mode, "--env", "V=v"}, args) })
		})
	}
}

func TestRun_Environment(t *testing.T) {
	bothModes(t, func(u *user, run func(...string) []string) {
		u.putAs(pb.Format_FORMAT_YAML, "db", "# stored\npool: {max: 1000000}\n")
		u.put("env/log-level", "a, b=c")
		u.Env = append(u.Env, "V=inherited")
		u.expect(0, "1|# stored\npool: {max: 1000000}\n|1000000|a, b=c|input", run("--env", "DB=db", "--env-field", "MAX=db#pool.max",
			"--env-prefix", "env", "sh", "-c", `printf '%s|' "$V" "$DB" "$MAX" "$LOG_LEVEL"; cat`)...)
	})
}

func TestRun_ExitCodes(t *testing.T) {
	bothModes(t, func(u *user, run func(...string) []string) {
		u.Write("plain", "")
		u.put("large", strings.Repeat("x", 1<<20))
		u.expect(42, "", run("--", "sh", "-c", "exit 42")...)
		u.expect(127, `error: cannot run "no-such-program"`, run("--", "no-such-program")...)
		u.expect(126, "permission denied", run("--", "./plain")...)
		for script, want := range map[string]string{
			"#!/bin/sh\r\n": "ends with CRLF", "\ufeff#!/bin/sh\n": "byte order mark", "#! /no/sh -e\n": `interpreter "/no/sh" does not exist`,
		} {
			// A shell writes it, because a file that a concurrent fork holds open cannot be executed.
			u.Must(u.command("sh", "-c", `printf %s "$0" > script; chmod +x script`, script).Run())
			u.expect(126, want, run("--", "./script")...)
		}
		u.expect(4, `A: config entry "missing" does not exist`, run("--env", "A=missing", "--", "touch", "started")...)
		u.expect(2, "128 KiB", run("--env", "A=large", "--", "touch", "started")...)
		if _, err := os.Stat(u.Path("started")); err == nil {
			u.Error("the command started")
		}
		out, _ := u.command("sh", append([]string{"-c", `"$SC" "$@"; echo "code $?"`, "sh"}, run("sh", "-c", "kill -KILL $$")...)...).Output()
		if string(out) != "code 137\n" {
			u.Errorf("after SIGKILL, a shell prints %q", out)
		}
	})
}

func TestRun_PassesOnSignals(t *testing.T) {
	bothModes(t, func(u *user, run func(...string) []string) {
		p := u.start(run("sh", "-c", `for s in HUP INT USR1 USR2 URG; do trap "echo $s" $s; done; trap 'exit 7' TERM
			echo ready; while :; do sleep 0.02; done`)...)
		want := "ready\n"
		u.await("output", want)
		for _, name := range []string{"HUP", "INT", "USR1", "USR2", "INT"} {
			if name == "INT" { // as from a terminal
				u.Must(syscall.Kill(-p.cmd.Process.Pid, syscall.SIGINT))
			} else {
				p.signal(unix.SignalNum("SIG" + name))
			}
			want += name + "\n"
			u.await("output", want)
		}
		p.signal(syscall.SIGTERM)
		p.exits(7)
		if u.Read("output") != want {
			u.Errorf("the command received %q", u.Read("output"))
		}
	})
}

func TestTokenIsNotInherited(t *testing.T) {
	u := newUser(t)
	u.put("v", "1")
	u.Write("in", "x")
	u.Write("binding.yaml", fmt.Sprintf("{kind: binding, name: %s, roles: [reader], subjects: [{token: %[1]s}]}", u.namespace))
	u.Must(u.command("sh", "-c", `"$SC" token create "$SUPERCLUSTER_NAMESPACE" > token && "$SC" apply -f binding.yaml`).Run())
	u.Env = append(u.Env, "SUPERCLUSTER_TOKEN="+strings.TrimSpace(u.Read("token")), "SUPERCLUSTER_TOKEN_FILE=token")
	const count = "echo variables: $(env | grep -c ^SUPERCLUSTER_TOKEN)"
	u.expect(0, "variables: 0", "run", "--env", "V=v", "sh", "-c", count)
	u.expect(0, "variables: 2", "run", "--env", "V=v", "--pass-token", "sh", "-c", count)
	u.expect(0, "variables: 0", "agent", "--once", "--template", "in:out:"+count)
}

func TestRun_RestartsOnChange(t *testing.T) {
	u := newUser(t)
	u.put("v", "1")
	// The first command exits on the stop signal, but its child ignores it. The second ignores it too.
	p := u.start("run", "--watch", "--stop-signal", "usr1", "--kill-timeout", "200ms", "--env", "V=v", "sh", "-c",
		`trap '' USR1; sleep 600 & test $V = 1 && trap 'exit 3' USR1; echo $! > child$V; echo $$ > shell$V; wait`)
	u.pid("shell1")
	u.put("v", "2")
	if u.pid("shell2"); running(u.pid("child1")) {
		t.Errorf("the first command was not stopped completely; output:\n%s", u.Read("output"))
	}
	_, err := u.client.DeleteConfig(t.Context(), "v")
	u.Must(err)
	if u.await("output", "keeping the previous values"); !running(u.pid("shell2")) {
		t.Error("a deleted entry stopped the command")
	}
	u.put("v", "3")
	if u.pid("shell3"); running(u.pid("shell2")) || running(u.pid("child2")) {
		t.Error("the second command is still running")
	}
	p.signal(syscall.SIGTERM)
	if p.exits(128 + 15); running(u.pid("child3")) {
		t.Error("the supervisor left an orphan")
	}
}

func TestRun_StopSignal(t *testing.T) {
	u := newUser(t)
	u.put("v", "1")
	p := u.start("run", "--watch", "--stop-signal", "SIGUSR2", "--kill-timeout", "1h", "--env", "V=v", "sh", "-c",
		`sleep 100 & trap 'echo stop $V >> events; exit 1' USR2; echo start $V >> events; wait`)
	u.await("events", "start 1\n")
	u.put("v", "2")
	u.await("events", "start 1\nstop 1\nstart 2\n")
	p.signal(syscall.SIGTERM)
	p.exits(128 + 15)
}

func TestRun_KillTimeoutSparesAForwardedTerm(t *testing.T) {
	u := newUser(t)
	u.put("v", "1")
	p := u.start("run", "--watch", "--kill-timeout", "1ms", "--env", "V=v", "sh", "-c",
		`trap 'sleep 0.2; exit 7' TERM; echo ready; while :; do sleep 0.02; done`)
	u.await("output", "ready")
	p.signal(syscall.SIGTERM)
	p.exits(7)
}

func TestRun_CommandDiesWithItsSupervisor(t *testing.T) {
	u := newUser(t)
	u.put("v", "1")
	p := u.start("run", "--watch", "--env", "V=v", "sh", "-c", "echo $$ > pid; exec sleep 100")
	pid := u.pid("pid")
	p.signal(syscall.SIGKILL)
	u.until("the command to exit", func() bool { return !running(pid) })
}

// terminal starts an interactive shell on a pseudo-terminal, and returns a function that types.
func (u *user) terminal() (keys func(string)) {
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	u.Must(err)
	raw, err := master.SyscallConn()
	u.Must(err)
	var number int
	u.Must(raw.Control(func(fd uintptr) {
		if err = unix.IoctlSetPointerInt(int(fd), unix.TIOCSPTLCK, 0); err == nil {
			number, err = unix.IoctlGetInt(int(fd), unix.TIOCGPTN)
		}
	}))
	u.Must(err)
	slave, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	u.Must(err)
	defer slave.Close()
	screen, err := os.Create(u.Path("output"))
	u.Must(err)
	copied := make(chan struct{})
	go func() {
		defer close(copied)
		_, _ = io.Copy(screen, master) // until the terminal is closed
	}()
	u.Cleanup(func() { master.Close(); <-copied; screen.Close() })
	shell := u.command("sh", "-i")
	shell.Stdin, shell.Stdout, shell.Stderr, shell.SysProcAttr.Setctty = slave, slave, slave, true
	u.background(shell)
	return func(text string) {
		_, err := master.WriteString(text)
		u.Must(err)
	}
}

func TestRun_WatchSharesTheTerminal(t *testing.T) {
	u := newUser(t)
	u.put("v", "1")
	u.Write("app", `trap 'echo interrupted >> events' INT; echo "start $V" >> events
		while :; do read -r line || continue; test "$line" = quit && exit 5; echo "read $line" >> events; done`)
	keys, want := u.terminal(), ""
	step := func(typed, event string) {
		t.Helper()
		keys(typed)
		want += event + "\n"
		u.await("events", want)
	}
	step("$SC run --watch --env V=v -- sh app\n", "start 1")
	step("a\n", "read a")
	step("\x03", "interrupted")
	u.put("v", "2")
	step("", "start 2")
	step("b\n", "read b")
	keys("\x1a")
	u.await("output", "Stopped")
	step("fg; echo code $? >> events\nc\n", "read c")
	step("quit\n", "code 5")
	if u.Read("events") != want {
		t.Errorf("the events are %q", u.Read("events"))
	}
}

func TestFlags_AreRejected(t *testing.T) {
	u := newUser(t)
	u.Write("broken", "{{")
	u.Write("tag", `{{service "v2.web"}}`)
	u.Write("dc", `{{service "web@dc2"}}`)
	for args, want := range map[string]string{
		"run --env A=a":                                    "requires at least 1 argument",
		"run --env A=a --splay 1s true":                    "--splay: requires --watch",
		"run --env A=a --watch --stop-signal NO true":      "--stop-signal:",
		"run --env A=a --log-format xml true":              "--log-format:",
		"agent -template in:out":                           "two dashes: --template",
		"agent -template=in:out":                           "two dashes: --template",
		"agent --template in:out -once":                    "two dashes: --once",
		"agent -dry":                                       "two dashes",
		"run -env A=a true":                                "two dashes: --env",
		"agent --template broken:out --reload-on-start":    "requires a template with a reload command",
		"agent --template tag:out --once":                  `use service "web" "tag=v2"`,
		"agent --template dc:out --once":                   `use service "web", add the region`,
		"agent":                                            "there are no templates",
		"agent --template missing:out":                     "cannot read missing",
		"agent --template broken:out":                      "broken:1: unclosed action",
		"agent --template broken:out --once --debounce 1s": "--debounce: does not apply",
	} {
		u.expect(2, want, strings.Fields(args)...)
	}
}
