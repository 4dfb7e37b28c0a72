package streams

import (
	"context"
	"encoding/binary"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/otel/metric/noop"
	"go.uber.org/goleak"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"supercluster/api/authn"
	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
	"supercluster/test/testutil/bubble"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const shop = 7

// node is a guard over a policy that the test changes.
type node struct {
	testing.TB
	*Guard
	policy          atomic.Pointer[rbac.Policy]
	revision        uint64
	authentications atomic.Int64
	// jwt authenticates the token "a.b.c".
	jwt func(context.Context) (access.Principal, error)
}

func newNode(t testing.TB) *node {
	n := &node{TB: t}
	n.policy.Store(rbac.Empty("dc1"))
	n.change(func(p *rbac.Policy) { p.PutTenant(shop, "shop") })
	tokens := &authn.Tokens{Policy: n.policy.Load, JWT: func(ctx context.Context, _ string) (access.Principal, error) { return n.jwt(ctx) }}
	principal := tokens.Or(authn.Loopback(func() bool { return !n.policy.Load().Initialized() }, nil))
	var err error
	n.Guard, err = New(Config{Policy: n.policy.Load, Meter: noop.Meter{}, Principal: func(ctx context.Context) (access.Principal, error) {
		n.authentications.Add(1)
		return principal(ctx)
	}})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// run runs a test against a running guard, with a fake clock.
func run(t *testing.T, test func(*testing.T, *node)) {
	bubble.Test(t, func(t *testing.T) {
		n := newNode(t)
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()
		running.Go(func() { _ = n.Run(ctx) })
		test(t, n)
	})
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (n *node) change(edit func(*rbac.Policy)) {
	next := n.policy.Load().Fork()
	edit(next)
	n.policy.Store(next)
}

func (n *node) apply(txn *record.Txn) {
	n.revision++
	n.change(func(p *rbac.Policy) {
		for _, op := range txn.Then {
			switch {
			case !rbac.Holds(op.Key):
			case op.Type == record.TxnDelete:
				p.Remove(op.Key)
			default:
				p.Put(&record.Record{Key: op.Key, Value: op.Value, ModifyRevision: n.revision})
			}
		}
	})
}

func (n *node) put(key record.Key, m proto.Message) {
	value, err := proto.Marshal(m)
	if err != nil {
		n.Fatal(err)
	}
	n.apply(&record.Txn{Then: []record.TxnOp{{Type: record.TxnPut, Key: key, Value: value}}})
}

func (n *node) bind(token, role string, namespaces ...string) {
	n.put(rbac.Key(record.KindBinding, shop, token), &pb.Binding{
		Roles: []string{role}, Namespaces: namespaces, Subjects: []*pb.Subject{{Type: &pb.Subject_Token{Token: token}}},
	})
}

func (n *node) role(prefix string) {
	n.put(rbac.Key(record.KindRole, shop, "web"), &pb.Role{Rules: []*pb.RoleRule{{Verbs: []string{"watch"}, Kinds: []string{"config"}, Names: []string{prefix}}}})
}

func (n *node) token(name string, ttl time.Duration) string {
	var random rbac.Entropy
	binary.BigEndian.PutUint64(random[:], n.revision)
	token, txn, stored := rbac.FormatToken(random), rbac.NewTxn(), &pb.StoredToken{TenantId: shop, Name: name}
	if ttl > 0 {
		stored.Expires = timestamppb.New(time.Now().Add(ttl))
	}
	if err := rbac.Empty("").AddToken(txn, token, stored); err != nil {
		n.Fatal(err)
	}
	n.apply(txn)
	return token
}

func (n *node) revoke(name string) {
	token, _ := n.policy.Load().TokenNamed(shop, name)
	txn := rbac.NewTxn()
	rbac.RemoveToken(txn, token)
	n.apply(txn)
}

// watch opens a stream that watches the prefix web/ in namespace prod. between runs after the caller
// is authenticated.
func (n *node) watch(token string, between ...func()) *Stream {
	ctx := context.Background()
	if token != "" {
		ctx = metadata.NewIncomingContext(ctx, metadata.Pairs(authn.Authorization, "Bearer "+token))
	}
	version := n.Version()
	p, err := n.cfg.Principal(ctx)
	if err != nil {
		n.Fatal(err)
	}
	caller := &core.Caller{Principal: p}
	if err := caller.Decide(core.On(access.VerbWatch, access.KindConfig, "shop", "prod", "web/")); err != nil {
		n.Fatal(err)
	}
	for _, f := range between {
		f()
	}
	s := n.Open(ctx, Call{Caller: caller, Rule: &core.Rule{Verb: access.VerbWatch}, Version: version, Abort: func(error) {}})
	n.Cleanup(func() { _ = s.Close() })
	return s
}

func wantEnded(t *testing.T, s *Stream, kind fault.Kind, text string) {
	t.Helper()
	if err := context.Cause(s.Context()); !fault.Is(err, kind) || !strings.Contains(err.Error(), text) {
		t.Errorf("the stream ended with %v, want %s: %s", err, kind, text)
	}
}

func TestGuard_EndsOnlyStreamsThatLoseAccess(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*node)
		kind   fault.Kind
		text   string
	}{
		"revoked":  {func(n *node) { n.revoke("ci") }, fault.Unauthenticated, `"shop/token:ci" was revoked`},
		"replaced": {func(n *node) { n.revoke("ci"); n.token("ci", 0) }, fault.Unauthenticated, "was revoked"},
		"expired":  {func(*node) { time.Sleep(time.Hour - time.Second) }, fault.Unauthenticated, "expired at 2000-01-01T01:00:00Z"},
		"unbound": {
			func(n *node) { n.change(func(p *rbac.Policy) { p.Remove(rbac.Key(record.KindBinding, shop, "ci")) }) },
			fault.Denied, `missing permission: watch config "web/*" in tenant "shop", namespace "prod"`,
		},
		"other namespace": {func(n *node) { n.bind("ci", "web", "test") }, fault.Denied, "missing permission"},
		"narrower role":   {func(n *node) { n.role("web/a*") }, fault.Denied, `allowed prefixes: "web/a"`},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T, n *node) {
				n.role("web/*")
				n.bind("ci", "web")
				n.bind("other", "reader")
				s, other := n.watch(n.token("ci", time.Hour)), n.watch(n.token("other", 2*time.Hour))
				n.role("w*")
				if pass(time.Second); s.Context().Err() != nil {
					t.Fatalf("a wider role ended the stream: %v", s.Err())
				}
				tt.change(n)
				pass(2 * tick)
				wantEnded(t, s, tt.kind, tt.text)
				if err := other.Verify(); err != nil {
					t.Errorf("another stream ended: %v", err)
				}
			})
		})
	}
}

// The trail has only the start of a long name, so the loss of any permission ends the stream.
func TestGuard_ShortenedName(t *testing.T) {
	run(t, func(t *testing.T, n *node) {
		n.role("w*")
		n.bind("ci", "web")
		s := n.watch(n.token("ci", 0))
		r := core.On(access.VerbWatch, access.KindConfig, "shop", "prod", strings.Repeat("w", 1<<20))
		if !s.call.Caller.Require(r).Allow {
			t.Fatal("the long name is denied")
		}
		n.role("*")
		if pass(time.Second); s.Context().Err() != nil {
			t.Fatalf("a wider role ended the stream: %v", s.Err())
		}
		n.role("web/*")
		pass(2 * tick)
		wantEnded(t, s, fault.Unavailable, "changed")
	})
}

func TestGuard_DeletedTenantAndInit(t *testing.T) {
	run(t, func(t *testing.T, n *node) {
		n.bind("ci", "reader")
		s, loopback := n.watch(n.token("ci", 0)), n.watch("")
		n.change(func(p *rbac.Policy) { p.RemoveTenant("shop") })
		pass(2 * tick)
		wantEnded(t, s, fault.Unauthenticated, "was deleted")
		if err := loopback.Err(); err != nil {
			t.Fatal(err)
		}
		txn := rbac.NewTxn()
		n.policy.Load().Initialize(txn)
		n.apply(txn)
		pass(2 * tick)
		wantEnded(t, loopback, fault.Unauthenticated, "not authenticated")
	})
}

func TestGuard_DeletedIssuer(t *testing.T) {
	run(t, func(t *testing.T, n *node) {
		issuer, id := rbac.SettingKey(rbac.SettingPrefix+"issuer"), rbac.TokenIdentity("shop", "job")
		n.put(issuer, &pb.Identity{})
		n.bind("job", "reader")
		n.jwt = func(context.Context) (access.Principal, error) {
			if _, ok := n.policy.Load().Setting(issuer.Name); !ok {
				return access.Principal{}, fault.New(fault.Unauthenticated, "unknown issuer")
			}
			return access.Principal{Name: "job", Identity: id, Rights: n.policy.Load().Rights(id)}, nil
		}
		s := n.watch("a.b.c")
		n.change(func(p *rbac.Policy) { p.Remove(issuer) })
		pass(2 * tick)
		wantEnded(t, s, fault.Unauthenticated, "unknown issuer")
	})
}

// Streams whose issuer does not respond end, and do not delay the others beyond a second.
func TestGuard_AuthenticationThatHangs(t *testing.T) {
	run(t, func(t *testing.T, n *node) {
		n.jwt = func(context.Context) (access.Principal, error) {
			return access.Principal{Name: "job", Role: access.RoleReader}, nil
		}
		n.bind("ci", "reader")
		all := []*Stream{n.watch(n.token("ci", 0))}
		for range 20 {
			all = append(all, n.watch("a.b.c"))
		}
		n.jwt = func(ctx context.Context) (access.Principal, error) {
			<-ctx.Done()
			return access.Principal{}, ctx.Err()
		}
		n.bind("ci", "proxy")
		pass(time.Second)
		wantEnded(t, all[0], fault.Denied, "missing permission")
		for _, s := range all[1:] {
			wantEnded(t, s, fault.Unavailable, "cannot authenticate")
		}
	})
}

func TestGuard_ChangesForOthersAuthenticateNobody(t *testing.T) {
	run(t, func(t *testing.T, n *node) {
		n.bind("ci", "reader")
		s := n.watch(n.token("ci", 0))
		version, before := n.Version(), n.authentications.Load()
		n.token("new", 0)
		if n.Version() != version {
			t.Error("a new token makes the guard check all streams")
		}
		n.bind("new", "reader")
		n.revoke("new")
		pass(time.Minute)
		if err := s.Verify(); err != nil || n.authentications.Load() != before {
			t.Errorf("%d authentications, error %v", n.authentications.Load()-before, err)
		}
	})
}

// The guard does not run here.
func TestStream_DoesNotWaitForTheSweep(t *testing.T) {
	n := newNode(t)
	n.bind("ci", "reader", "prod", "test")
	token := n.token("ci", 0)
	s := n.watch(token)
	inTest := core.On(access.VerbGet, access.KindConfig, "shop", "test", "a")
	n.bind("ci", "reader", "prod")
	if s.call.Caller.Current().Allows(inTest) || s.call.Caller.Decide(inTest) == nil || s.Verify() != nil {
		t.Errorf("the stream must continue without namespace test: %v", s.Err())
	}
	late := n.watch(token, func() { n.revoke("ci") })
	wantEnded(t, late, fault.Unauthenticated, "was revoked")
	if err := s.Verify(); !fault.Is(err, fault.Unauthenticated) {
		t.Errorf("Verify returned %v", err)
	}
}

// BenchmarkSweep measures what one change costs a node with 10,000 streams of different tokens.
func BenchmarkSweep(b *testing.B) {
	n := newNode(b)
	var last *Stream
	for i := range 10_000 {
		n.bind(fmt.Sprint("t", i), "reader")
	}
	for i := range 10_000 {
		last = n.watch(n.token(fmt.Sprint("t", i), time.Hour))
	}
	for name, change := range map[string]func(){
		"login":   func() { n.token(fmt.Sprint("new", n.revision), 0) },
		"logout":  func() { n.token("brief", 0); n.revoke("brief") },
		"binding": func() { n.bind("other", "reader") },
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				before := n.Version()
				change()
				n.sweep(n.Version() != before)
			}
		})
	}
	b.Run("verify", func(b *testing.B) {
		for b.Loop() {
			if err := last.Verify(); err != nil {
				b.Fatal(err)
			}
		}
	})
}
