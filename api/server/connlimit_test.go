//go:build integration

package server

import (
	"errors"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/wait"
)

// So many connections are open at once on each listener; one more is refused, and takes the place of one that ends.
func TestPlaces(t *testing.T) {
	h := newHarness(t, func(c *Config) { c.Limits.Connections = 2 })
	for name, address := range map[string]string{"HTTP": strings.TrimPrefix(h.url, "http://"), "gRPC": h.conn.Target()} {
		var open []net.Conn
		connect := func() (refused bool) {
			conn, err := net.Dial("tcp", address)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { conn.Close() })
			open = append(open, conn)
			// gRPC greets whom it takes; HTTP waits.
			_ = conn.SetReadDeadline(time.Now().Add(200 * time.Millisecond))
			_, err = conn.Read(make([]byte, 1))
			return err != nil && !errors.Is(err, os.ErrDeadlineExceeded)
		}
		for n, want := range []bool{false, false, true} {
			if refused := connect(); refused != want {
				t.Errorf("%s: connection %d refused: %v", name, n+1, refused)
			}
		}
		open[0].Close()
		wait.For(t, 10*time.Second, "a refused connection", func() bool { return !connect() })
	}
}
