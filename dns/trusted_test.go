package dns

import (
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"time"

	mdns "codeberg.org/miekg/dns"

	"supercluster/test/testutil/testdns"
	"supercluster/test/testutil/testlog"
	"supercluster/test/testutil/wait"
)

// A resolver in a trusted network gets complete responses at any rate. Loopback is trusted by default.
func TestTrusted_IsNeitherLimitedNorTruncated(t *testing.T) {
	reg := bigService(t, 20)
	for _, trusted := range [][]netip.Prefix{nil, {netip.MustParsePrefix("192.0.2.0/24"), netip.MustParsePrefix("127.0.0.1/32")}} {
		s := serve(t, Config{View: reg.View, RatePerSource: 1, Trusted: trusted})
		for i := range 20 {
			got, err := testdns.Exchange(t.Context(), question("big.service.sc.internal.", mdns.TypeA), "udp", s.Addr())
			if err != nil || got.Truncated || len(got.Answer) != 20 {
				t.Fatalf("trusted %v, query %d: %v, %v", trusted, i, got, err)
			}
		}
	}
}

func TestTrusted_OthersAreLimitedCountedAndLogged(t *testing.T) {
	reg, log := bigService(t, 20), &testlog.Buffer{}
	s := serve(t, Config{
		View: reg.View, RatePerSource: 1, Log: slog.New(slog.NewTextHandler(log, nil)),
		Trusted: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")},
	})
	conn, err := net.Dial("udp", s.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	wait.For(t, 10*time.Second, "20 limited queries", func() bool {
		if _, err := conn.Write(pack(t, "big.service.sc.internal.", mdns.TypeA)); err != nil {
			t.Fatal(err)
		}
		return s.metrics.limited.Load() >= 20
	})
	got := make([]byte, minUDP)
	if n, err := conn.Read(got); err != nil || !decode(t, got[:n]).Truncated {
		t.Errorf("the response is not truncated: %x, %v", got[:n], err)
	}
	if log.Count("source=127.0.0.1") != 1 || log.Count("dns.trusted") != 1 {
		t.Errorf("want one log line with the source and the remedy, got %d", log.Count("\n"))
	}
}

func TestTrusted_SizeOfConsulResponses(t *testing.T) {
	reg := newStore(t)
	for _, trusted := range []bool{true, false} {
		log := &testlog.Buffer{}
		cfg := Config{View: reg.View, Consul: true, Log: slog.New(slog.NewTextHandler(log, nil))}
		if !trusted {
			cfg.Trusted = []netip.Prefix{}
		}
		s := serve(t, cfg)
		s.SetCatalog(catalogFunc(func(*Lookup) Result { return instances(5000) }))
		for _, kind := range []uint16{mdns.TypeA, mdns.TypeSRV} {
			for _, size := range []int{513, 8192, 65535} {
				m := question("web.service.consul.", kind)
				m.UDPSize = uint16(size)
				limit := min(size, maxDatagram)
				if !trusted {
					limit = 3 * len(encode(t, m))
				}
				got, err := testdns.Exchange(t.Context(), m, "udp", s.Addr())
				if err != nil {
					t.Fatal(err)
				}
				if n := len(got.Data); n > limit || n < limit-64 || len(got.Answer) == 0 || got.Truncated != (kind == mdns.TypeSRV) {
					t.Errorf("trusted %v, type %d, size %d: %d bytes, %d answers, TC %v", trusted, kind, size, n, len(got.Answer), got.Truncated)
				}
			}
		}
		if n := log.Count("dns.trusted"); n > 1 || trusted != (n == 0) {
			t.Errorf("trusted %v: %d warnings", trusted, n)
		}
	}
}

func TestNetworks_MatchMappedAndZonedAddresses(t *testing.T) {
	n := networks{netip.MustParsePrefix("192.0.2.0/24"), netip.MustParsePrefix("fe80::/10")}
	for source, want := range map[string]bool{"::ffff:192.0.2.1": true, "fe80::1%eth0": true, "192.0.3.1": false, "::1": false} {
		if got := n.contain(netip.MustParseAddr(source)); got != want {
			t.Errorf("%s: trusted is %v", source, got)
		}
	}
}
