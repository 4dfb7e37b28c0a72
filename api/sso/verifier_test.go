package sso

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"
	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/must"
	"supercluster/test/testutil/testoidc"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const issuerURL = "https://id.example"

// fixture is a Verifier with a policy and a network in memory.
type fixture struct {
	*Verifier
	t        testing.TB
	current  atomic.Pointer[rbac.Policy]
	revision uint64
	// serving is the issuer that responds to all requests, or nil during an outage.
	serving  atomic.Pointer[testoidc.Issuer]
	requests atomic.Int64
}

func newFixture(t testing.TB) *fixture {
	f := &fixture{t: t}
	f.current.Store(rbac.Empty("dc1"))
	f.Verifier = must.Value(NewVerifier(Config{Policy: f.current.Load, Transport: f}))
	t.Cleanup(f.providers.Close)
	return f
}

func (f *fixture) RoundTrip(r *http.Request) (*http.Response, error) {
	f.requests.Add(1)
	id := f.serving.Load()
	if id == nil {
		return nil, errors.New("connection refused")
	}
	w := httptest.NewRecorder()
	id.ServeHTTP(w, r)
	return w.Result(), nil
}

// store writes a record, or deletes it if m is nil.
func (f *fixture) store(key record.Key, m proto.Message) {
	policy := f.current.Load().Fork()
	if f.revision++; m == nil {
		policy.Remove(key)
	} else {
		policy.Put(&record.Record{Key: key, Value: must.Value(proto.Marshal(m)), ModifyRevision: f.revision})
	}
	f.current.Store(policy)
}

func (f *fixture) trust(i *pb.Issuer) {
	i.Url, i.Audiences = issuerURL, []string{testoidc.Audience}
	f.store(rbac.SettingKey(settingPrefix+i.GetName()), must.Value(normalize(i)))
}

// expect requires that the name and groups of the caller equal want, or that the error contains it.
func (f *fixture) expect(what, jwt string, kind fault.Kind, want string) {
	f.t.Helper()
	p, err := f.Authenticate(context.Background(), jwt)
	if kind == allowed {
		if got := strings.Join(append([]string{p.Name}, rbac.Groups(p.Identity)...), " "); err != nil || got != want {
			f.t.Errorf("%s: got %q and %v, want %q", what, got, err, want)
		}
		return
	}
	if !fault.Is(err, kind) || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "eyJ") || p.Authenticated() {
		f.t.Errorf("%s: got %q and %v, want %s with %q", what, p.Name, err, kind, want)
	}
}

const (
	allowed = fault.Kind(255)
	denied  = fault.Unauthenticated
)

func TestAuthenticate_BadJWTs(t *testing.T) {
	f, id, other := newFixture(t), testoidc.New(issuerURL), testoidc.New(issuerURL)
	f.serving.Store(other) // what a URL in a JWT would lead to
	f.trust(&pb.Issuer{Name: "corp", Keys: id.JWKS()})
	encode, parts := base64.RawURLEncoding.EncodeToString, strings.Split(id.Sign(nil), ".")
	payload := must.Value(base64.RawURLEncoding.DecodeString(parts[1]))
	hmac := must.Value(jose.NewSigner(jose.SigningKey{Algorithm: jose.HS256, Key: []byte(id.JWKS())}, nil))
	at := func(d time.Duration) int64 { return time.Now().Add(d).Unix() }

	f.expect("a valid JWT", id.Sign(nil), allowed, "oidc:corp/ann")
	for _, tt := range []struct{ what, jwt, want string }{
		{"alg none", encode([]byte(`{"alg":"none"}`)) + "." + parts[1] + ".", "public-key algorithm"},
		{"HMAC with the public key", must.Value(must.Value(hmac.Sign(payload)).CompactSerialize()), "public-key algorithm"},
		{"not a JWT", "a.b.c", "not a JWT"},
		{"an unknown key", other.Sign(nil), "not signed by any"},
		{"a key in the JWT", other.SignPayload(payload, map[jose.HeaderKey]any{"jwk": other.PublicKey(), "jku": issuerURL + "/keys"}), "not signed by any"},
		{"changed claims", parts[0] + "." + strings.Split(id.Sign(testoidc.Claims{"sub": "bob"}), ".")[1] + "." + parts[2], "not signed by any"},
		{"no audience", id.Sign(testoidc.Claims{"aud": nil}), "has no audience"},
		{"an empty list of audiences", id.Sign(testoidc.Claims{"aud": []string{}}), "does not accept"},
		{"another audience", id.Sign(testoidc.Claims{"aud": []string{"bank"}}), `audience "bank"`},
		{"another issuer", id.Sign(testoidc.Claims{"iss": issuerURL + "/"}), "no issuer of this region"},
		{"no expiry", id.Sign(testoidc.Claims{"exp": nil}), "the token has no exp claim"},
		{"long expired", id.Sign(testoidc.Claims{"exp": at(-time.Hour)}), "the token has expired"},
		{"just expired", id.Sign(testoidc.Claims{"exp": at(-5 * time.Second)}), "has expired"},
		{"not valid yet", id.Sign(testoidc.Claims{"nbf": at(time.Hour)}), "not valid yet"},
		{"a logout token", id.Sign(testoidc.Claims{"events": map[string]any{}}), "another purpose"},
		{"a typed logout token", id.SignPayload(payload, map[jose.HeaderKey]any{"typ": "application/Logout+JWT"}), "another purpose"},
		{"a refresh token", id.Sign(testoidc.Claims{"typ": "Refresh"}), "another purpose"},
		{"no user", id.Sign(testoidc.Claims{"sub": nil}), `no "sub" claim`},
		{"a newline in the user", id.Sign(testoidc.Claims{"sub": "ann\nbob"}), "control characters"},
		{"a repeated claim", id.SignPayload(slices.Concat([]byte(`{"sub":"bob",`), payload[1:]), nil), "malformed claims"},
	} {
		f.expect(tt.what, tt.jwt, denied, tt.want)
	}
	f.expect("too large", id.Sign(testoidc.Claims{"x": strings.Repeat("x", maxJWT)}), fault.TooLarge, "32 KiB")
	if n := f.requests.Load(); n != 0 {
		t.Errorf("an issuer with static keys caused %d requests", n)
	}
	f.trust(&pb.Issuer{Name: "corp", Keys: id.JWKS(), Algorithms: []string{"RS256"}})
	f.expect("another algorithm", id.Sign(nil), denied, "signed with EdDSA")
}

func TestAuthenticate_Claims(t *testing.T) {
	type c = testoidc.Claims
	f, id := newFixture(t), testoidc.New(issuerURL)
	requiring := func(name, value string) *pb.Issuer { return &pb.Issuer{RequiredClaims: map[string]string{name: value}} }
	cluster := &pb.Issuer{Type: pb.IssuerType_ISSUER_TYPE_KUBERNETES}
	login, both := &pb.Issuer{ClientId: testoidc.Audience}, []string{"wiki", testoidc.Audience}
	var many []string
	for n := range maxGroups + 1 {
		many = append(many, fmt.Sprint(n))
	}
	for _, tt := range []struct {
		issuer *pb.Issuer
		claims c
		kind   fault.Kind
		want   string
	}{
		{&pb.Issuer{}, c{"groups": []any{"b", "a", "b", "", "x\ny", c{}}}, allowed, "oidc:corp/ann a b"},
		{&pb.Issuer{}, c{"groups": "one"}, allowed, "oidc:corp/ann one"},
		{&pb.Issuer{}, c{"groups": many}, denied, "the limit is 1000"},
		{&pb.Issuer{}, c{"exp": 1e15}, allowed, "oidc:corp/ann"},
		{&pb.Issuer{GroupsClaim: "/a~1b/roles"}, c{"a/b": c{"roles": []string{"dev"}}}, allowed, "oidc:corp/ann dev"},
		{&pb.Issuer{GroupsClaim: "https://x.example/g"}, c{"https://x.example/g": []string{"dev"}}, allowed, "oidc:corp/ann dev"},
		{&pb.Issuer{UserClaim: "id"}, c{"id": uint64(9007199254740993)}, allowed, "oidc:corp/9007199254740993"},
		{&pb.Issuer{UserClaim: "email"}, c{"email": "a@example.com", "email_verified": "true"}, allowed, "oidc:corp/a@example.com"},
		{&pb.Issuer{UserClaim: "email"}, c{"email": "a@example.com", "email_verified": false}, denied, "not verified"},
		{requiring("owner", "shop"), c{"owner": "shop"}, allowed, "oidc:corp/ann"},
		{requiring("owner", "shop"), c{"owner": "shop2"}, denied, `"owner" claim`},
		{requiring("owner", "shop"), c{"Owner": "shop"}, denied, `"owner" claim`},
		{requiring("owner", "*"), c{}, denied, `"owner" claim`},
		{requiring("repo", "shop/*"), c{"repo": "shop/web"}, allowed, "oidc:corp/ann"},
		{requiring("repo", "shop/*"), c{"repo": "other/shop/web"}, denied, `"repo" claim`},
		{requiring("teams", "b"), c{"teams": []string{"a", "b"}}, allowed, "oidc:corp/ann"},
		{requiring("account", "42"), c{"account": 42}, allowed, "oidc:corp/ann"},
		{requiring("account", "42"), c{"account": 42.9}, denied, `"account" claim`},
		{cluster, c{"sub": "system:serviceaccount:shop:web", "groups": "a"}, allowed, "kubernetes:corp/shop/web"},
		{login, c{"aud": both, "azp": "wiki"}, denied, `issued to "wiki"`},
		{login, c{"client_id": "wiki"}, denied, `issued to "wiki"`},
		{login, c{"aud": both, "azp": testoidc.Audience}, allowed, "oidc:corp/ann"},
		{login, c{"aud": both}, allowed, "oidc:corp/ann"},
		{&pb.Issuer{}, c{"aud": both, "azp": "pipeline"}, allowed, "oidc:corp/ann"},
		{cluster, c{"aud": both, "sub": "system:serviceaccount:shop:web"}, allowed, "kubernetes:corp/shop/web"},
		{cluster, c{"sub": "shop:web"}, denied, "not a service account"},
		{cluster, c{"sub": "system:serviceaccount:shop/x:web"}, denied, "not a service account"},
	} {
		tt.issuer.Name, tt.issuer.Keys = "corp", id.PEM()
		f.trust(tt.issuer)
		f.expect(fmt.Sprintf("%.80s", fmt.Sprint(tt.claims)), id.Sign(tt.claims), tt.kind, tt.want)
	}
}

// Kubernetes clusters often have the same issuer URL, and differ only in their keys.
func TestAuthenticate_IssuersWithOneURL(t *testing.T) {
	f, a, b := newFixture(t), testoidc.New(issuerURL), testoidc.New(issuerURL)
	f.trust(&pb.Issuer{Name: "a", Keys: a.JWKS()})
	f.trust(&pb.Issuer{Name: "b", Keys: b.JWKS()})
	jwt := b.Sign(nil)
	f.expect("the first", a.Sign(nil), allowed, "oidc:a/ann")
	f.expect("the second", jwt, allowed, "oidc:b/ann")
	f.expect("the error of the signer", b.Sign(testoidc.Claims{"aud": nil}), denied, "audience of issuer b")
	f.trust(&pb.Issuer{Name: "c", Keys: b.JWKS()})
	f.expect("two accept it", jwt, denied, "both issuer b and issuer c")
	if got, err := f.verify(t.Context(), f.issuers(f.policy()), jwt, "c"); err != nil || got.identity.GetName() != "oidc:c/ann" {
		t.Errorf("with a name: %v, %v", got.identity, err)
	}
}

func TestAuthenticate_ErrorsNameTheIssuerOfTheAudience(t *testing.T) {
	f, id := newFixture(t), testoidc.New(issuerURL)
	trust := func(keys string) {
		for name, audience := range map[string]string{"ci": "ci", "corporate": "supercluster"} {
			i := &pb.Issuer{Name: name, Url: issuerURL, Audiences: []string{audience}, UserClaim: "email", Keys: keys}
			f.store(rbac.SettingKey(settingPrefix+name), must.Value(normalize(i)))
		}
	}
	trust("")
	f.expect("an outage", id.Sign(testoidc.Claims{"aud": "ci"}), fault.Unavailable, "keys of issuer ci,")
	trust(id.JWKS())
	jwt := id.Sign(testoidc.Claims{"aud": "supercluster", "email": "a@example.com", "email_verified": false})
	f.expect("an unverified address", jwt, denied, "not verified")
	if got, _ := f.verify(t.Context(), f.issuers(f.policy()), jwt, ""); got.issuer == nil || got.issuer.GetName() != "corporate" {
		t.Errorf("the rejection is attributed to %v", got.issuer)
	}
}

func TestAuthenticate_CachedJWTFollowsChanges(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f, id := newFixture(t), testoidc.New(issuerURL)
		f.trust(&pb.Issuer{Name: "corp", Keys: id.JWKS()})
		jwt, short := id.Sign(testoidc.Claims{"groups": "dev"}), id.Sign(testoidc.Claims{"exp": time.Now().Unix() + 10})
		principal := func() *access.Principal { return new(must.Value(f.Authenticate(t.Context(), jwt))) }
		if first, second := principal(), principal(); first.Identity != second.Identity || first.Rights != second.Rights {
			t.Error("the JWT was not cached")
		}
		binding := rbac.Key(record.KindBinding, rbac.RegionID, "dev")
		for _, b := range []proto.Message{&pb.Binding{Roles: []string{"reader"}, Subjects: []*pb.Subject{oidcSubject("corp", "", "dev")}}, nil} {
			if f.store(binding, b); principal().RegionWide(access.VerbGet, access.KindConfig) != (b != nil) {
				t.Errorf("the rights do not follow the binding %v", b)
			}
		}
		f.expect("before the expiry", short, allowed, "oidc:corp/ann")
		time.Sleep(10 * time.Second)
		f.expect("at the expiry", short, denied, "has expired")

		future := must.Value(normalize(&pb.Issuer{Name: "corp", Url: issuerURL, Audiences: []string{testoidc.Audience}, Keys: id.JWKS()}))
		future.ProtoReflect().SetUnknown([]byte{0xf8, 0x07, 1})
		for _, m := range []proto.Message{nil, future} {
			f.store(rbac.SettingKey(settingPrefix+"corp"), m)
			f.expect("a deleted issuer, or one with an unknown setting", jwt, denied, "no issuer")
		}
	})
}

func TestCache_IsBounded(t *testing.T) {
	var c cache
	for n := range 2000 {
		c.put(jwtHash{byte(n), byte(n >> 8)}, cached{bytes: maxJWT})
	}
	if len(c.entries) != maxCacheBytes/maxJWT || c.bytes != maxCacheBytes {
		t.Errorf("%d entries of %d bytes", len(c.entries), c.bytes)
	}
	if c.sweep(time.Now()); len(c.entries) != 0 || c.bytes != 0 {
		t.Errorf("after the sweep: %d entries of %d bytes", len(c.entries), c.bytes)
	}
}

func TestAuthenticate_RotationAndOutage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f, old, id := newFixture(t), testoidc.New(issuerURL), testoidc.New(issuerURL)
		f.serving.Store(old)
		f.trust(&pb.Issuer{Name: "corp"})
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { _ = f.Run(ctx) })
		defer running.Wait()
		defer cancel()

		withdrawn := old.Sign(nil)
		f.expect("the first key", withdrawn, allowed, "oidc:corp/ann")
		f.serving.Store(id)
		time.Sleep(10 * time.Second)
		f.expect("a new key", id.Sign(nil), allowed, "oidc:corp/ann")
		before := f.requests.Load()
		for range 20 {
			f.expect("an unknown key", testoidc.New(issuerURL).Sign(nil), denied, "not signed by any")
		}
		if n := f.requests.Load() - before; n > 0 {
			t.Errorf("unknown keys caused %d requests", n)
		}
		time.Sleep(keepKeys)
		f.expect("a cached JWT with a withdrawn key", withdrawn, denied, "not signed by any")

		// The 24 hours count from the outage, even if no JWT arrived for a long time before it.
		time.Sleep(5 * time.Hour)
		synctest.Wait()
		f.serving.Store(nil)
		time.Sleep(24 * time.Hour)
		f.expect("down for a day", id.Sign(nil), allowed, "oidc:corp/ann")
		time.Sleep(keepKeys)
		f.expect("down for longer", id.Sign(nil), fault.Unavailable, "cannot fetch the keys of issuer corp")
		f.serving.Store(id)
		time.Sleep(refreshEvery)
		f.expect("it is back", id.Sign(nil), allowed, "oidc:corp/ann")
	})
}

func BenchmarkAuthenticate(b *testing.B) {
	f, id := newFixture(b), testoidc.New(issuerURL)
	f.trust(&pb.Issuer{Name: "corp", Keys: id.JWKS()})
	jwt := id.Sign(nil)
	b.Run("verified", func(b *testing.B) {
		for b.Loop() {
			must.Value(f.verify(b.Context(), f.issuers(f.policy()), jwt, ""))
		}
	})
	b.Run("cached", func(b *testing.B) {
		for b.Loop() {
			must.Value(f.Authenticate(b.Context(), jwt))
		}
	})
}
