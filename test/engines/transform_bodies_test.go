package engines

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"sync/atomic"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
)

// A body of unknown length reaches the service with its length, is retried although it exceeds 1 MiB, and is mirrored.
func testBufferedRequests(t *testing.T, s *edgeSite) {
	var attempts atomic.Int64
	var copied atomic.Value
	describe := func(r *http.Request) string {
		body, _ := io.ReadAll(r.Body)
		return fmt.Sprintf("%d %x", r.ContentLength, sha256.Sum256(body))
	}
	flaky := func(w http.ResponseWriter, r *http.Request) {
		text := describe(r)
		if attempts.Add(1)%2 == 1 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprint(w, text)
	}
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	s.Register(t, "flaky1", handler(t, flaky))
	s.Register(t, "flaky2", testxds.ServeOn(t, &http.Server{
		Protocols: &protocols, ReadHeaderTimeout: patience, Handler: http.HandlerFunc(flaky),
	}))
	s.Define(t, &pb.Service{Name: "flaky2", Protocol: pb.Protocol_PROTOCOL_HTTP2})
	s.Register(t, "upload-copy", handler(t, func(_ http.ResponseWriter, r *http.Request) { copied.Store(describe(r)) }))
	random := rand.NewChaCha8([32]byte{})
	for _, mode := range byEngine(t, []string{"BUFFER"}, []string{"BUFFER", "SPOOL"}) {
		for _, service := range []string{"flaky1", "flaky2"} {
			s.Routing(t, "upload", &pb.Route{Prefix: "/upload", Service: service, Mirror: &pb.Mirror{Service: "upload-copy"}})
			s.Attach(t, onRoute, "upload", fromText(t, &pb.Transform{}, "forward_body: BODY_FORWARDING_"+mode))
			s.Attach(t, onRoute, "upload", fromText(t, &pb.Resilience{}, "retry {attempts: 2 on: RETRY_ON_UNAVAILABLE all_methods: true}"))
			s.sync(t)
			for _, size := range []int{0, 100, 2 << 20} {
				body := make([]byte, size)
				_, _ = random.Read(body)
				want := fmt.Sprintf("%d %x", size, sha256.Sum256(body))
				if got := s.putChunked(t, "/upload", body); got != "200 "+want {
					t.Fatalf("%s to %s: %s, want 200 %s", mode, service, got, want)
				}
				wait.For(t, patience, "the copy", func() bool { return copied.Load() == want })
			}
		}
	}
}

func (s *edgeSite) putChunked(t *testing.T, path string, body []byte) string {
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPut, "http://"+s.listen+path, io.MultiReader(bytes.NewReader(body)))
	check(err)
	req.Host = "shop.example"
	res, err := s.client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	text, _ := io.ReadAll(res.Body)
	return fmt.Sprintf("%d %s", res.StatusCode, text)
}

// A body that would expand to 256 MiB is never decompressed. It passes unchanged, or is rejected if it must be changed.
func testCompressedBodies(t *testing.T, s *edgeSite) {
	var member bytes.Buffer
	w := gzip.NewWriter(&member)
	fmt.Fprintf(w, "%s", bytes.Repeat([]byte(" "), 1<<20))
	check(w.Close())
	body := string(bytes.Repeat(member.Bytes(), 256))
	s.Register(t, "expands", runMirror(t))
	cases := map[int]string{
		http.StatusOK:                   `compress {with: COMPRESSION_BROTLI} max_body_size: 1000000 forward_body: BODY_FORWARDING_BUFFER`,
		http.StatusUnsupportedMediaType: `request {body {drop: "a"}}`,
		http.StatusBadGateway:           `response {body {drop: "a"}}`,
	}
	for status, text := range cases {
		s.transform(t, fmt.Sprint("expands", status), "expands", fromText(t, &pb.Transform{}, text))
	}
	s.sync(t)
	for status, text := range cases {
		want := "the body is compressed, and cannot be changed\n"
		if status == http.StatusOK {
			want = body
		}
		res, got := s.exchange("POST", fmt.Sprint("/expands", status), body, jsonType,
			"accept-encoding: br", "content-encoding: gzip", "x-answer-header: content-encoding=gzip")
		if res.StatusCode != status || got != want {
			t.Errorf("%s: %d %.60q, want status %d", text, res.StatusCode, got, status)
		}
	}
}
