package listener

import (
	"bytes"
	"crypto/tls"
	"io"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"
	"time"
)

// helloFor returns a ClientHello.
func helloFor(name string) []byte {
	client, server := net.Pipe()
	defer server.Close()
	go func() {
		_ = tls.Client(client, &tls.Config{ServerName: name, MinVersion: tls.VersionTLS13}).Handshake()
	}()
	hello := make([]byte, bufferSize)
	return hello[:must(server.Read(hello))]
}

func TestMeshGateway_PassesItsConnectionsOn(t *testing.T) {
	const gateway = `mesh_gateway:true forwards{hosts:"*.mesh"}`
	old, at, hello := newFixture(t), freeAddress(), helloFor("echo.mesh")
	var echoed atomic.Int64
	old.backend("echo.mesh", func(c net.Conn) {
		for n, err := int64(0), error(nil); err == nil; echoed.Add(n) {
			n, err = io.CopyN(struct{ io.Writer }{c}, c, 64<<10)
		}
	})
	old.put("l", at, "PASSTHROUGH", gateway)
	open := func() net.Conn {
		c := old.dial("tcp", at)
		must(c.Write(hello))
		must(io.ReadFull(c, make([]byte, len(hello))))
		return c
	}
	idle, busy, halfClosed := open(), open(), open()

	// The data exceeds the buffers, so both directions wait for their peer when a process takes over.
	sent, got := make([]byte, 48<<20), bytes.Buffer{}
	must(rand.NewChaCha8([32]byte{}).Read(sent))
	go func() {
		_, _ = busy.Write(sent)
		_ = busy.(*net.TCPConn).CloseWrite()
	}()
	must(halfClosed.Write([]byte("last")))
	old.check(halfClosed.(*net.TCPConn).CloseWrite())
	for range 3 {
		// Once the backend cannot write, no byte moves until the client reads again.
		for last := int64(-1); echoed.Load() != last; <-time.After(50 * time.Millisecond) {
			last = echoed.Load()
		}
		next := newFixture(t)
		next.put("l", at, "PASSTHROUGH", gateway)
		next.sockets.Ready()
		<-old.sockets.Replaced()
		if cut := old.Shutdown(t.Context()); cut != 0 {
			t.Fatalf("%d connections were cut", cut)
		}
		must(io.CopyN(&got, busy, 4<<20))
		old.check(ping(idle))
		old = next
	}
	must(io.Copy(&got, busy))
	if !bytes.Equal(got.Bytes(), sent) {
		t.Errorf("received %d of %d bytes, or other ones", got.Len(), len(sent))
	}
	if rest := must(io.ReadAll(halfClosed)); string(rest) != "last" {
		t.Errorf("received %q", rest)
	}
}
