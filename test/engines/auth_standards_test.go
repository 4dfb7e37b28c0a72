package engines

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	mathrand "math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/auth"
	"supercluster/registry"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
)

func TestEnvoy_CredentialsFollowTheStandards(t *testing.T) {
	envoyBinary(t)
	r, id := newRegistry(t), newIssuer(t, "https://id.example")
	outside := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "\ufeff", id.keys(), "\r") }))
	t.Cleanup(outside.Close)
	r.authenticator(t, auth.Config{Issuers: outside.Client().Transport}, testxds.ConsumerOf("default", "alice", ""))
	r.Register(t, "sso", runHandler(t, func(w http.ResponseWriter, q *http.Request) {
		w.Header()["Set-Cookie"], w.Header()["X-User"], w.Header()["X-Internal"] = []string{"a=1", "b=2"}, []string{"ann", "staff"}, []string{"1"}
		if q.Header.Get("cookie") != "" {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	inline := func() *pb.Jwt { return &pb.Jwt{Issuer: id.name, Jwks: id.keys(), Audiences: []string{"shop"}} }
	fetched := func() *pb.Jwt {
		return &pb.Jwt{Issuer: id.name, Keys: &pb.KeyService{Url: outside.URL}, Audiences: []string{"shop"}}
	}
	dotted := []*pb.AccessRule{
		{Claims: map[string]string{"resource_access.shop.example.roles": "admin"}},
		{Claims: map[string]string{"https://a.example/b.c.level": "3"}},
		{Claims: map[string]string{"a.b.c.d.e.f.g.h.i": "yes"}},
		{Claims: map[string]string{"scope": "write"}},
	}
	r.limit(t, "counted", globally+`rates {requests: 3 key: "claim:org.shop.example.id"`+hourly+`}`)
	e := guardedEnvoy(t, r, map[string]*pb.Access{
		"inline": {Jwt: inline()}, "fetched": {Jwt: fetched()}, "counted": {Jwt: inline()},
		"inline-all": {Jwt: inline(), ApiKey: &pb.ApiKey{}, Basic: &pb.BasicAuth{}}, "fetched-all": {Jwt: fetched(), ApiKey: &pb.ApiKey{}, Basic: &pb.BasicAuth{}},
		"inline-dots": {Jwt: inline(), Allow: dotted}, "fetched-dots": {Jwt: fetched(), Allow: dotted},
		"sso":    {External: &pb.ExternalAuthorization{Service: "sso", Path: "/", Take: []string{"x-user"}, Timeout: patiently}},
		"mapped": {Allow: []*pb.AccessRule{{Clients: []string{"::ffff:127.0.0.1"}}}},
	})
	token := func(claims string) string {
		all := map[string]any{"sub": "ann", "aud": "shop"}
		check(json.Unmarshal([]byte(claims), &all))
		return id.token(t, all)
	}
	const ann = "200 subject=ann"
	bare := strings.TrimPrefix(token(`{}`), "authorization: Bearer ")
	for _, path := range []string{"/inline", "/fetched", "/inline-all", "/fetched-all"} {
		for scheme, want := range map[string]string{
			"Bearer ": ann, "bearer ": ann, "bEaReR ": ann, "BEARER   ": ann, "": "401", "Basic ": "401", "NotBearer ": "401", "Basic Bearer ": "401", "Bearer": "401",
		} {
			e.wants("the scheme "+scheme, want, path, "authorization: "+scheme+bare)
		}
		for sent, code := range map[string]string{"x-t: 1": "", "authorization: Digest a": "", token(`{"exp": 1}`): `, error="invalid_token"`} {
			res, _ := e.exchange("GET", path, "", sent)
			all, want := res.Header.Values("www-authenticate"), []string{"Bearer"}
			if strings.HasSuffix(path, "-all") {
				want = []string{"Basic", "ApiKey", "Bearer"}
			}
			if !slices.EqualFunc(all, want, strings.HasPrefix) || !strings.HasSuffix(all[len(all)-1], `"`+code) || code == "" && strings.Contains(all[len(all)-1], "error") {
				t.Errorf("%s with %.30s: %d %q", path, sent, res.StatusCode, all)
			}
		}
	}
	for _, path := range []string{"/inline-dots", "/fetched-dots"} {
		for claims, want := range map[string]string{
			`{"resource_access": {"shop.example": {"roles": ["admin"]}}}`:      ann,
			`{"resource_access": {"shop": {"example": {"roles": ["admin"]}}}}`: ann,
			`{"resource_access.shop": {"example.roles": "admin"}}`:             ann,
			`{"resource_access": {"shop.example": {"roles": ["user"]}}}`:       "403",
			`{"resource_access": {"shop.other": {"roles": ["admin"]}}}`:        "403",
			`{"https://a.example/b.c.level": 3}`:                               ann,
			`{"https://a.example/b.c": {"level": 3}}`:                          ann,
			`{"scope": ["read", "write"]}`:                                     ann,
			`{"a": {"b.c.d.e.f.g.h": {"i": "yes"}}}`:                           ann,
		} {
			e.wants(claims, want, path, token(claims))
		}
	}
	for _, org := range []string{"a", "b"} {
		if got := e.passes("/counted", token(`{"org": {"shop.example": {"id": "`+org+`"}}}`)); got != 3 {
			t.Errorf("a limit by a claim with a dot: %d requests of %s, want 3", got, org)
		}
	}
	e.wants("an IPv4 address written as IPv6", "200", "/mapped")
	if res, _ := e.exchange("GET", "/sso", "", "cookie: old=1"); res.StatusCode != 401 || len(res.Header.Values("set-cookie")) != 2 {
		t.Errorf("after an external service rejected it, the client gets %d %v", res.StatusCode, res.Header)
	}
	res, body := e.exchange("GET", "/sso", "", "x-user: root")
	if body != "x-user=ann,staff" || !slices.Equal(res.Header.Values("set-cookie"), []string{"a=1", "b=2"}) || res.Header.Get("x-internal") != "" {
		t.Errorf("after an external service allowed it, the service gets %q and the client %v", body, res.Header)
	}
}

// damagedKeySets returns JWKS documents with one key each, most of them with a random flaw.
func damagedKeySets(t *testing.T, count int) (all []string) {
	encode := base64.RawURLEncoding.EncodeToString
	valid := []map[string]any{
		{"kty": "RSA", "n": encode(newIssuer(t, "").key.N.Bytes()), "e": "AQAB"}, {"kty": "OKP", "crv": "Ed25519", "x": encode(make([]byte, 32))},
	}
	for _, curve := range []elliptic.Curve{elliptic.P256(), elliptic.P384(), elliptic.P521()} {
		key, err := ecdsa.GenerateKey(curve, rand.Reader)
		check(err)
		point, err := key.PublicKey.Bytes()
		check(err)
		valid = append(valid, map[string]any{"kty": "EC", "crv": curve.Params().Name, "x": encode(point[1 : 1+len(point)/2]), "y": encode(point[1+len(point)/2:])})
	}
	odd := func(size int) string { return encode([]byte(strings.Repeat("\xff", size))) }
	values := []any{
		nil, 1, "", "RS256", "PS512", "RSA-OAEP", "ES256", "ES384", "ES512", "EdDSA", "Ed25519", "Ed448", "X25519", "P-256", "P-384", "secp256k1", "RSA", "EC", "OKP",
		"Aw", "Aw==", "Aw=", "Ax", "AQAB=", "AAEAAQ", "AQ\nAB", "AQAD", odd(32), odd(32) + "=", odd(33), odd(63), odd(64), odd(2048), odd(2049), encode([]byte(strings.Repeat("\xfe", 256))),
	}
	random := mathrand.New(mathrand.NewPCG(1, 2))
	for range count {
		key := maps.Clone(valid[random.IntN(len(valid))])
		names := append(slices.Sorted(maps.Keys(key)), "alg")
		key[names[random.IntN(len(names))]] = values[random.IntN(len(values))]
		text, _ := json.Marshal(map[string]any{"keys": []any{key}})
		all = append(all, string(text))
	}
	key, _ := json.Marshal(valid[1])
	for _, form := range []string{
		`{"Keys": [%s]}`, `{"keys": [], "keys": [%s]}`, `{"keys": [%s], "a": "\ud800"}`, `{"keys": [%s], "a": 1e999}`, `{"keys": [%s], "a": "\u0000"}`, "\ufeff{\r\"keys\": [%s]\r}\r",
		`{"keys": [{"kty": "OKP", "crv": "Ed448", "x": "MTEx"}, %s, {"kty": "OKP", "crv": "X25519", "x": "MTEx"}]}`,
	} {
		all = append(all, fmt.Sprintf(form, key))
	}
	for depth := 5; depth < 120; depth += 3 {
		all = append(all, fmt.Sprintf(`{"keys": [%s], "a": %s1%s}`, key, strings.Repeat(`{"a":`, depth), strings.Repeat("}", depth)))
	}
	return slices.Compact(slices.Sorted(slices.Values(all)))
}

// Envoy loads every policy that validation accepts.
func TestEnvoy_LoadsEveryAcceptedAccessPolicy(t *testing.T) {
	envoyBinary(t)
	var candidates []*pb.Access
	for _, keys := range damagedKeySets(t, 3000) {
		candidates = append(candidates, &pb.Access{Jwt: &pb.Jwt{Issuer: "a", Jwks: keys}})
	}
	for _, text := range []string{"a:b", "a:65535", "a:65536", "a:0", "a:", ":1", "[::1]:80", "[:]", "[a", "a_b", "a%b", "%REQ(a)%", "a'b", "a|b", "{a}", "a?b", "..", "-"} {
		candidates = append(candidates,
			&pb.Access{Jwt: &pb.Jwt{Issuer: "a", Keys: &pb.KeyService{Service: "web", Host: text}}},
			&pb.Access{Jwt: &pb.Jwt{Issuer: text, Audiences: []string{text}, Keys: &pb.KeyService{Service: "web", Path: "/" + text}}},
			&pb.Access{Jwt: &pb.Jwt{Issuer: "a", Keys: &pb.KeyService{Service: "web"}, Header: text}, ApiKey: &pb.ApiKey{Header: text}},
			&pb.Access{External: &pb.ExternalAuthorization{Service: "web", Path: "/" + text}},
			&pb.Access{External: &pb.ExternalAuthorization{Service: "web", Path: "/", Take: []string{text}}},
			&pb.Access{Allow: []*pb.AccessRule{{Methods: []string{text}}}},
			&pb.Access{Basic: &pb.BasicAuth{Realm: text}, Allow: []*pb.AccessRule{{Paths: []string{"/" + text}}}})
	}
	for count := range 16 {
		candidates = append(candidates, &pb.Access{Jwt: &pb.Jwt{Issuer: "https://id.example", Audiences: slices.Repeat([]string{strings.Repeat("a", 1000)}, count)}})
	}
	r, accepted := newRegistry(t), map[string]*pb.Access{}
	for n, m := range candidates {
		m.Name, m.Target = fmt.Sprintf("p%d", n), testxds.Everywhere
		if registry.CheckWrite(m) == nil {
			accepted[m.GetName()] = m
		}
	}
	if len(accepted) < 100 || len(accepted) > len(candidates)/2 {
		t.Errorf("%d of %d policies are accepted", len(accepted), len(candidates))
	}
	r.Register(t, "web", runWhoami(t))
	r.Routing(t, "plain", &pb.Route{Service: "web"})
	r.GuardRoutes(t, accepted)
	s := start(t, r)
	e := runEnvoy(t, s.address)
	wait.For(t, patience, "the first response", func() bool { code, _ := e.get("shop.example", "/"); return code == 200 })
	requireNoNacks(t, s)
}
