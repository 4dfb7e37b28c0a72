package listener

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/pires/go-proxyproto"

	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/wait"
)

func TestForward_HalfCloseAndLog(t *testing.T) {
	for _, protocol := range []string{"TCP", "TLS"} {
		f, ca, log := newFixture(t), testca.New(), filepath.Join(t.TempDir(), "log")
		f.certificate("c", ca.Issue(testca.Names("a.test")))
		f.backend("echo", func(c net.Conn) {
			all, _ := io.ReadAll(c)
			_, _ = c.Write(append(all, '!'))
		})
		c := f.dial("tcp", f.put("l", freeAddress(), protocol, toEcho+fmt.Sprintf(`certificates:"c" logs{log{to:%q format:"{received} {bytes}"}}`, log)))
		if protocol == "TLS" {
			c = tls.Client(c, &tls.Config{RootCAs: ca.Pool(), ServerName: "a.test"})
		}
		sent := make([]byte, 8_000_000)
		must(rand.Read(sent))
		must(c.Write(sent))
		f.check(closeWrite(c))
		if got := must(io.ReadAll(c)); !bytes.Equal(got, append(sent, '!')) {
			t.Fatalf("%s: received %d different bytes", protocol, len(got))
		}
		wait.For(t, patience, "the log", func() bool { return string(must(os.ReadFile(log))) == "8000000 8000001\n" })
	}
}

func TestForward_RetriesAndIdleTimeout(t *testing.T) {
	f := newFixture(t)
	f.cluster("echo", freeAddress(), f.backend("echo", echo))
	at := f.put("l", freeAddress(), "TCP", `forwards{cluster:"echo" attempts:2}`)
	for range 4 {
		f.check(ping(f.dial("tcp", at)))
	}
	const idle = 400 * time.Millisecond
	f.put("l", at, "TCP", fmt.Sprintf(`forwards{cluster:"echo" attempts:2 idle_timeout{nanos:%d}}`, idle))
	start := time.Now()
	c := f.dial("tcp", at)
	for active := start; time.Since(start) < idle*5/4; {
		sent := time.Now()
		if err := ping(c); err == nil {
			active = sent
		} else if pause := time.Since(active); pause < idle { // a stall of the machine can make it idle
			t.Fatalf("the connection ended after a pause of %v: %v", pause, err)
		}
	}
	f.wantClosed(c)
}

func TestForward_IdleConnectionsHoldNoBuffer(t *testing.T) {
	const count = 100
	f := newFixture(t)
	f.backend("echo", echo)
	at := f.put("l", freeAddress(), "TCP", toEcho)
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := heap()
	for range count {
		f.check(ping(f.dial("tcp", at)))
	}
	if each := (heap() - before) / count; each > 16<<10 {
		t.Errorf("a connection holds %d bytes, including its client and backend", each)
	}
}

func TestPassthrough_SelectsByServerName(t *testing.T) {
	f, ca := newFixture(t), testca.New()
	for _, name := range []string{"a.test", "x.y.test"} {
		config := &tls.Config{Certificates: []tls.Certificate{ca.Issue(testca.Names(name))}}
		f.backend(name, func(c net.Conn) { echo(tls.Server(c, config)) })
	}
	at := f.put("l", freeAddress(), "PASSTHROUGH", `forwards{hosts:"*.test" cluster:"x.y.test"} forwards{hosts:"a.test" cluster:"a.test"}`)
	for _, name := range []string{"A.test", "x.y.test"} {
		f.check(ping(tls.Client(f.dial("tcp", at), &tls.Config{RootCAs: ca.Pool(), ServerName: name})))
	}
	f.wantClosed(tls.Client(f.dial("tcp", at), &tls.Config{InsecureSkipVerify: true, ServerName: "other"}))
}

func TestProxyProtocol(t *testing.T) {
	f := newFixture(t)
	f.backend("echo", echo)
	const only = `forwards{cluster:"echo" clients{restricted:true allowed:"192.0.2.0/24" denied:"192.0.2.7"}}`
	at := f.put("l", freeAddress(), `TCP proxy_protocol:true trusted_networks:"127.0.0.1"`, only)
	header := func(version byte, ip string) string {
		a := &net.TCPAddr{IP: net.ParseIP(ip), Port: 1}
		return string(must(proxyproto.HeaderProxyFromAddrs(version, a, a).Format()))
	}
	send := func(header string) net.Conn {
		c := f.dial("tcp", at)
		_, _ = io.WriteString(c, header+"ping")
		return c
	}
	for version := range byte(2) {
		if got := must(io.ReadAll(io.LimitReader(send(header(version+1, "192.0.2.1")), 4))); string(got) != "ping" {
			t.Errorf("version %d: received %q", version+1, got)
		}
	}
	for _, bad := range []string{header(1, "192.0.2.7"), header(2, "192.0.3.1"), "PROXY UNKNOWN\r\n", "GET /", "PROXY " + strings.Repeat("x", 200)} {
		f.wantClosed(send(bad))
	}
	f.put("l", at, `TCP proxy_protocol:true trusted_networks:"192.0.2.1"`, only)
	f.wantClosed(send(header(1, "192.0.2.1")))
}

func TestUDP_SessionsExpire(t *testing.T) {
	f := newFixture(t)
	backend := must(net.ListenPacket("udp", "127.0.0.1:0"))
	defer backend.Close()
	f.check(backend.SetDeadline(time.Now().Add(patience)))
	f.cluster("udp", backend.LocalAddr().String())
	f.put("l", "0.0.0.0:0", "UDP", `forwards{cluster:"udp" idle_timeout{nanos:500000000} clients{restricted:true allowed:"127.0.0.0/8"}}`)
	host := "127.0.0.1"
	if runtime.GOOS == "linux" {
		host = "127.0.0.2" // not the default source of responses
	}
	at := strings.Replace(f.Addresses()[0].Address, "0.0.0.0", host, 1)
	exchange := func(c net.Conn, text string) string {
		must(io.WriteString(c, text))
		b := make([]byte, 16)
		n, from, err := backend.ReadFrom(b)
		f.check(err)
		must(backend.WriteTo(b[:n], from))
		if got := b[:must(c.Read(b))]; string(got) != text {
			t.Fatalf("received %q, want %q", got, text)
		}
		return from.String()
	}
	first, second := f.dial("udp", at), f.dial("udp", at)
	session := exchange(first, "one")
	if exchange(first, "") != session {
		t.Error("the session has changed")
	}
	wait.For(t, patience, "the session to expire", func() bool { return f.sessions.used.Load() == 0 })
	exchange(second, "two")
}
