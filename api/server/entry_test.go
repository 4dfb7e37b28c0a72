//go:build integration

package server

import (
	"context"
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// entryAPI is a read through the handler of one HTTP API.
type entryAPI struct {
	protocol     string
	handler      http.Handler
	method, path string
	// errorText occurs in every error of the protocol, either in the body or in the content type.
	errorText string
}

func entryAPIs(s *Server) []entryAPI {
	return []entryAPI{
		{"http", s.HTTP(), http.MethodGet, "/api/v1/services", `"kind":`},
		{"consul", s.HTTP(), http.MethodGet, "/v1/catalog/services", "text/plain"},
		{"vault", s.newVault(func(context.Context) bool { return false }), http.MethodGet, "/v1/sys/mounts", `"errors":`},
		{"etcd", s.newEtcdHandler(), http.MethodPost, "/v3/auth/status", `"code":`},
	}
}

func (a entryAPI) request(ctx context.Context, token string) *http.Request {
	r := httptest.NewRequestWithContext(ctx, a.method, "http://localhost"+a.path, nil)
	r.RemoteAddr = "127.0.0.1:4000"
	r.Header.Set("Authorization", "Bearer "+token)
	r.Header.Set("X-Request-Id", "my-id")
	return r
}

func TestEntry_SharedChecks(t *testing.T) {
	h := &auditHarness{t: t, harness: realNodeAt(t, "", func(c *Config) { c.Consul = true }, func(c *Config) {
		store := c.Region
		withAudit(t, "", 1<<20)(c)
		c.Region = store // the Consul and etcd APIs need all of its methods
	})}
	_, token := h.token("default", "app", "admin")
	reader := &auditHarness{harness: &harness{Server: &Server{cfg: Config{Region: auditedRegion{h.cfg.Region, h.cfg.Audit.Log}}}}, t: t}
	reader.next()
	header := func(name, value string) func(*http.Request) {
		return func(r *http.Request) { r.Header.Set(name, value) }
	}
	for _, tt := range []struct {
		name   string
		change func(*http.Request)
		// outcome is that of the audit entry, or empty if the request is served.
		outcome       string
		newID, closes bool
	}{
		{name: "valid", change: func(*http.Request) {}},
		{name: "valid over TLS", change: func(r *http.Request) { r.TLS = &tls.ConnectionState{} }},
		{name: "no request ID", change: header("X-Request-Id", ""), newID: true},
		{name: "malformed request ID", change: header("X-Request-Id", `my "id"`), newID: true},
		{name: "token as request ID", change: header("X-Request-Id", token), newID: true},
		{name: "token in the URL", change: func(r *http.Request) { r.URL.RawQuery = "x=" + token }, outcome: "invalid"},
		{name: "foreign origin", change: header("Origin", "https://other.example"), outcome: "denied"},
		{name: "cross-site request", change: header("Sec-Fetch-Site", "cross-site"), outcome: "denied"},
		{name: "foreign host", outcome: "denied", change: func(r *http.Request) {
			r.Host = "other.example"
			r.Header.Del("Authorization")
		}},
		{name: "URL before origin", outcome: "invalid", change: func(r *http.Request) {
			r.URL.RawQuery = "access_token=x"
			r.Header.Set("Origin", "https://other.example")
		}},
		{name: "wrong token over TLS", outcome: "unauthenticated", closes: true, change: func(r *http.Request) {
			r.TLS = &tls.ConnectionState{}
			r.Header.Set("Authorization", "Bearer "+token[:len(token)-1])
		}},
	} {
		for _, api := range entryAPIs(h.Server) {
			t.Run(tt.name+"/"+api.protocol, func(t *testing.T) {
				r, w := api.request(t.Context(), token), httptest.NewRecorder()
				tt.change(r)
				api.handler.ServeHTTP(w, r)
				reader.t = t
				got, body, entries := w.Header(), w.Body.String(), reader.next()
				id := got.Get("X-Request-Id")
				if id == "" || (id != r.Header.Get("X-Request-Id")) != tt.newID {
					t.Errorf("request ID %q", id)
				}
				if got.Get("X-Content-Type-Options") != "nosniff" || got.Get("Cross-Origin-Resource-Policy") != "same-origin" ||
					got.Get("Access-Control-Allow-Origin") != "" || r.TLS != nil && (got.Get("Connection") == "close") != tt.closes {
					t.Errorf("headers: %v", got)
				}
				if tt.outcome == "" {
					if w.Code != http.StatusOK || len(entries) > 0 {
						t.Errorf("got %d %s, audited %v", w.Code, body, entries)
					}
					return
				}
				if w.Code/100 != 4 || !strings.Contains(got.Get("Content-Type")+body, api.errorText) || len(entries) != 1 {
					t.Fatalf("got %d %s, audited %v", w.Code, body, entries)
				}
				e := entries[0]
				if e.GetProtocol() != api.protocol || e.GetOutcome() != tt.outcome || e.GetRequestId() != id || e.GetClient() != r.RemoteAddr {
					t.Errorf("audited %v", e)
				}
				if strings.Contains(body+e.String(), token[:len(token)-1]) {
					t.Error("the response or the audit entry contains the token")
				}
			})
		}
	}
}

func BenchmarkEntry(b *testing.B) {
	h := realNodeAt(b, "", func(c *Config) { c.Consul, c.Dev = true, true })
	for _, api := range entryAPIs(h.Server) {
		b.Run(api.protocol, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				r, w := api.request(b.Context(), ""), httptest.NewRecorder()
				r.Header = http.Header{"X-Vault-Token": {DevVaultToken}}
				if api.handler.ServeHTTP(w, r); w.Code != http.StatusOK {
					b.Fatal(w.Code, w.Body)
				}
			}
		})
	}
}
