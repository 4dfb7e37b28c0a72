package dns

import (
	"log/slog"
	"net/netip"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"supercluster/test/testutil/testlog"
	"supercluster/test/testutil/wait"
)

// A resolver in a trusted network gets complete responses at any rate. Loopback is trusted by default.
func TestTrusted_IsNeitherLimitedNorTruncated(t *testing.T) {
	reg := bigService(t, 20)
	for _, trusted := range [][]netip.Prefix{nil, {netip.MustParsePrefix("192.0.2.0/24"), netip.MustParsePrefix("127.0.0.1/32")}} {
		s := serve(t, Config{View: reg.View, RatePerSource: 1, Trusted: trusted})
		for i := range 20 {
			got, _, err := (&mdns.Client{Timeout: 10 * time.Second}).Exchange(question("big.service.sc.internal.", mdns.TypeA), s.Addr())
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
	conn, err := mdns.Dial("udp", s.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	wait.For(t, 10*time.Second, "20 limited queries", func() bool {
		if err := conn.WriteMsg(question("big.service.sc.internal.", mdns.TypeA)); err != nil {
			t.Fatal(err)
		}
		return s.metrics.limited.Load() >= 20
	})
	if got, err := conn.ReadMsg(); err != nil || !got.Truncated {
		t.Errorf("the response is not truncated: %v, %v", got, err)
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
			for _, size := range []int{512, 8192, 65535} {
				m := question("web.service.consul.", kind).SetEdns0(uint16(size), false)
				limit := min(size, maxDatagram)
				if !trusted {
					limit = 3 * m.Len()
				}
				got, _, err := (&mdns.Client{Timeout: 10 * time.Second}).Exchange(m, s.Addr())
				if err != nil {
					t.Fatal(err)
				}
				got.Compress = true
				if n := got.Len(); n > limit || n < limit-64 || len(got.Answer) == 0 || got.Truncated != (kind == mdns.TypeSRV) {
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
