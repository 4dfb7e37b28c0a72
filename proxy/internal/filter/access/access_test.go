package access

import (
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"
	"google.golang.org/protobuf/encoding/prototext"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/message"
	"supercluster/registry"
	"supercluster/registry/policy"
	"supercluster/test/testutil/bubble"
	"supercluster/xds/ir"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var encode = base64.RawURLEncoding.EncodeToString

// signer is a key. All have the same key ID.
type signer byte

func (s signer) key() ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(append(make([]byte, 31), byte(s)))
}

func (s signer) jwks() string {
	return fmt.Sprintf(`{"keys": [{"kty": "OKP", "crv": "Ed25519", "kid": "1", "x": %q}]}`, encode(s.key()[32:]))
}

func (s signer) token() string {
	text := encode([]byte(`{"alg": "EdDSA", "kid": "1"}`)) + "." +
		encode(fmt.Appendf(nil, `{"iss": "a", "aud": "shop", "sub": "ann", "exp": %d, "note": "%400s"}`, time.Now().Add(time.Hour).Unix(), ""))
	return "Bearer " + text + "." + encode(ed25519.Sign(s.key(), []byte(text)))
}

// issuer stands for the network, and responds with the keys of a signer.
type issuer struct{ atomic.Int32 }

func (i *issuer) RoundTrip(*http.Request) (*http.Response, error) {
	time.Sleep(time.Millisecond)
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(signer(i.Load()).jwks()))}, nil
}

func newSet(t testing.TB, env filter.Env, i *issuer) *Set {
	env.Log, env.Metrics = slog.New(slog.DiscardHandler), prometheus.NewRegistry()
	s := New(env, Config{Issuers: i})
	t.Cleanup(s.auth.Close)
	return s
}

// route compiles a level, and returns a function that gives the status of a request with an Authorization header.
func route(t testing.TB, s *Set, format string, args ...any) func(authorization string) int {
	l := &pb.BuiltinAccessLevel{}
	if err := prototext.Unmarshal(fmt.Appendf(nil, format, args...), l); err != nil {
		t.Fatal(err)
	}
	l.Remove = policy.IdentityHeaders()
	f, err := s.Check(&pb.BuiltinPolicies{Access: &pb.BuiltinAccess{Levels: []*pb.BuiltinAccessLevel{l}}}, &filter.Scope{})
	if err != nil {
		t.Fatal(err)
	}
	s.consumers.received(t.Context(), s.consumers.needs.snapshot(), []string{"a/b"})
	r, ok := &message.Request{Method: http.MethodGet}, &message.Response{Status: http.StatusOK}
	r.Path, r.Client = "/items/1", netip.MustParseAddrPort("127.0.0.1:1")
	next := func(*message.Request) *message.Response { return ok }
	return func(authorization string) int {
		r.Header, r.Callers = r.Header[:0], nil
		for _, name := range []string{"accept", "user-agent", "x-request-id", "x-forwarded-for", "x-forwarded-proto", "authorization"} {
			r.Header.Add(name, authorization)
		}
		return f(r, next).Status
	}
}

const (
	inlineJWT = `credentials {policy {jwt {issuer: "a" jwks: %q audiences: %q}}}`
	remoteJWT = `credentials {policy {jwt {issuer: "a" keys {url: "https://id.example"}}}}`
	apiKey    = `credentials {policy {tenant: "a" namespace: "b" api_key {header: "authorization"}}}`
)

var alice = &pb.FollowProxyConsumersResponse{Namespaces: []string{"a/b"}, Update: &pb.FollowConsumersResponse{
	Replace: true, Consumers: []*pb.Consumer{{Tenant: "a", Namespace: "b", Name: "alice", Keys: []*pb.ConsumerKey{{Hash: registry.HashKey("key")}}}},
}}

func TestCachedTokens(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		i, token := &issuer{}, signer(0).token()
		s := newSet(t, filter.Env{}, i)
		expect := func(what string, status func(string) int, want int) {
			for range 2 {
				if got := status(token); got != want {
					t.Errorf("%s: status %d, want %d", what, got, want)
				}
			}
		}
		inline, remote := route(t, s, inlineJWT, signer(0).jwks(), "shop"), route(t, s, remoteJWT)
		expect("inline keys", inline, 200)
		expect("fetched keys", remote, 200)
		if n := testing.AllocsPerRun(10, func() { inline(token); remote(token) }); n > 10 {
			t.Errorf("two repeated tokens take %v allocations", n)
		}
		expect("other inline keys", route(t, s, inlineJWT, signer(1).jwks(), "shop"), 401)
		expect("another audience", route(t, s, inlineJWT, signer(0).jwks(), "bank"), 403)
		i.Store(1)
		time.Sleep(10 * time.Minute)
		expect("a replaced key with the same ID", remote, 401)
		expect("before the expiry", inline, 200)
		time.Sleep(time.Hour)
		expect("after the expiry", inline, 401)
	})
}

func TestRequestsWaitForTheFirstKeys(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, token := newSet(t, filter.Env{}, &issuer{}), signer(0).token()
		var requests sync.WaitGroup
		var failed atomic.Int32
		for range 300 {
			status := route(t, s, remoteJWT)
			requests.Go(func() {
				if status(token) != http.StatusOK {
					failed.Add(1)
				}
			})
		}
		if requests.Wait(); failed.Load() > 0 {
			t.Errorf("%d requests failed", failed.Load())
		}
	})
}

// The right key follows 40 others. Only those with the ID of the token count toward the limit.
func TestManyKeys(t *testing.T) {
	s := newSet(t, filter.Env{}, nil)
	for id, want := range map[string]int{"2": 200, "1": 401} {
		other := fmt.Sprintf(`{"kty": "OKP", "crv": "Ed25519", "kid": %q, "x": %q},`, id, encode(signer(1).key()[32:]))
		keys := strings.Replace(signer(0).jwks(), "[", "["+strings.Repeat(other, 40), 1)
		if got := route(t, s, inlineJWT, keys, "shop")(signer(0).token()); got != want {
			t.Errorf("other keys with ID %s: status %d, want %d", id, got, want)
		}
	}
}

func TestRemovedNamespace(t *testing.T) {
	f := newSet(t, filter.Env{}, nil).consumers
	var kept, removed filter.Scope
	f.needs.hold("a/kept", &kept)
	f.needs.hold("a/removed", &removed)
	wanted := f.needs.snapshot()
	removed.Release()
	if f.received(t.Context(), wanted, []string{"a/kept"}); !f.needs.within(wanted) || strings.Contains(f.state, withoutRole) {
		t.Errorf("keeps its stream: %t, logged %q", f.needs.within(wanted), f.state)
	}
	if f.needs.hold("a/removed", &removed); f.needs.within(wanted) {
		t.Error("a namespace that returns gets no list")
	}
}

func TestSavedConsumers(t *testing.T) {
	dir := t.TempDir()
	s := newSet(t, filter.Env{ID: "edge", DataDir: dir}, nil)
	s.auth.UpdateWithin(alice)
	if err := s.consumers.saved.write(); err != nil {
		t.Fatal(err)
	}
	restart := func(id string) int {
		s := newSet(t, filter.Env{ID: id, DataDir: dir}, nil)
		s.consumers.saved.load()
		return route(t, s, apiKey)("Bearer key")
	}
	own, other := restart("edge"), restart("other")
	if err := os.Truncate(s.consumers.saved.path, 60); err != nil {
		t.Fatal(err)
	}
	if cut := restart("edge"); own != 200 || other != 503 || cut != 503 {
		t.Errorf("its own file: %d, another proxy's: %d, a truncated one: %d", own, other, cut)
	}
}

func FuzzAmbiguousPath(f *testing.F) {
	for path := range strings.FieldsSeq("/a /a//b /a; /%2f /%2F /%5c /%5C /%2e /%252F") {
		f.Add(path)
	}
	pattern := regexp.MustCompile(ir.AmbiguousPath)
	f.Fuzz(func(t *testing.T, path string) {
		if got := new(level).isAmbiguous(path); got != pattern.MatchString(path) {
			t.Errorf("%q: %t", path, got)
		}
	})
}

func BenchmarkCheck(b *testing.B) {
	s := newSet(b, filter.Env{}, &issuer{})
	s.auth.UpdateWithin(alice)
	for _, c := range []struct{ name, level, authorization string }{
		{"rules", `deny {clients: "192.0.2.0/24"} restricted: true allow {methods: "GET" paths: "/items" clients: "127.0.0.0/8"}`, ""},
		{"key", apiKey, "Bearer key"},
		{"token", remoteJWT, signer(0).token()},
	} {
		b.Run(c.name, func(b *testing.B) {
			status := route(b, s, "%s", c.level)
			for b.Loop() {
				if status(c.authorization) != http.StatusOK {
					b.Fatal("rejected")
				}
			}
		})
	}
}
