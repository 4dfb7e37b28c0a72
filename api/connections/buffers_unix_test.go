//go:build unix

package connections

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http/httptest"
	"os"
	"reflect"
	"runtime"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/credentials"

	"supercluster/test/testutil/testio"
	"supercluster/test/testutil/wait"
)

// choppyConn splits writes at random, so that records arrive in parts.
type choppyConn struct {
	net.Conn
	random *rand.Rand
}

func (c choppyConn) Write(p []byte) (int, error) {
	at := c.random.IntN(len(p) + 1)
	n, err1 := c.Conn.Write(p[:at])
	m, err2 := c.Conn.Write(p[at:])
	return n + m, errors.Join(err1, err2)
}

func securePair(t *testing.T, seed uint64) (client, server net.Conn) {
	t.Helper()
	source := httptest.NewTLSServer(nil) // for its certificate
	defer source.Close()
	table := NewTable(1, slog.New(slog.DiscardHandler))
	listener := testio.Listen(t)
	defer listener.Close()
	socket, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	raw, err := table.Listener(listener).Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { socket.Close(); raw.Close() })
	secure := tls.Client(choppyConn{socket, rand.New(rand.NewPCG(seed, 1))}, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}})
	done := make(chan error, 1)
	go func() { done <- secure.HandshakeContext(t.Context()) }()
	config := &tls.Config{Certificates: source.TLS.Certificates, SessionTicketsDisabled: true}
	server, _, err = table.PaceHandshakes(credentials.NewTLS(config), time.Minute).ServerHandshake(raw)
	if err = errors.Join(err, <-done); err != nil {
		t.Fatal(err)
	}
	return secure, server
}

func TestPooledReads_ConnectionsKeepTheirData(t *testing.T) {
	var running sync.WaitGroup
	defer running.Wait()
	for seed := range uint64(8) {
		client, server := securePair(t, seed)
		want := make([]byte, 1<<20)
		_, _ = rand.NewChaCha8([32]byte{byte(seed)}).Read(want)
		running.Go(func() {
			defer client.Close()
			for r, rest := rand.New(rand.NewPCG(seed, 2)), want; len(rest) > 0; runtime.Gosched() {
				n, err := client.Write(rest[:min(len(rest), 1+r.IntN(1<<r.IntN(18)))])
				if rest = rest[n:]; err != nil {
					return
				}
			}
		})
		running.Go(func() {
			defer server.Close()
			var got []byte
			var err error
			for r, part, n := rand.New(rand.NewPCG(seed, 3)), make([]byte, 1<<15), 0; err == nil; got = append(got, part[:n]...) {
				n, err = server.Read(part[:r.IntN(1<<r.IntN(16))])
			}
			if !errors.Is(err, io.EOF) || !bytes.Equal(got, want) {
				t.Errorf("seed %d: %d bytes that differ from those sent: %v", seed, len(got), err)
			}
		})
	}
}

func TestPooledReads_AnIdleConnectionHasNoBuffer(t *testing.T) {
	client, server := securePair(t, 0)
	if _, plain := server.(*tls.Conn); plain {
		t.Fatal("reads are not pooled with this version of Go: see docs/adr/0045-pool-tls-read-buffers.md")
	}
	for range 2 { // a timeout does not harm the connection
		message := make([]byte, 20<<10)
		_, err1 := client.Write(message)
		err2 := server.SetReadDeadline(time.Time{})
		if _, err := io.ReadFull(server, message); errors.Join(err, err1, err2) != nil {
			t.Fatal(err, err1, err2)
		}
		wait.For(t, time.Minute, "the release of the buffer", func() bool {
			_ = server.SetReadDeadline(time.Now().Add(10 * time.Millisecond))
			_, err := server.Read(message)
			return errors.Is(err, os.ErrDeadlineExceeded) && reflect.ValueOf(server).Elem().FieldByName("buffer").IsNil()
		})
	}
}
