package dns

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"codeberg.org/miekg/dns"
	"codeberg.org/miekg/dns/dnstest"
	"codeberg.org/miekg/dns/dnsutil"
	"go.uber.org/goleak"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/discovery"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/wait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// zone is an authoritative DNS server on UDP and TCP.
type zone struct {
	*testing.T
	address string
	stops   []func()

	mu      sync.Mutex
	records []dns.RR
	// rcodes has the response codes of failing questions, by `TYPE name.` or `*`.
	rcodes   map[string]uint16
	referral bool
	// cuts makes the server cut UDP responses in the middle of a record, without setting the TC flag.
	cuts bool
	// trims makes it omit the records beyond the 40th instead, and noTCP makes it close TCP connections.
	trims, noTCP bool
}

func (z *zone) check(err error) {
	z.Helper()
	if err != nil {
		z.Fatal(err)
	}
}

func newZone(t *testing.T, records ...string) *zone {
	z := &zone{T: t, rcodes: map[string]uint16{}}
	ports, err := procs.FreePorts(1)
	z.check(err)
	z.address = fmt.Sprint("127.0.0.1:", ports[0])
	z.set(records...)
	z.start()
	t.Cleanup(z.stop)
	return z
}

func (z *zone) start() {
	for _, network := range []string{"udp", "tcp"} {
		stop, _, err := dnstest.Server(z.address, func(s *dns.Server) { s.Net, s.Handler = network, z })
		z.check(err)
		z.stops = append(z.stops, stop)
	}
}

func (z *zone) stop() {
	for _, stop := range z.stops {
		stop()
	}
	z.stops = nil
}

func (z *zone) change(fn func()) {
	z.mu.Lock()
	defer z.mu.Unlock()
	fn()
}

func (z *zone) set(records ...string) {
	var all []dns.RR
	for _, text := range records {
		rr, err := dns.New(text)
		z.check(err)
		all = append(all, rr)
	}
	z.change(func() { z.records = all })
}

func (z *zone) ServeDNS(_ context.Context, w dns.ResponseWriter, req *dns.Msg) {
	z.mu.Lock()
	defer z.mu.Unlock()
	name, kind := dnsutil.Question(req)
	m := dnsutil.SetReply(new(dns.Msg), req)
	m.Authoritative, m.Rcode = true, dns.RcodeNameError
	for _, rr := range z.records {
		if strings.EqualFold(rr.Header().Name, name) {
			m.Rcode = dns.RcodeSuccess
			if dns.RRToType(rr) == kind || dns.RRToType(rr) == dns.TypeCNAME {
				m.Answer = append(m.Answer, rr)
			}
		}
	}
	if len(m.Answer) > 1 { // like most servers, rotate the records
		at := int(req.ID) % len(m.Answer)
		m.Answer = slices.Concat(m.Answer[at:], m.Answer[:at])
	}
	if rcode := max(z.rcodes["*"], z.rcodes[dns.TypeToString[kind]+" "+name]); rcode != 0 || z.referral {
		m.Authoritative, m.Rcode, m.Answer = false, rcode, nil
	}
	switch udp := w.LocalAddr().Network() == "udp"; {
	case !udp && z.noTCP:
		_ = w.Close()
		return
	case udp && z.trims:
		m.Answer = m.Answer[:min(len(m.Answer), 40)]
	case udp && z.cuts && m.Pack() == nil:
		m.Data = m.Data[:min(len(m.Data), dns.MinMsgSize-1)]
	case udp && m.Len() > dns.MinMsgSize:
		dnsutil.Truncate(m)
	}
	_, _ = m.WriteTo(w) // the client may have stopped
}

// follower runs a provider as the runner does, and records what it reports.
type follower struct {
	*testing.T
	mu                sync.Mutex
	groups            map[string][]discovery.Endpoint
	problems          map[string]string
	kept              []string
	err               error
	updates, contacts int
}

func follow(t *testing.T, settings string, servers ...string) *follower {
	spec := &pb.DNSDiscovery{}
	testgrpc.FromText(t, spec, "interval {nanos: 5000000} "+settings)
	spec.Servers = servers
	p, err := New(&pb.Discovery{Dns: spec}, discovery.Environment{Dial: new(net.Dialer).DialContext, Selects: func(string) bool { return true }})
	if err != nil {
		t.Fatal(err)
	}
	f := &follower{T: t, problems: map[string]string{}}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		for ctx := t.Context(); ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
			err := p.Follow(ctx, f)
			f.change(func() { f.err = err })
		}
	})
	return f
}

func (f *follower) change(fn func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	fn()
}

func (f *follower) Replace(groups map[string][]discovery.Endpoint) {
	f.change(func() { f.groups, f.err = groups, nil })
}

func (f *follower) Update(group string, endpoints []discovery.Endpoint) {
	f.change(func() { f.groups[group], f.updates = endpoints, f.updates+1 })
}

func (f *follower) Contact()                     { f.change(func() { f.contacts++ }) }
func (f *follower) Problem(group, reason string) { f.change(func() { f.problems[group] = reason }) }
func (f *follower) Keep(objects []string)        { f.change(func() { f.kept = objects }) }

func (f *follower) endpoints() string {
	var all []string
	for _, e := range slices.Concat(slices.Collect(maps.Values(f.groups))...) {
		all = append(all, fmt.Sprintf("%s %s:%d p%d w%d", e.Service, e.Address, e.Port, e.Priority, e.Weight))
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}

func (f *follower) await(what string, holds func() bool) {
	f.Helper()
	ok, state := false, ""
	done := func() bool {
		f.change(func() { ok, state = holds(), fmt.Sprint(f.endpoints(), f.problems, f.err) })
		return ok
	}
	if !wait.Until(30*time.Second, time.Millisecond, done) {
		f.Fatalf("timed out waiting for %s; the state is %s", what, state)
	}
}

func (f *follower) want(endpoints string) {
	f.Helper()
	f.await(endpoints, func() bool { return f.groups != nil && f.err == nil && f.endpoints() == endpoints })
}

// wantOutage waits for an error, during which the endpoints must stay.
func (f *follower) wantOutage(reason, endpoints string) {
	f.Helper()
	f.await(reason, func() bool { return strings.Contains(fmt.Sprint(f.err), reason) && f.endpoints() == endpoints })
}

func TestAddresses(t *testing.T) {
	z := newZone(t, "web.test. CNAME lb.test.", "lb.test. A 10.0.0.1", "lb.test. A 10.0.0.2", "lb.test. AAAA fd00::1")
	f := follow(t, `names {name: "Web.test." port: 80}`, z.address)
	f.want("web 10.0.0.1:80 p0 w0, web 10.0.0.2:80 p0 w0, web fd00::1:80 p0 w0")
	f.await("answers in other orders, and no update", func() bool { return f.contacts > 20 && f.updates == 0 })
	z.set("web.test. A 10.0.0.3")
	f.want("web 10.0.0.3:80 p0 w0")
	f.await("no problem", func() bool { return f.problems["name/web.test (web)"] == "" })
	z.set() // NXDOMAIN
	f.want("")
	f.await("a problem", func() bool { return strings.Contains(f.problems["name/web.test (web)"], "no A or AAAA records") })
}

func TestSRV(t *testing.T) {
	z := newZone(t,
		"_db._tcp.test. SRV 10 60 5432 a.test.", "_db._tcp.test. SRV 10 0 5433 A.test.", "_db._tcp.test. SRV 30 0 5432 b.test.",
		"_db._tcp.test. SRV 20 8 5432 c.test.", "_db._tcp.test. SRV 5 1 5432 gone.test.", "_db._tcp.test. SRV 0 0 0 .",
		"a.test. A 10.0.0.1", "b.test. A 10.0.0.2", "c.test. A 10.0.0.3", "c.test. AAAA fd00::3")
	f := follow(t, `names {name: "_db._tcp.test"}`, z.address)
	const all = "db 10.0.0.1:5432 p0 w60, db 10.0.0.1:5433 p0 w1, db 10.0.0.2:5432 p2 w0, db 10.0.0.3:5432 p1 w4, db fd00::3:5432 p1 w4"
	f.want(all)
	f.await("a problem", func() bool { return strings.Contains(fmt.Sprint(f.problems), "without an address: gone.test.") })
	z.change(func() { z.rcodes["A b.test."] = dns.RcodeServerFailure })
	f.wantOutage("target b.test.", all)
}

func TestLargeAnswerUsesTCP(t *testing.T) {
	var records []string
	for i := range 200 {
		records = append(records, fmt.Sprint("web.test. A 10.0.0.", i+1))
	}
	for _, cuts := range []bool{false, true} {
		z := newZone(t, records...)
		z.change(func() { z.cuts = cuts })
		f := follow(t, `names {name: "web.test" port: 80}`, z.address)
		f.await("all records", func() bool { return strings.Count(f.endpoints(), "web ") == len(records) })
	}
}

func TestTrimmedAnswerUsesTCP(t *testing.T) {
	var records []string
	for i := range 50 {
		records = append(records, fmt.Sprint("web.test. A 10.0.0.", i+1))
	}
	z := newZone(t, records...)
	z.change(func() { z.trims, z.noTCP = true, true })
	f := follow(t, `names {name: "web.test" port: 80}`, z.address)
	has := func(n int) bool { return strings.Count(f.endpoints(), "web ") == n }
	f.await("the records that UDP returns", func() bool { return has(40) })
	z.change(func() { z.noTCP = false })
	f.await("all records", func() bool { return has(50) })
	z.change(func() { z.noTCP = true })
	f.await("an outage that removes nothing", func() bool { return f.err != nil && has(50) })
}

func TestOutages(t *testing.T) {
	z := newZone(t, "web.test. A 10.0.0.1")
	f := follow(t, `names {name: "web.test" port: 80}`, z.address)
	const web = "web 10.0.0.1:80 p0 w0"
	f.want(web)
	for _, rcode := range []uint16{dns.RcodeServerFailure, dns.RcodeRefused} {
		z.change(func() { z.rcodes["*"] = rcode })
		f.wantOutage(dns.RcodeToString[rcode], web)
	}
	z.change(func() { z.rcodes["*"], z.referral = 0, true })
	f.wantOutage("does not recurse", web)
	z.stop()
	f.wantOutage("refused", web)
	z.change(func() { z.referral = false })
	z.set("web.test. A 10.0.0.2")
	z.start()
	f.want("web 10.0.0.2:80 p0 w0")
}

func TestOneFailingNameOrServer(t *testing.T) {
	broken, z := newZone(t), newZone(t, "web.test. A 10.0.0.1", "db.test. A 10.0.0.2")
	broken.change(func() { broken.rcodes["*"] = dns.RcodeServerFailure })
	z.change(func() { z.rcodes["A db.test."] = dns.RcodeServerFailure })
	f := follow(t, `names {name: "web.test" port: 80} names {name: "db.test" port: 81}`, broken.address, z.address)
	f.want("web 10.0.0.1:80 p0 w0")
	f.await("the failing name to be kept", func() bool {
		return slices.Equal(f.kept, []string{"A/db.test"}) && strings.Contains(f.problems["A/db.test:81 (db)"], "SERVFAIL")
	})
	z.change(func() { clear(z.rcodes) })
	f.want("db 10.0.0.2:81 p0 w0, web 10.0.0.1:80 p0 w0")
	f.await("nothing to be kept", func() bool { return len(f.kept) == 0 })
}
