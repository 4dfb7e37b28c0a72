package server

import (
	"crypto/tls"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/credentials"

	"supercluster/api/authn"
	"supercluster/internal/fault"
	"supercluster/internal/testutil/bubble"
)

// handshakes answers each handshake as if it came from a client without a certificate.
type handshakes struct {
	credentials.TransportCredentials
}

func (handshakes) ServerHandshake(c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return c, credentials.TLSInfo{State: tls.ConnectionState{}}, nil
}

// TestStrangers_AreBounded: so many stay at once, each for a minute, and one that leaves makes room.
func TestStrangers_AreBounded(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := authn.LimitUnauthenticated(handshakes{})
		connect := func() (net.Conn, error) {
			server, client := net.Pipe()
			t.Cleanup(func() { client.Close() })
			conn, _, err := c.ServerHandshake(server)
			return conn, err
		}
		var all []net.Conn
		for range authn.MaxUnauthenticated {
			conn, err := connect()
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, conn)
		}
		if _, err := connect(); !fault.Is(err, fault.Busy) {
			t.Errorf("one more: error = %v, want busy", err)
		}
		all[0].Close()
		all[0].Close()
		if _, err := connect(); err != nil {
			t.Errorf("after one left: %v", err)
		}
		time.Sleep(authn.UnauthenticatedLifetime)
		synctest.Wait()
		if _, err := all[1].Write([]byte("x")); err == nil {
			t.Error("a connection outlives its minute")
		}
		// Exactly the whole limit is available again.
		for n := range authn.MaxUnauthenticated {
			conn, err := connect()
			if err != nil {
				t.Fatalf("connection %d after a minute: %v", n, err)
			}
			t.Cleanup(func() { _ = conn.Close() })
		}
		if _, err := connect(); !fault.Is(err, fault.Busy) {
			t.Errorf("one more after a minute: error = %v, want busy", err)
		}
	})
}
