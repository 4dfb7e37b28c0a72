//go:build integration

package server

import (
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/audit"
)

// The costs include the Raft log, the store, the view and the audit entry, but not the network. The ceilings leave a fifth
// as room for the race detector and other compiler settings.
func TestCostCeilings(t *testing.T) {
	log, err := audit.New(audit.Config{Dir: t.TempDir(), Node: "n1", Buffer: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	h := realNode(t, func(c *Config) { c.Audit.Log = log })
	overHTTP := func(method, path, body string) func() {
		r := httptest.NewRequestWithContext(t.Context(), method, "http://localhost"+path, nil)
		return func() {
			r.Body, r.ContentLength = io.NopCloser(strings.NewReader(body)), int64(len(body))
			w := httptest.NewRecorder()
			if h.HTTP().ServeHTTP(w, r); w.Code != http.StatusOK {
				t.Fatalf("%s: %d %s", path, w.Code, w.Body)
			}
		}
	}
	put := func() {
		decode := func(e *envelope) error { proto.Merge(e.msg.(proto.Message), benchPut); return nil }
		if _, err := h.serveUnary(t.Context(), h.unaries[pb.ConfigService_PutConfig_FullMethodName], decode, nil); err != nil {
			t.Fatal(err)
		}
	}
	const instance = `{"instance":{"service":"web","address":"10.0.0.1","port":80,"tags":["v1"],"checks":[{"id":"up","type":"CHECK_TYPE_EXTERNAL"}]}}`
	for _, tt := range []struct {
		name           string
		call           func()
		objects, bytes uint64
	}{
		{"put", put, 114, 11_800},
		{"registration", overHTTP(http.MethodPost, "/api/v1/instances", instance), 321, 28_400},
		{"lookup", overHTTP(http.MethodGet, "/api/v1/lookup/web", ""), 92, 7_000},
	} {
		// Background tasks allocate too, and Raft takes one step or several, depending on the scheduler. So the lowest cost counts.
		var objects, bytes uint64 = math.MaxUint64, math.MaxUint64
		for n := 0; n < 10_000 && (objects > tt.objects || bytes > tt.bytes); n++ {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			tt.call()
			runtime.ReadMemStats(&after)
			objects, bytes = min(objects, after.Mallocs-before.Mallocs), min(bytes, after.TotalAlloc-before.TotalAlloc)
		}
		if objects > tt.objects || bytes > tt.bytes {
			t.Errorf("a %s allocates %d objects and %d bytes, want at most %d and %d", tt.name, objects, bytes, tt.objects, tt.bytes)
		}
	}
}

// A query sends a registration through the gateway.
func TestRegistration_FailsLikeTheGateway(t *testing.T) {
	h := newHarness(t)
	for _, body := range []string{
		"", "{", "[]", `{"instance":{"servce":"web"}}`, `{"instance":{"service":"Web","address":"a"}} trailing`, "\ufeff{}",
		`{"instance":{"service":"web","address":"a","port":1,"tenant":"none"}}`, strings.Repeat(" ", maxBody+1),
	} {
		var got [2]*httptest.ResponseRecorder
		for i, query := range []string{"", "?pretty"} {
			r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "http://localhost/api/v1/instances"+query, strings.NewReader(body))
			r.Header.Set("X-Request-Id", "same")
			got[i] = httptest.NewRecorder()
			h.HTTP().ServeHTTP(got[i], r)
		}
		if got[0].Code < 400 || got[0].Code != got[1].Code || got[0].Body.String() != got[1].Body.String() {
			t.Errorf("%.60q: got %d %s, and from the gateway %d %s", body, got[0].Code, got[0].Body, got[1].Code, got[1].Body)
		}
	}
	if n := (&pb.RegisterInstanceRequest{}).ProtoReflect().Descriptor().Fields().Len(); n != 2 {
		t.Errorf("the request has %d fields, but httpHandler.register copies 2", n)
	}
}

func TestRegistration_ConcurrentOnesOfAnInstanceSucceed(t *testing.T) {
	h := realNode(t)
	var writers sync.WaitGroup
	for i := range 16 {
		writers.Go(func() {
			in := &pb.Instance{Service: "web", Address: "10.0.0.1", Port: 80, Checks: []*pb.Check{{Id: strconv.Itoa(i), Type: pb.CheckType_CHECK_TYPE_EXTERNAL}}}
			for range 4 {
				resp, err := h.registry.RegisterInstance(t.Context(), &pb.RegisterInstanceRequest{Instance: in})
				if err != nil || len(resp.GetInstance().GetChecks()) != 1 {
					t.Errorf("got %v, %v, want one check", resp, err)
				}
			}
		})
	}
	writers.Wait()
}
