package listener

import (
	"bytes"
	"crypto/tls"
	"io"
	"math/rand/v2"
	"net"
	"testing"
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
	old.backend("echo.mesh", echo)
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
		next := newFixture(t)
		next.put("l", at, "PASSTHROUGH", gateway)
		next.sockets.Ready()
		<-old.sockets.Replaced()
		cut := make(chan int, 1)
		go func() { cut <- old.Shutdown(t.Context()) }()
		for len(cut) == 0 && got.Len() < len(sent) {
			must(io.CopyN(&got, busy, 1<<10))
		}
		if n := <-cut; n != 0 {
			t.Fatalf("%d connections were cut", n)
		}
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
