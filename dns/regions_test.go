package dns

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	mdns "codeberg.org/miekg/dns"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/plan"
	"supercluster/test/testutil/memregion"
)

// region writes the record of a peer region, with its id as an alias.
func (s *store) region(alias byte, name string, aliases ...string) {
	s.t.Helper()
	id := registry.RegionRecordKey([16]byte{alias}).Name
	op, err := memregion.PutRegionOp(&pb.Region{Id: id, Name: name, Aliases: aliases}, uint32(alias))
	s.Must(op, err)
}

// imported adds instances of a peer region to the view.
func (s *store) imported(alias byte, ins ...*pb.Instance) {
	s.t.Helper()
	var events []record.Event
	for _, in := range ins {
		value, err := proto.Marshal(in)
		if err != nil {
			s.t.Fatal(err)
		}
		ns := registry.NamespaceOf(in.GetTenant(), in.GetNamespace())
		tenant, namespace, _ := s.View().NamespaceIDs(ns.Tenant, ns.Namespace)
		events = append(events, record.Event{Type: record.EventPut, Record: record.Record{
			Key: record.Key{
				Shard: record.ShardData, Tenant: tenant, Namespace: namespace, Kind: record.KindInstance, Scope: uint32(alias),
				Name: registry.InstanceName(in.GetService(), in.GetId()),
			},
			Value: value, Origin: record.Origin{Home: [16]byte{alias}, HomeRevision: 5},
		}})
	}
	s.Inject(events...)
}

// regions is the example registry with two peers: dc2, formerly eu, and dc3. web is in all regions, db only in dc2 and dc3,
// far only in dc3.
func regions(t testing.TB) *store {
	s := example(t)
	s.region(3, "dc2", "eu") // ordered by name, the regions are not in the order of their aliases
	s.region(2, "dc3")
	s.imported(3,
		&pb.Instance{Service: "web", Id: "w1", Address: "10.2.0.1", Port: 9001, Tags: []string{"v2", "two"}, Metadata: map[string]string{"build": "8"}},
		&pb.Instance{Service: "db", Id: "d1", Address: "10.2.1.1", Port: 5432},
		&pb.Instance{Namespace: "team-a", Service: "web", Id: "a1", Address: "10.2.2.1", Port: 80, Tags: []string{"v1"}},
	)
	s.imported(2,
		&pb.Instance{Service: "web", Id: "w1", Address: "10.3.0.1", Port: 9001},
		&pb.Instance{Service: "db", Id: "d1", Address: "10.3.1.1", Port: 5432},
		&pb.Instance{Service: "far", Id: "f1", Address: "10.3.2.1", Port: 80},
	)
	return s
}

// addresses returns the data of a response's records, in their order.
func addresses(m *mdns.Msg) string {
	var out []string
	for _, rr := range m.Answer {
		out = append(out, rr.Data().String())
	}
	return strings.Join(out, " ")
}

// sortedAddresses returns them sorted, for comparison.
func sortedAddresses(m *mdns.Msg) string {
	all := strings.Split(addresses(m), " ")
	slices.Sort(all)
	return strings.Join(all, " ")
}

func TestRegions(t *testing.T) {
	s := regions(t)
	r := newResponder(t, s.View)
	id := registry.RegionRecordKey([16]byte{3}).Name
	const nx, here = "NXDOMAIN", "10.0.0.1 10.0.0.2"
	tests := []struct{ name, want string }{
		{"web.service", here}, // the first tier of the plan
		{"web.service.dc1", here},
		{"web.service.dc2", "10.2.0.1"},
		{"WEB.service.DC2", "10.2.0.1"},
		{"web.service.eu", "10.2.0.1"},
		{"web.service." + id, "10.2.0.1"},
		{"web.service.dc3", "10.3.0.1"},
		{"web.service.global", here + " 10.2.0.1 10.3.0.1"},
		{"db.service", "10.2.1.1"}, // failover to the nearest region
		{"db.service.dc1", ""},
		{"db.service.global", "10.2.1.1 10.3.1.1"},
		{"far.service", "10.3.2.1"},
		{"far.service.dc2", ""}, // the service exists, but not in this region
		{"down.service.global", ""},
		{"web.service.team-a.ns.dc2", "10.2.2.1"},
		{"web.service.team-a.ns.global", "10.1.0.1 10.2.2.1"},
		{"web.service.default.ns.dc2", "10.2.0.1"},
		{"v2.web.service.dc2", "10.2.0.1"},
		{"v1.web.service.dc2", ""}, // the tag exists, but not in this region
		{"v1.web.service.team-a.ns.dc2", "10.2.2.1"},
		{"two.web.service", "10.2.0.1"},
		{"v2.web.service.global", "10.0.0.2 10.2.0.1"},
		{"_web._tcp.dc2", "10.2.0.1"},
		{"_web._two.dc2", "10.2.0.1"},
		{"_web._tcp.service.dc2", "10.2.0.1"},
		{"_web._tcp.service.team-a.ns.dc2", "10.2.2.1"},
		{"_web._tcp.team-a.ns.global", "10.1.0.1 10.2.2.1"},
		{"_admin._tcp.web.service.dc2", "10.2.0.1"},

		// Names that only have other names below them exist.
		{"dc2", ""},
		{"global", ""},
		{"service.dc2", ""},
		{"_tcp.dc2", ""},
		{"ns.dc2", ""},
		{"team-a.ns.dc2", ""},
		{"service.team-a.ns.global", ""},
		{"_tcp.web.service.dc2", ""},

		{"dc7", nx},
		{"service.dc7", nx},
		{"web.service.dc7", nx},
		{"web.service.team-a.ns.dc7", nx},
		{"_web._tcp.dc7", nx},
		{"_tcp.dc7", nx},
		{"none.service.dc2", nx},
		{"none.service.global", nx},
		{"web.service.none.ns.dc2", nx},
		{"none.ns.dc2", nx},
		{"v9.web.service.dc2", nx},
		{"_none._tcp.web.service.dc2", nx},
		{"web.dc2", nx},
		{"web.service.dc2.dc2", nx},
		{"web.service.dc2.global", nx},
		{"web.service.global.ns", nx},
		{"web.service.service", nx},
		{"0a000001.addr.dc2", nx},
		{"addr.dc2", nx},
	}
	for _, tt := range tests {
		for _, domain := range []string{"sc.internal.", "consul."} {
			for _, round := range []string{"built", "cached"} {
				got := ask(t, r, question(tt.name+"."+domain, mdns.TypeA), viaUDP)
				have := sortedAddresses(got)
				if got.Rcode == mdns.RcodeNameError {
					have = nx
				}
				if have != tt.want || len(got.Answer) == 0 != (len(got.Ns) == 1) {
					t.Errorf("%s.%s, %s: %s, want %s", tt.name, domain, round, have, tt.want)
				}
			}
		}
	}
}

func TestRegions_ServicesAndTexts(t *testing.T) {
	s := regions(t)
	r := newResponder(t, s.View)
	tests := []struct {
		name string
		kind uint16
		want []string
	}{
		{"web.service.sc.internal.", mdns.TypeSRV, []string{
			"0 10 9001 0a000001", "0 100 9002 0a000002", "0 100 9003 0a000002", "0 100 9006 20010db8000000000000000000000006",
			"1 1 9001 0a020001", "2 1 9001 0a030001",
		}},
		{"web.service.dc3.sc.internal.", mdns.TypeSRV, []string{"0 100 9001 0a030001"}},
		{"db.service.global.sc.internal.", mdns.TypeSRV, []string{"0 100 5432 0a020101", "1 100 5432 0a030101"}},
		{"web.service.dc2.sc.internal.", mdns.TypeTXT, []string{`"build=8"`, `"owner=shop"`, `"tag=two"`, `"tag=v2"`}},
	}
	for _, tt := range tests {
		got := ask(t, r, question(tt.name, tt.kind), viaTCP)
		var have, want []string
		for _, rr := range got.Answer {
			text := rr.Data().String()
			have = append(have, strings.TrimSuffix(text, ".addr.sc.internal."))
		}
		slices.Sort(have)
		for _, w := range tt.want {
			want = append(want, strings.Replace(w, " 1 9001", " 100 9001", 1))
		}
		if !slices.Equal(have, want) {
			t.Errorf("%s %s: %q, want %q", tt.name, mdns.TypeToString[tt.kind], have, want)
		}
		for _, rr := range got.Extra {
			if m := ask(t, r, question(rr.Header().Name, mdns.RRToType(rr)), viaUDP); len(m.Answer) != 1 {
				t.Errorf("the target %s does not resolve", rr.Header().Name)
			}
		}
	}
}

// A response for all regions begins with the nearest one. If not all records fit, the farthest are left out.
func TestRegions_NearestFirst(t *testing.T) {
	s := newStore(t)
	s.region(2, "dc2")
	var here, there []*pb.Instance
	for i := range 40 {
		here = append(here, &pb.Instance{Service: "web", Id: fmt.Sprint(i), Address: fmt.Sprintf("10.1.0.%d", i), Port: 80})
		there = append(there, &pb.Instance{Service: "web", Id: fmt.Sprint(i), Address: fmt.Sprintf("10.2.0.%d", i), Port: 80})
	}
	s.register(here...)
	s.imported(2, there...)
	r := newResponder(t, s.View)
	for _, via := range []transport{viaUDP, viaTCP} {
		for _, kind := range []uint16{mdns.TypeA, mdns.TypeSRV} {
			got := ask(t, r, question("web.service.global.sc.internal.", kind), via)
			all := strings.Fields(strings.ReplaceAll(addresses(got), "0a01", "10.1."))
			last := ""
			for _, text := range all {
				if strings.HasPrefix(text, "10.1.") && strings.HasPrefix(last, "10.2.") {
					t.Errorf("%s after %s", text, last)
				}
				last = text
			}
			if via == viaTCP && len(got.Answer) != 80 || via == viaUDP && !got.Truncated {
				t.Errorf("%d records, truncated %v", len(got.Answer), got.Truncated)
			}
		}
	}
}

// oldIf sets whether imported data counts as old.
func oldIf(old func(region [16]byte) bool) func() func([16]byte) (time.Duration, bool) {
	return func() func([16]byte) (time.Duration, bool) {
		return func(region [16]byte) (time.Duration, bool) {
			if old(region) {
				return staleAfter + time.Second, true
			}
			return staleAfter - time.Second, true
		}
	}
}

// stale returns the extended error code of a response, or -1 if there is none.
func stale(m *mdns.Msg) int {
	for _, o := range m.Pseudo {
		if e, ok := o.(*mdns.EDE); ok {
			return int(e.InfoCode)
		}
	}
	return -1
}

// If the imported data of a region is old, the response is marked as stale for clients with EDNS. It is never an error.
func TestRegions_StaleCopies(t *testing.T) {
	s := regions(t)
	s.imported(3, &pb.Instance{Service: "leaving", Id: "l1", Address: "10.2.9.1", Port: 80, Draining: true})
	r := newResponder(t, s.View)
	old := map[[16]byte]bool{{3}: true} // dc2
	r.ages = oldIf(func(region [16]byte) bool { return old[region] })
	tests := []struct {
		name  string
		kind  uint16
		stale bool
		want  string
	}{
		{"web.service.dc2", mdns.TypeA, true, "10.2.0.1"},
		{"web.service.eu", mdns.TypeA, true, "10.2.0.1"},
		{"web.service.dc2", mdns.TypeAAAA, true, ""},
		{"far.service.dc2", mdns.TypeA, true, ""}, // dc2 may have an instance by now
		{"db.service", mdns.TypeA, true, "10.2.1.1"},
		{"web.service.global", mdns.TypeA, true, "10.0.0.1 10.0.0.2 10.2.0.1 10.3.0.1"},
		{"web.service", mdns.TypeA, false, "10.0.0.1 10.0.0.2"}, // no data from dc2
		{"leaving.service", mdns.TypeA, true, ""},               // no region has an instance, according to the imported data
		{"web.service.dc1", mdns.TypeA, false, "10.0.0.1 10.0.0.2"},
		{"web.service.dc3", mdns.TypeA, false, "10.3.0.1"},
		{"far.service", mdns.TypeA, false, "10.3.2.1"},
		{"none.service.dc2", mdns.TypeA, false, ""},
	}
	for _, tt := range tests {
		for _, edns := range []bool{true, false} {
			m := question(tt.name+".sc.internal.", tt.kind)
			want := -1
			if edns {
				m.UDPSize = 1232
				if tt.stale {
					want = int(mdns.ExtendedErrorStaleAnswer)
				}
			}
			for range 2 {
				got := ask(t, r, m, viaUDP)
				if sortedAddresses(got) != tt.want || stale(got) != want || got.Rcode == mdns.RcodeServerFailure {
					t.Errorf("%s, EDNS %v: %s, extended error %d, want %s, %d", tt.name, edns, sortedAddresses(got), stale(got), tt.want, want)
				}
			}
		}
	}
	m := question("web.service.dc2.sc.internal.", mdns.TypeA)
	m.UDPSize, m.Security = 1232, true
	clear(old) // called for each response, even from the cache
	if got := ask(t, r, m, viaUDP); stale(got) != -1 || !got.Security {
		t.Errorf("caught up: %v", got)
	}
}

// A region's name is resolved with the current names, even if the response was cached.
func TestRegions_FollowTheirNames(t *testing.T) {
	s := regions(t)
	r := newResponder(t, s.View)
	code := func(name string) string {
		return mdns.RcodeToString[ask(t, r, question(name+".sc.internal.", mdns.TypeA), viaUDP).Rcode]
	}
	for range 2 {
		if a, b := code("far.service.dc2"), code("far.service.paris"); a != "NOERROR" || b != "NXDOMAIN" {
			t.Fatalf("before: dc2 %s, paris %s", a, b)
		}
	}
	s.region(3, "paris") // far has no instance in this region, so the object of the service does not change
	for range 2 {
		if a, b := code("far.service.dc2"), code("far.service.paris"); a != "NXDOMAIN" || b != "NOERROR" {
			t.Fatalf("after: dc2 %s, paris %s", a, b)
		}
	}
	if got := ask(t, r, question("web.service.paris.sc.internal.", mdns.TypeA), viaUDP); addresses(got) != "10.2.0.1" {
		t.Errorf("paris: %v", got)
	}
}

// A name that two regions have is treated as unknown, even if it was cached before. Ids continue to work.
func TestRegions_OneNameForTwo(t *testing.T) {
	s := regions(t)
	r := newResponder(t, s.View)
	answer := func(label string) string {
		m := ask(t, r, question("web.service."+label+".sc.internal.", mdns.TypeA), viaUDP)
		if m.Rcode != mdns.RcodeSuccess {
			return mdns.RcodeToString[m.Rcode]
		}
		return addresses(m)
	}
	if got := answer("dc2"); got != "10.2.0.1" {
		t.Fatalf("before: %s", got)
	}
	s.region(2, "dc2")
	for label, want := range map[string]string{
		"dc2": "NXDOMAIN", "eu": "10.2.0.1",
		registry.RegionRecordKey([16]byte{3}).Name: "10.2.0.1", registry.RegionRecordKey([16]byte{2}).Name: "10.3.0.1",
	} {
		if got := answer(label); got != want {
			t.Errorf("%s: %s, want %s", label, got, want)
		}
	}
}

// The records always agree with the plan.
func TestRegions_AnswersAreThePlan(t *testing.T) {
	s := regions(t)
	r := newResponder(t, s.View)
	for label, q := range map[string]plan.Query{"": {}, ".dc2": {Region: "dc2"}, ".global": {AllRegions: true}} {
		for _, service := range []string{"web", "db", "far", "down"} {
			q.Service = registry.ServiceOf("", "", service)
			p, _ := plan.For(s.View(), nil, r.build.client, q)
			want := []string{}
			for _, tier := range p.Tiers {
				for e := range endpoints(tier) {
					want = append(want, fmt.Sprintf("%d %d %d", tier.Priority, e.Weight, e.Addr.Port()))
				}
			}
			have := []string{}
			for _, rr := range ask(t, r, question(service+".service"+label+".sc.internal.", mdns.TypeSRV), viaTCP).Answer {
				srv := rr.(*mdns.SRV)
				have = append(have, fmt.Sprintf("%d %d %d", srv.Priority, srv.Weight, srv.Port))
			}
			slices.Sort(want)
			slices.Sort(have)
			if !slices.Equal(have, want) {
				t.Errorf("%s%s: %q, the plan %q", service, label, have, want)
			}
		}
	}
}

// The age that counts is the one from before the view was taken: news from the region in the meantime does not make older
// data current.
func TestRegions_AgesAreOfBeforeTheView(t *testing.T) {
	s, age := regions(t), time.Minute
	r := newResponder(t, func() *registry.View {
		age = 0
		return s.View()
	})
	r.ages = func() func([16]byte) (time.Duration, bool) {
		before := age
		return func([16]byte) (time.Duration, bool) { return before, true }
	}
	m := question("web.service.dc2.sc.internal.", mdns.TypeA)
	m.UDPSize = 1232
	for _, want := range []int{int(mdns.ExtendedErrorStaleAnswer), -1} {
		if got := ask(t, r, m, viaUDP); stale(got) != want {
			t.Errorf("extended error %d, want %d", stale(got), want)
		}
	}
}

func TestRegions_IncompleteRegionDeniesNoName(t *testing.T) {
	r := newResponder(t, regions(t).View)
	r.incomplete = func() bool { return true }
	for name, want := range map[string]uint16{"web": mdns.RcodeSuccess, "lost": mdns.RcodeServerFailure} {
		if got := ask(t, r, question(name+".service.sc.internal.", mdns.TypeA), viaUDP); got.Rcode != want || len(got.Ns) > 0 {
			t.Errorf("%s: %v", name, got)
		}
	}
}
