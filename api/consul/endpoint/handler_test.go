package endpoint

import (
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"supercluster/api/rpc"
	"supercluster/internal/base/fault"
)

// fixture is a Handler whose endpoints record their request.
type fixture struct {
	*Handler
	request    *Request
	err        error
	leaderless bool
	age        time.Duration
	// remoteAge is the age of a response for another region.
	remoteAge time.Duration
}

func (*fixture) Serve(ctx context.Context, _ *Endpoint, _ *Request, handle func(context.Context) error) error {
	return handle(ctx)
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	f := &fixture{}
	handle := func(_ context.Context, r *Request) (Response, error) {
		if f.request = r; r.Datacenter != "" && !r.Consistent {
			return Response{Index: 7, Age: f.remoteAge}, f.err
		}
		return Response{Value: []string{r.Rest}, Index: 7}, f.err
	}
	var err error
	f.Handler, err = NewHandler(Config{
		Gate: f, Datacenter: func() string { return "dc1" }, Freshness: func() (bool, time.Duration) { return !f.leaderless, f.age },
		Endpoints: []Endpoint{
			{Verb: http.MethodGet, Path: "/v1/kv/", Handle: handle},
			{Verb: http.MethodPut, Path: "/v1/kv/", Handle: handle, Row: rpc.Method{MaxBytes: 4}},
			{Verb: http.MethodGet, Path: "/v1/a/", Handle: handle, Replicated: true},
			{Verb: http.MethodGet, Path: "/v1/a/b/", Handle: handle},
			{Verb: http.MethodPut, Path: "/v1/a/exact", Handle: handle},
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// send takes a line such as "GET /v1/kv/a body", and headers as pairs.
func (f *fixture) send(line string, header ...string) *httptest.ResponseRecorder {
	parts := append(strings.Fields(line), "")
	r := httptest.NewRequestWithContext(context.Background(), parts[0], parts[1], strings.NewReader(parts[2]))
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	w := httptest.NewRecorder()
	f.ServeHTTP(w, r)
	return w
}

func TestHandler_RoutesAndRejects(t *testing.T) {
	f := newFixture(t)
	for line, want := range map[string]string{
		"GET /v1/kv/":                 `200 [""]`,
		"GET /v1/kv/a/b/":             `200 ["a/b/"]`,
		"GET /v1/kv/%2Fa%2F%2Fb%20":   `200 ["/a//b "]`,
		"GET /v1/kv/.a/..b":           `200 [".a/..b"]`,
		"GET /v1/a/b/c":               `200 ["c"]`,
		"GET /v1/a/bc":                `200 ["bc"]`,
		"GET /v1/kv/a?pretty":         "200 [\n    \"a\"\n]\n",
		"GET /v1/kv/a?x=1;y&dc=DC1":   `200 ["a"]`,
		"GET /v1/kv?recurse":          "301 /v1/kv/?recurse",
		"GET /v1/kv//a/../b/":         "301 /v1/kv/b/",
		"GET //v1/kv/a":               "301 /v1/kv/a",
		"PUT /v1/kv/a//b 1":           "308 /v1/kv/a/b",
		"GET /v1/nothing":             "404 Invalid URL path",
		"POST /v1/kv/a":               "405 OPTIONS,GET,PUTmethod POST not allowed",
		"GET /v1/a/exact":             "405 OPTIONS,PUT",
		"OPTIONS /v1/kv/a":            "200 OPTIONS,GET,PUT",
		"PUT /v1/kv/a 1234":           "200",
		"PUT /v1/kv/a 12345":          "413 Request body(5 bytes) too large, max size: 4 bytes",
		"GET /v1/kv/a?dc=dc2":         "500 No path to datacenter",
		"PUT /v1/kv/a?datacenter=dc2": "500 No path to datacenter",
		"GET /v1/a/x?dc=dc2":          "200",
		"GET /v1/kv/a?wait=5":         "400 Invalid wait time",
		"GET /v1/kv/a?index=-1":       "400 Invalid index",
		"GET /v1/kv/a?max_stale=x":    "400 Invalid max_stale value",
		"GET /v1/kv/a?peer=b":         "400 The parameter ?peer is not supported",
		"GET /v1/kv/a?ns=*":           "400 The wildcard",
		"GET /v1/kv/a?token=%zz":      "400 Failed to decode the query",

		"GET /v1/kv/a?stale&consistent":  "400 Cannot specify ?stale with ?consistent",
		"GET /v1/kv/a?cached&consistent": "400 Cannot specify ?cached with ?consistent",
	} {
		w := f.send(line)
		if got := fmt.Sprint(w.Code, " ", w.Header().Get("Location"), w.Header().Get("Allow"), w.Body); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func TestHandler_WaitAndToken(t *testing.T) {
	f := newFixture(t)
	for wait, want := range map[string]time.Duration{"": 5 * time.Minute, "0s": 5 * time.Minute, "1h": 10 * time.Minute, "160ms": 160 * time.Millisecond} {
		if f.send("GET /v1/kv/a?index=3&wait=" + wait); f.request.Wait < want || f.request.Wait > want+want/16 || !f.request.Blocks() {
			t.Errorf("wait=%s waits %s", wait, f.request.Wait)
		}
	}
	f.send("GET /v1/kv/a?token=query", "X-Consul-Token", "header", "Authorization", "bearer last")
	tokens := f.request.Token + f.request.Query.Get("token")
	f.send("GET /v1/kv/a?token=", "X-Consul-Token", "header", "Authorization", "bearer last")
	tokens += " " + f.request.Token
	f.send("GET /v1/kv/a", "Authorization", "bearer last")
	if tokens += " " + f.request.Token; tokens != "query header last" {
		t.Errorf("the tokens are %q", tokens)
	}
}

func TestHandler_Consistency(t *testing.T) {
	f := newFixture(t)
	f.age = 3 * time.Second
	for i, step := range []struct {
		leaderless                bool
		query, cacheControl, want string
	}{
		{want: "leader true 0"},
		{query: "stale", want: "stale true 0"},
		{query: "consistent", want: "consistent true 0"},
		{query: "max_stale=5s", want: "stale true 0"},
		{query: "max_stale=1s", want: "consistent true 0"},
		{query: "cached", want: "leader true 0 MISS"},
		{query: "cached", want: "stale true 0 HIT 0"},
		{query: "cached", cacheControl: "max-age=1, stale-if-error=9", want: "consistent true 0 MISS"},
		{query: "cached", cacheControl: "must-revalidate", want: "consistent true 0 MISS"},
		{leaderless: true, query: "stale", want: "stale false 3000"},
		{leaderless: true, query: "cached&tag=new", want: "stale false 3000 HIT 3"},
		{leaderless: true, query: "cached", cacheControl: "max-age=1, stale-if-error=9", want: "stale false 3000 HIT 3"},
	} {
		f.leaderless = step.leaderless
		h := f.send("GET /v1/kv/a?"+step.query, "Cache-Control", step.cacheControl).Header()
		got := fmt.Sprintln(h.Get("X-Consul-Effective-Consistency"), h.Get("X-Consul-KnownLeader"), h.Get("X-Consul-LastContact"), h.Get("X-Cache"), h.Get("Age"))
		if strings.TrimSpace(got) != step.want || h.Get("X-Consul-Index") != "7" {
			t.Errorf("step %d: got %q, want %q", i, got, step.want)
		}
	}
}

func TestHandler_MaxStaleLimitsTheAgeOfAnotherRegion(t *testing.T) {
	f := newFixture(t)
	f.remoteAge = 7 * time.Second
	for query, want := range map[string]string{
		"stale": "stale 7000", "stale&max_stale=8s": "stale 7000", "stale&max_stale=1s": "consistent 0", "max_stale=1s&cached&index=7": "consistent 0",
	} {
		h := f.send("GET /v1/a/x?dc=dc2&" + query).Header()
		if got := h.Get("X-Consul-Effective-Consistency") + " " + h.Get("X-Consul-LastContact"); got != want {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
		if f.request.Consistent && f.request.Wait > time.Second {
			t.Errorf("%s: the second read blocks for %v", query, f.request.Wait)
		}
	}
}

func TestHandler_Errors(t *testing.T) {
	f := newFixture(t)
	for err, want := range map[error]string{
		fault.Deny("a", "no role"):                                    `403 Permission denied for "a": no role`,
		fault.New(fault.Unauthenticated, "expired"):                   "403 ACL not found: expired",
		fault.New(fault.Unavailable, "no quorum"):                     "500 No cluster leader: no quorum",
		fault.New(fault.Busy, "wait").WithRetryAfter(time.Second / 2): "429 1wait",
		fault.Field("port", "is wrong").WithHint("fix it"):            "400 port: is wrong (fix it)",
		errors.New("a private cause"):                                 "500 internal error",
	} {
		f.err = err
		w := f.send("GET /v1/kv/a")
		if got := fmt.Sprint(w.Code, " ", w.Header().Get("Retry-After"), w.Body); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestHandler_CompressesEachBody(t *testing.T) {
	f := newFixture(t)
	for _, letter := range []string{"a", "b", "a"} {
		key := strings.Repeat(letter, minCompressed)
		w := f.send("GET /v1/kv/"+key, "Accept-Encoding", "gzip")
		r, err := gzip.NewReader(w.Body)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(r)
		if plain := f.send("GET /v1/kv/" + key).Body.String(); err != nil || string(body) != plain || w.Header().Get("Content-Encoding") != "gzip" {
			t.Errorf("got %.20s, %v, want %.20s", body, err, plain)
		}
	}
	if n := len(f.compressed.bodies); n != 2 {
		t.Errorf("%d bodies were compressed, want 2", n)
	}
}
