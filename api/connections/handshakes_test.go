package connections

import (
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/grpc/credentials"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// deafConn never reads what the server sends.
type deafConn struct {
	net.Conn
	wrote func()
}

func (c deafConn) Read([]byte) (int, error) {
	c.wrote()
	return 0, io.EOF
}

func TestHandshakes_AStalledClientHoldsNoTurn(t *testing.T) {
	source := httptest.NewTLSServer(nil) // for its certificate
	defer source.Close()
	table := NewTable(16, slog.New(slog.DiscardHandler))
	table.handshakes.free = 1
	creds := table.PaceHandshakes(credentials.NewTLS(&tls.Config{Certificates: source.TLS.Certificates, SessionTicketsDisabled: true}))
	config := &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}}
	var handshakes sync.WaitGroup
	t.Cleanup(handshakes.Wait)
	connect := func() net.Conn {
		client, server := net.Pipe() // a write returns when the other side has read it
		if err := client.SetDeadline(time.Now().Add(time.Minute)); err != nil {
			t.Fatal(err)
		}
		handshakes.Go(func() { _, _, _ = creds.ServerHandshake(server) })
		t.Cleanup(func() { client.Close() })
		return client
	}

	connect() // sends nothing
	if _, err := connect().Write([]byte{22, 3, 1}); err != nil {
		t.Fatalf("the start of a record: %v", err)
	}
	greeted := false
	if _ = tls.Client(deafConn{connect(), func() { greeted = true }}, config).HandshakeContext(t.Context()); !greeted {
		t.Fatal("the server did not read a ClientHello")
	}
	if err := tls.Client(connect(), config).HandshakeContext(t.Context()); err != nil {
		t.Errorf("a handshake after those of stalled clients: %v", err)
	}
}
