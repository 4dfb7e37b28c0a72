package dns

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	mdns "codeberg.org/miekg/dns"

	"supercluster/registry"
)

// catalogFunc is a Catalog whose results are in the place of the lookup.
type catalogFunc func(l *Lookup) Result

func (f catalogFunc) Lookup(_ *registry.View, l *Lookup) Result {
	res := f(l)
	res.Namespace, res.Region = l.Namespace, l.Region
	return res
}

// consulResponder serves Consul's names below a domain. `consul` is an alias of the native domain, too.
func consulResponder(t testing.TB, domain string, c Catalog) *responder {
	t.Helper()
	s := regions(t)
	z, err := newZone("domain", domain)
	if err != nil {
		t.Fatal(err)
	}
	var catalog atomic.Pointer[Catalog]
	if c != nil {
		catalog.Store(&c)
	}
	return newResponder(t, s.View).withConsul(z, &catalog)
}

func instances(n int) Result {
	res := Result{Current: func(*registry.View) bool { return true }}
	for i := range n {
		res.Targets = append(res.Targets, Target{
			Node: fmt.Sprint("n", i), NodeAddress: Addresses{Default: fmt.Sprintf("10.9.%d.%d", i/256, i%256)},
			NodeMeta: map[string]string{"rack": "r1"}, Service: "web", Port: 80, Weight: 1,
		})
	}
	return res
}

func TestConsul_Names(t *testing.T) {
	var got string
	r := consulResponder(t, "corp", catalogFunc(func(l *Lookup) Result {
		kind := [...]string{LookupService: "service", LookupConnect: "connect", LookupNode: "node", LookupQuery: "query"}[l.Kind]
		got = strings.Join([]string{kind, l.Name, l.Tag, l.Namespace.Namespace, l.Region.Name}, "/")
		return Result{}
	}))
	for name, want := range map[string]string{
		"Web_API.service":                        "service/web_api//default/dc1",
		"v2.4.0.web.service.DC2":                 "service/web/v2.4.0/default/dc2",
		"node.service.service":                   "service/service/node/default/dc1",
		"web.service.eu.dc":                      "service/web//default/dc2",
		"web.service.team-a.ns":                  "service/web//team-a/dc1",
		"web.service.node.ns":                    "service/web//node/dc1",
		"web.service.team-a.ns.default.ap.eu.dc": "service/web//team-a/dc2",
		"web.service.team-a.ns.dc2":              "service/web//team-a/dc2",
		"web.service.team-a.dc2":                 "service/web//team-a/dc2",
		"_web._tcp.service":                      "service/web//default/dc1",
		"_web._v1.dc2":                           "service/web/v1/default/dc2",
		"web.connect":                            "connect/web//default/dc1",
		"a.example.org.node.dc3":                 "node/a.example.org//default/dc3",
		"geo.db.query":                           "query/geo.db//default/dc1",
		"_geo.db._tcp.query.dc2":                 "query/geo.db//default/dc2",

		"web":                    "NXDOMAIN",
		"web.service.dc9":        "NXDOMAIN",
		"web.service.dc1.extra":  "NXDOMAIN",
		"web.service.other.ap":   "NXDOMAIN",
		"web.service.other.peer": "NXDOMAIN",
		"web.virtual":            "NXDOMAIN",
		"zz.addr":                "NXDOMAIN",
		"0a000001.addr.dc2":      "NOERROR",
		// Resolvers that minimize queries ask for these first, and stop at NXDOMAIN.
		"service": "NOERROR", "dc2": "NOERROR", "node.dc2": "NOERROR", "_tcp.service": "NOERROR", "_tcp.query": "NOERROR",
		"dc": "NOERROR", "dc2.dc": "NOERROR", "ns.dc2.dc": "NOERROR", "team-a.ns.dc2.dc": "NOERROR",
	} {
		got = ""
		if m := ask(t, r, question(name+".corp.", mdns.TypeA), viaUDP); got == "" {
			got = mdns.RcodeToString[m.Rcode]
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}

func TestConsul_NativeNamesKeepTheirAnswers(t *testing.T) {
	r := consulResponder(t, "consul", catalogFunc(func(*Lookup) Result { return instances(1) }))
	before := newResponder(t, r.view)
	for _, name := range []string{
		"", "ns.", "service.", "web.service.", "v2.web.service.", "down.service.", "db.service.", "db.service.dc1.", "web.service.global.",
		"_web._tcp.", "_admin._tcp.web.service.", "0a000001.addr.", "web.service.team-a.ns.",
	} {
		for _, kind := range []uint16{mdns.TypeA, mdns.TypeSRV, mdns.TypeTXT, mdns.TypeSOA, mdns.TypeNS, mdns.TypeANY} {
			want, got := ask(t, before, question(name+"consul.", kind), viaTCP), ask(t, r, question(name+"consul.", kind), viaTCP)
			if summary(got) != summary(want) || len(got.Ns) != len(want.Ns) || got.Authoritative != want.Authoritative {
				t.Errorf("%s %s: got %v, want %v", name, mdns.TypeToString[kind], got, want)
			}
		}
	}
	for _, name := range []string{"n0.node.consul.", "n0.node.dc1.consul.", "geo.query.consul.", "web_api.service.consul.", "web.service.dc1.dc.consul."} {
		if m := ask(t, r, question(name, mdns.TypeA), viaUDP); addresses(m) != "10.9.0.0" || len(m.Ns) != 0 || m.Rcode != mdns.RcodeSuccess {
			t.Errorf("%s: %v", name, m)
		}
	}
	if m := ask(t, r, question("n0.node.sc.internal.", mdns.TypeA), viaUDP); m.Rcode != mdns.RcodeNameError {
		t.Errorf("the native domain has Consul's names: %v", m)
	}
}

func TestConsul_BeforeTheCatalog(t *testing.T) {
	r := consulResponder(t, "corp", nil)
	for name, want := range map[string]uint16{
		"web.service.corp.": mdns.RcodeServerFailure, "1.0.0.10.in-addr.arpa.": mdns.RcodeServerFailure,
		"web.service.sc.internal.": mdns.RcodeSuccess, "10.in-addr.arpa.": mdns.RcodeRefused,
	} {
		if m := ask(t, r, question(name, mdns.TypeA), viaUDP); m.Rcode != want {
			t.Errorf("%s: %v", name, m)
		}
	}
}

func TestConsul_Cache(t *testing.T) {
	lookups, current := 0, true
	r := consulResponder(t, "corp", catalogFunc(func(*Lookup) Result {
		lookups++
		res := instances(200)
		res.Current = func(*registry.View) bool { return current }
		return res
	}))
	work, packet := newScratch(), pack(t, "web.service.corp.", mdns.TypeSRV)
	if allocations := testing.AllocsPerRun(10, func() { r.answer(work, packet, viaUDP) }); lookups != 1 || allocations > 0 {
		t.Errorf("%d lookups, and %v allocations for a cached response", lookups, allocations)
	}
	current = false
	if r.answer(work, packet, viaUDP); lookups != 2 {
		t.Errorf("%d lookups after a change", lookups)
	}
	// A template makes every name exist.
	r.consulCache.shardBytes = 1
	for i := range 100 {
		r.answer(work, pack(t, fmt.Sprint("q", i, ".query.corp."), mdns.TypeA), viaUDP)
	}
	for i := range r.consulCache.shards {
		if n := len(r.consulCache.shards[i].sets); n > 1 {
			t.Errorf("a full shard has %d sets", n)
		}
	}
}

func TestConsul_NearestToTheClientSubnet(t *testing.T) {
	r := consulResponder(t, "corp", catalogFunc(func(l *Lookup) Result {
		res := instances(8)
		at := l.Client.Addr.As4()[3]
		res.Targets[0], res.Targets[at] = res.Targets[at], res.Targets[0]
		res.Nearest, res.Personal = 1, true
		return res
	}))
	for last := range byte(8) {
		m := question("near.query.corp.", mdns.TypeA)
		subnet := mdns.SUBNET{Family: 1, Netmask: 32, Address: netip.AddrFrom4([4]byte{10, 9, 0, last})}
		m.UDPSize, m.Pseudo = 1232, []mdns.RR{&subnet}
		got, want := ask(t, r, m, viaUDP), fmt.Sprint("10.9.0.", last)
		subnet.Scope = 32
		if len(got.Answer) != 8 || !strings.HasPrefix(addresses(got), want) || !reflect.DeepEqual(got.Pseudo, m.Pseudo) {
			t.Errorf("from %s: %v", want, got)
		}
	}
}

// Whatever the name and the data, a response can be parsed, fits its limit, and is truncated only if it lacks answers.
func TestConsul_RandomQueries(t *testing.T) {
	random := rand.New(rand.NewPCG(44, 53))
	pick := func(from ...string) string { return from[random.IntN(len(from))] }
	long := strings.Repeat("x", 63)
	address := func() Addresses {
		return Addresses{
			Default: pick("", "10.0.0.1", "10.0.0.2", "2001:db8::1", "a.example.org", "a..b", "n.node.corp", "web.service.sc.internal", strings.Repeat(long+".", 3)),
			IPv6:    pick("", "", "", "2001:db8::2"),
		}
	}
	r := consulResponder(t, "corp", catalogFunc(func(*Lookup) Result {
		res := instances([...]int{0, 1, 3, 40, 400}[random.IntN(5)])
		for i := range res.Targets {
			x := &res.Targets[i]
			x.Node, x.Address, x.NodeAddress = pick(x.Node, x.Node, "a b", long+"x", "a.b", ""), address(), address()
			x.NodeMeta["a=b"] = strings.Repeat("`", random.IntN(300))
		}
		res.Nearest, res.Current = random.IntN(len(res.Targets)+1), nil
		return res
	}))
	work := newScratch()
	for range 600 {
		name := pick("web.service.", "n.node.", "q.query.", "web.connect.", "_web._tcp.", "0a000001.addr.", "", long+"."+long+".service.") + pick("", "dc2.", "team-a.ns.", "x.y.z.") + "corp."
		m := question(pick(name, name, name, "1.0.0.10.in-addr.arpa."), [...]uint16{1, 2, 5, 6, 12, 16, 28, 33, 33, 255}[random.IntN(10)])
		limit, via := minUDP, transport(random.IntN(2))
		if random.IntN(2) == 0 {
			limit = 4096
			m.UDPSize = 4096
		}
		packet := encode(t, m)
		if work.remote = random.IntN(3) == 0; via == viaTCP {
			limit = maxTCP
		} else if work.remote {
			limit = min(limit, maxUDP, maxAmplification*len(packet))
		}
		out := r.answer(work, packet, via)
		got := decode(t, out)
		if len(out) > limit || got.Rcode == mdns.RcodeServerFailure {
			t.Fatalf("%v: %d bytes with a limit of %d: %v", m.Question, len(out), limit, got)
		}
		if got.Truncated && len(out) < limit-2*maxNameSize-700 {
			t.Fatalf("%v: truncated at %d of %d bytes", m.Question, len(out), limit)
		}
	}
}

// A domain that also serves native names keeps the TC flag for a partial list of addresses.
func TestConsul_TruncationInASharedZone(t *testing.T) {
	for domain, want := range map[string]bool{"corp": false, "consul": true} {
		r := consulResponder(t, domain, catalogFunc(func(*Lookup) Result { return instances(100) }))
		m := ask(t, r, question("many.service."+domain+".", mdns.TypeA), viaUDP)
		if m.Truncated != want || len(m.Answer) == 0 || len(m.Answer) == 100 {
			t.Errorf("%s: TC is %t with %d answers, want %t with some", domain, m.Truncated, len(m.Answer), want)
		}
	}
}
