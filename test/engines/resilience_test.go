package engines

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/wait"
)

// tester is an Envoy with services below paths of their names.
type tester struct {
	*registryOf
	*envoy
}

// serve runs instances of a service that has a policy. Each request is handled with the number of its instance.
func (s *tester) serve(t *testing.T, name string, instances int, p *pb.Resilience, handle func(instance int, w http.ResponseWriter, r *http.Request)) {
	t.Helper()
	for n := range instances {
		s.Register(t, name, handler(t, func(w http.ResponseWriter, r *http.Request) { handle(n, w, r) }))
	}
	if p != nil {
		s.Resilient(t, name, p)
	}
	s.Routing(t, name, &pb.Route{Prefix: "/" + name, Service: name})
	s.Routing(t, name+"-ready", &pb.Route{Prefix: "/" + name + "-ready", Answer: &pb.Answer{Status: 200}})
	wait.For(t, patience, "the route of "+name, func() bool { code, _ := s.get("shop.example", "/"+name+"-ready"); return code == 200 })
}

// together sends n requests at a time and counts the answers by status.
func (s *tester) together(t *testing.T, n int, path string) map[int]int {
	t.Helper()
	var all sync.WaitGroup
	var mu sync.Mutex
	codes := map[int]int{}
	for range n {
		all.Go(func() {
			code, _ := s.get("shop.example", path)
			mu.Lock()
			defer mu.Unlock()
			codes[code]++
		})
	}
	all.Wait()
	return codes
}

func runTester(t *testing.T) *tester {
	t.Helper()
	envoyBinary(t)
	r := newRegistry(t)
	s := start(t, r)
	t.Cleanup(func() { requireNoNacks(t, s) })
	return &tester{r, runEnvoy(t, s.address)}
}

func TestEnvoy_Resilience(t *testing.T) {
	s := runTester(t)
	slowStart := testSlowStart(t, s)
	for _, tt := range []struct {
		name string
		test func(*testing.T, *tester)
	}{
		{"retries", testRetries},
		{"budget", testBudget},
		{"hedging", testHedging},
		{"least request", testLeastRequest},
		{"hash", testHash},
		{"bounds", testBounds},
		{"breaker", testBreaker},
		{"outliers", testOutliers},
		{"zones", testZones},
		{"gradual breaker", testGradual},
		{"slow start", slowStart},
	} {
		t.Run(tt.name, func(t *testing.T) { tt.test(t, s) })
	}
}

// A request is sent again as often as its policy says, and after no other answers.
func testRetries(t *testing.T, s *tester) {
	var hits atomic.Int64
	fails := func(_ int, w http.ResponseWriter, r *http.Request) {
		hits.Add(1)
		if strings.HasSuffix(r.URL.Path, "/error") {
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	unavailable := []pb.RetryOn{pb.RetryOn_RETRY_ON_UNAVAILABLE}
	quick := durationpb.New(time.Millisecond)
	s.serve(t, "usual", 1, nil, fails)
	s.serve(t, "again", 1, &pb.Resilience{Retry: &pb.Retry{Attempts: proto.Uint32(3), On: unavailable, Backoff: quick}}, fails)
	var broken atomic.Int64
	s.serve(t, "never", 1, &pb.Resilience{Retry: &pb.Retry{Attempts: proto.Uint32(0)}}, func(_ int, w http.ResponseWriter, r *http.Request) { breaking(&broken)(w, r) })
	if got := s.do(t, "GET", "/never"); got.status != 503 || broken.Load() != 1 {
		t.Errorf("GET /never: %d after %d attempts, want 503 after one", got.status, broken.Load())
	}
	s.serve(t, "always", 1, &pb.Resilience{Retry: &pb.Retry{On: unavailable, Backoff: quick, AllMethods: true}}, fails)
	for _, tt := range []struct {
		method, path string
		want         int64
	}{
		{"GET", "/usual", 1},
		{"GET", "/again", 4},
		{"GET", "/again/error", 1},
		{"POST", "/again", 1},
		{"POST", "/always", 3},
	} {
		before := hits.Load()
		s.do(t, tt.method, tt.path)
		if got := hits.Load() - before; got != tt.want {
			t.Errorf("%s %s: sent %d times, want %d", tt.method, tt.path, got, tt.want)
		}
	}
}

// With a budget only a part of many requests that fail at once is sent again.
func testBudget(t *testing.T, s *tester) {
	const requests = 40
	var hits, answered atomic.Int64
	arrived, release := make(chan struct{}), make(chan struct{})
	s.serve(t, "budget", 1, &pb.Resilience{Retry: &pb.Retry{
		Attempts: proto.Uint32(1), On: []pb.RetryOn{pb.RetryOn_RETRY_ON_UNAVAILABLE}, Budget: proto.Uint32(20), Backoff: durationpb.New(200 * time.Millisecond),
	}}, func(_ int, w http.ResponseWriter, _ *http.Request) {
		if n := hits.Add(1); n == requests {
			close(arrived)
		} else if n > requests {
			<-release // a retry that ends makes room for another one
		}
		<-arrived
		w.WriteHeader(http.StatusServiceUnavailable)
	})
	var all sync.WaitGroup
	defer all.Wait()
	defer close(release)
	for range requests {
		all.Go(func() { s.together(t, 1, "/budget"); answered.Add(1) })
	}
	wait.For(t, patience, "each is answered or sent again", func() bool { return answered.Load()+hits.Load() >= 2*requests })
	if got := hits.Load() - requests; got < 1 || got > requests/4 {
		t.Errorf("%d of %d requests were sent again, want a fifth at most", got, requests)
	}
}

// The first attempt goes on when its time is over, and its answer counts.
func testHedging(t *testing.T, s *tester) {
	var hits atomic.Int64
	second := make(chan struct{})
	s.serve(t, "hedge", 1, &pb.Resilience{
		Retry: &pb.Retry{Attempts: proto.Uint32(1), Hedge: true}, Timeouts: &pb.Timeouts{Try: durationpb.New(100 * time.Millisecond)},
	}, func(_ int, _ http.ResponseWriter, r *http.Request) {
		if hits.Add(1) == 2 {
			close(second)
			<-r.Context().Done()
		}
		select {
		case <-second:
		case <-r.Context().Done():
		}
	})
	if code, _ := s.get("shop.example", "/hedge"); code != 200 || hits.Load() != 2 {
		t.Errorf("%d after %d attempts, want 200 after 2", code, hits.Load())
	}
}

// An instance that is busy gets fewer requests. The proxy compares two random picks, so its share is a
// quarter. With this many requests, a third is more than six standard deviations above that.
func testLeastRequest(t *testing.T, s *tester) {
	const requests, held = 1200, 4
	var hits [2]atomic.Int64
	busy, release := make(chan bool), make(chan struct{})
	s.serve(t, "least", 2, &pb.Resilience{
		Balance: &pb.Balance{Policy: pb.BalancePolicy_BALANCE_POLICY_LEAST_CONNECTIONS},
	}, func(n int, _ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/least" {
			hits[n].Add(1)
		} else if busy <- n == 1; n == 1 {
			<-release
		}
	})
	defer close(release)
	holding := 0
	wait.For(t, patience, "one instance holds requests", func() bool {
		conn, err := net.Dial("tcp", s.listen)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		if _, err := fmt.Fprint(conn, "GET /least/hold HTTP/1.1\r\nHost: shop.example\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		select {
		case holds := <-busy:
			if holds {
				holding++
			}
		case <-time.After(patience):
			t.Fatal("a request reached no instance")
		}
		return holding == held
	})
	for range requests {
		s.get("shop.example", "/least")
	}
	if idle, loaded := hits[0].Load(), hits[1].Load(); idle+loaded != requests || idle < loaded*2 {
		t.Errorf("of %d requests, the idle instance got %d and the busy one %d", requests, idle, loaded)
	}
}

// A user stays on one instance, and users are on several.
func testHash(t *testing.T, s *tester) {
	for _, tt := range []struct {
		name    string
		balance *pb.Balance
		header  string
	}{
		{"ring", &pb.Balance{Hash: &pb.Hash{Header: "x-user", Source: true}}, "x-user: "},
		{"maglev", &pb.Balance{Policy: pb.BalancePolicy_BALANCE_POLICY_MAGLEV, Hash: &pb.Hash{Cookie: "sid"}}, "cookie: sid="},
	} {
		s.serve(t, tt.name, 3, &pb.Resilience{Balance: tt.balance}, func(n int, w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, n) })
		used := map[string]bool{}
		for user := range 60 {
			first := s.do(t, "GET", "/"+tt.name, tt.header+fmt.Sprint(user)).body
			used[first] = true
			for range 3 {
				if got := s.do(t, "GET", "/"+tt.name, tt.header+fmt.Sprint(user)).body; got != first {
					t.Errorf("%s: user %d moves from instance %s to %s", tt.name, user, first, got)
				}
			}
		}
		if len(used) != 3 {
			t.Errorf("%s: 60 users are on %d instances", tt.name, len(used))
		}
	}
	s.serve(t, "lane", 3, &pb.Resilience{Balance: &pb.Balance{Hash: &pb.Hash{Cookie: "lane", Ttl: durationpb.New(0)}}},
		func(n int, w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, n) })
	answer, first := s.raw(t, "GET /lane HTTP/1.1\r\nHost: shop.example\r\nConnection: close\r\n\r\n")
	if len(answer.Cookies()) != 1 {
		t.Fatalf("the proxy sets the cookies %v, want one", answer.Cookies())
	}
	for range 5 {
		if got := s.do(t, "GET", "/lane", "cookie: lane="+answer.Cookies()[0].Value).body; got != first {
			t.Errorf("a browser with the cookie of the proxy moves from instance %s to %s", first, got)
		}
	}
}

// What is beyond the bounds is answered at once.
func testBounds(t *testing.T, s *tester) {
	var hits atomic.Int64
	release := make(chan struct{})
	s.serve(t, "bounds", 1, &pb.Resilience{Bounds: &pb.Bounds{Requests: proto.Uint32(2)}}, func(int, http.ResponseWriter, *http.Request) {
		hits.Add(1)
		<-release
	})
	answered := make(chan map[int]int)
	go func() { answered <- s.together(t, 2, "/bounds") }()
	wait.For(t, patience, "two requests are in flight", func() bool { return hits.Load() == 2 })
	if code, body := s.get("shop.example", "/bounds"); code != 503 || !strings.Contains(body, "overflow") {
		t.Errorf("the third: %d %s, want 503 for an overflow", code, body)
	}
	close(release)
	if got := <-answered; got[200] != 2 {
		t.Errorf("those within the bounds: %v", got)
	}
}

// A breaker opens after its failures, sends requests to the next region or answers 503, and closes after its time.
func testBreaker(t *testing.T, s *tester) {
	var broken atomic.Bool
	var hits atomic.Int64
	breaker := &pb.Resilience{Breaker: &pb.Breaker{Failures: 3, Recovery: durationpb.New(5 * time.Second)}}
	broken.Store(true)
	s.serve(t, "breaker", 1, breaker, func(_ int, w http.ResponseWriter, _ *http.Request) {
		hits.Add(1)
		if broken.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	status := func() int { code, _ := s.get("shop.example", "/breaker"); return code }
	opened := time.Now()
	for range 3 {
		if got := status(); got != 500 {
			t.Fatalf("a closed breaker: %d, want the 500 of the service", got)
		}
	}
	wait.For(t, patience, "it opens", func() bool { return status() == 503 })
	if before := hits.Load(); status() != 503 || hits.Load() != before {
		t.Error("the service gets a request when the breaker is open")
	}
	broken.Store(false)
	wait.For(t, patience, "it closes", func() bool { return status() == 200 })
	if took := time.Since(opened); took < 4*time.Second || took > 12*time.Second {
		t.Errorf("it closed after %v, want about five seconds", took)
	}
	s.Imported(t, "breaker", handler(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusAccepted) }))
	broken.Store(true)
	wait.For(t, patience, "the next region serves", func() bool { return status() == http.StatusAccepted })
}

// A new instance gets a small share at first, once there is one that is not new. That takes some seconds: the test goes on in what it returns.
func testSlowStart(t *testing.T, s *tester) func(*testing.T, *tester) {
	const window = 8 * time.Second
	var hits [2]atomic.Int64
	count := func(n int) http.HandlerFunc { return func(http.ResponseWriter, *http.Request) { hits[n].Add(1) } }
	s.serve(t, "slow", 1, &pb.Resilience{Balance: &pb.Balance{SlowStart: durationpb.New(window)}}, func(_ int, w http.ResponseWriter, r *http.Request) { count(0)(w, r) })
	wait.For(t, patience, "the first instance", func() bool { s.get("shop.example", "/slow"); return hits[0].Load() > 0 })
	began := time.Now()
	return func(t *testing.T, s *tester) {
		wait.For(t, patience, "the first instance is not new", func() bool { return time.Since(began) > window })
		s.Register(t, "slow", handler(t, count(1)))
		wait.For(t, patience, "the new instance", func() bool { s.get("shop.example", "/slow"); return hits[1].Load() > 0 })
		before := hits[1].Load()
		for range 100 {
			s.get("shop.example", "/slow")
		}
		if got := hits[1].Load() - before; got < 1 || got > 40 {
			t.Errorf("the new instance got %d of 100 requests, want about 10", got)
		}
	}
}

// A gradual breaker refuses most requests of a failing service, goes on asking it, and lets all through when it works again.
func testGradual(t *testing.T, s *tester) {
	var broken atomic.Bool
	var hits atomic.Int64
	broken.Store(true)
	s.serve(t, "gradual", 1, &pb.Resilience{Breaker: &pb.Breaker{Ratio: 50, MinRequests: 1, Recovery: durationpb.New(time.Second), Probe: pb.Probe_PROBE_GRADUAL}},
		func(_ int, w http.ResponseWriter, _ *http.Request) {
			hits.Add(1)
			if broken.Load() {
				w.WriteHeader(http.StatusInternalServerError)
			}
		})
	refused := func() int {
		before := hits.Load()
		for range 100 {
			s.get("shop.example", "/gradual")
		}
		return 100 - int(hits.Load()-before)
	}
	wait.For(t, patience, "most are refused", func() bool { n := refused(); return n > 70 && n < 100 })
	broken.Store(false)
	wait.For(t, patience, "none is refused", func() bool { return refused() == 0 })
}

// A proxy asks the instances of its own zone, then those of others, and forgets about zones when the policy goes.
func testZones(t *testing.T, s *tester) {
	var hits [2]atomic.Int64
	ports := [2]int{}
	for n, zone := range []string{"a", "b"} { // the Envoy is in a
		ports[n] = handler(t, func(http.ResponseWriter, *http.Request) { hits[n].Add(1) })
		s.Register(t, "zones", ports[n], func(in *pb.Instance) { in.Zone = zone })
	}
	s.serve(t, "zones", 0, nil, nil)
	among := func() (own, other int64) {
		own, other = hits[0].Load(), hits[1].Load()
		for range 20 {
			if code, _ := s.get("shop.example", "/zones"); code != 200 {
				t.Errorf("status %d", code)
			}
		}
		return hits[0].Load() - own, hits[1].Load() - other
	}
	if own, other := among(); own != 10 || other != 10 {
		t.Errorf("without a policy: %d and %d requests", own, other)
	}
	s.Resilient(t, "zones", &pb.Resilience{Balance: &pb.Balance{ZoneAware: proto.Bool(true)}})
	wait.For(t, patience, "all to the own zone", func() bool { _, other := among(); return other == 0 })
	s.Deregister(t, "zones", ports[0])
	wait.For(t, patience, "all to the other zone", func() bool { own, _ := among(); return own == 0 })
	s.Register(t, "zones", ports[0], func(in *pb.Instance) { in.Zone = "a" })
	wait.For(t, patience, "all to the own zone again", func() bool { _, other := among(); return other == 0 })
	s.Resilient(t, "zones", &pb.Resilience{Balance: &pb.Balance{ZoneAware: proto.Bool(false)}})
	wait.For(t, patience, "both zones share them", func() bool { own, other := among(); return own == other })
}

// An instance that fails is out while others work, and all go on when all fail.
func testOutliers(t *testing.T, s *tester) {
	var failing atomic.Int64 // so many instances
	failing.Store(1)
	s.serve(t, "outliers", 3, &pb.Resilience{Outliers: &pb.Outliers{Failures: 2, Recovery: durationpb.New(time.Hour)}}, func(n int, w http.ResponseWriter, _ *http.Request) {
		if int64(n) < failing.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	statuses := func() map[int]int {
		all := map[int]int{}
		for range 12 {
			code, _ := s.get("shop.example", "/outliers")
			all[code]++
		}
		return all
	}
	wait.For(t, patience, "the failing instance is out", func() bool { return statuses()[200] == 12 })
	failing.Store(3)
	if got := statuses(); got[500] != 12 {
		t.Errorf("when all fail: %v, want what the service answers", got)
	}
}
