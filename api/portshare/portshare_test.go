package portshare

import (
	"context"
	"io"
	"math/rand/v2"
	"net"
	"testing"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// run starts a port without TLS, and returns it with a function that stops it.
func run(t *testing.T, timeout time.Duration) (*Port, func()) {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p, done := New(l, nil, timeout), make(chan struct{})
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer close(done)
		if err := p.Run(ctx); err != nil {
			t.Error(err)
		}
	}()
	stop := func() {
		cancel()
		<-done
	}
	t.Cleanup(stop)
	return p, stop
}

func dial(t *testing.T, p *Port) net.Conn {
	t.Helper()
	c, err := new(net.Dialer).DialContext(t.Context(), "tcp", p.HTTP().Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func TestPort_DeliversEveryByteToTheRightServer(t *testing.T) {
	p, _ := run(t, time.Hour)
	dial(t, p) // a silent client holds up no other
	random := rand.New(rand.NewPCG(1, 2))
	for i := range 100 {
		text, to := "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", p.GRPC()
		if i%2 == 0 {
			text, to = []string{"POST /v3", "PROPFIND /", "PUT /", "GET"}[random.IntN(4)], p.HTTP()
		}
		client := dial(t, p)
		for rest := text; rest != ""; {
			n := 1 + random.IntN(min(len(rest), 4))
			if _, err := io.WriteString(client, rest[:n]); err != nil {
				t.Fatal(err)
			}
			rest = rest[n:]
		}
		_ = client.Close()
		server, err := to.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(server); err != nil || string(got) != text {
			t.Fatalf("got %q, %v; want %q", got, err, text)
		}
		_ = server.Close()
	}
}

func TestPort_ClosesWhatNoServerHasTaken(t *testing.T) {
	impatient, _ := run(t, 10*time.Millisecond)
	stopped, stop := run(t, time.Hour)
	silent, waiting, unclaimed := dial(t, impatient), dial(t, stopped), dial(t, stopped)
	if _, err := io.WriteString(unclaimed, "GET"); err != nil {
		t.Fatal(err)
	}
	stop()
	for _, c := range []net.Conn{silent, waiting, unclaimed} {
		if n, err := c.Read(make([]byte, 1)); err == nil {
			t.Errorf("read %d bytes from a connection that should be closed", n)
		}
	}
}
