package auth

import (
	"bytes"
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"go.uber.org/goleak"
	"golang.org/x/crypto/bcrypt"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/test/testutil/bubble"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func newServer(t *testing.T, cfg Config) *Server {
	t.Helper()
	s, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

func withKey(name, key string) []*pb.Consumer {
	return []*pb.Consumer{{Name: name, Keys: []*pb.ConsumerKey{{Hash: registry.HashKey(key)}}}}
}

func TestUpdate(t *testing.T) {
	s := newServer(t, Config{})
	if _, err := s.consumers.find(credential{}); !fault.Is(err, fault.Unavailable) {
		t.Errorf("before the first list: %v", err)
	}
	for _, step := range []struct {
		what  string
		m     *pb.FollowConsumersResponse
		owner string
	}{
		{"a list", &pb.FollowConsumersResponse{Replace: true, Consumers: withKey("a", "k")}, "a"},
		{"two have the key", &pb.FollowConsumersResponse{Consumers: withKey("b", "k")}, ""},
		{"one changes it", &pb.FollowConsumersResponse{Consumers: withKey("a", "l")}, "b"},
		{"a list that breaks off", &pb.FollowConsumersResponse{Replace: true, More: true, Consumers: withKey("c", "k")}, "b"},
		{"half of the next", &pb.FollowConsumersResponse{Replace: true, More: true, Consumers: withKey("d", "k")}, "b"},
		{"its end", &pb.FollowConsumersResponse{}, "d"},
		{"an empty list", &pb.FollowConsumersResponse{Replace: true}, ""},
	} {
		s.Update(step.m)
		c, err := s.consumers.find(credential{keyHash: registry.HashKey("k")})
		if err != nil || (c == nil) != (step.owner == "") || c != nil && c.GetName() != step.owner {
			t.Errorf("%s: %v, %v, want %q", step.what, c, err, step.owner)
		}
	}
}

// A server that may no longer follow the consumers would never learn that a key was revoked.
func TestForget_AcceptsNoKey(t *testing.T) {
	s := newServer(t, Config{})
	s.Update(&pb.FollowConsumersResponse{Replace: true, Consumers: withKey("a", "k")})
	s.Forget()
	if c, err := s.consumers.find(credential{keyHash: registry.HashKey("k")}); c != nil || !fault.Is(err, fault.Unavailable) {
		t.Errorf("got %v, %v", c, err)
	}
}

func TestAdmitClaims_RejectsWhatCannotBeForwarded(t *testing.T) {
	for _, payload := range []string{`["sub"]`, `{"sub": "ann\r\nX-Role: admin"}`} {
		if res, err := admitClaims([]byte(payload)); res != nil || !fault.Is(err, fault.Unauthenticated) {
			t.Errorf("%s: got %v, %v", payload, res, err)
		}
	}
}

// setPassword writes the consumer ann.
func setPassword(s *Server, password string) *consumer {
	hash, _ := bcrypt.GenerateFromPassword([]byte(password), 5)
	s.Update(&pb.FollowConsumersResponse{Replace: true, Consumers: []*pb.Consumer{{Name: "ann", PasswordHash: string(hash)}}})
	c, _ := s.consumers.find(credential{username: "ann"})
	return c
}

func TestPasswords_ChangedOneIsForgotten(t *testing.T) {
	s := newServer(t, Config{})
	if err := s.passwords.verify(t.Context(), "", setPassword(s, "old"), []byte("old")); err != nil {
		t.Fatal(err)
	}
	if s.passwords.verify(t.Context(), "", setPassword(s, "new"), []byte("old")) == nil {
		t.Error("the old password still counts")
	}
	decoy := s.consumers.decoy(registry.NamespaceKey{}).GetPasswordHash()
	if err := bcrypt.CompareHashAndPassword([]byte(decoy), nil); !errors.Is(err, bcrypt.ErrMismatchedHashAndPassword) || !strings.HasPrefix(decoy, "$2a$05$") {
		t.Errorf("unknown names do not cost what known ones do: %s, %v", decoy, err)
	}
}

// A flood is bounded, known passwords pass it, and another tenant waits for one hash.
func TestPasswords_Flood(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newServer(t, Config{AtOnce: 1})
		p, ann := s.passwords, setPassword(s, "right")
		_ = p.verify(t.Context(), "a", ann, []byte("right"))
		var flood sync.WaitGroup
		for range 3 * maxWaiting {
			flood.Go(func() { _ = p.places.With(t.Context(), "a", func() error { time.Sleep(time.Second); return nil }) })
		}
		synctest.Wait()
		began := time.Now()
		if err := p.verify(t.Context(), "a", ann, []byte("wrong")); !fault.Is(err, fault.Exhausted) {
			t.Errorf("one more: %v", err)
		}
		if err := p.verify(t.Context(), "a", ann, []byte("right")); err != nil || time.Since(began) > 0 {
			t.Errorf("a known password: %v after %v", err, time.Since(began))
		}
		if err := p.places.With(t.Context(), "b", func() error { return nil }); err != nil || time.Since(began) != time.Second {
			t.Errorf("another tenant: %v after %v", err, time.Since(began))
		}
		flood.Wait()
	})
}

// documents stands for the network. It answers URLs with texts, and hangs for others.
type documents map[string]string

func (d documents) RoundTrip(r *http.Request) (*http.Response, error) {
	text, ok := d[r.URL.String()]
	if !ok {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	return &http.Response{StatusCode: 200, Body: io.NopCloser(strings.NewReader(text))}, nil
}

const (
	issuerURL    = "https://id.example"
	discoveryURL = issuerURL + "/.well-known/openid-configuration"
)

func secretsOf(t *testing.T, keys ...byte) *Secrets {
	t.Helper()
	text := "session_keys:\n"
	for _, k := range keys {
		text += fmt.Sprintf("- %q\n", base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{k}, 32)))
	}
	s, err := ParseSecrets([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestParseSecrets_QuotesNothing(t *testing.T) {
	for _, text := range []string{"", "hunter2", "hunter2: 1", "session_keys: [hunter2]"} {
		if _, err := ParseSecrets([]byte(text)); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func loginRequest(host, cookies string) *request {
	return &request{
		policy: &pb.Access{Login: &pb.Login{Issuer: issuerURL, ClientId: "shop", Session: durationpb.New(time.Hour)}}, now: time.Now(),
		http: envoyRequest{&authv3.AttributeContext_HttpRequest{
			Scheme: "https", Host: host, HeaderMap: &corev3.HeaderMap{Headers: []*corev3.HeaderValue{{Key: "cookie", RawValue: []byte(cookies)}}},
		}},
	}
}

// A large session fits into cookies, holds for its host alone, and outlives the rotation of keys.
func TestSession(t *testing.T) {
	r := loginRequest("shop.example", "")
	var sent string
	for pair := range slices.Chunk(r.sessionCookies(secretsOf(t, 1).seal(r.purpose("session"), fmt.Appendf(nil, `{"groups": "%8000s"}`, ""), r.now)), 2) {
		c, err := http.ParseSetCookie(pair[1])
		if err != nil || len(pair[1]) > 4096 || !c.Secure || !c.HttpOnly || c.SameSite != http.SameSiteLaxMode || !strings.HasPrefix(c.Name, "__Host-") {
			t.Fatalf("%v: %s", err, pair[1])
		}
		sent += c.Name + "=" + c.Value + "; "
	}
	for _, tt := range []struct {
		host  string
		keys  []byte
		valid bool
	}{{"shop.example", []byte{2, 1}, true}, {"shop.example", []byte{2}, false}, {"blog.example", []byte{1}, false}} {
		if answer, err := loginRequest(tt.host, sent).admitSession(secretsOf(t, tt.keys...)); err != nil || (answer != nil) != tt.valid {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}

// An ID token counts only for the login and the client that it was made for, and userinfo only for its subject.
func TestRedeem(t *testing.T) {
	public, private, _ := ed25519.GenerateKey(nil)
	encode := base64.RawURLEncoding.EncodeToString
	for claims, valid := range map[string]bool{
		`"aud": "shop", "nonce": "n"`: true, `"aud": "shop", "nonce": "m"`: false, `"aud": "bank", "nonce": "n"`: false,
		`"aud": ["shop", "bank"], "azp": "bank", "nonce": "n"`: false,
	} {
		token := encode([]byte(`{"alg": "EdDSA"}`)) + "." + encode(fmt.Appendf(nil, `{"iss": %q, "sub": "ann", "exp": %d, %s}`, issuerURL, time.Now().Unix()+600, claims))
		s := newServer(t, Config{Secrets: secretsOf(t, 1), Issuers: documents{
			discoveryURL:         fmt.Sprintf(`{"issuer": %q, "jwks_uri": "%[1]s/keys", "token_endpoint": "%[1]s/token", "userinfo_endpoint": "%[1]s/user"}`, issuerURL),
			issuerURL + "/keys":  fmt.Sprintf(`{"keys": [{"kty": "new"}, {"kty": "OKP", "crv": "Ed25519", "x": %q}]}`, encode(public)),
			issuerURL + "/token": fmt.Sprintf(`{"id_token": "%s.%s"}`, token, encode(ed25519.Sign(private, []byte(token)))),
			issuerURL + "/user":  `{"sub": "bob", "role": "admin"}`,
		}})
		r := loginRequest("shop.example", "")
		r.secrets = s.cfg.Secrets
		if got, _, err := s.redeem(t.Context(), r, attempt{nonce: "n"}, "code"); (err == nil) != valid || bytes.Contains(got, []byte("admin")) {
			t.Errorf("%s: %s, %v", claims, got, err)
		}
	}
}
