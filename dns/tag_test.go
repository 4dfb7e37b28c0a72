package dns

import (
	"testing"

	mdns "codeberg.org/miekg/dns"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestTagsAndProtocols(t *testing.T) {
	s := newStore(t)
	s.register(
		&pb.Instance{Service: "store", Id: "a", Address: "10.0.0.1", Port: 80, Tags: []string{"Reader", "V2.4.0"}},
		&pb.Instance{Service: "store", Id: "b", Address: "10.0.0.2", Port: 80, Tags: []string{"reader"}},
		&pb.Instance{Service: "mixed", Id: "a", Address: "10.0.0.1", Port: 80, Tags: []string{"udp", "_sip._udp"}},
		&pb.Instance{Service: "mixed", Id: "b", Address: "10.0.0.2", Port: 80},
	)
	s.service(&pb.Service{Name: "store", Ports: []*pb.Port{{Name: "stats", Port: 8125}}})
	r := newResponder(t, s.View)
	const missing = -1
	for name, want := range map[string]int{
		"reader.store.service":                   2,
		"READER.store.service":                   2,
		"_store._reader":                         2,
		"v2.4.0.store.service":                   1,
		"v2.4.0.store.service.default.ns.global": 1,
		"4.0.store.service":                      0,
		"0.store.service":                        0,
		"2.4.0.store.service":                    missing,
		"v2.4.store.service":                     missing,
		"_store._udp":                            2,
		"_store._udp.service":                    2,
		"_stats._udp.store.service":              2,
		"_udp.store.service":                     0,
		"_none._udp.store.service":               missing,
		"udp.store.service":                      missing,
		"_sip._udp.mixed.service":                1,
		"_mixed._udp":                            1, // a tag named udp still selects instances
	} {
		got := ask(t, r, question(name+".sc.internal.", mdns.TypeSRV), viaTCP)
		if (got.Rcode == mdns.RcodeNameError) != (want == missing) || len(got.Answer) != max(want, 0) {
			t.Errorf("%s: %s with %d records, want %d", name, mdns.RcodeToString[got.Rcode], len(got.Answer), want)
		}
	}
}
