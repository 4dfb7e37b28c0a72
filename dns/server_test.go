package dns

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	mdns "codeberg.org/miekg/dns"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/testdns"
)

// serve runs a server until the test ends.
func serve(t testing.TB, cfg Config) *Server {
	t.Helper()
	if cfg.Addr == "" {
		cfg.Addr = "127.0.0.1:0"
	}
	s := New(cfg)
	runServer(t, s)
	return s
}

func runServer(t testing.TB, s *Server) {
	t.Helper()
	if err := s.Listen(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		select {
		case err := <-done:
			if err != nil {
				t.Errorf("Run: %v", err)
			}
		case <-time.After(5 * time.Second):
			t.Error("Run does not end")
		}
	})
}

func exampleConfig(t testing.TB) Config {
	s := example(t)
	return Config{View: s.View, Region: "dc1", Aliases: []string{"consul"}, RatePerSource: -1, Trusted: []netip.Prefix{}}
}

func TestServer_UDPAndTCP(t *testing.T) {
	s := serve(t, exampleConfig(t))
	for _, network := range []string{"udp", "tcp"} {
		for range 20 {
			got, err := testdns.Exchange(t.Context(), question("web.service.sc.internal.", mdns.TypeA), network, s.Addr())
			if err != nil {
				t.Fatalf("%s: %v", network, err)
			}
			if len(got.Answer) != 2 {
				t.Errorf("%s: %v", network, got.Answer)
			}
		}
	}
}

func TestServer_AnswersFromTheAddressAsked(t *testing.T) {
	for _, listen := range []string{"0.0.0.0:0", ":0"} {
		cfg := exampleConfig(t)
		cfg.Addr = listen
		s := serve(t, cfg)
		_, port, err := net.SplitHostPort(s.Addr())
		if err != nil {
			t.Fatal(err)
		}
		for _, host := range []string{"127.0.0.1", "127.0.0.2", "::1"} {
			if host == "::1" && (listen != ":0" || !hasIPv6()) {
				continue
			}
			// A connected socket receives packets only from the address that it sent to.
			got, err := mdns.Exchange(t.Context(), question("web.service.sc.internal.", mdns.TypeA), "udp", net.JoinHostPort(host, port))
			if err != nil || len(got.Answer) != 2 {
				t.Errorf("listening on %s, asked at %s: %v, %v", listen, host, got, err)
			}
		}
	}
}

func hasIPv6() bool {
	l, err := net.Listen("tcp", "[::1]:0")
	if err == nil {
		_ = l.Close()
	}
	return err == nil
}

func TestServer_TruncatedThenTCP(t *testing.T) {
	reg := newStore(t)
	for i := range 400 {
		reg.register(&pb.Instance{Service: "big", Id: fmt.Sprint(i), Address: fmt.Sprintf("10.1.%d.%d", i>>8, i&255), Port: 80})
	}
	s := serve(t, Config{View: reg.View, RatePerSource: -1})
	m := question("big.service.sc.internal.", mdns.TypeSRV)
	got, err := testdns.Exchange(t.Context(), m, "udp", s.Addr())
	if err != nil {
		t.Fatal(err)
	}
	if !got.Truncated || len(got.Answer) == 0 {
		t.Errorf("UDP: truncated %v, %d records", got.Truncated, len(got.Answer))
	}
	got, err = testdns.Exchange(t.Context(), m, "tcp", s.Addr())
	if err != nil {
		t.Fatal(err)
	}
	// A compression pointer can refer only to the first 16 KiB of a message. Targets beyond that have no additional record.
	if got.Truncated || len(got.Answer) != 400 || len(got.Extra) < 300 {
		t.Errorf("TCP: truncated %v, %d records, %d additional", got.Truncated, len(got.Answer), len(got.Extra))
	}
}

// A source that exceeds its rate gets a response to at most half of its queries, each empty and with TC set. It can still
// query over TCP.
func TestServer_RateLimit(t *testing.T) {
	cfg := exampleConfig(t)
	cfg.RatePerSource = 10
	s := serve(t, cfg)
	conn, err := net.Dial("udp", s.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	packet := pack(t, "web.service.sc.internal.", mdns.TypeA)
	const sent = 100
	began := time.Now()
	for range sent {
		if _, err := conn.Write(packet); err != nil {
			t.Fatal(err)
		}
	}
	full, slipped := 0, 0
	enough := func() bool { return full >= 10 && full+2*slipped >= sent*4/5 }
	buf := make([]byte, 1500)
	for {
		timeout := 30 * time.Second
		if enough() {
			timeout = 300 * time.Millisecond
		}
		_ = conn.SetReadDeadline(time.Now().Add(timeout))
		n, err := conn.Read(buf)
		if err != nil {
			break
		}
		m := decode(t, buf[:n])
		switch {
		case len(m.Answer) > 0:
			full++
		case m.Truncated && n == len(packet):
			slipped++
		default:
			t.Errorf("%v", &m)
		}
	}
	allowed := 1 + int(float64(cfg.RatePerSource)*(1+time.Since(began).Seconds()))
	if !enough() || full > allowed || slipped > 45 {
		t.Errorf("of %d queries %d were answered and %d sent to TCP; want 10 and 45", sent, full, slipped)
	}
	got, err := testdns.Exchange(t.Context(), question("web.service.sc.internal.", mdns.TypeA), "tcp", s.Addr())
	if err != nil || len(got.Answer) != 2 {
		t.Errorf("TCP: %v, %v", got, err)
	}
}

func TestServer_TCPLimits(t *testing.T) {
	s := serve(t, exampleConfig(t))
	var open []net.Conn
	defer func() {
		for _, c := range open {
			c.Close()
		}
	}()
	dial := func() net.Conn {
		c, err := net.Dial("tcp", s.Addr())
		if err != nil {
			t.Fatal(err)
		}
		open = append(open, c)
		return c
	}
	closed := func(c net.Conn) bool {
		_ = c.SetReadDeadline(time.Now().Add(5 * time.Second))
		_, err := c.Read(make([]byte, 1))
		return err != nil && !errors.Is(err, os.ErrDeadlineExceeded)
	}
	for range maxPerSource {
		dial()
	}
	if c := dial(); !closed(c) {
		t.Error("a connection over the limit of its source is served")
	}
	for i, bad := range [][]byte{{0xff, 0xff}, {0, 3, 1, 2, 3}, {0, 0}} {
		c := open[i]
		if _, err := c.Write(bad); err != nil {
			t.Fatal(err)
		}
		if !closed(c) {
			t.Errorf("the connection that sent %x is still open", bad)
		}
	}
	for range 3 {
		m, _, err := mdns.NewClient().ExchangeWithConn(t.Context(), question("web.service.sc.internal.", mdns.TypeA), open[10])
		if err != nil || len(m.Answer) != 2 {
			t.Fatalf("%v, %v", m, err)
		}
	}
}

func TestServer_PortInUse(t *testing.T) {
	s := serve(t, exampleConfig(t))
	cfg := exampleConfig(t)
	cfg.Addr = s.Addr()
	err := New(cfg).Run(context.Background())
	if !fault.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), "the port is in use by another program") {
		t.Errorf("second server on one port: %v", err)
	}
}

func TestServer_BadConfig(t *testing.T) {
	for _, cfg := range []Config{
		{Addr: "127.0.0.1:0", Domain: "a..b"},
		{Addr: "127.0.0.1:0", Aliases: []string{"."}},
		{Addr: "127.0.0.1:0", Aliases: make([]string, maxAliases+1)},
		{Addr: "256.0.0.1:0"},
	} {
		if err := New(cfg).Listen(); err == nil {
			t.Errorf("%+v is accepted", cfg)
		}
	}
}

// dig runs the dig command, if it is installed.
func dig(t *testing.T, s *Server, args ...string) string {
	t.Helper()
	path := need.Program(t, "apt-get install dnsutils", "dig")
	host, port, err := net.SplitHostPort(s.Addr())
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command(path, append([]string{"@" + host, "-p", port, "+time=5", "+tries=1"}, args...)...).CombinedOutput()
	if err != nil {
		t.Fatalf("dig %v: %v\n%s", args, err, out)
	}
	return string(out)
}

// Queries during changes of the registry never get an empty response. The test also lets the race detector find races.
func TestServer_UnderChange(t *testing.T) {
	reg := example(t)
	var view atomic.Pointer[registry.View]
	view.Store(reg.View())
	s := serve(t, Config{View: view.Load, RatePerSource: -1})
	stop := make(chan struct{})
	done := make(chan struct{})
	go func() {
		defer close(done)
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			default:
			}
			reg.health("down", "d1", "tcp", []pb.Health{pb.Health_HEALTH_PASSING, pb.Health_HEALTH_CRITICAL}[i%2])
			reg.register(&pb.Instance{Service: "web", Id: "w1", Address: "10.0.0.1", Port: uint32(1000 + i%1000)})
			view.Store(reg.View())
		}
	}()
	for i := range 300 {
		m := question("web.service.sc.internal.", []uint16{mdns.TypeA, mdns.TypeSRV}[i/2%2])
		got, err := testdns.Exchange(t.Context(), m, []string{"udp", "tcp"}[i%2], s.Addr())
		if err != nil {
			t.Fatal(err)
		}
		if len(got.Answer) < 2 {
			t.Fatalf("%v", got)
		}
	}
	close(stop)
	<-done
}
