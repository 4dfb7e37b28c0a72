package listener

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"supercluster/test/testutil/testca"
)

// ends returns the client and the backend of an established session.
func (f fixture) ends(protocol, forward string) (client, backend net.Conn) {
	ca, l := testca.New(), must(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	f.certificate("c", ca.Issue(testca.Names("a.test")))
	f.cluster("echo", l.Addr().String())
	client = f.dial("tcp", f.put("l", freeAddress(), protocol, forward+`certificates:"c"`))
	if protocol == "TLS" {
		client = tls.Client(client, &tls.Config{RootCAs: ca.Pool(), ServerName: "a.test"})
	}
	must(client.Write([]byte{0}))
	backend = must(l.Accept())
	f.t.Cleanup(func() { _ = backend.Close() })
	f.check(backend.SetDeadline(time.Now().Add(patience)))
	must(backend.Read(make([]byte, 1)))
	return client, backend
}

func (f fixture) wantReset(c net.Conn) int64 {
	f.t.Helper()
	n, err := io.Copy(io.Discard, c)
	if !errors.Is(err, syscall.ECONNRESET) {
		f.t.Fatalf("the connection ended with %v after %d bytes", err, n)
	}
	return n
}

func bothWays(t *testing.T, test func(f fixture, resetting, other net.Conn)) {
	for _, protocol := range []string{"TCP", "TLS"} {
		t.Run(protocol+" client", func(t *testing.T) {
			f := newFixture(t)
			client, backend := f.ends(protocol, toEcho)
			test(f, client, backend)
		})
		t.Run(protocol+" backend", func(t *testing.T) {
			f := newFixture(t)
			client, backend := f.ends(protocol, toEcho)
			test(f, backend, client)
		})
	}
}

func TestForward_ResetFollowsTheData(t *testing.T) {
	bothWays(t, func(f fixture, resetting, other net.Conn) {
		const size = 1 << 20 // more than the other side accepts without reading
		s := newSide(resetting)
		must(resetting.Write(make([]byte, size)))
		s.deliver(f.t.Context())
		s.reset()
		if n := f.wantReset(other); n != size {
			f.t.Errorf("received %d bytes", n)
		}
	})
}

// The proxy's write competes with its read for the error.
func TestForward_ResetWhileReceiving(t *testing.T) {
	for range 5 {
		bothWays(t, func(f fixture, resetting, other net.Conn) {
			f.check(other.SetWriteDeadline(time.Now().Add(30 * time.Millisecond)))
			_, _ = other.Write(make([]byte, 32<<20))
			newSide(resetting).reset()
			f.wantReset(other)
		})
	}
}

func TestForward_CutSessionIsReset(t *testing.T) {
	for _, protocol := range []string{"TCP", "TLS"} {
		f := newFixture(t)
		client, backend := f.ends(protocol, `forwards{cluster:"echo" idle_timeout{nanos:300000000}}`)
		for _, end := range []net.Conn{client, backend} {
			if _, err := io.ReadAll(end); errors.Is(err, syscall.ECONNRESET) {
				t.Errorf("%s: an unused session is reset", protocol)
			}
		}

		client, backend = f.ends(protocol, `forwards{cluster:"echo" idle_timeout{nanos:300000000}}`)
		for data, err := make([]byte, 1<<20), error(nil); err == nil; {
			_, err = backend.Write(data)
		}
		if _, err := io.Copy(io.Discard, client); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("%s: a stalled transfer ends with %v", protocol, err)
		}

		client, backend = f.ends(protocol, toEcho)
		f.stop()
		f.wantReset(client)
		f.wantReset(backend)
	}
}
