package dns

import (
	"strings"
	"testing"

	mdns "codeberg.org/miekg/dns"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/consulname"
)

// summary prints the code, the answers and the additional records of a response, without their TTL and class.
func summary(m *mdns.Msg) string {
	out := mdns.RcodeToString[m.Rcode]
	for _, section := range [][]mdns.RR{m.Answer, m.Extra} {
		out += " |"
		for _, line := range lines(section) {
			fields := strings.Fields(line)
			out += " " + fields[0] + " " + strings.Join(fields[3:], " ")
		}
	}
	return out
}

func TestHostNamesAndPortlessInstances(t *testing.T) {
	s := newStore(t)
	s.register(
		&pb.Instance{Service: "rds", Address: "db.example.org", Port: 5432, Tags: []string{"primary", strings.Repeat("t", 4096)}},
		&pb.Instance{Service: "mixed", Address: "old.example.org", Port: 80},
		&pb.Instance{Service: "mixed", Address: "10.0.0.1", Port: 81},
		&pb.Instance{Service: "inner", Address: "mixed.service.sc.internal", Port: 82},
		&pb.Instance{Service: "outer", Address: "inner.service.sc.internal", Port: 83},
		&pb.Instance{Service: "loop", Address: "loop.service.sc.internal", Port: 84},
		&pb.Instance{Service: "batch", Id: "b@n1", Node: "n1", Address: "10.0.0.2", Consul: &pb.ConsulService{Id: "b"}},
		&pb.Instance{Service: consulname.NodeService, Id: "n1", Address: "10.0.0.2", ConsulNode: &pb.ConsulNode{Name: "n1"}},
	)
	r := newResponder(t, s.View)
	for _, c := range []struct {
		name string
		kind uint16
		want string
	}{
		{"rds", mdns.TypeA, "NOERROR | rds CNAME db.example.org. |"},
		{"rds", mdns.TypeAAAA, "NOERROR | rds CNAME db.example.org. |"},
		{"primary.rds", mdns.TypeCNAME, "NOERROR | primary.rds CNAME db.example.org. |"},
		{"rds", mdns.TypeSRV, "NOERROR | rds SRV 0 100 5432 db.example.org. |"},
		{"rds", mdns.TypeTXT, `NOERROR | rds TXT "tag=primary" |`},
		{"mixed", mdns.TypeA, "NOERROR | mixed A 10.0.0.1 |"},
		{"mixed", mdns.TypeAAAA, "NOERROR | |"},
		{"mixed", mdns.TypeSRV, "NOERROR | mixed SRV 0 100 80 old.example.org. mixed SRV 0 100 81 0a000001.addr.sc.internal. | 0a000001.addr.sc.internal. A 10.0.0.1"},
		{"outer", mdns.TypeA, "NOERROR | inner CNAME mixed mixed A 10.0.0.1 outer CNAME inner |"},
		{"inner", mdns.TypeSRV, "NOERROR | inner SRV 0 100 82 mixed | mixed A 10.0.0.1"},
		{"loop", mdns.TypeA, "NOERROR | loop CNAME loop |"},
		{"batch", mdns.TypeA, "NOERROR | batch A 10.0.0.2 |"},
		{"batch", mdns.TypeSRV, "NOERROR | |"},
		{consulname.NodeService, mdns.TypeA, "NXDOMAIN | |"},
	} {
		const suffix = ".service.sc.internal."
		if got := strings.ReplaceAll(summary(ask(t, r, question(c.name+suffix, c.kind), viaUDP)), suffix, ""); got != c.want {
			t.Errorf("%s %s:\n got %s\nwant %s", c.name, mdns.TypeToString[c.kind], got, c.want)
		}
	}
}

func TestOrdinaryServiceWithTheNameOfTheNodes(t *testing.T) {
	s := newStore(t)
	s.register(&pb.Instance{Service: consulname.NodeService, Address: "10.0.0.1", Port: 80})
	r := newResponder(t, s.View)
	const name = consulname.NodeService + ".service.sc.internal."
	if got, want := summary(ask(t, r, question(name, mdns.TypeA), viaUDP)), "NOERROR | "+name+" A 10.0.0.1 |"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// A name cannot have several CNAME records, so the responses take turns.
func TestOneAliasInEachResponse(t *testing.T) {
	s := newStore(t)
	s.register(&pb.Instance{Service: "rds", Address: "a.example.org", Port: 1}, &pb.Instance{Service: "rds", Address: "b.example.org", Port: 1})
	r := newResponder(t, s.View)
	seen := map[string]bool{}
	for range 64 {
		seen[addresses(ask(t, r, question("rds.service.sc.internal.", mdns.TypeA), viaUDP))] = true
	}
	if len(seen) != 2 || !seen["a.example.org."] || !seen["b.example.org."] {
		t.Errorf("answers: %v", seen)
	}
}
