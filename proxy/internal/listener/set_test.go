package listener

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/wait"
)

func refuses(address string) bool {
	c, err := net.Dial("tcp", address)
	if err == nil {
		_ = c.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}

func TestSet_ChangesKeepConnections(t *testing.T) {
	f := newFixture(t)
	f.backend("echo", echo)
	const denied = `forwards{cluster:"echo" clients{denied:"127.0.0.0/8"}}`
	one, two := f.put("old", freeAddress(), "TCP", toEcho), f.put("b", freeAddress(), "TCP", denied)
	c := f.dial("tcp", one)
	f.check(ping(c))

	f.Remove("old")
	f.check(ping(f.dial("tcp", one)))
	f.put("a", one, "TCP", toEcho)
	f.check(ping(c))

	f.put("b", one, "TCP", denied)
	f.put("a", two, "TCP", toEcho)
	f.check(ping(c))
	f.check(ping(f.dial("tcp", two)))
	f.wantClosed(f.dial("tcp", one))

	f.put("a", two, "TCP", denied)
	f.wantClosed(c)
}

func TestSet_RemovedListenerDrains(t *testing.T) {
	f := newFixture(t)
	f.linger = 0
	f.backend("echo", echo)
	at := f.put("l", freeAddress(), "TCP", toEcho)
	c := f.dial("tcp", at)
	f.check(ping(c))
	f.Remove("l")
	wait.For(t, patience, "the port to close", func() bool { return refuses(at) })
	f.check(ping(c))
	f.stop()
	f.wantClosed(c)
}

func TestSet_Errors(t *testing.T) {
	f := newFixture(t)
	busy := f.backend("echo", echo)
	at := f.put("l", freeAddress(), "TCP", toEcho)
	for want, l := range map[string][3]string{
		"already in use": {busy, "TCP", toEcho},
		"CIDR":           {at, "TCP", `forwards{clients{denied:"x"}}`},
		"PEM":            {at, `TLS clients{ca:"x"}`, toEcho},
		"access log":     {at, "TCP", toEcho + fmt.Sprintf(`logs{log{to:%q}}`, t.TempDir())},
	} {
		if err := f.Put("l", listenerAt(l[0], l[1], l[2])); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
		f.check(ping(f.dial("tcp", at)))
	}
	if err := f.Put("l", listenerAt(at, `TCP deny_clients:"127.0.0.1"`, toEcho)); err == nil || len(f.Addresses()) > 0 {
		t.Errorf("a listener with an unimplemented field is served: %v", err)
	}
}

func TestSet_Limits(t *testing.T) {
	f := newFixture(t)
	f.connections.limit, f.handshake = 1, 20*time.Millisecond
	f.backend("echo", echo)
	for _, settings := range []string{"TLS", "PASSTHROUGH", "TCP proxy_protocol:true"} {
		f.wantClosed(f.dial("tcp", f.put("l", freeAddress(), settings, toEcho)))
		wait.For(t, patience, "the connection to end", func() bool { return f.connections.used.Load() == 0 })
	}
	at := f.put("l", freeAddress(), "TCP", toEcho)
	f.check(ping(f.dial("tcp", at)))
	f.wantClosed(f.dial("tcp", at))
}

func TestSet_SurvivesPanic(t *testing.T) {
	f := newFixture(t)
	f.config.Clusters = nil
	f.wantClosed(f.dial("tcp", f.put("l", freeAddress(), "TCP", toEcho)))
}

type exhausted struct {
	net.Listener
	failures int
}

func (e *exhausted) Accept() (net.Conn, error) {
	if e.failures--; e.failures < 0 {
		return nil, net.ErrClosed
	}
	return nil, syscall.EMFILE
}

func TestAcceptAll_BacksOff(t *testing.T) {
	log, start := newFixture(t).config.Log, time.Now()
	acceptAll(t.Context(), &exhausted{failures: 3}, log, nil)
	if took := time.Since(start); took < 35*time.Millisecond {
		t.Errorf("three failures took %v", took)
	}
}

func TestUnix(t *testing.T) {
	f, next, dir := newFixture(t), newFixture(t), t.TempDir()
	f.config.AllowPaths, next.config.AllowPaths = []string{dir}, []string{dir}
	next.backend("echo", echo)
	if err := f.Put("l", listenerAt("unix:"+dir+"/../s", "TCP", toEcho)); !fault.Is(err, fault.Denied) {
		t.Errorf("outside the directory: %v", err)
	}
	f.check(os.WriteFile(dir+"/file", nil, 0o600))
	if f.Put("l", listenerAt("unix:"+dir+"/file", "TCP", toEcho)) == nil {
		t.Error("a regular file was replaced")
	}
	f.check(must(listenUnix(dir + "/s")).Close()) // leaves a stale socket
	next.put("l", f.put("l", "unix:"+dir+"/s", "TCP", toEcho), "TCP", toEcho)
	next.sockets.Ready()
	<-f.sockets.Replaced()
	f.stop()
	c := f.dial("unix", dir+"/s")
	f.check(ping(c))
	if checkPeer(c.(*net.UnixConn), os.Geteuid()+1) == nil {
		t.Error("checkPeer accepts another user")
	}
	next.stop()
	if _, err := os.Stat(dir + "/s"); err == nil {
		t.Error("the socket file remains")
	}
}

func TestTakeover_OnlyOneStartingProxyWithTheSameID(t *testing.T) {
	old, stranger, running, first, second := newFixture(t), newFixture(t), newFixture(t), newFixture(t), newFixture(t)
	old.backend("echo", echo)
	at := old.put("l", freeAddress(), "TCP", toEcho)
	rejected := func(f fixture) {
		t.Helper()
		if err := f.Put("l", listenerAt(at, "TCP", toEcho)); !errors.Is(err, syscall.EADDRINUSE) {
			t.Errorf("got %v", err)
		}
	}
	stranger.sockets.id = "other"
	running.sockets.Ready()
	rejected(stranger)
	rejected(running)
	first.put("l", at, "TCP", "")
	rejected(second)
	for range 20 {
		old.check(ping(old.dial("tcp", at)))
	}
	first.stop()
	second.put("l", at, "TCP", "")
	if old.sockets.replaced.Err() != nil {
		t.Error("replaced by a proxy that was never ready")
	}
}

func TestSystemd(t *testing.T) {
	path := filepath.Join(t.TempDir(), "n")
	manager := must(net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path}))
	defer manager.Close()
	t.Setenv("NOTIFY_SOCKET", path)
	old, next := newFixture(t), newFixture(t)
	old.check(manager.SetDeadline(time.Now().Add(patience)))
	at := old.put("l", freeAddress(), "TCP", toEcho)
	unused := old.put("unused", freeAddress(), "TCP", toEcho)
	var stored []*os.File
	b, oob := make([]byte, 256), make([]byte, 64)
	for range 2 {
		n, oobn, _, _, err := manager.ReadMsgUnix(b, oob)
		old.check(err)
		fds := must(syscall.ParseUnixRights(&must(syscall.ParseSocketControlMessage(oob[:oobn]))[0]))
		stored = append(stored, os.NewFile(uintptr(fds[0]), strings.TrimPrefix(string(b[:n]), "FDSTORE=1\nFDPOLL=0\nFDNAME=")))
	}
	old.stop()
	waiting := next.dial("tcp", at)
	next.sockets.systemd = newSystemd(next.sockets.systemd.notifier, stored)
	next.backend("echo", echo)
	next.put("l", at, "TCP", toEcho)
	next.sockets.Ready()
	next.check(ping(waiting))
	for string(b[:must(manager.Read(b))]) != "FDSTOREREMOVE=1\nFDNAME="+stored[1].Name() {
		continue
	}
	if !refuses(unused) {
		t.Error("the unused socket is open")
	}
}

func TestSet_MovesBetweenOverlappingAddresses(t *testing.T) {
	f := newFixture(t)
	f.backend("echo", echo)
	at := f.put("l", freeAddress(), "TCP", toEcho)
	c := f.dial("tcp", at)
	f.check(ping(c))
	f.put("l", strings.Replace(at, "127.0.0.1", "0.0.0.0", 1), "TCP", `forwards{cluster:"echo" clients{restricted:true allowed:"127.0.0.1"}}`)
	f.check(ping(c))
	f.check(ping(f.dial("tcp", at)))
	for _, settings := range []string{"UDP", "HTTPS http3:true", "UDP"} {
		f.put("l", at, settings, "")
	}
	f.wantClosed(c)
}

func TestSet_RestrictionsReachThePortThatAListenerLeft(t *testing.T) {
	f := newFixture(t)
	f.linger = time.Hour
	f.backend("echo", echo)
	left := f.put("l", freeAddress(), "TCP", toEcho)
	f.put("l", freeAddress(), "TCP", `forwards{cluster:"echo" clients{restricted:true}}`)
	if ping(f.dial("tcp", left)) == nil {
		t.Error("a client that is no longer admitted was served")
	}
}

func TestSet_UnknownFieldClosesConnections(t *testing.T) {
	f := newFixture(t)
	f.backend("echo", echo)
	at := f.put("l", freeAddress(), "TCP", toEcho)
	c := f.dial("tcp", at)
	f.check(ping(c))
	_ = f.Put("l", listenerAt(at, `TCP deny_clients:"127.0.0.1"`, toEcho))
	f.wantClosed(c)
}
