package etcdauth

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	"go.opentelemetry.io/otel/metric/noop"
	"golang.org/x/crypto/bcrypt"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
	"supercluster/test/testutil/memregion"
)

// fixture is a region in whose default namespace authentication is enabled.
type fixture struct {
	*memregion.Region
	t    *testing.T
	auth *Authenticator
	// native is the caller of the native API.
	native access.Principal
}

var annPassword = strings.Repeat("p", maxPassword)

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, Region: memregion.New(t)}
	c, err := core.New(core.Config{Region: f, Views: f, Limits: core.Limits{ReadTimeout: time.Minute}, Meter: noop.Meter{}})
	hash, hashErr := bcrypt.GenerateFromPassword([]byte(annPassword), bcrypt.MinCost)
	if err != nil || hashErr != nil {
		t.Fatal(err, hashErr)
	}
	f.auth = New(Config{Core: c, Native: func(context.Context) (access.Principal, error) { return f.native, nil }})
	f.enableAt(1)
	f.put("user/ann", user{Hash: hash, Key: []byte("1"), Roles: []string{"app"}})
	f.put("user/cert", user{NoPassword: true, Key: []byte("2"), Roles: []string{root}})
	return f
}

func (f *fixture) change(edit func(*draft) error) {
	admin := func(context.Context) (access.Principal, error) { return boundIn(rootRules, "default"), nil }
	if _, err := f.auth.commit(f.t.Context(), &core.Caller{}, defaultNamespace, admin, edit); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) put(name string, v any) { f.change(func(d *draft) error { return d.put(name, v) }) }

func (f *fixture) enableAt(change uint64) {
	f.change(func(d *draft) error { d.enabledAt = change; return nil })
}

func (f *fixture) account(name string) *account {
	return f.auth.accounts.get(new(realmOf(f.View(), defaultNamespace)), name)
}

// boundIn returns a principal that has some rules in each TENANT or TENANT/NAMESPACE.
func boundIn(rules *access.RuleSet, scopes string) access.Principal {
	var sources []access.Source
	for scope := range strings.FieldsSeq(scopes) {
		parts := strings.Split(scope, "/")
		sources = append(sources, access.Source{Tenant: parts[0], Namespaces: parts[1:], Rules: rules})
	}
	return access.Principal{Name: "native", Identity: &pb.Identity{Name: "native"}, Rights: access.NewRights(sources)}
}

func outcome(c Caller, err error) string {
	if err != nil {
		return fault.KindOf(err).String()
	}
	return join(c.Namespace, strings.TrimPrefix(c.Principal.Name, "default/default/"))
}

// plainText is a client on another host that does not use TLS.
var plainText = &peer.Peer{Addr: &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)}}

func certificate(commonName string, names ...string) *peer.Peer {
	leaf := &x509.Certificate{Subject: pkix.Name{CommonName: commonName}, DNSNames: names}
	return &peer.Peer{AuthInfo: credentials.TLSInfo{State: tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{leaf}}}}}
}

func TestAuthenticate(t *testing.T) {
	f, local, apiToken := newFixture(t), &peer.Peer{}, rbac.TokenPrefix+"x"
	ann := f.account("ann").token
	for _, tt := range []struct {
		name                  string
		client                *peer.Peer
		token, bindings, want string
	}{
		{"trusted connection", local, "", "*", "unauthenticated"},
		{"only a namespace", local, "default/default/", "*", "unauthenticated"},
		{"user token", local, "default/default/" + ann, "", "default/default/etcd:ann"},
		{"user token without TLS", plainText, "default/default/" + ann, "", "unauthenticated"},
		{"user token without a namespace", local, ann, "*", "unauthenticated"},
		{"user token in another namespace", local, "shop/cart/" + ann, "*", "unauthenticated"},
		{"wrong signature", local, "default/default/" + ann[:len(ann)-1], "*", "unauthenticated"},
		{"API token", local, apiToken, "shop/cart", "shop/cart/native"},
		{"API token of a tenant", local, apiToken, "shop", "shop/default/native"},
		{"API token with two namespaces", local, apiToken, "shop/cart shop/pay", "invalid"},
		{"API token that selects one", local, "shop/pay/" + apiToken, "shop/cart shop/pay", "shop/pay/native"},
		{"API token in another namespace", local, "shop/pay/" + apiToken, "shop/cart", "denied"},
		{"API token in another tenant", local, "bank/cart/" + apiToken, "shop", "denied"},
		{"common name", certificate("cert"), "", "", "default/default/etcd:cert"},
		{"common name of a user with a password", certificate("default/default/ann"), "", "", "denied"},
		{"common name of another namespace", certificate("shop/cart/cert"), "default/default/", "", "denied"},
		{"common name that a tenant claims", certificate("cert"), "", "shop", "invalid"},
		{"certificate that two tenants claim", certificate("x"), "", "shop bank", "invalid"},
		{"the region's claim comes first", certificate("x"), "", "shop *", "default/default/native"},
		{"DNS name", certificate("x", "cart.shop.etcd.internal"), "", "shop bank", "shop/cart/native"},
		{"DNS name without permissions", certificate("x", "cart.shop.etcd.internal"), "", "bank", "denied"},
		{"two DNS names", certificate("x", "a.shop.etcd.internal", "b.shop.etcd.internal"), "", "shop", "invalid"},
	} {
		f.native = boundIn(rootRules, tt.bindings)
		if got := outcome(f.auth.Authenticate(withBearer(peer.NewContext(t.Context(), tt.client), tt.token))); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}

func TestLogin(t *testing.T) {
	f, local := newFixture(t), &peer.Peer{}
	for _, tt := range []struct {
		client               *peer.Peer
		user, password, want string
	}{
		{local, "ann", annPassword, "default/default/etcd:ann"},
		{local, "ann", "wrong", "unauthenticated"},
		{local, "ann", annPassword + "x", "unauthenticated"}, // bcrypt ignores the last byte
		{plainText, "ann", annPassword, "unauthenticated"},
		{local, "shop/cart/ann", annPassword, "unauthenticated"},
		{local, "default/ann", annPassword, "invalid"},
		{local, "cert", "", "unauthenticated"},
	} {
		if caller, _, err := f.auth.login(peer.NewContext(t.Context(), tt.client), tt.user, tt.password); outcome(caller, err) != tt.want {
			t.Errorf("%+v: got %s", tt, outcome(caller, err))
		}
	}
}

func TestSuspendedUser(t *testing.T) {
	f, local := newFixture(t), peer.NewContext(t.Context(), &peer.Peer{})
	f.auth.cfg.CheckUser = func(string) error { return fault.New(fault.Unavailable, "suspended") }
	login := func(password string) string {
		caller, _, err := f.auth.login(local, "ann", password)
		return outcome(caller, err)
	}
	for by, got := range map[string]string{
		"password":    login(annPassword),
		"token":       outcome(f.auth.Authenticate(withBearer(local, "default/default/"+f.account("ann").token))),
		"certificate": outcome(f.auth.Authenticate(peer.NewContext(t.Context(), certificate("cert")))),
	} {
		if got != "unavailable" {
			t.Errorf("by its %s: %s", by, got)
		}
	}
	if got := login("wrong"); got != "unauthenticated" {
		t.Errorf("with a wrong password: %s", got)
	}
}

func TestUserToken_IsRevoked(t *testing.T) {
	for name, change := range map[string]func(*fixture){
		"new password":  func(f *fixture) { f.put("user/ann", user{Key: []byte("new")}) },
		"damaged user":  func(f *fixture) { f.put("user/ann", "damaged") },
		"deleted user":  func(f *fixture) { f.change(func(d *draft) error { return d.remove("user/ann", errNoUser) }) },
		"disabled":      func(f *fixture) { f.enableAt(0) },
		"enabled again": func(f *fixture) { f.enableAt(9) },
	} {
		f := newFixture(t)
		ctx := withBearer(t.Context(), join(defaultNamespace, f.account("ann").token))
		_, before := f.auth.Authenticate(ctx)
		change(f)
		if _, after := f.auth.Authenticate(ctx); before != nil || !errors.Is(after, errInvalidToken) {
			t.Errorf("%s: got %v before and %v after", name, before, after)
		}
	}
}

func TestAccount_Permissions(t *testing.T) {
	f := newFixture(t) // shared, so that each row must replace the cached account
	keys := func(verb access.Verb, namespace string) string {
		var all []string
		for _, key := range []string{"a", "b", "b1", "c"} {
			if f.account("ann").principal.Allows(access.Request{Verb: verb, Kind: access.KindKV, Tenant: "default", Namespace: namespace, Name: key, Match: access.MatchName}) {
				all = append(all, key)
			}
		}
		return strings.Join(all, " ")
	}
	for _, tt := range []struct {
		grant                   authpb.Permission_Type
		key, end, reads, writes string
	}{
		{authpb.Permission_READWRITE, "\x00", "\x00", "a b b1 c", "a b b1 c"},
		{authpb.Permission_READ, "b", "", "b", ""},
		{authpb.Permission_READ, "b", "\x00", "b b1 c", ""},
		{authpb.Permission_WRITE, "b", "c", "", "b b1"},
		{99, "a", "z", "", ""},
	} {
		f.put("role/app", role{[]permission{{tt.grant, []byte(tt.key), []byte(tt.end)}}})
		reads, writes, elsewhere := keys(access.VerbGet, "default"), keys(access.VerbPut, "default"), keys(access.VerbGet, "other")
		if reads != tt.reads || writes != tt.writes || elsewhere != "" {
			t.Errorf("%+v: reads %q, writes %q, reads %q in another namespace", tt, reads, writes, elsewhere)
		}
	}
}

func TestAllowChange(t *testing.T) {
	f := newFixture(t)
	onlyUsers := access.CompileRules([]*pb.RoleRule{{Verbs: []string{"put"}, Kinds: []string{access.KindEtcdUser.Name()}}}, "")
	for _, tt := range []struct {
		name string
		who  access.Principal
		want bool
	}{
		{"role root", f.account("cert").principal, true},
		{"ordinary user", f.account("ann").principal, false},
		{"root of another namespace", boundIn(rootRules, "default/other"), false},
		{"fewer permissions than root", boundIn(onlyUsers, "default"), false},
	} {
		ctx := core.WithCall(t.Context(), &core.Call{Caller: &core.Caller{Principal: tt.who, Selected: defaultNamespace}})
		if err := allowChange(ctx, access.VerbPut, "user/bob"); (err == nil) != tt.want {
			t.Errorf("%s: got %v", tt.name, err)
		}
	}
}
