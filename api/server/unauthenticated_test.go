//go:build integration

package server

import (
	"crypto/tls"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/credentials"

	"supercluster/api/authn"
	"supercluster/test/testutil/bubble"
)

// handshakes answers each handshake as if it came from a client without a certificate.
type handshakes struct {
	credentials.TransportCredentials
}

func (handshakes) ServerHandshake(c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return c, credentials.TLSInfo{State: tls.ConnectionState{}}, nil
}

// fromAddress is a connection with a remote address that records whether it was closed.
type fromAddress struct {
	net.Conn
	ip     string
	closed atomic.Bool
}

func (c *fromAddress) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.ip)} }

func (c *fromAddress) Close() error {
	c.closed.Store(true)
	return nil
}

// A flood displaces its own connections, and only a valid token keeps one open beyond the lifetime.
func TestStrangers_AreBounded(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		limited := authn.LimitUnauthenticated(handshakes{})
		connect := func(ip string) (*fromAddress, net.Conn, *authn.Probation) {
			raw := &fromAddress{ip: ip}
			conn, info, err := limited.ServerHandshake(raw)
			if err != nil {
				t.Fatal(err)
			}
			return raw, conn, info.(*authn.Probation)
		}
		wantOpen := func(when string, conns []*fromAddress, want int) {
			t.Helper()
			open := 0
			for _, c := range conns {
				if !c.closed.Load() {
					open++
				}
			}
			if open != want {
				t.Errorf("%s: %d of %d connections are open, want %d", when, open, len(conns), want)
			}
		}
		slow, _, _ := connect("192.0.2.1")
		var flood []*fromAddress
		var last net.Conn
		for i := range 2 * authn.MaxUnauthenticated {
			raw, conn, _ := connect(fmt.Sprintf("2001:db8::%x", i))
			flood, last = append(flood, raw), conn
		}
		wantOpen("another source during a flood", []*fromAddress{slow}, 1)
		wantOpen("the older half of the flood", flood[:authn.MaxUnauthenticated], 0)
		wantOpen("the flood", flood, authn.MaxUnauthenticated-1)

		_, _ = last.Close(), last.Close()
		withToken, _, probation := connect("2001:db8::ffff")
		probation.Lift()
		next, _, _ := connect("2001:db8::fffe")
		flood = append(flood, next)
		wantOpen("after one closed and one authenticated", flood, authn.MaxUnauthenticated-1)

		time.Sleep(authn.UnauthenticatedLifetime)
		synctest.Wait()
		wantOpen("after the lifetime", append(flood, slow), 0)
		wantOpen("the connection with a token", []*fromAddress{withToken}, 1)
	})
}
