package engines

import (
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

const (
	zstdCoding   = pb.Compression_COMPRESSION_ZSTD
	brotliCoding = pb.Compression_COMPRESSION_BROTLI
	gzipCoding   = pb.Compression_COMPRESSION_GZIP
)

// testCompression has the service respond with the status and the headers that a request names.
func testCompression(t *testing.T, s *edgeSite) {
	long := strings.Repeat("a", 2000)
	s.Register(t, "files", handler(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header()["Content-Type"] = r.Header["Kind"]
		for _, h := range r.Header.Values("respond") {
			name, value, _ := strings.Cut(h, "=")
			w.Header().Set(name, value)
		}
		if status, err := strconv.Atoi(r.Header.Get("status")); err == nil {
			w.WriteHeader(status)
		}
		fmt.Fprint(w, long)
	}))
	all := []pb.Compression{zstdCoding, brotliCoding, gzipCoding}
	s.transform(t, "default", "files", &pb.Transform{Compress: &pb.Compress{With: all}})
	s.transform(t, "any", "files", &pb.Transform{Compress: &pb.Compress{With: all, Types: []string{"*/*"}}})
	s.transform(t, "suffix", "files", &pb.Transform{Compress: &pb.Compress{With: all, Types: []string{"application/*+json"}}})
	s.Routing(t, "page", &pb.Route{Prefix: "/page", Answer: &pb.Answer{Status: 200, Body: long, ContentType: "text/html"}})
	s.Attach(t, onRoute, "page", &pb.Transform{Compress: &pb.Compress{With: all}})
	s.sync(t)
	for _, c := range []struct {
		path, accepts, kind, more string
		want                      string
	}{
		{"/default", "gzip", "text/csv", "", "gzip"},
		{"/default", "gzip", "Text/Markdown ; charset=utf-8", "", "gzip"},
		{"/default", "gzip", "application/problem+json", "", "gzip"},
		{"/default", "gzip", "application/atom+xml", "", "gzip"},
		{"/default", "gzip", "application/javascript", "", "gzip"},
		{"/default", "gzip", "application/grpc+json", "", ""},
		{"/default", "gzip", "image/png", "", ""},
		{"/default", "gzip", "", "", ""},
		{"/default", "gzip, br, zstd", "text/html", "", "zstd"},
		{"/default", "zstd;q=0, br ; q=0.0, gzip", "text/html", "", "gzip"},
		{"/default", "GZIP", "text/html", "", "gzip"},
		{"/default", "*", "text/html", "", "zstd"},
		{"/default", "zstd;q=0, *", "text/html", "", "br"},
		{"/default", "*;q=0", "text/html", "", ""},
		{"/default", "library", "text/html", "", ""},
		{"/default", "gzip", "text/html", "status: 206", ""},
		{"/default", "gzip", "text/html", "respond: cache-control=no-transform", ""},
		{"/default", "gzip, br", "text/html", "respond: content-encoding=deflate", "deflate"},
		{"/any", "gzip", "image/bmp", "", "gzip"},
		{"/any", "gzip", "application/grpc", "", ""},
		{"/suffix", "gzip", "application/ld+json", "", "gzip"},
		{"/suffix", "gzip", "text/html", "", ""},
		{"/page", "gzip", "text/html", "", "gzip"},
	} {
		headers := []string{"accept-encoding: " + c.accepts}
		if c.kind != "" {
			headers = append(headers, "kind: "+c.kind)
		}
		if c.more != "" {
			headers = append(headers, c.more)
		}
		res, body := s.exchange("GET", c.path, "", headers...)
		coding, kind := res.Header.Get("content-encoding"), res.Header.Get("content-type")
		if coding != c.want || kind != c.kind || c.want == "" && body != long {
			t.Errorf("%s %q: coding %q, type %q and %d bytes, want coding %q", c.path, headers, coding, kind, len(body), c.want)
		}
	}
	described := []string{"kind: text/html", `respond: etag="1"`, "respond: accept-ranges=bytes", "respond: content-digest=sha-256=:AA==:"}
	for accepts, want := range map[string]string{
		"gzip": `[W/"1"] [] [] [Accept-Encoding]`, "identity": `["1"] [bytes] [sha-256=:AA==:] [Accept-Encoding]`,
	} {
		res, _ := s.exchange("GET", "/default", "", append(described, "accept-encoding: "+accepts)...)
		if h := res.Header; fmt.Sprint(h["Etag"], h["Accept-Ranges"], h["Content-Digest"], h["Vary"]) != want {
			t.Errorf("for %s: %v, want %s", accepts, h, want)
		}
	}
}

// The service ends each stream only after the client has received its first part.
func testCompressedStreams(t *testing.T, s *edgeSite) {
	s.Register(t, "stream", handler(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("content-type", r.Header.Get("kind"))
		fmt.Fprint(w, "first")
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	}))
	s.transform(t, "stream", "stream", &pb.Transform{Compress: &pb.Compress{With: []pb.Compression{zstdCoding, brotliCoding, gzipCoding}}})
	s.transform(t, "zstd", "stream", &pb.Transform{Compress: &pb.Compress{With: []pb.Compression{zstdCoding}, Types: []string{"text/*"}}})
	s.sync(t)
	for _, c := range []struct{ path, accepts, kind, want string }{
		{"/stream", "gzip, deflate, br, zstd", "text/html", "br"},
		{"/stream", "zstd, gzip", "text/event-stream", "gzip"},
		{"/zstd", "gzip, zstd", "text/event-stream", ""},
	} {
		req, _ := http.NewRequestWithContext(t.Context(), "GET", "http://"+s.listen+c.path, nil)
		req.Host, req.Header = "shop.example", http.Header{"Accept-Encoding": {c.accepts}, "Kind": {c.kind}}
		res, err := s.client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		if got := res.Header.Get("content-encoding"); got != c.want {
			t.Fatalf("%+v: coding %q", c, got)
		}
		body := io.Reader(res.Body)
		if c.want == "gzip" {
			if body, err = gzip.NewReader(body); err != nil {
				t.Fatal(err)
			}
		}
		// Brotli stores a text this short as it is.
		for got := make([]byte, 0, 64); !strings.Contains(string(got), "first"); {
			n, err := body.Read(got[len(got):cap(got)])
			if got = got[:len(got)+n]; err != nil || n == 0 {
				t.Fatalf("%+v: received %q, then %v", c, got, err)
			}
		}
	}
}
