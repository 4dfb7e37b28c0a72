package sso

import (
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/oauth2"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/must"
	"supercluster/test/testutil/testoidc"
)

const (
	testCallback = "https://sc.example:8500/ui/callback"
	testNonce    = "0123456789abcdef"
)

// addBrowserIssuer adds the issuer "web", whose provider accepts the code "good" with a verifier.
func (r *region) addBrowserIssuer(t *testing.T, verifier string) (redeemed *atomic.Int32) {
	redeemed = &atomic.Int32{}
	s := httptest.NewUnstartedServer(nil)
	id := testoidc.New("https://" + s.Listener.Addr().String())
	s.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		body := map[string]string{"issuer": id.URL, "authorization_endpoint": id.URL + "/auth", "token_endpoint": id.URL + "/token"}
		if r.URL.Path == "/token" {
			redeemed.Add(1)
			body = map[string]string{"access_token": "a", "id_token": id.Sign(testoidc.Claims{"nonce": testNonce})}
			if r.FormValue("code") != "good" || r.FormValue("code_verifier") != verifier || r.FormValue("redirect_uri") != testCallback {
				w.WriteHeader(http.StatusBadRequest)
				body = map[string]string{"error": "invalid_grant", "error_description": "unknown code " + r.FormValue("code")}
			}
		}
		_ = json.NewEncoder(w).Encode(body)
	})
	s.StartTLS()
	t.Cleanup(s.Close)
	must.Value(r.PutIssuer(asOperator(), &pb.PutIssuerRequest{Issuer: &pb.Issuer{
		Name: "web", Url: id.URL, Audiences: []string{testoidc.Audience}, ClientId: testoidc.Audience, Scopes: []string{"email"}, Keys: id.JWKS(),
		Ca: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})),
	}}))
	return redeemed
}

func TestBrowserLogin(t *testing.T) {
	r, verifier := newRegion(t, "machines"), oauth2.GenerateVerifier()
	redeemed := r.addBrowserIssuer(t, verifier)
	started := must.Value(r.StartBrowserLogin(t.Context(), &pb.StartBrowserLoginRequest{
		Issuer: "web", RedirectUrl: testCallback, State: "a&b", Nonce: testNonce, CodeChallenge: "challenge",
	}))
	want := url.Values{
		"client_id": {testoidc.Audience}, "response_type": {"code"}, "redirect_uri": {testCallback}, "scope": {"email openid"},
		"state": {"a&b"}, "nonce": {testNonce}, "code_challenge": {"challenge"}, "code_challenge_method": {"S256"},
	}
	if !strings.HasSuffix(started.GetAuthorizationUrl(), "/auth?"+want.Encode()) {
		t.Errorf("the authorization URL is %s", started.GetAuthorizationUrl())
	}
	type request = pb.FinishBrowserLoginRequest
	finish := func(change func(*request)) (*pb.FinishBrowserLoginResponse, error) {
		req := &request{Issuer: "web", RedirectUrl: testCallback, Nonce: testNonce, Code: "good", CodeVerifier: verifier}
		change(req)
		return r.FinishBrowserLogin(t.Context(), req)
	}
	for name, tt := range map[string]struct {
		change  func(*request)
		kind    fault.Kind
		redeems int32
	}{
		"other code":     {func(r *request) { r.Code = "private" }, fault.Unauthenticated, 1},
		"other verifier": {func(r *request) { r.CodeVerifier = oauth2.GenerateVerifier() }, fault.Unauthenticated, 1},
		"other nonce":    {func(r *request) { r.Nonce += "x" }, fault.Unauthenticated, 1},
		"other provider": {func(r *request) { r.Iss = issuerURL }, fault.Unauthenticated, 0},
		"no client ID":   {func(r *request) { r.Issuer = "machines" }, fault.NotFound, 0},
		"no verifier":    {func(r *request) { r.CodeVerifier = "" }, fault.Invalid, 0},
		"large code":     {func(r *request) { r.Code = strings.Repeat("x", maxCode+1) }, fault.TooLarge, 0},
	} {
		if _, err := finish(tt.change); !fault.Is(err, tt.kind) || strings.Contains(err.Error(), "private") || redeemed.Swap(0) != tt.redeems || r.logins() != 0 {
			t.Errorf("%s: %v", name, err)
		}
	}
	if got, err := finish(func(*request) {}); err != nil || got.GetToken() == "" || got.GetIdentity().GetName() != "oidc:web/ann" || r.logins() != 1 {
		t.Errorf("%v, %v", got.GetIdentity(), err)
	}
}

func TestBrowserLogin_RateLimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, ctx := newRegion(t), from("192.0.2.1:1")
		start := &pb.StartBrowserLoginRequest{Issuer: "web", RedirectUrl: testCallback}
		for range loginRate {
			if _, err := r.StartBrowserLogin(ctx, start); !fault.Is(err, fault.NotFound) {
				t.Fatal(err)
			}
		}
		_, startErr := r.StartBrowserLogin(ctx, start)
		_, finishErr := r.FinishBrowserLogin(ctx, &pb.FinishBrowserLoginRequest{Code: "c", CodeVerifier: oauth2.GenerateVerifier()})
		if !fault.Is(startErr, fault.Busy) || !fault.Is(finishErr, fault.Busy) {
			t.Errorf("%v; %v", startErr, finishErr)
		}
	})
}

func TestCheckCallback(t *testing.T) {
	for text, valid := range map[string]bool{
		testCallback: true, "http://localhost:8500/ui/callback": true, "http://[::1]:8500/ui/callback": true,
		"http://sc.example/ui/callback": false, "https://sc.example/": false, "https://a@sc.example/ui/callback": false,
		testCallback + "?a": false, testCallback + "#": false, "javascript://localhost/ui/callback": false, "/ui/callback": false,
	} {
		if err := checkCallback(text); (err == nil) != valid {
			t.Errorf("%s: %v", text, err)
		}
	}
}
