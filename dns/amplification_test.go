package dns

import (
	"fmt"
	"strings"
	"testing"

	mdns "codeberg.org/miekg/dns"

	pb "supercluster/api/gen/supercluster/v1"
)

func bigService(t testing.TB, instances int) *store {
	s := newStore(t)
	for i := range instances {
		s.register(&pb.Instance{
			Service: "big", Id: fmt.Sprint(i), Address: fmt.Sprintf("10.1.0.%d", i), Port: 80, Metadata: map[string]string{"k": strings.Repeat("m", 150)},
		})
	}
	return s
}

// TestAmplification tests I7: a query with the forged address of another machine makes the server send at most three times
// its size.
func TestAmplification(t *testing.T) {
	s := bigService(t, 100)
	r := newResponder(t, s.View)
	r.ages = oldIf(func([16]byte) bool { return true })
	for _, name := range []string{"big.service.sc.internal.", "none.service.sc.internal.", "sc.internal.", "x.sc.internal.", "0a000001.addr.sc.internal.", "ns.sc.internal.", "."} {
		for _, kind := range []uint16{mdns.TypeA, mdns.TypeAAAA, mdns.TypeSRV, mdns.TypeTXT, mdns.TypeSOA, mdns.TypeNS, mdns.TypeANY} {
			for _, edns := range []bool{false, true} {
				m := question(name, kind)
				if edns {
					m.UDPSize, m.Security = 4096, true
				}
				packet := encode(t, m)
				work := newScratch()
				near := len(r.answer(work, packet, viaUDP))
				work.remote = true
				out := r.answer(work, packet, viaUDP)
				got := decode(t, out)
				if len(out) > 3*len(packet) {
					t.Errorf("%s %s: %d bytes brought %d", name, mdns.TypeToString[kind], len(packet), len(out))
				}
				if whole := ask(t, r, m, viaTCP); len(got.Answer) < len(whole.Answer) != got.Truncated || got.Rcode != whole.Rcode {
					t.Errorf("%s %s: %d of %d records, %v", name, mdns.TypeToString[kind], len(got.Answer), len(whole.Answer), got.MsgHeader)
				}
				if strings.HasPrefix(name, "big") && (kind == mdns.TypeA || kind == mdns.TypeSRV) {
					t.Logf("%s, EDNS %v: %d bytes brought %d, to this machine %d", mdns.TypeToString[kind], edns, len(packet), len(out), near)
					if len(got.Answer) == 0 {
						t.Error("a client that asks no more has nothing")
					}
				}
			}
		}
	}
}
