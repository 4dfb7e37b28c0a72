package engines

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zitadel/oidc/v3/example/server/exampleop"
	"github.com/zitadel/oidc/v3/example/server/storage"
	"github.com/zitadel/oidc/v3/pkg/op"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/auth"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
)

// Envoy and `supercluster auth` judge tokens alike, and an issuer's faults end as the documentation says.
func TestEnvoy_TokensAndTheirKeys(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	first, second := newIssuer(t, "https://id.example"), newIssuer(t, "https://id.example")
	second.id = "2"
	var current atomic.Pointer[issuer]
	var fetches atomic.Int64
	current.Store(first)
	keys := http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		fetches.Add(1)
		switch i := current.Load(); {
		case q.URL.Path == "/moved":
			http.Redirect(w, q, "/keys", http.StatusFound)
		case i == nil || q.TLS == nil && q.Host != "id.example":
			w.WriteHeader(502)
		default:
			fmt.Fprint(w, i.keys())
		}
	})
	outside := httptest.NewTLSServer(keys)
	t.Cleanup(outside.Close)
	r.Register(t, "id", runHandler(t, keys))
	a := r.authenticator(t, auth.Config{Issuers: outside.Client().Transport})
	policies := map[string]*pb.Access{}
	for name, k := range map[string]*pb.KeyService{
		"service": {Service: "id", Host: "id.example"}, "url": {Url: outside.URL + "/keys"},
		"service-moved": {Service: "id", Host: "id.example", Path: "/moved"}, "url-moved": {Url: outside.URL + "/moved"},
	} {
		policies[name] = &pb.Access{Jwt: &pb.Jwt{Issuer: first.name, Audiences: []string{"shop"}, Keys: k}}
		policies[name+"-own"] = &pb.Access{Jwt: &pb.Jwt{Issuer: first.name, Keys: k, Header: "X-Jwt", ClockSkew: durationpb.New(time.Second)}}
		policies[name+"-rule"] = &pb.Access{Jwt: policies[name].GetJwt(), Allow: []*pb.AccessRule{
			{Claims: map[string]string{"scope": "write"}}, {Claims: map[string]string{"staff": "true"}}, {Claims: map[string]string{"https://shop.example/level": "3"}},
		}}
	}
	e := guardedEnvoy(t, r, policies)
	at := func(d time.Duration) int64 { return a.now().Add(d).Unix() }
	token := func(i *issuer, claim string, value any) string {
		claims := map[string]any{"aud": "shop", "sub": "ann", "exp": at(100 * time.Hour)}
		claims[claim] = value
		return i.token(t, claims)
	}
	const ann, bearer = "200 subject=ann", "authorization: Bearer "
	good, next := token(first, "color", "red"), token(second, "color", "red")
	bare := strings.TrimPrefix(good, bearer)
	for _, path := range []string{"/service", "/url"} {
		e.wants("a token, and forged headers", ann, path, append(forgedIdentity, good)...)
		if res, _ := e.exchange("GET", path, "", good, "verified-claims: e30"); !strings.Contains(res.Header.Get("claims"), `"color":"red"`) {
			t.Errorf("%s gets the claims %q", path, res.Header.Get("claims"))
		}
		e.wants("no subject, and a forged one", "200", path, append(forgedIdentity, token(first, "sub", nil))...)
		for _, two := range [][]string{{good, next}, {next, good}} {
			if got := e.outcome(path, two...); got == ann {
				t.Errorf("a false token beside a good one, at %s: %s", path, got)
			}
		}
		e.wants("in the URL", "401", path+"?access_token="+bare)
		e.wants("unsigned", "401", path, bearer+base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`))+"."+strings.Split(bare, ".")[1]+".")
		e.wants("another signature", "401", path, good[:strings.LastIndex(good, ".")]+next[strings.LastIndex(next, "."):])
		e.wants("another issuer", "401", path, token(first, "iss", "https://other.example"))
		e.wants("no issuer", "401", path, token(first, "iss", nil))
		e.wants("another audience", "403", path, token(first, "aud", "bank"))
		e.wants("no end", "401", path, token(first, "exp", nil))
		e.wants("the issuer's clock is behind", ann, path, token(first, "exp", at(-30*time.Second)))
		e.wants("far behind", "401", path, token(first, "exp", at(-90*time.Second)))
		e.wants("ahead", ann, path, token(first, "nbf", at(30*time.Second)))
		e.wants("far ahead", "401", path, token(first, "nbf", at(90*time.Second)))
		e.wants("another header", ann, path+"-own", "x-jwt: "+bare)
		e.wants("less skew", "401", path+"-own", "x-jwt: "+strings.TrimPrefix(token(first, "exp", at(-30*time.Second)), bearer))
		e.wants("no rule, in the request that waits for the keys", "403", path+"-rule", token(first, "staff", false))
		e.wants("a scope", ann, path+"-rule", token(first, "scope", "read write"))
		e.wants("a boolean", ann, path+"-rule", token(first, "staff", true))
		e.wants("a number under a URL", ann, path+"-rule", token(first, "https://shop.example/level", 3))
	}
	e.wants("the keys redirect", "401", "/service-moved", good)
	e.wants("the keys redirect", "503", "/url-moved", good)

	current.Store(second)
	a.pass(6 * time.Second)
	e.wants("a new key", ann, "/url", next)
	before := fetches.Load()
	for range 20 {
		e.wants("a withdrawn key", "401", "/url", good)
	}
	if n := fetches.Load() - before; n > 1 {
		t.Errorf("unknown keys caused %d fetches", n)
	}
	current.Store(first)
	a.pass(time.Hour)
	e.wants("a key that was withdrawn in a quiet hour", "401", "/url", next)
	current.Store(nil)
	a.pass(time.Hour)
	e.wants("the issuer is away", ann, "/url", good)
	e.wants("the issuer is away", ann, "/service", good)
	a.pass(24 * time.Hour)
	e.wants("for more than a day", "503", "/url", good)
	current.Store(first)
	a.pass(6 * time.Second)
	e.wants("it is back", ann, "/url", good)
}

// jwtStorage has the provider give JWTs to machines, and not opaque tokens.
type jwtStorage struct{ *storage.Storage }

type jwtClient struct{ op.Client }

func (jwtClient) AccessTokenType() op.AccessTokenType { return op.AccessTokenTypeJWT }

func (s jwtStorage) ClientCredentials(ctx context.Context, id, secret string) (op.Client, error) {
	c, err := s.Storage.ClientCredentials(ctx, id, secret)
	return jwtClient{c}, err
}

// runProvider runs the OpenID provider of ZITADEL's library.
func runProvider(t *testing.T, clients map[string]*storage.Client) *httptest.Server {
	s := httptest.NewUnstartedServer(nil)
	name := "https://" + s.Listener.Addr().String()
	s.Config.Handler = exampleop.SetupServer(name, jwtStorage{storage.NewStorageWithClients(storage.NewUserStore(name), clients)}, slog.New(slog.DiscardHandler), false)
	s.StartTLS()
	t.Cleanup(s.Close)
	return s
}

// browser keeps cookies and follows redirects, except those to a callback.
type browser struct {
	*http.Client
	t *testing.T
}

func newBrowser(t *testing.T, e *envoy, provider *httptest.Server) browser {
	transport := provider.Client().Transport.(*http.Transport).Clone()
	transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		if address != provider.Listener.Addr().String() {
			address = e.listen
		}
		return (&net.Dialer{}).DialContext(ctx, network, address)
	}
	t.Cleanup(transport.CloseIdleConnections)
	jar, _ := cookiejar.New(nil)
	return browser{&http.Client{Transport: transport, Jar: jar, Timeout: 10 * time.Second, CheckRedirect: func(to *http.Request, _ []*http.Request) error {
		if strings.HasSuffix(to.URL.Path, "/back") {
			return http.ErrUseLastResponse
		}
		return nil
	}}, t}
}

func (b browser) send(method, to, form string) (*http.Response, string) {
	b.t.Helper()
	req, err := http.NewRequest(method, to, strings.NewReader(form))
	if err != nil {
		b.t.Fatal(err)
	}
	req.Header = http.Header{"Accept": {"text/html"}, "Content-Type": {"application/x-www-form-urlencoded"}}
	res, err := b.Do(req)
	if err != nil {
		b.t.Fatal(err)
	}
	defer res.Body.Close()
	body, _ := io.ReadAll(res.Body)
	return res, fmt.Sprint(res.StatusCode, " ", string(body))
}

// logIn opens a page, fills in the provider's form, and returns the callback that it leads to.
func (b browser) logIn(path, user string) string {
	b.t.Helper()
	res, text := b.send("GET", "http://shop.example"+path, "")
	form := res.Request.URL
	if form.Path != "/login/username" {
		b.t.Fatalf("%s leads to %s: %s", path, form, text)
	}
	res, _ = b.send("POST", form.String(), url.Values{"id": form.Query()["authRequestID"], "username": {user}, "password": {"verysecure"}}.Encode())
	return res.Header.Get("location")
}

func (b browser) wants(what, prefix, to string) *http.Response {
	b.t.Helper()
	res, got := b.send("GET", to, "")
	if !strings.HasPrefix(got, prefix) {
		b.t.Errorf("%s: %q, want %q", what, got, prefix)
	}
	return res
}

func TestEnvoy_Login(t *testing.T) {
	envoyBinary(t)
	const secret = "s3cr3t+/:"
	r, log := newRegistry(t), &syncBuffer{}
	provider := runProvider(t, map[string]*storage.Client{
		"shop":  storage.WebClient("shop", secret, "http://shop.example/app/back"),
		"acmes": storage.WebClient("acmes", secret, "http://shop.example/borrowed/back"),
	})
	secrets, err := auth.ParseSecrets(fmt.Appendf(nil, `{session_keys: [%q], clients: [{issuer: %q, client_id: shop, secret: %q}, {tenant: acme, issuer: %[2]q, client_id: acmes, secret: %[3]q}]}`,
		base64.StdEncoding.EncodeToString(make([]byte, 32)), provider.URL, secret))
	if err != nil {
		t.Fatal(err)
	}
	a := r.authenticator(t, auth.Config{Secrets: secrets, Issuers: provider.Client().Transport, Log: slog.New(slog.NewTextHandler(log, nil))})
	r.Register(t, "id", runHandler(t, provider.Config.Handler.ServeHTTP))
	e := guardedEnvoy(t, r, map[string]*pb.Access{
		"app": {
			Login: &pb.Login{Issuer: provider.URL, ClientId: "shop", Scopes: []string{"email"}, Callback: "/app/back", Logout: "/app/out"},
			Jwt:   &pb.Jwt{Issuer: provider.URL, Audiences: []string{"sid1"}},
			Allow: []*pb.AccessRule{{Claims: map[string]string{"email": "test-user2@zitadel.ch", "email_verified": "true"}}, {Claims: map[string]string{"sub": "sid1"}}},
		},
		"api":      {Jwt: &pb.Jwt{Issuer: provider.URL, Keys: &pb.KeyService{Service: "id", Path: "/keys"}}},
		"borrowed": {Login: &pb.Login{Issuer: provider.URL, ClientId: "acmes", Callback: "/borrowed/back"}},
	})
	machine := clientcredentials.Config{ClientID: "sid1", ClientSecret: "verysecret", TokenURL: provider.URL + "/oauth/token"}
	token, err := machine.Token(context.WithValue(t.Context(), oauth2.HTTPClient, provider.Client()))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"/app", "/api"} {
		e.wants("a token of the provider", "200 subject=sid1", path, "authorization: Bearer "+token.AccessToken)
		e.wants("a script without credentials", "401", path)
	}

	ann, other := newBrowser(t, e, provider), newBrowser(t, e, provider)
	back, secondTab, late := ann.logIn("/app/orders?page=2", "test-user2"), ann.logIn("/app", "test-user2"), other.logIn("/app", "test-user2")
	other.wants("the callback in another browser", "400", back)
	ann.wants("a changed state", "400", strings.Replace(back, "state=", "state=A", 1))
	ann.wants("the provider refuses", "403", strings.Replace(back, "code=", "error=access_denied&x=", 1))
	res := ann.wants("a login", "200 subject=id2", back)
	if res.Header.Get("path") != "/app/orders?page=2" {
		t.Errorf("the login ends at %q", res.Header.Get("path"))
	}
	session := "cookie: " + res.Request.Header.Get("cookie")
	ann.wants("the same code again", "400", back)
	ann.wants("another tab", "200 subject=id2", secondTab)
	e.wants("the service's own cookies", "200 cookie=cart=1 subject=id2", "/app", session+"; cart=1")
	e.wants("a changed session", "401", "/app", strings.Replace(session, "-0=", "-0=AAAA", 1))
	e.wants("the session at another policy", "401", "/borrowed", session)
	third := newBrowser(t, e, provider)
	third.wants("a user whom no rule allows", "403", third.logIn("/app", "test-user@127.0.0.1"))
	third.wants("the client of another tenant", "503", third.logIn("/borrowed", "test-user2"))
	ann.wants("a logout", "200 signed out", "http://shop.example/app/out")
	back = ann.logIn("/app", "test-user2")

	provider.Close()
	ann.wants("a login while the provider is away", "503", back)
	a.pass(time.Hour)
	other.wants("a login that took an hour", "400", late)
	e.wants("a session while the provider is away", "200 subject=id2", "/app", session)
	a.pass(8 * time.Hour)
	e.wants("an old session", "401", "/app", session)
	if text := log.String(); !strings.Contains(text, "invalid_client") || strings.Contains(text, "s3cr3t") || strings.Contains(text, "code=") {
		t.Errorf("the log lacks the reason, or has a secret:\n%s", text)
	}
}

// Limits count by the consumer, plan and claim that access policies verified, wherever that happened.
func TestEnvoy_QuotasOfVerifiedCallers(t *testing.T) {
	envoyBinary(t)
	r, id := newRegistry(t), newIssuer(t, "https://id.example")
	outside := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, id.keys()) }))
	t.Cleanup(outside.Close)
	r.authenticator(t, auth.Config{Issuers: outside.Client().Transport},
		testxds.ConsumerOf("default", "alice", "gold"), testxds.ConsumerOf("default", "bob", "free"), testxds.ConsumerOf("default",
			"carl", "free"), testxds.ConsumerOf("default", "dora", ""))
	r.limit(t, "key", globally+`rates {requests: 5 key: "consumer" plans: "gold"`+hourly+`} rates {requests: 2 key: "consumer" plans: "free"`+hourly+`}`)
	r.limit(t, "url", globally+`rates {requests: 3 key: "claim:sub"`+hourly+`}`)
	e := guardedEnvoy(t, r, map[string]*pb.Access{"key": {ApiKey: &pb.ApiKey{}}, "url": {Jwt: &pb.Jwt{Issuer: id.name, Keys: &pb.KeyService{Url: outside.URL}}}})
	for name, want := range map[string]int{"alice": 5, "bob": 2, "carl": 2, "dora": 10} {
		if got := e.passes("/key", "x-api-key: "+name+"-key"); got != want {
			t.Errorf("consumer %s: %d requests, want %d", name, got, want)
		}
		if got := e.passes("/url", id.token(t, map[string]any{"sub": name})); got != 3 {
			t.Errorf("subject %s: %d requests, want 3", name, got)
		}
	}
}

// Envoy builds the filters anew with each change of a route. Requests that wait for keys or for a service meanwhile get the same answers.
func TestEnvoy_AccessWhileRoutesChange(t *testing.T) {
	envoyBinary(t)
	r, id := newRegistry(t), newIssuer(t, "https://id.example")
	r.Register(t, "id", runHandler(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, id.keys()) }))
	r.authenticator(t, auth.Config{}, testxds.ConsumerOf("default", "alice", "gold"), testxds.ConsumerOf("default", "bob", ""))
	e := guardedEnvoy(t, r, map[string]*pb.Access{"api": {
		ApiKey: &pb.ApiKey{}, Jwt: &pb.Jwt{Issuer: id.name, Keys: &pb.KeyService{Service: "id"}},
		Allow: []*pb.AccessRule{{Plans: []string{"gold"}}, {Claims: map[string]string{"sub": "ann"}}},
	}})
	var load sync.WaitGroup
	var done atomic.Bool
	defer load.Wait()
	defer done.Store(true)
	for header, want := range map[string]string{
		"x-api-key: alice-key": "200 consumer=default/default/alice plan=gold", "x-api-key: bob-key": "403",
		id.token(t, map[string]any{"sub": "ann"}): "200 subject=ann", id.token(t, nil): "403",
	} {
		load.Go(func() {
			for !done.Load() && !t.Failed() {
				e.wants("during changes", want, "/api", header)
			}
		})
	}
	for n := range 50 {
		r.Routing(t, "version", &pb.Route{Prefix: "/version", Answer: &pb.Answer{Status: 200, Body: fmt.Sprint(n)}})
		wait.For(t, patience, "the change", func() bool { return e.outcome("/version") == fmt.Sprint("200 ", n) })
	}
}
