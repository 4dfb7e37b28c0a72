//go:build full

package programs

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"supercluster/chaos/fleet"
	"supercluster/chaos/wan"
	"supercluster/internal/base/lifecycle"
)

func TestThirdParty_PatroniInTwoRegions(t *testing.T) {
	t.Run("Etcd", func(t *testing.T) {
		t.Parallel()
		s := newGroupSession(t, patroniRules)
		testPatroniInTwoRegions(s, func(r *fleet.Region) patroniStore {
			hosts := slices.Concat(s.us.Etcd, s.eu.Etcd)
			if r == s.eu { // this member must find the other regions in the member list
				hosts = s.eu.Etcd
			}
			return patroniStore{section: "etcd3", scope: "/service/shop/", settings: object{
				"hosts": hosts, "protocol": "https", "cacert": s.Path("ca.pem"), "cert": s.Path("client.pem"), "key": s.Path("client.key"),
			}}
		})
	})
	t.Run("Consul", func(t *testing.T) {
		t.Parallel()
		s := newGroupSession(t, consulPatroniRules)
		testPatroniInTwoRegions(s, func(r *fleet.Region) patroniStore {
			return patroniStore{section: "consul", scope: "service/shop/", settings: object{
				"url": "https://" + r.Listen[0]["http"], "cacert": s.Path("ca.pem"), "register_service": true,
				"token": s.cli(r, "", "token", "create", defaultTenant, "-t", defaultTenant),
			}}
		})
	})
}

func testPatroniInTwoRegions(s *groupSession, storeIn func(*fleet.Region) patroniStore) {
	member := func(name string, r *fleet.Region) *patroni {
		own, ip := *s.session, s.fleet.WAN.IP(r.Name)
		own.etcd = s.clientIn(r, clientv3.Config{Endpoints: r.Etcd})
		p := newPatroni(&own, storeIn(r), name, []string{net.JoinHostPort(ip, "5432"), net.JoinHostPort(ip, "8008")}, true)
		p.place = s.place(r)
		return p
	}
	a, b := startMembers(member("a", s.eu), member("b", s.us))
	a.await("create table if not exists probes (member text); select 1", "1")
	writes := startProbes(s.session, a, b)
	tenure := a.awaitLeader()
	stays := func(loss string) {
		s.Helper()
		writes.outlastLease(a)
		a.checkNeverDemoted()
		if a.awaitLeader() != tenure {
			s.Fatalf("the primary lost its leader key with %s", loss)
		}
	}

	// The witness leads only while the other regions cannot reach each other.
	s.fleet.WAN.Change(s.eu.Name, s.us.Name, func(l *wan.Line) { l.Cut = true })
	s.eventually("the witness to lead", func(ctx context.Context) error {
		leader, _, err := s.witness.AwaitGroup(ctx, len(s.fleet.Regions))
		if err != nil {
			return err
		}
		return same(leader, s.witness.Name)
	})
	s.lose(s.witness)
	s.setCut(s.eu, false)
	stays("the witness")
	s.restart(s.witness)

	s.lead(s.us)
	s.lose(s.us)
	b.crash()
	stays("the replica's region")
	s.restart(s.us)
	b.launch()
	a.replicate(b, 1)

	// Only the server of the primary's region dies. With etcd, Patroni turns to another region. With Consul, it knows no other
	// address, and stays the primary in its failsafe mode.
	s.Must(s.eu.Servers[0].Kill())
	writes.outlastLease(a)
	s.restart(s.eu)
	a.checkNeverDemoted()
	if again := a.awaitLeader(); a.section == "etcd3" && again != tenure {
		s.Fatal("the primary lost its leader key with the server of its region")
	}
	a.replicate(b, 2)
	writes.wantPrimaries("a")

	s.lose(s.eu)
	a.crash()
	b.awaitLeader()
	b.await("insert into orders values (3) on conflict do nothing; select count(*) from orders", "4")
	s.restart(s.eu)
	a.launch()
	b.replicate(a, 4)
	writes.wantPrimaries("a b")

	// The primary keeps running in a region that is cut off, and that leads the group.
	s.lead(s.us)
	s.setCut(s.us, true)
	a.awaitLeader()
	writes.outlastLease(a)
	b.await("select pg_is_in_recovery()", "t")
	s.setCut(s.us, false)
	a.replicate(b, 5)
	writes.wantPrimaries("a b a")
}

// probes continuously tries to write to each member, from its own region.
type probes struct {
	*session
	mu       sync.Mutex
	accepted []probe
}

// probe is a write that a member has accepted.
type probe struct {
	member     string
	begin, end time.Time
}

func startProbes(s *session, members ...*patroni) *probes {
	p := &probes{session: s}
	var running sync.WaitGroup
	s.Cleanup(running.Wait)
	for _, m := range members {
		running.Go(func() {
			for lifecycle.Sleep(s.Context(), 100*time.Millisecond) {
				begin := time.Now()
				if _, err := m.query(s.Context(), fmt.Sprintf("insert into probes values ('%s')", m.name)); err == nil {
					p.mu.Lock()
					p.accepted = append(p.accepted, probe{m.name, begin, time.Now()})
					p.mu.Unlock()
				}
			}
		})
	}
	return p
}

// tenures merges the consecutive writes of each member.
func (p *probes) tenures() (all []probe) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, write := range p.accepted {
		if n := len(all); n > 0 && all[n-1].member == write.member {
			all[n-1].end = write.end
		} else {
			all = append(all, write)
		}
	}
	return all
}

// outlastLease waits until a member accepts a write after a lease that was not renewed would have expired.
func (p *probes) outlastLease(primary *patroni) {
	p.Helper()
	after := time.Now().Add(patroniTTL + patroniTTL/2)
	p.eventually(primary.name+" to accept writes", func(context.Context) error {
		all := p.tenures()
		return same(len(all) > 0 && all[len(all)-1].member == primary.name && all[len(all)-1].end.After(after), true)
	}, primary.process)
}

// wantPrimaries checks which members have accepted writes, in order, and that each had stopped before the next began.
func (p *probes) wantPrimaries(want string) {
	p.Helper()
	var got []string
	all := p.tenures()
	for i, tenure := range all {
		got = append(got, tenure.member)
		if i > 0 && !tenure.begin.After(all[i-1].end) {
			p.Fatalf("%s accepted a write before %s had stopped", tenure.member, all[i-1].member)
		}
	}
	p.Must(same(strings.Join(got, " "), want))
	if n := len(all); n > 1 {
		p.Logf("%s took over after %v without a primary", all[n-1].member, all[n-1].begin.Sub(all[n-2].end).Round(time.Millisecond))
	}
}
