package builtin

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

// sockets returns the rows of some tables in /proc/net that belong to a process.
func (r *rig) sockets(p *procs.Process, inodeColumn int, tables ...string) (rows []string) {
	fds, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", p.Cmd.Process.Pid))
	r.Must(err)
	own := map[string]bool{}
	for _, fd := range fds {
		target, _ := os.Readlink(fd) // it may have been closed
		own[target] = true
	}
	for _, table := range tables {
		text, _ := os.ReadFile("/proc/net/" + table) // the machine may lack IPv6
		for row := range strings.Lines(string(text)) {
			if socket := "socket:[" + strings.Fields(row)[inodeColumn] + "]"; own[socket] {
				rows, own[socket] = append(rows, row), false
			}
		}
	}
	return rows
}

func TestProcess_OpensOnlyItsPort(t *testing.T) {
	r := newRig(t)
	temp := t.TempDir()
	r.Env = append(r.Env, "TMPDIR="+temp, "HOME="+temp, "SUPERCLUSTER_SERVER=not-an-address", "SUPERCLUSTER_NAMESPACE=_",
		"SUPERCLUSTER_TOKEN_FILE=absent")
	r.Write("lb.yaml", respond("ok"))
	p := r.start("proxy run " + r.id + " -f lb.yaml -o json --listen " + r.address)
	r.Prints(p, 0, `"address": "`+r.address+`"`)
	if rows := r.sockets(p, 9, "tcp", "tcp6", "udp", "udp6"); len(rows) != 1 {
		t.Errorf("want only the listener, got %q", rows)
	}
	if rows := r.sockets(p, 6, "unix"); len(rows) > 1 {
		t.Errorf("want only the socket for a takeover, got %q", rows)
	}
	r.Must(p.Cmd.Process.Signal(syscall.SIGUSR1))
	r.expect("/", "200 ok")
	p.Stop()
	r.Exits(p, 0)
	if left, err := os.ReadDir(temp); err != nil || len(left) > 0 {
		t.Errorf("the proxy left %v (%v)", left, err)
	}
}

func TestProcess_PortInUse(t *testing.T) {
	r := newRig(t)
	taken := r.backend("a").port
	r.Write("lb.yaml", fmt.Sprintf("{kind: gateway, name: edge, listeners: [{name: a, address: 127.0.0.1, port: %d}, "+
		"{name: b, address: 127.0.0.1, port: %d}]}", r.port, taken))
	r.run(fmt.Sprintf("proxy run %s -f lb.yaml --listen 127.0.0.1:%d", r.id, taken), 5, "in use")
	r.run("proxy run "+r.id+" -f lb.yaml --gateway edge", 5, "in use", "cannot open 1 listener")
}

func TestProcess_Drain(t *testing.T) {
	for _, name := range []string{"one signal", "two signals"} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			b := r.backend("a")
			r.Write("lb.yaml", b.as("web"), route("site", "/", "web"))
			p := r.proxy("-f lb.yaml --drain-timeout 5m")
			response := make(chan string, 1)
			go func() { response <- r.get("/slow") }()
			wait.For(t, patience, "the request", func() bool { return b.waiting.Load() == 1 })
			r.Must(p.Cmd.Process.Signal(syscall.SIGTERM))
			wait.For(t, patience, "a closed port", func() bool { return strings.Contains(r.get("/"), "refused") })
			if name == "two signals" {
				wait.Until(patience, 50*time.Millisecond, func() bool { return p.Cmd.Process.Signal(syscall.SIGTERM) != nil })
				r.Exits(p, 130)
				<-response
				return
			}
			close(b.release)
			if got := <-response; got != "200 a" {
				t.Errorf("the request ended with %s", got)
			}
			r.Exits(p, 0)
		})
	}
}

func TestProcess_TakeoverUnderLoad(t *testing.T) {
	r := newRig(t)
	r.Write("a.yaml", r.backend("a").as("web"), route("site", "/", "web"))
	r.Write("b.yaml", r.backend("b").as("web"), route("site", "/", "web"))
	old := r.proxy("-f a.yaml")
	defer r.load("/", "200")()
	for _, name := range []string{"b", "a"} {
		next := r.proxy("-f " + name + ".yaml")
		r.Exits(old, 0)
		r.expect("/", "200 "+name)
		old = next
	}
}

func TestProcess_NotifiesSystemd(t *testing.T) {
	r := newRig(t)
	manager, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: r.Path("notify")})
	r.Must(err)
	defer func() { _ = manager.Close() }()
	r.Must(manager.SetDeadline(time.Now().Add(patience)))
	await := func(want string) {
		for buffer := make([]byte, 4096); ; {
			n, err := manager.Read(buffer)
			r.Must(err)
			if strings.Contains(string(buffer[:n]), want) {
				return
			}
		}
	}
	r.Env = append(r.Env, "NOTIFY_SOCKET="+r.Path("notify"))
	r.Write("lb.yaml", respond("ok"))
	p := r.proxy("-f lb.yaml")
	await("READY=1")
	r.Write("lb.yaml", "{")
	await("STATUS=not reloaded")
	p.Stop()
	await("STOPPING=1")
}
