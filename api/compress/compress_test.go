package compress

import (
	"bytes"
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func accepting(encodings string) *http.Request {
	return &http.Request{Header: http.Header{"Accept-Encoding": {encodings}}}
}

func TestAccepted(t *testing.T) {
	for header, want := range map[string]bool{
		"": false, "identity": false, "br, zstd": false, "gzipped": false, "gzip;q=0": false, "gzip; q=0.000, *": false, "*;q=0": false, "gzip;q=x": false,
		"gzip": true, "GZIP": true, "deflate, gzip;q=0.1": true, "*": true, "*;q=0, gzip": true,
	} {
		if got := Accepted(accepting(header)); got != want {
			t.Errorf("%q: %v, want %v", header, got, want)
		}
	}
}

func TestWriter_SelectsResponses(t *testing.T) {
	large := strings.Repeat("service ", 200)
	for _, tt := range []struct {
		accept, header, value, body, want string
	}{
		{"gzip", "Etag", `"7"`, large, "gzip"},
		{"gzip", "Etag", `"7"`, "small", ""},
		{"", "Etag", `"7"`, large, ""},
		{"gzip", "Cache-Control", "no-store, no-transform", large, ""},
		{"gzip", "Content-Encoding", "zstd", large, "zstd"},
	} {
		sent := httptest.NewRecorder()
		w := NewWriter(sent, accepting(tt.accept))
		w.Header().Set(tt.header, tt.value)
		w.WriteHeader(http.StatusConflict)
		_, _ = io.WriteString(w, tt.body)
		w.Close()
		header, body := sent.Result().Header, sent.Body.Bytes()
		if tt.want == "gzip" {
			body, _ = unzip(t, body)
		}
		if sent.Code != http.StatusConflict || string(body) != tt.body || header.Get("Content-Encoding") != tt.want ||
			header.Get(tt.header) != tt.value || header.Get("Vary") != "Accept-Encoding" {
			t.Errorf("%.40v: %d %v %.20q", tt, sent.Code, header, body)
		}
	}
}

func unzip(t interface{ Fatal(...any) }, data []byte) ([]byte, error) {
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	return io.ReadAll(r)
}

func TestWriter_FlushDeliversEveryLine(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		sent, want := httptest.NewRecorder(), ""
		w := NewWriter(sent, accepting("gzip"))
		w.Header().Set("Content-Type", "application/x-ndjson")
		for range 3 {
			if err := w.FlushError(); err != nil {
				t.Fatal(err)
			}
			if got, _ := unzip(t, sent.Body.Bytes()); string(got) != want {
				t.Fatalf("the client has %d of %d bytes", len(got), len(want))
			}
			line := strings.Repeat(rapid.StringN(0, 20, -1).Draw(t, "text"), rapid.IntRange(0, 3000).Draw(t, "times")) + "\n"
			_, _ = io.WriteString(w, line)
			want += line
		}
		w.Close()
		if got, err := unzip(t, sent.Body.Bytes()); err != nil || string(got) != want {
			t.Fatalf("the client has %d of %d bytes: %v", len(got), len(want), err)
		}
	})
}
