package upstream

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"go.uber.org/goleak"

	"supercluster/internal/base/fault"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func serve(t *testing.T, handle http.HandlerFunc) string {
	server := httptest.NewServer(handle)
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func TestDo_OnlyOwnRequestsCarryTheAgentsCredentials(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, len(r.TLS.PeerCertificates), r.Header.Get("X-Consul-Token"))
	}))
	server.TLS, server.EnableHTTP2 = &tls.Config{ClientAuth: tls.RequestClientCert}, true
	server.StartTLS()
	defer server.Close()
	config := server.Client().Transport.(*http.Transport).TLSClientConfig.Clone()
	config.Certificates = server.TLS.Certificates
	s := New(Config{Addresses: []string{server.Listener.Addr().String()}, TLS: config, Token: func() (string, error) { return "agent", nil }})
	defer s.Close()
	for range 2 {
		for credential, want := range map[Credential]string{{Own: true}: "1agent", {Token: "client"}: "0client", {}: "0"} {
			if res, err := s.Do(t.Context(), Request{Method: http.MethodGet, Path: "/", Credential: credential}); err != nil || string(res.Body) != want {
				t.Errorf("%+v: got %v, %v, want %q", credential, res, err, want)
			}
		}
	}
}

func TestDo_FailsOverUnlessAWriteMayHaveBeenApplied(t *testing.T) {
	var applied atomic.Int64
	working := serve(t, func(http.ResponseWriter, *http.Request) { applied.Add(1) })
	crashing := serve(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	leaderless := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "No cluster leader", http.StatusInternalServerError)
	})
	for _, tt := range []struct {
		first, method string
		applied       int64
	}{{crashing, http.MethodGet, 1}, {leaderless, http.MethodPut, 1}, {crashing, http.MethodPut, 0}} {
		s := New(Config{Log: slog.New(slog.DiscardHandler)})
		s.list = []*server{newServer(tt.first), newServer(working)}
		_, err := s.Do(t.Context(), Request{Method: tt.method, Path: "/", Body: []byte("x")})
		if applied.Swap(0) != tt.applied || fault.Is(err, fault.OutcomeUnknown) != (tt.applied == 0) || s.list[0].address != working {
			t.Errorf("%+v: got %v, and %s is preferred", tt, err, s.list[0].address)
		}
		s.Close()
	}
}

func TestPrepare_KeepsTokensOffPlainConnections(t *testing.T) {
	_, _, err := New(Config{}).prepare(newServer("server.invalid:8500"), Request{Credential: Credential{Token: "client"}})
	if !fault.Is(err, fault.Denied) {
		t.Errorf("got %v", err)
	}
}
