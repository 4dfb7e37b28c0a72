package callgraph

import (
	"bytes"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/workload"
	"supercluster/xds/envoystats"
)

var (
	epoch = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	trust = &workload.Trust{Domains: []workload.Domain{
		{Name: "one.test", Region: "dc1", Local: true},
		{Name: "two.test", Region: "dc2", Tenants: map[string]string{"acme": "acme-eu"}},
	}}
)

func service(name string) workload.Name {
	return workload.Name{Tenant: "acme", Namespace: "shop", Name: name}
}

func newStore(t testing.TB, cfg Config) *Store {
	t.Helper()
	s, err := New(cfg, epoch)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func report(s *Store, by workload.Name, stat string, n float64, now time.Time) {
	s.Add(by, []envoystats.Stat{{Name: stat, Counter: n}}, 5*time.Second, now)
}

// from returns the name of a counter. Its fields precede the caller.
func from(caller string, fields ...string) string {
	return "listener.calls.PROTOCOL_HTTP.call." + strings.Join(append(fields, service(caller).ID("one.test")), "|")
}

func graphOf(window time.Duration, now time.Time, nodes ...*Store) *pb.GetServiceGraphResponse {
	var parts []*pb.GetServiceGraphResponse
	for _, s := range nodes {
		parts = append(parts, s.Part(&pb.GetServiceGraphRequest{Tenant: "acme", Window: durationpb.New(window)}, now))
	}
	return Merge(parts, "acme", "dc1", trust)
}

// For any window, the count is exactly that of the reports in the period that the response states.
func TestStore_CountsMatchTheStatedWindow(t *testing.T) {
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 1))
		nodes, now := []*Store{newStore(t, Config{}), newStore(t, Config{})}, epoch
		var times []time.Time
		for range 300 {
			now = now.Add(time.Duration(1+r.IntN(1<<r.IntN(13))) * time.Second)
			report(nodes[r.IntN(2)], service("db"), from("web"), 3, now)
			times = append(times, now)
			window := min(MaxWindow, time.Duration(1+r.IntN(1<<r.IntN(18)))*time.Second)
			g := graphOf(window, now, nodes...)
			covered := g.GetWindow().AsDuration()
			first, _ := slices.BinarySearchFunc(times, now.Add(-covered), time.Time.Compare)
			if want := uint64(3 * (len(times) - first)); len(g.GetEdges()) != 1 || g.GetEdges()[0].GetAllowed() != want || covered < min(window, now.Sub(epoch)) {
				t.Fatalf("seed %d, window %s: got %v, want %d calls", seed, window, g, want)
			}
		}
		for _, e := range nodes[0].tenants["acme"].edges {
			n := len(e.newest)
			for _, rest := range e.older {
				for ; len(rest) > 0; n++ {
					rest = rest.cut(&tally{})
				}
			}
			if n > 31+13+25 {
				t.Fatalf("seed %d: an edge has %d intervals", seed, n)
			}
		}
	}
}

func TestStore_OpenCallsAreNotCountedTwice(t *testing.T) {
	s, open := newStore(t, Config{}), from("web", "TcpPeriodic", "10.0.0.1:80", "-", "-", "-")
	for i, stat := range []string{open, open, open, from("web")} {
		now := epoch.Add(time.Duration(5*i) * time.Second)
		report(s, service("db"), stat, 4, now)
		if g := graphOf(time.Minute, now, s); len(g.GetEdges()) != 1 || g.GetEdges()[0].GetAllowed() != 4 {
			t.Fatalf("after report %d: %v", i, g)
		}
	}
}

func TestStore_LimitsAndExpiry(t *testing.T) {
	s := newStore(t, Config{Limits: Limits{PerService: 2, PerTenant: 3, Named: 1}})
	for i := range 10 {
		report(s, service("noisy"), from(fmt.Sprint("c", i)), 1, epoch)
	}
	for i := range 10 {
		report(s, service(fmt.Sprint("db", i)), from("web"), 1, epoch)
	}
	if g := graphOf(time.Minute, epoch, s); len(g.GetEdges()) != 3 || g.GetEdges()[0].GetDestination() != "db0" || !g.GetTruncated() || len(s.totals) != 2 {
		t.Fatalf("at the limits: %v, and %d series", g, len(s.totals))
	}
	later := epoch.Add(MaxWindow + 2*time.Hour)
	report(s, service("noisy"), from("new"), 1, later)
	if g := graphOf(MaxWindow, later, s); len(g.GetEdges()) != 1 || g.GetTruncated() || s.size != 1 || len(s.reported) != 1 {
		t.Fatalf("a day later: %v, and %d edges", g, s.size)
	}
}

// Whatever a proxy sends, it adds only calls to itself from well-formed callers, and its own calls.
func TestStore_MalformedReports(t *testing.T) {
	s := newStore(t, Config{Bare: func(k registry.ServiceKey, _ string) (pb.Protocol, bool) {
		return pb.Protocol_PROTOCOL_HTTP, k.Name == "legacy" && k.Namespace == "shop"
	}})
	for _, n := range []float64{0, -1, math.NaN(), math.Inf(1), 1e18} {
		report(s, service("db"), from("web"), n, epoch)
	}
	report(s, service("db"), "cluster.meshed/shop.upstream_rq_2xx", 1, epoch)
	if g := graphOf(time.Minute, epoch, s); len(g.GetEdges()) != 0 {
		t.Fatalf("got %v", g)
	}
	r := rand.New(rand.NewPCG(1, 2))
	samples := []string{from("web"), from("web", "DownstreamEnd", "denied", "x", "-", "-"), "cluster.legacy/shop.upstream_rq_2xx"}
	for range 5000 {
		stat := samples[r.IntN(len(samples))]
		at := r.IntN(len(stat))
		report(s, service("db"), stat[:at]+[]string{"", "|", ".", "/", "*", "\n", "\xff", "@", "x"}[r.IntN(9)]+stat[at+r.IntN(2):], 1, epoch)
	}
	g := graphOf(time.Minute, epoch, s)
	if _, err := proto.Marshal(g); err != nil || len(g.GetEdges()) < 2 {
		t.Fatalf("%d edges, error %v", len(g.GetEdges()), err)
	}
	for _, e := range g.GetEdges() {
		own := e.GetDestination() == "db" && e.GetNamespace() == "shop" || e.GetDestination() == "legacy" && strings.HasSuffix(e.GetSource(), "db")
		if !own || strings.ContainsAny(e.GetSource(), "*\n|@") {
			t.Errorf("got %v", e)
		}
	}
}

func TestStore_LogIsRateLimited(t *testing.T) {
	var log bytes.Buffer
	s := newStore(t, Config{Log: slog.New(slog.NewTextHandler(&log, nil))})
	for i := range 13 {
		now := epoch.Add(time.Duration(5*i) * time.Second)
		report(s, service("db"), from("web"), 7, now)
		report(s, service("db"), from("old", "DownstreamEnd", "allowed", "", "denied", "watch"), 7, now)
		report(s, service("db"), from("evil", "TcpConnectionEnd", "denied:stop", "-", "-", "watch"), 7, now)
	}
	text := log.String()
	if strings.Count(text, "\n") != 4 || strings.Count(text, "intention=watch calls=7") != 2 || strings.Count(text, "intention=stop calls=7") != 2 {
		t.Fatalf("got:\n%s", text)
	}
}

func TestMerge_NamesCallers(t *testing.T) {
	for id, want := range map[string]string{
		"": "@",
		"spiffe://one.test/tenant/acme/ns/shop/service/web":    "web@dc1",
		"spiffe://one.test/tenant/acme/ns/edge/gateway/public": "edge/gateway:public@dc1",
		"spiffe://one.test/tenant/other/ns/shop/service/web":   "other/shop/web@dc1",
		"spiffe://two.test/tenant/acme-eu/ns/shop/service/web": "web@dc2",
		// The peer's tenant of the same name is not the linked one.
		"spiffe://two.test/tenant/acme/ns/shop/service/web":  "spiffe://two.test/tenant/acme/ns/shop/service/web@dc2",
		"spiffe://gone.test/tenant/acme/ns/shop/service/web": "spiffe://gone.test/tenant/acme/ns/shop/service/web@",
	} {
		e := &pb.GraphEdge{SourceId: id, Namespace: "shop", Destination: "db", Encrypted: id != ""}
		Merge([]*pb.GetServiceGraphResponse{{Edges: []*pb.GraphEdge{e}}}, "acme", "dc1", trust)
		if got := e.GetSource() + "@" + e.GetSourceRegion(); got != want {
			t.Errorf("%q: got %q, want %q", id, got, want)
		}
	}
}

// Errors and durations add up across nodes. Calls that were only counted do not pass for successes.
func TestStore_Responses(t *testing.T) {
	bare := func(k registry.ServiceKey, _ string) (pb.Protocol, bool) {
		return pb.Protocol(pb.Protocol_value["PROTOCOL_"+strings.ToUpper(k.Name)]), true
	}
	nodes := []*Store{newStore(t, Config{Bare: bare}), newStore(t, Config{}), newStore(t, Config{})}
	report(nodes[0], service("db"), from("web"), 100, epoch)
	report(nodes[0], service("db"), from("old"), 1, epoch)
	report(nodes[0], service("web"), "cluster.grpc/shop.upstream_rq_2xx", 1, epoch)
	report(nodes[0], service("web"), "cluster.http/shop.upstream_rq_5xx", 1, epoch)
	for i, bound := range []float64{10, 1000} {
		nodes[i+1].Add(service("db"), []envoystats.Stat{
			{Name: strings.Replace(from("web"), "calls.", "calls.timed.", 1) + ".upstream_rq_time", Samples: 10, Buckets: []envoystats.Bucket{{Bound: bound, Count: 10}}},
			{Name: strings.Replace(from("web"), "calls.", "calls.failed.", 1), Counter: 2},
		}, 5*time.Second, epoch)
	}
	var got []string
	for _, e := range graphOf(time.Minute, epoch, nodes...).GetEdges() {
		text := fmt.Sprintf("%s>%s %d", e.GetSource(), e.GetDestination(), e.GetAllowed())
		if r := e.GetResponses(); r != nil {
			text += fmt.Sprintf(" %g%% %s %s", r.GetErrorPercent(), r.GetP50().AsDuration(), r.GetP99().AsDuration().Round(time.Millisecond))
		}
		got = append(got, text)
	}
	if want := []string{"old>db 1", "web>db 120 20% 10ms 990ms", "web>grpc 1", "web>http 1 100% 0s 0s"}; !slices.Equal(got, want) {
		t.Errorf("the edges are %q, want %q", got, want)
	}
}
