package content

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/message"
	"supercluster/test/testutil/bubble"
)

// pieces is a body whose pieces each take some time.
type pieces struct {
	rest  []string
	delay time.Duration
}

func (p *pieces) Ready() bool             { return p.delay == 0 }
func (p *pieces) Trailer() message.Header { return nil }

func (p *pieces) Next() ([]byte, error) {
	time.Sleep(p.delay)
	piece := []byte(p.rest[0])
	if p.rest = p.rest[1:]; len(p.rest) == 0 {
		return piece, io.EOF
	}
	return piece, nil
}

// origin responds with the number of the request and two dots, on the clock of a bubble.
type origin struct {
	delay   time.Duration
	headers string
	status  int
	sized   bool
	calls   atomic.Int64
}

func (o *origin) serve(r *message.Request) *message.Response {
	n := fmt.Sprint(o.calls.Add(1))
	if err := r.Sleep(o.delay); err != nil {
		return r.Aborted(err)
	}
	body := &pieces{[]string{n, ".", "."}, time.Millisecond}
	res := &message.Response{Status: max(o.status, 200), Header: header(o.headers), Length: message.UnknownLength, Body: body}
	if o.sized {
		res.Length = int64(len(n) + 2)
	}
	return res
}

// together sends requests at once. It returns the distinct responses, and the time until the last.
func together(serve filter.Next, headers ...string) (string, time.Duration) {
	start, got := time.Now(), make([]string, len(headers))
	var all sync.WaitGroup
	for n, h := range headers {
		all.Go(func() { got[n] = read(serve(get("/", h))) })
	}
	all.Wait()
	slices.Sort(got)
	return strings.Join(slices.Compact(got), "|"), time.Since(start).Round(100 * time.Millisecond)
}

func wantTogether(t *testing.T, serve filter.Next, want string, took time.Duration, headers ...string) {
	t.Helper()
	if got, d := together(serve, headers...); got != want || d != took {
		t.Errorf("got %q after %v, want %q after %v", got, d, want, took)
	}
}

func wantIdle(t *testing.T, s *store) {
	t.Helper()
	for _, r := range s.resources {
		if r.fetches != 0 || r.entries.Len() == 0 {
			t.Errorf("a resource has %d fetches and %d entries", r.fetches, r.entries.Len())
		}
	}
	if len(s.flights) != 0 || s.filling.Load() != 0 {
		t.Errorf("%d flights and %d bytes are left", len(s.flights), s.filling.Load())
	}
}

func TestCache_ConcurrentMisses(t *testing.T) {
	const second, own, later = time.Second, "200 1..|200 2..|200 3..", "200 4..|200 5..|200 6.."
	const hang = time.Minute + maxWait
	for name, c := range map[string]struct {
		origin        *origin
		authenticated bool
		first, then   string
		took, thenFor time.Duration
	}{
		"shared":        {&origin{delay: second}, false, "200 1..", "200 1..", second, 0},
		"private":       {&origin{delay: second, headers: "cache-control: private"}, false, own, later, 2 * second, second},
		"cookie":        {&origin{delay: second, headers: "set-cookie: a"}, false, own, later, 2 * second, second},
		"authenticated": {&origin{delay: second}, true, own, later, 2 * second, second},
		"error": {
			&origin{delay: second, status: 503}, false, "503 1..|503 2..|503 3..",
			"503 4..|503 5..|503 6..", 2 * second, 2 * second,
		},
		"hanging": {&origin{delay: time.Minute, headers: "cache-control: no-store"}, false, own, later, hang, time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := newSet()
				serve := route(s, caching(c.authenticated), c.origin.serve)
				wantTogether(t, serve, c.first, c.took, "", "", "")
				wantTogether(t, serve, c.then, c.thenFor, "", "", "")
				wantIdle(t, s.store)
			})
		})
	}
}

// latency lets two requests in turn end within maxWait.
const latency = maxWait / 4

func TestCache_ConcurrentVariants(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		serve := route(newSet(), caching(false), (&origin{delay: latency, headers: "vary: a"}).serve)
		wantTogether(t, serve, "200 1..|200 2..|200 3..", 2*latency, "a: 1", "a: 2", "a: 3", "a: 1", "a: 2", "a: 3")
	})
}

func TestCache_OneClientHoldsUpNoOther(t *testing.T) {
	stall := func(_ *message.Request, serve func() *message.Response) {
		res := serve()
		_, _ = res.Body.Next()
		time.Sleep(time.Minute)
		res.Close()
	}
	for name, c := range map[string]struct {
		client func(*message.Request, func() *message.Response)
		sized  bool
		want   string
		took   time.Duration
	}{
		"stalls":                {stall, true, "200 1..", latency},
		"stalls without length": {stall, false, "200 2..", 2*latency + maxClientDelay},
		"leaves before the response": {func(r *message.Request, serve func() *message.Response) {
			time.AfterFunc(200*time.Millisecond, func() { r.Abort(message.ErrClientGone) })
			serve().Close()
		}, false, "200 2..", latency + 200*time.Millisecond},
		"leaves during the body": {func(_ *message.Request, serve func() *message.Response) {
			res := serve()
			_, _ = res.Body.Next()
			res.Close()
		}, false, "200 2..", 2 * latency},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s, r := newSet(), get("/", "")
				serve := route(s, caching(false), (&origin{delay: latency, sized: c.sized}).serve)
				var first sync.WaitGroup
				first.Go(func() { c.client(r, func() *message.Response { return serve(r) }) })
				synctest.Wait()
				wantTogether(t, serve, c.want, c.took, "", "", "")
				first.Wait()
				wantIdle(t, s.store)
			})
		})
	}
}

func TestCache_ReadingAheadKeepsTheBody(t *testing.T) {
	for _, count := range []int{3, 40} { // the second is too large to store
		bubble.Test(t, func(t *testing.T) {
			var parts []string
			for n := range count {
				parts = append(parts, strings.Repeat(string(rune('A'+n)), 100_000))
			}
			s := newSet()
			got, _ := together(route(s, caching(false), func(r *message.Request) *message.Response {
				time.Sleep(time.Second)
				return sending(&pieces{rest: parts}, message.UnknownLength)(r)
			}), "", "", "")
			if got != "200 "+strings.Join(parts, "") {
				t.Errorf("%d pieces: got %d different bytes", count, len(got))
			}
			wantIdle(t, s.store)
		})
	}
}

func write(s *Set, method, target string, res *message.Response) {
	r := get(target, "")
	r.Method = method
	s.Invalidate(r, res)
}

func TestCache_Invalidation(t *testing.T) {
	for _, c := range []struct {
		method, target string
		status         int
		header         string
		discards       bool
	}{
		{"PUT", "/a/b?c", 204, "", true},
		{"PURGE", "/a/b?c", 303, "", true},
		{"DELETE", "/a/b?c", 404, "", false},
		{"OPTIONS", "/a/b?c", 200, "", false},
		{"PUT", "/a/b", 200, "", false},
		{"POST", "/a/", 201, "location: b?c#d", true},
		{"POST", "/x/y", 200, "content-location: ../a/b?c", true},
		{"POST", "/%", 201, "location: HTTP://A.test:80/a/b?c", true},
		{"POST", "/", 201, "location: https://a.test/a/b?c", false},
		{"POST", "/", 201, "location: //b.test/a/b?c", false},
		{"POST", "/", 201, "location: http://a.test:443/a/b?c", false},
		{"POST", "/", 201, "location: %", false},
	} {
		s := newSet()
		serve := route(s, caching(false), counting("vary: a"))
		variants := func() string { return read(serve(get("/a/b?c", "a: 1"))) + read(serve(get("/a/b?c", "a: 2"))) }
		variants()
		write(s, c.method, c.target, &message.Response{Status: c.status, Header: header(c.header)})
		if got := variants(); got != map[bool]string{false: "200 1200 2", true: "200 3200 4"}[c.discards] {
			t.Errorf("%v: got %q", c, got)
		}
		wantIdle(t, s.store)
	}
}

func TestCache_InvalidationOvertakesResponses(t *testing.T) {
	for _, after := range []time.Duration{time.Millisecond, time.Second + 1500*time.Microsecond} { // before the header, and during the body
		bubble.Test(t, func(t *testing.T) {
			s := newSet()
			serve := route(s, caching(false), (&origin{delay: time.Second}).serve)
			time.AfterFunc(after, func() { write(s, "PUT", "/", &message.Response{Status: 200}) })
			expect(t, serve, get("/", ""), "200 1..")
			expect(t, serve, get("/", ""), "200 2..")
			expect(t, serve, get("/", ""), "200 2..")
			wantIdle(t, s.store)
		})
	}
}

func TestCache_SlowStreamReleasesOthers(t *testing.T) {
	for _, length := range []int64{message.UnknownLength, 50} {
		bubble.Test(t, func(t *testing.T) {
			s := newSet()
			serve := route(s, caching(false), func(r *message.Request) *message.Response {
				return sending(&pieces{slices.Repeat([]string{"a"}, 50), 100 * time.Millisecond}, length)(r)
			})
			var all sync.WaitGroup
			for n, want := range []time.Duration{0, maxBodyWait - 300*time.Millisecond, 0, 0} {
				all.Go(func() {
					start := time.Now()
					res := serve(get("/", ""))
					if got := time.Since(start); got != want {
						t.Errorf("length %d: client %d waited %v, want %v", length, n, got, want)
					}
					read(res)
				})
				time.Sleep(300 * time.Millisecond)
			}
			all.Wait()
			wantIdle(t, s.store)
		})
	}
}

func TestCache_RemembersLongPolls(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		serve := route(newSet(), caching(false), (&origin{delay: 7 * time.Second, headers: "cache-control: no-store"}).serve)
		expect(t, serve, get("/", ""), "200 1..")
		wantTogether(t, serve, "200 2..|200 3..", 7*time.Second, "", "")
	})
}

func TestCache_WriteWithoutResponse(t *testing.T) {
	for delivered, want := range []string{"200 1", "200 2"} {
		s, r := newSet(), get("/", "")
		serve := route(s, caching(false), counting(""))
		expect(t, serve, get("/", ""), "200 1")
		r.Method, r.Attempts, r.Delivered = "PUT", 1, delivered == 1
		s.Invalidate(r, r.Aborted(message.ErrClientGone))
		expect(t, serve, get("/", ""), want)
	}
}
