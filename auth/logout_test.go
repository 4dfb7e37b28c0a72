package auth

import (
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
)

// runMockProvider runs an OpenID provider on loopback that takes the nonce as its code. Its logout
// requires a parameter: id_token_hint as Okta does, or logout_uri as Amazon Cognito does.
func runMockProvider(t *testing.T, requires string, padding int) *httptest.Server {
	public, private, _ := ed25519.GenerateKey(nil)
	encode := base64.RawURLEncoding.EncodeToString
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		issuer := "https://" + r.Host
		switch r.URL.Path {
		case "/keys":
			fmt.Fprintf(w, `{"keys": [{"kty": "OKP", "crv": "Ed25519", "x": %q}]}`, encode(public))
		case "/token":
			token := encode([]byte(`{"alg": "EdDSA"}`)) + "." + encode(fmt.Appendf(nil, `{"iss": %q, "sub": "ann", "aud": "shop", "exp": %d, "nonce": %q, "groups": %q}`,
				issuer, time.Now().Unix()+600, r.FormValue("code"), strings.Repeat("a", padding)))
			fmt.Fprintf(w, `{"id_token": "%s.%s"}`, token, encode(ed25519.Sign(private, []byte(token))))
		case "/logout":
			hint := r.FormValue("id_token_hint")
			at := strings.LastIndex(hint, ".")
			signature, _ := base64.RawURLEncoding.DecodeString(hint[at+1:])
			if r.FormValue(requires) == "" || r.FormValue("client_id") != "shop" || at > 0 && !ed25519.Verify(public, []byte(hint[:at]), signature) {
				w.WriteHeader(http.StatusBadRequest)
			}
		case "/common/.well-known/openid-configuration":
			fmt.Fprintf(w, `{"issuer": "%s/{tenantid}"}`, issuer)
		default:
			fmt.Fprintf(w, `{"issuer": %q, "jwks_uri": "%[1]s/keys", "authorization_endpoint": "%[1]s/login", "token_endpoint": "%[1]s/token", "end_session_endpoint": "%[1]s/logout"}`, issuer)
		}
	}))
	t.Cleanup(s.Close)
	return s
}

// visitor is a browser and the proxy that asks about its requests.
type visitor struct {
	server *Server
	jar    http.CookieJar
	login  *pb.Login
}

// open requests a page, and returns where it is redirected to; an empty URL if it is not.
func (v visitor) open(t *testing.T, path string) *url.URL {
	t.Helper()
	page, _ := url.Parse("https://shop.example" + path)
	sent := []*corev3.HeaderValue{{Key: "accept", RawValue: []byte("text/html")}}
	for _, c := range v.jar.Cookies(page) {
		sent = append(sent, &corev3.HeaderValue{Key: "cookie", RawValue: []byte(c.String())})
	}
	check, _ := proto.Marshal(&pb.AuthCheck{Policy: &pb.Access{Login: v.login}})
	ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs(policy.AuthCheckMetadata, base64.RawURLEncoding.EncodeToString(check)))
	res, err := v.server.Check(ctx, &authv3.CheckRequest{Attributes: &authv3.AttributeContext{Request: &authv3.AttributeContext_Request{
		Http: &authv3.AttributeContext_HttpRequest{Method: "GET", Scheme: "https", Host: page.Host, Path: path, HeaderMap: &corev3.HeaderMap{Headers: sent}},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	if ok := res.GetOkResponse(); ok != nil && len(ok.GetHeadersToRemove()) == 0 {
		t.Errorf("the service gets cookies at %s", path)
	}
	got := http.Response{Header: http.Header{}}
	for _, h := range res.GetDeniedResponse().GetHeaders() {
		got.Header.Add(h.GetHeader().GetKey(), h.GetHeader().GetValue())
	}
	v.jar.SetCookies(page, got.Cookies())
	to, _ := url.Parse(got.Header.Get("location"))
	return to
}

func TestLogout_EndsTheProvidersSession(t *testing.T) {
	for _, tt := range []struct {
		requires string
		padding  int
	}{{"id_token_hint", 0}, {"id_token_hint", 5000}, {"logout_uri", 0}, {"logout_uri", 7500}} {
		provider := runMockProvider(t, tt.requires, tt.padding)
		jar, _ := cookiejar.New(nil)
		v := visitor{newServer(t, Config{Secrets: secretsOf(t, 1), Issuers: provider.Client().Transport}), jar, &pb.Login{
			Issuer: provider.URL, ClientId: "shop", Callback: "/back", Logout: "/out", Session: durationpb.New(time.Hour),
		}}
		asked := v.open(t, "/").Query()
		v.open(t, "/back?"+url.Values{"state": asked["state"], "code": asked["nonce"]}.Encode())
		if v.open(t, "/").Path+v.open(t, "/out/below").Path != "" {
			t.Fatalf("%+v: there is no session", tt)
		}
		res, err := provider.Client().Get(v.open(t, "/out").String())
		if err != nil {
			t.Fatal(err)
		}
		if res.Body.Close(); res.StatusCode != http.StatusOK {
			t.Errorf("%+v: the provider's logout responds %d", tt, res.StatusCode)
		}
		if v.open(t, "/").Path != "/login" || v.open(t, "/out").Query().Has("id_token_hint") {
			t.Errorf("%+v: cookies outlive the logout", tt)
		}
	}
}

func TestIssuers_SeveralTenants(t *testing.T) {
	provider := runMockProvider(t, "", 0)
	s := newServer(t, Config{Issuers: provider.Client().Transport})
	_, err := s.providerOf(t.Context(), &pb.Login{Issuer: provider.URL + "/common"})
	if err == nil || !strings.Contains(err.Error(), "issuer of a single tenant") {
		t.Errorf("got %v", err)
	}
}

func TestParseSecrets_TakesValuesAsWritten(t *testing.T) {
	key := base64.StdEncoding.EncodeToString(make([]byte, 32))
	file := "session_keys:\n- " + key + "\nclients:\n- issuer: https://id.example\n  client_id: 123456789012345678901\n  secret: 0777\n"
	for _, text := range []string{file, "\ufeff" + strings.ReplaceAll(file, "\n", "\r\n"), strings.ReplaceAll(file, "\n", "\r")} {
		if s, err := ParseSecrets([]byte(text)); err != nil || s.clients[client{"default", issuerURL, "123456789012345678901"}] != "0777" {
			t.Errorf("%q: %+v %v", text, s, err)
		}
	}
	for more, want := range map[string]string{
		"\ttenant: hunter2": "tab", "  hunter2: a": "line 7 has an unknown field", "  tenant: *hunter2": "YAML",
		"---\nhunter2: a": "2 documents", "- {issuer: 'https://id.example', client_id: 123456789012345678901, secret: hunter2}": "as an earlier client",
	} {
		if _, err := ParseSecrets([]byte(file + more)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v, want %q", more, err, want)
		}
	}
}
