package engines

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/wait"
)

// issuer makes tokens, and answers with its public key.
type issuer struct {
	name string
	key  *rsa.PrivateKey
	id   string // of the key
}

func newIssuer(t *testing.T, name string) *issuer {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	return &issuer{name, key, "1"}
}

func (i *issuer) keys() string {
	part := base64.RawURLEncoding.EncodeToString
	return fmt.Sprintf(`{"keys": [{"kty": "RSA", "alg": "RS256", "kid": %q, "n": %q, "e": %q}]}`, i.id, part(i.key.N.Bytes()), part(big.NewInt(int64(i.key.E)).Bytes()))
}

// token is the header of a request with a token that says some claims.
func (i *issuer) token(t *testing.T, claims map[string]any) string {
	t.Helper()
	all := map[string]any{"iss": i.name, "exp": time.Now().Add(time.Hour).Unix()}
	for name, value := range claims {
		if all[name] = value; value == nil {
			delete(all, name)
		}
	}
	part := func(v any) string {
		text, err := json.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		return base64.RawURLEncoding.EncodeToString(text)
	}
	signed := part(map[string]string{"alg": "RS256", "kid": i.id}) + "." + part(all)
	sum := sha256.Sum256([]byte(signed))
	signature, err := rsa.SignPKCS1v15(rand.Reader, i.key, crypto.SHA256, sum[:])
	if err != nil {
		t.Fatal(err)
	}
	return "authorization: Bearer " + signed + "." + base64.RawURLEncoding.EncodeToString(signature)
}

// An Envoy lets in who has a token, and of these whom a rule of each policy allows.
func TestEnvoy_Access(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Register(t, "web", runMirror(t))
	good, other := newIssuer(t, "https://id.example"), newIssuer(t, "https://id.example")
	id := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if q.URL.Path == "/.well-known/jwks.json" {
			fmt.Fprint(w, good.keys())
		}
	}))
	t.Cleanup(id.Close)
	r.Register(t, "id", id.Listener.Addr().(*net.TCPAddr).Port)
	r.Routing(t, "plain", &pb.Route{Service: "web"})
	inline := &pb.Jwt{Issuer: good.name, Jwks: good.keys(), Audiences: []string{"shop"}}
	for name, m := range map[string]*pb.Access{
		"token": {Jwt: inline},
		"keys":  {Jwt: &pb.Jwt{Issuer: good.name, Keys: &pb.KeyService{Service: "id"}}},
		"away":  {Jwt: &pb.Jwt{Issuer: good.name, Keys: &pb.KeyService{Service: "nobody"}}},
		"rules": {Jwt: inline, Allow: []*pb.AccessRule{{Methods: []string{"GET"}}, {Paths: []string{"/rules/mine/"}, Claims: map[string]string{"realm.roles": "admin"}}, {Claims: map[string]string{"scope": "write"}}}},
		"from":  {Allow: []*pb.AccessRule{{Clients: []string{"10.0.0.0/8", "127.0.0.1"}}}},
		"far":   {Allow: []*pb.AccessRule{{Clients: []string{"10.0.0.0/8"}}}},
	} {
		r.Routing(t, name, &pb.Route{Prefix: "/" + name, Service: "web"})
		m.Name, m.Target = name, &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: name}
		r.Policy(t, &pb.Resource{Value: &pb.Resource_Access{Access: m}})
	}
	// That for the service lets nobody delete anything, whatever the others say.
	r.Policy(t, &pb.Resource{Value: &pb.Resource_Access{Access: &pb.Access{
		Name: "web", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: "web"}, Allow: []*pb.AccessRule{{Methods: []string{"GET", "POST"}}},
	}}})
	s := start(t, r)
	e := runEnvoy(t, s.address)
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("shop.example", "/"); return code == 200 })
	shop := map[string]any{"aud": "shop"}
	with := func(name string, value any) map[string]any { return map[string]any{"aud": "shop", name: value} }
	for _, tt := range []struct {
		name, method, path, header string
		want                       int
	}{
		{"without a policy", "POST", "/", "x-t: 1", 200},
		{"what the service lets nobody do", "DELETE", "/", "x-t: 1", 403},
		{"without a token", "GET", "/token", "x-t: 1", 401},
		{"with one", "GET", "/token", good.token(t, shop), 200},
		{"of somebody else", "GET", "/token", other.token(t, shop), 401},
		{"for others", "GET", "/token", good.token(t, map[string]any{"aud": "bank"}), 403},
		{"an audience with https", "GET", "/token", good.token(t, map[string]any{"aud": "https://shop"}), byEngine(t, 200, 403)},
		{"an audience with http", "GET", "/token", good.token(t, map[string]any{"aud": "http://shop"}), byEngine(t, 200, 403)},
		{"an audience with another scheme", "GET", "/token", good.token(t, map[string]any{"aud": "api://shop"}), 403},
		{"an audience with a slash", "GET", "/token", good.token(t, map[string]any{"aud": "shop/"}), byEngine(t, 200, 403)},
		{"past its end", "GET", "/token", good.token(t, with("exp", time.Now().Add(-time.Hour).Unix())), 401},
		{"keys of a service", "GET", "/keys", good.token(t, nil), 200},
		{"keys of a service, another key", "GET", "/keys", other.token(t, nil), 401},
		{"keys of a service that is not there", "GET", "/away", good.token(t, nil), 401},
		{"a method", "GET", "/rules", good.token(t, shop), 200},
		{"another method", "POST", "/rules", good.token(t, shop), 403},
		{"a claim", "POST", "/rules/mine/1", good.token(t, with("realm", map[string]any{"roles": []string{"user", "admin"}})), 200},
		{"a claim elsewhere", "POST", "/rules/minefield", good.token(t, with("realm", map[string]any{"roles": []string{"admin"}})), 403},
		{"a scope", "POST", "/rules", good.token(t, with("scope", "read write")), 200},
		{"a claim, but the service lets nobody", "DELETE", "/rules", good.token(t, with("scope", "write")), 403},
		{"an address", "GET", "/from", "x-t: 1", 200},
		{"another address", "GET", "/far", "x-forwarded-for: 10.0.0.1", 403},
	} {
		if res, _ := e.exchange(tt.method, tt.path, "", tt.header); res.StatusCode != tt.want {
			t.Errorf("%s: %d, want %d", tt.name, res.StatusCode, tt.want)
		}
	}
	requireNoNacks(t, s)
}

// A path that a service may read as another one passes neither a rule nor, by another route, a policy.
func TestEnvoy_AmbiguousPaths(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	public := []*pb.AccessRule{{Paths: []string{"/admin/public", "/admin/café"}}}
	e := guardedEnvoy(t, r, map[string]*pb.Access{"admin": {Allow: public}})
	for _, path := range []string{"//admin", "/%2Fadmin", "/admin%2fusers", "/admin;x/users", "/x/..%5Cadmin"} {
		e.wants("another route", "400", path)
	}
	for _, path := range []string{"/x/../admin", "/x/..;/admin", "/%61dmin", "/admin/public/%2e%2e/users"} {
		e.wants("a path that Envoy resolves", "403", path)
	}
	e.wants("a query", "200", "/admin/public?next=https://a.example/%2F;")
	e.wants("an escaped path", "200", "/admin/caf%C3%A9")

	r.GuardRoutes(t, map[string]*pb.Access{"admin": {Allow: public, LiteralPaths: true}})
	wait.For(t, patience, "literal paths", func() bool { return e.outcome("/admin/public/a%2Fb") == "200" })
	r.Policy(t, &pb.Resource{
		Value: &pb.Resource_Access{
			Access: &pb.Access{Name: "admin", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_NAMESPACE}, Allow: public},
		},
	})
	wait.For(t, patience, "the policy of the namespace", func() bool { return e.outcome("/") == "403" })
	for _, path := range []string{"/admin/public/..%2Fusers", "/admin/public/..;/users"} {
		e.wants("a rule", "403", path)
	}
}
