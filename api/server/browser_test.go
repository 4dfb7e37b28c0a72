//go:build integration

package server

import (
	"compress/gzip"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	grpcstatus "google.golang.org/grpc/status"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

func TestHTTP_ServesTheUI(t *testing.T) {
	newHarness(t).do(t, "GET", "/ui/", "").wantError(t, 404, fault.NotFound, "")
	h := newHarness(t, func(c *Config) { c.UI = true })
	link := []string{"Sec-Fetch-Site: cross-site", "Sec-Fetch-Mode: navigate", "Sec-Fetch-Dest: document"}
	for _, path := range []string{"/", "/ui", "/ui/callback?code=eyJhbGciOiJub25lIn0.eyJzdWIiOiJhbm4ifQ.c2lnbmF0dXJl"} {
		if a := h.do(t, "GET", path, "", link...); a.status != 200 || !strings.Contains(a.text, "<html") {
			t.Errorf("a link to %s: %d %s", path, a.status, a.text)
		}
	}
	h.do(t, "GET", "/api/v1/status", "", link...).wantError(t, 403, fault.Denied, "")
	h.do(t, "GET", "/ui/", "", "Host: rebound.example").wantError(t, 403, fault.Denied, "")
	h.do(t, "GET", "/ui/config.json", "", "Origin: http://localhost:3000").wantError(t, 403, fault.Denied, "")
	a := h.do(t, "GET", "/ui/config.json", "", "Host: localhost:8500")
	if !strings.Contains(a.text, `"servers":["http://127.0.0.1:8510"]`) || !strings.HasSuffix(a.header.Get("Content-Security-Policy"), " http://127.0.0.1:8510") {
		t.Errorf("%v %s", a.header, a.text)
	}
}

func TestTLS_PagesOfOtherMembers(t *testing.T) {
	region := newFakeRegion(t)
	n := newTLSNode(t, region, &fakeViews{r: region})
	const member, foreign = "https://127.0.0.1:8510", "https://127.0.0.1:3000"
	for _, tt := range []struct {
		method, origin, certificate, token string
		status                             int
		allowed                            string
	}{
		{"OPTIONS", member, "", "", 204, member},
		{"GET", member, "", n.token, 200, member},
		{"GET", member, "", "", 401, member},
		{"GET", member, "op", "", 401, member},
		{"GET", "https://" + n.http, "op", "", 200, ""},
		{"OPTIONS", foreign, "op", "", 403, ""},
		{"GET", foreign, "op", n.token, 403, ""},
	} {
		transport := &http.Transport{TLSClientConfig: n.clientTLS(tt.certificate), DisableKeepAlives: true}
		r, err := http.NewRequestWithContext(t.Context(), tt.method, "https://"+n.http+"/api/v1/status", nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header = http.Header{"Origin": {tt.origin}, "Access-Control-Request-Method": {"GET"}}
		if tt.token != "" {
			r.Header.Set("Authorization", "Bearer "+tt.token)
		}
		resp, err := transport.RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		if resp.StatusCode != tt.status || resp.Header.Get("Access-Control-Allow-Origin") != tt.allowed || resp.Header.Get("Access-Control-Allow-Credentials") != "" {
			t.Errorf("%s from %s with certificate %q: %d %v", tt.method, tt.origin, tt.certificate, resp.StatusCode, resp.Header)
		}
	}
}

func TestCompression(t *testing.T) {
	h := newHarness(t)
	h.put(t, "a", strings.Repeat("value ", 1000))
	t.Run("HTTP", h.testCompressedHTTP)
	t.Run("gRPC", func(t *testing.T) {
		zipped := grpc.UseCompressor("gzip")
		if _, err := h.config.GetConfig(t.Context(), &pb.GetConfigRequest{Name: "a"}, zipped); err != nil {
			t.Error(err)
		}
		_, err := h.config.PutConfig(t.Context(), &pb.PutConfigRequest{Config: &pb.Config{Name: "b", Value: make([]byte, maxMessage)}}, zipped)
		if grpcstatus.Code(err) != codes.ResourceExhausted || !strings.Contains(err.Error(), "after decompression") {
			t.Errorf("a message that exceeds the limit when it is decompressed: %v", err)
		}
	})
	t.Run("new token", func(t *testing.T) {
		a := h.do(t, "POST", "/api/v1/tokens", `{"name":"ci"}`, "Accept-Encoding: gzip")
		if a.status != 200 || a.header.Get("Cache-Control") != "no-store, no-transform" {
			t.Errorf("%d %v %s", a.status, a.header, a.text)
		}
	})
}

func (h *harness) testCompressedHTTP(t *testing.T) {
	plain := h.do(t, "GET", "/api/v1/config/a", "", "Accept-Encoding: identity")
	tag := plain.header.Get("ETag")
	for _, path := range []string{"/api/v1/config/a", "/api/v1/watch?kind=KIND_CONFIG&from_revision=1"} {
		r, err := http.NewRequestWithContext(t.Context(), "GET", h.url+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Accept-Encoding", "gzip")
		resp, err := h.client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		var first json.RawMessage
		var unzipped io.Reader
		if unzipped, err = gzip.NewReader(resp.Body); err == nil {
			err = json.NewDecoder(unzipped).Decode(&first) // the watch stays open
		}
		_ = resp.Body.Close()
		if err != nil || resp.Header.Get("Content-Encoding") != "gzip" || !strings.Contains(path, "watch") && resp.Header.Get("ETag") != tag {
			t.Errorf("%s: %v, %v", path, resp.Header, err)
		}
	}
	a := h.do(t, "GET", "/api/v1/config/a", "", "Accept-Encoding: gzip", "If-None-Match: "+tag)
	if a.status != 304 || a.text != "" || !strings.Contains(listed(a.header, "Vary"), "Accept-Encoding") {
		t.Errorf("If-None-Match: %d %v", a.status, a.header)
	}
}

func TestHasSecret_CoversTheResponsesWithCredentials(t *testing.T) {
	protoregistry.GlobalTypes.RangeMessages(func(m protoreflect.MessageType) bool {
		name, fields := string(m.Descriptor().FullName()), m.Descriptor().Fields()
		if !strings.HasPrefix(name, "supercluster.v1.") || !strings.HasSuffix(name, "Response") {
			return true
		}
		for _, field := range []protoreflect.FieldDescriptor{fields.ByName("token"), fields.ByName("secret"), fields.ByName("invitation")} {
			// A number, such as a fencing token, is no credential.
			isCredential := field != nil && field.Kind() != protoreflect.Uint64Kind && (field.Message() == nil || field.Name() == "invitation")
			if isCredential && !hasSecret(m.Zero().Interface()) {
				t.Errorf("%s would be compressed", field.FullName())
			}
		}
		return true
	})
}
