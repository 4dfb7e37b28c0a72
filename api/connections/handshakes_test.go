package connections

import (
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http/httptest"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/grpc/credentials"

	"supercluster/test/testutil/bubble"
	"supercluster/xds/resources"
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
	creds := table.PaceHandshakes(credentials.NewTLS(&tls.Config{Certificates: source.TLS.Certificates, SessionTicketsDisabled: true}), time.Minute)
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

func TestHandshakes_WaitingForATurn(t *testing.T) {
	const timeout = 10 * time.Second
	for name, c := range map[string]struct {
		answered bool
		wait     time.Duration
		want     error
	}{
		"does not count against the client":   {false, timeout - time.Second, nil},
		"never ends a handshake that began":   {true, 2 * timeout, nil},
		"ends a handshake that has not begun": {false, 2 * timeout, os.ErrDeadlineExceeded},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				client, server := net.Pipe()
				paced := &pacedConn{Conn: server, handshakes: &handshakes{}, turn: make(chan bool, 1), answered: c.answered, deadline: time.Now().Add(timeout)}
				if err := server.SetDeadline(paced.deadline); err != nil {
					t.Fatal(err)
				}
				var sending sync.WaitGroup
				defer sending.Wait()
				defer server.Close()
				sending.Go(func() {
					_, _ = client.Write([]byte{1})
					time.Sleep(c.wait)
					paced.handshakes.release()
					time.Sleep(timeout / 2)
					_, _ = client.Write([]byte{2})
				})
				if _, err := io.ReadFull(paced, make([]byte, 2)); !errors.Is(err, c.want) {
					t.Errorf("got %v, want %v", err, c.want)
				}
			})
		})
	}
}

func TestConn_ClosesAfterAWriteTimesOut(t *testing.T) {
	table := NewTable(16, slog.New(slog.DiscardHandler))
	client, server := net.Pipe()
	c := &conn{Conn: server, open: &table.open, table: table}
	if err := errors.Join(c.SetDeadline(time.Now()), client.SetDeadline(time.Now().Add(10*time.Second))); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Write([]byte{1}); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatal(err)
	}
	if _, err := client.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the client read %v, want EOF", err)
	}
}

func TestHandshakes_AnAPIClientDoesNotWaitForAFleet(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var h handshakes
		var waiting sync.WaitGroup
		defer waiting.Wait()
		turns := make(chan bool, 11)
		for n := range cap(turns) { // the oldest, which would be the last, is not a proxy
			client, server := net.Pipe()
			c := &pacedConn{Conn: server, handshakes: &h, turn: make(chan bool, 1), deadline: time.Now().Add(time.Minute)}
			hello := "h2"
			if n > 0 {
				hello += resources.ProxyALPN
			}
			waiting.Go(func() { _, _ = io.WriteString(client, hello) })
			waiting.Go(func() {
				_, _ = c.Read(make([]byte, 64))
				turns <- n > 0
				c.yield()
			})
			synctest.Wait()
		}
		h.release()
		if first, second := <-turns, <-turns; first && second {
			t.Error("the first two turns went to proxies")
		}
	})
}
