//go:build integration

package server

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/crypto/bcrypt"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"supercluster/api/authn"
	"supercluster/api/core"
	"supercluster/api/etcd"
	"supercluster/api/etcd/etcdauth"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation"
	"supercluster/internal/security/redact"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

const etcdPassword = "correct horse"

func mustEtcd(t *testing.T) func(any, error) {
	return func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
}

// failsWith returns a check that a call fails with an error that contains some text.
func failsWith(t *testing.T, want any) func(any, error) {
	return func(_ any, err error) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), fmt.Sprint(want)) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

// addEtcdUser adds a user with a role that may read and write ranges, given as pairs of a key and an end. Its
// password is etcdPassword, with a hash that is quick to check.
func addEtcdUser(t *testing.T, c *clientv3.Client, name, role string, ranges ...string) {
	t.Helper()
	ctx, must := t.Context(), mustEtcd(t)
	hash, err := bcrypt.GenerateFromPassword([]byte(etcdPassword), bcrypt.MinCost)
	must(hash, err)
	must(etcdserverpb.NewAuthClient(c.ActiveConnection()).UserAdd(ctx, &etcdserverpb.AuthUserAddRequest{Name: name, HashedPassword: base64.StdEncoding.EncodeToString(hash)}))
	must(c.RoleAdd(ctx, role))
	for i := 0; i < len(ranges); i += 2 {
		must(c.RoleGrantPermission(ctx, role, ranges[i], ranges[i+1], clientv3.PermissionType(clientv3.PermReadWrite)))
	}
	must(c.UserGrantRole(ctx, name, role))
}

// etcdAs returns a client that sends a token.
func (w *keyWorld) etcdAs(t *testing.T, token string) *clientv3.Client {
	return w.node.etcdClient(t, func(c *clientv3.Config) { c.Token = token })
}

// authWorld is a keyWorld whose callers without a credential are trusted until closed is set.
type authWorld struct {
	*keyWorld
	closed atomic.Bool
	auth   etcdserverpb.AuthClient
}

func newAuthWorld(t *testing.T, change ...func(*Config)) *authWorld {
	w := &authWorld{}
	w.keyWorld = newKeyWorld(t, func(policy func() *rbac.Policy) principalFunc {
		certificates := authn.WithBindings(authn.Identify(authn.Lists{Operators: []string{"ops"}, Proxies: []string{"edge"}}, nil), policy)
		loopback := authn.Loopback(func() bool { return !w.closed.Load() }, nil)
		return func(ctx context.Context) (access.Principal, error) {
			if authn.ClientCertificate(ctx) != nil {
				return certificates(ctx)
			}
			return loopback(ctx)
		}
	}, change...)
	w.auth = etcdserverpb.NewAuthClient(w.node.etcdClient(t).ActiveConnection())
	w.grant(t, "admin", shop, "admin", "")
	return w
}

// login returns the token for a password, or the error as clients see it.
func (w *authWorld) login(t *testing.T, name, password string) (string, error) {
	resp, err := w.auth.Authenticate(t.Context(), &etcdserverpb.AuthenticateRequest{Name: name, Password: password})
	return resp.GetToken(), err
}

// as returns a client with the token of a user, which does not log in again.
func (w *authWorld) as(t *testing.T, name string) *clientv3.Client {
	t.Helper()
	token, err := w.login(t, name, etcdPassword)
	mustEtcd(t)(token, err)
	return w.etcdAs(t, token)
}

// realm creates a namespace of the shop with authentication, and returns a client of the shop's administrator.
func (w *authWorld) realm(t *testing.T, namespace string) *clientv3.Client {
	w.write(t, `{"namespace":{"tenant":"shop","name":"`+namespace+`"}}`)
	admin := w.etcdAs(t, "shop/"+namespace+"/"+w.tokens["admin"])
	addEtcdUser(t, admin, "root", "root")
	mustEtcd(t)(admin.AuthEnable(t.Context()))
	return admin
}

func TestEtcdAuth(t *testing.T) {
	w := newAuthWorld(t)
	for _, test := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"certificates", w.certificates},
		{"API tokens", w.apiTokens},
		{"not enabled", w.notEnabled},
		{"tokens end", w.tokensEnd},
		{"ranges", w.ranges},
		{"leases", w.leases},
		{"watches", w.watches},
		{"escalation", w.escalation},
		{"bad input", w.badInput},
		{"failed logins", w.failedLogins},
		{"concurrent changes", w.concurrentChanges},
		{"bindings of another tenant", w.foreignBindings}, // it enables authentication in default/default
	} {
		t.Run(test.name, test.run)
	}
}

// presenting returns the context of a call with a verified certificate, whose first name is its common name.
func presenting(ctx context.Context, names ...string) context.Context {
	leaf := &x509.Certificate{Raw: []byte(strings.Join(names, " ")), Subject: pkix.Name{CommonName: names[0]}, DNSNames: names}
	return peer.NewContext(ctx, &peer.Peer{AuthInfo: credentials.TLSInfo{State: tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{leaf}}}}})
}

func (w *authWorld) certificates(t *testing.T) {
	for i, b := range [][4]string{
		{"one", shop, "editor", `"prod"`},
		{"one", rival, "publisher", ``},
		{"two", rival, "editor", `"prod"`},
		{"whole", shop, "editor", ``},
		{"both", shop, "editor", `"prod"`},
		{"both", rival, "reader", `"prod"`},
		{"pair", shop, "editor", `"prod","default"`},
		{"ops", rival, "admin", ``},
	} {
		w.write(t, fmt.Sprintf(`{"binding":{"tenant":%q,"name":"c%d","roles":[%q],"namespaces":[%s],"subjects":[{"certificate":%q}]}}`, b[1], i, b[2], b[3], b[0]))
	}
	admin := w.realm(t, "names")
	addEtcdUser(t, admin, "with-password", "app")
	mustEtcd(t)(admin.UserAddWithOptions(t.Context(), "app", "", &clientv3.UserAddOptions{NoPassword: true}))
	const ambiguous, denied = "more than one namespace", "etcdserver: permission denied"
	for names, want := range map[string]string{
		"one": "certificate:one in shop/prod", "two": "certificate:two in rival/prod", "whole": "certificate:whole in shop/default",
		"ops": "ops in default/default", "ops prod.shop.etcd.internal": "ops in shop/prod", "one n1.etcd.internal": "in shop/prod",
		"both": ambiguous, "pair": ambiguous, "one two": ambiguous, "both prod.shop.etcd.internal prod.rival.etcd.internal": ambiguous,
		"both prod.shop.etcd.internal": "in shop/prod", "one prod.rival.etcd.internal": denied, "stranger": denied,
		"app names.shop.etcd.internal": "shop/names/etcd:app in shop/names", "shop/names/app": "shop/names/etcd:app in shop/names",
		"app": denied, "shop/names/with-password": denied, "shop/names/app one": "shop/names/etcd:app in shop/names",
	} {
		p, in, err := w.etcdCaller(presenting(t.Context(), strings.Fields(names)...))
		got := fmt.Sprintf("%s in %s/%s", p.Name, in.Tenant, in.Namespace)
		if err != nil {
			got = etcd.ToGRPC(err).Error()
		}
		if !strings.Contains(got, want) || want == ambiguous && strings.Contains(got, rival) {
			t.Errorf("%s: got %s, want %s", names, got, want)
		}
	}
	// A user name without a namespace belongs to that of the certificate.
	ctx := core.WithCall(presenting(t.Context(), "ops", "names.shop.etcd.internal"), &core.Call{Caller: &core.Caller{}})
	resp, err := w.etcd.auth.Service().Impl.(etcdserverpb.AuthServer).Authenticate(ctx, &etcdserverpb.AuthenticateRequest{Name: "root", Password: etcdPassword})
	if !strings.HasPrefix(resp.GetToken(), "shop/names/") {
		t.Errorf("the login has another namespace: %v", err)
	}
	remote := peer.NewContext(t.Context(), &peer.Peer{Addr: &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)}})
	if _, _, err := w.etcdCaller(metadata.NewIncomingContext(remote, metadata.Pairs("token", resp.GetToken()))); err == nil {
		t.Error("a token was accepted from the network without TLS")
	}
}

func (w *authWorld) apiTokens(t *testing.T) {
	ctx, must := t.Context(), mustEtcd(t)
	w.grant(t, "one", shop, "editor", "prod")
	w.grant(t, "two", rival, "editor", "prod")
	one := w.node.etcdClient(t, func(c *clientv3.Config) { c.Username, c.Password = "anyone", "\ufeff"+w.tokens["one"]+"\r\n" })
	must(one.Put(ctx, "shared", "of the shop"))
	for token, want := range map[string]int64{w.tokens["one"]: 1, w.tokens["two"]: 0, w.tokens["admin"]: 0, "shop/prod/" + w.tokens["admin"]: 1} {
		if resp, err := w.etcdAs(t, token).Get(ctx, "shared"); err != nil || resp.Count != want {
			t.Errorf("%s: %v, %v", redact.Tokens(token), resp, err)
		}
	}
	failsWith(t, rpctypes.ErrPermissionDenied)(w.login(t, "rival/prod/x", w.tokens["one"]))
	failsWith(t, "TENANT/NAMESPACE/NAME")(w.login(t, "shop/prod", w.tokens["admin"]))
	must(handlers[pb.RBACServiceServer](w.Server).RevokeToken(devContext(t), parsed(t, &pb.RevokeTokenRequest{}, `{"tenant":"shop","name":"one"}`)))
	failsWith(t, rpctypes.ErrAuthFailed)(one.Get(ctx, "shared"))
}

// Clients take "authentication is not enabled" for success, and go on without a token.
func (w *authWorld) notEnabled(t *testing.T) {
	ctx, must := t.Context(), mustEtcd(t)
	failsWith(t, rpctypes.ErrAuthNotEnabled)(w.login(t, "app", "any"))
	must(w.as(t, "rival/default/app").Put(ctx, "selected", ""))
	must(handlers[pb.KVServiceServer](w.Server).GetKey(devContext(t), &pb.GetKeyRequest{Tenant: rival, Key: []byte("selected")}))

	admin := w.realm(t, "switch")
	root := w.as(t, "shop/switch/root")
	failsWith(t, rpctypes.ErrUserEmpty)(w.etcdAs(t, "shop/switch/").Get(ctx, "a"))
	must(root.AuthDisable(ctx))
	must(root.Get(ctx, "a")) // etcd-io/etcd#13577

	w.closed.Store(true)
	defer w.closed.Store(false)
	failsWith(t, rpctypes.ErrInvalidAuthToken)(root.Get(ctx, "a"))
	failsWith(t, rpctypes.ErrUserEmpty)(w.etcdAs(t, "").Get(ctx, "a"))
	for _, name := range []string{"app", "shop/switch/root", "ghost/default/root"} {
		failsWith(t, rpctypes.ErrAuthFailed)(w.login(t, name, etcdPassword))
	}
	must(admin.AuthEnable(ctx))
	failsWith(t, rpctypes.ErrInvalidAuthToken)(root.Get(ctx, "a"))
}

// wantEnded checks that a watch ends with an error, without delivering another event.
func wantEnded(t *testing.T, watch clientv3.WatchChan, want any) {
	t.Helper()
	var last error
	for resp := range watch {
		if last = resp.Err(); len(resp.Events) > 0 {
			t.Fatalf("the watch delivered %v", resp.Events)
		}
	}
	failsWith(t, want)(nil, last)
}

func openWatch(t *testing.T, c *clientv3.Client, key string, options ...clientv3.OpOption) clientv3.WatchChan {
	t.Helper()
	watch := c.Watch(t.Context(), key, append(options, clientv3.WithCreatedNotify())...)
	if created := <-watch; !created.Created {
		t.Fatal(created.Err())
	}
	return watch
}

func (w *authWorld) tokensEnd(t *testing.T) {
	ctx, must := t.Context(), mustEtcd(t)
	admin := w.realm(t, "brief")
	for name, change := range map[string]func(){
		"renamed": func() { must(admin.UserChangePassword(ctx, "renamed", "")) },
		"deleted": func() {
			must(admin.UserDelete(ctx, "deleted"))
			addEtcdUser(t, admin, "deleted", "again", "a", "")
		},
	} {
		addEtcdUser(t, admin, name, name, "a", "")
		c := w.as(t, "shop/brief/"+name)
		watch := openWatch(t, c, "a")
		change()
		must(admin.Put(ctx, "a", "after the change"))
		wantEnded(t, watch, rpctypes.ErrInvalidAuthToken)
		failsWith(t, rpctypes.ErrInvalidAuthToken)(c.Get(ctx, "a"))
	}
	failsWith(t, rpctypes.ErrAuthFailed)(w.login(t, "shop/brief/renamed", ""))

	must(admin.Delete(ctx, "a"))
	root := w.as(t, "shop/brief/root")
	watch := openWatch(t, root, "a")
	must(handlers[pb.TenantServiceServer](w.Server).DeleteNamespace(devContext(t), &pb.DeleteNamespaceRequest{Tenant: shop, Name: "brief"}))
	wantEnded(t, watch, "") // either the watch or the guard of its stream notices first
	w.realm(t, "brief")
	failsWith(t, rpctypes.ErrInvalidAuthToken)(root.Get(ctx, "a"))
	if orphans := etcdauth.Orphans(w.cfg.Views.View()); len(orphans) != 8 { // the state, three users and four roles
		t.Errorf("orphans: %v", orphans)
	}
}

func (w *authWorld) ranges(t *testing.T) {
	ctx, must, denied := t.Context(), mustEtcd(t), failsWith(t, rpctypes.ErrPermissionDenied)
	admin := w.realm(t, "ranges")
	addEtcdUser(t, admin, "app", "first", "b", "d\xff", "one", "")
	addEtcdUser(t, admin, "other", "second", "d\xff", "f", "x", "\x00")
	must(admin.UserGrantRole(ctx, "app", "second"))
	must(admin.RoleGrantPermission(ctx, "first", "inbox", "", clientv3.PermissionType(clientv3.PermWrite)))
	app := w.as(t, "shop/ranges/app")
	must(app.Get(ctx, "b", clientv3.WithRange("f")))
	must(app.Get(ctx, "y", clientv3.WithFromKey()))
	must(app.Put(ctx, "inbox", ""))
	denied(app.Get(ctx, "b", clientv3.WithRange("f\x00")))
	denied(app.Get(ctx, "one", clientv3.WithPrefix()))
	denied(app.Get(ctx, "inbox"))
	// CVE-2026-44283, GHSA-rfx7-8w68-q57q and GHSA-xg4h-6gfc-h4m8 of etcd.
	denied(app.Txn(ctx).Then(clientv3.OpPut("inbox", "", clientv3.WithPrevKV())).Commit())
	denied(app.Txn(ctx).Then(clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpGet("secret")}, nil)).Commit())
	wantEnded(t, app.Watch(ctx, "one", clientv3.WithFromKey()), rpctypes.ErrPermissionDenied)
	// A new role does not inherit the users of a deleted one.
	must(admin.RoleDelete(ctx, "second"))
	addEtcdUser(t, admin, "third", "second", "x", "\x00")
	denied(app.Get(ctx, "y"))
}

func (w *authWorld) leases(t *testing.T) {
	ctx, must, denied := t.Context(), mustEtcd(t), failsWith(t, rpctypes.ErrPermissionDenied)
	admin := w.realm(t, "leases")
	addEtcdUser(t, admin, "app", "app", "app/", "app0")
	app := w.as(t, "shop/leases/app")
	lease, err := app.Grant(ctx, 600)
	must(lease, err)
	must(app.Put(ctx, "app/a", "", clientv3.WithLease(lease.ID)))
	must(app.Leases(ctx))
	must(admin.Put(ctx, "secret", "", clientv3.WithLease(lease.ID)))
	denied(app.Revoke(ctx, lease.ID))
	denied(app.TimeToLive(ctx, lease.ID, clientv3.WithAttachedKeys())) // etcd-io/etcd#15656
	denied(app.Leases(ctx))
	denied(app.Txn(ctx).Then(clientv3.OpPut("app/b", "", clientv3.WithLease(lease.ID))).Commit())

	w.write(t, `{"role":{"tenant":"shop","name":"append","rules":[{"verbs":["put","get"],"kinds":["kv"],"names":["log/*"]},{"verbs":["*"],"kinds":["lease"]}]}}`)
	w.grant(t, "append", shop, "append", "leases")
	appender := w.etcdAs(t, w.tokens["append"])
	own, err := appender.Grant(ctx, 600)
	must(own, err)
	must(appender.Put(ctx, "log/1", ""))
	denied(appender.Put(ctx, "log/1", "", clientv3.WithLease(own.ID))) // its expiry would delete the key
	native, as := pb.NewLeaseServiceClient(w.conn), w.world.as(ctx, "append")
	list, err := native.ListLeases(as, &pb.ListLeasesRequest{Tenant: shop, Namespace: "leases"})
	if len(list.GetLeases()) != 1 || list.GetLeases()[0].GetId() != int64(own.ID) {
		t.Errorf("the list has %v, %v", list, err)
	}
	if got, err := native.GetLease(as, &pb.GetLeaseRequest{Tenant: shop, Namespace: "leases", Id: int64(lease.ID)}); err != nil || got.GetLease().GetKeyCount() != 0 {
		t.Errorf("the lease is %v, %v", got, err)
	}
}

// A stream has more watchers than a call records decisions for, and one that is denied.
func (w *authWorld) watches(t *testing.T) {
	const watchers = 5000
	ctx, must := t.Context(), mustEtcd(t)
	admin := w.realm(t, "watches")
	addEtcdUser(t, admin, "app", "app", "a/", "a0", "last", "")
	stream, err := etcdserverpb.NewWatchClient(w.as(t, "shop/watches/app").ActiveConnection()).Watch(ctx)
	must(stream, err)
	create := func(key string) {
		must(nil, stream.Send(&etcdserverpb.WatchRequest{RequestUnion: &etcdserverpb.WatchRequest_CreateRequest{CreateRequest: &etcdserverpb.WatchCreateRequest{Key: []byte(key)}}}))
	}
	create("secret")
	for i := range watchers {
		create(fmt.Sprint("a/", i))
	}
	create("last")
	for i := range watchers + 2 {
		if resp, err := stream.Recv(); err != nil || resp.GetCanceled() != (i == 0) {
			t.Fatalf("watcher %d: %v, %v", i, resp, err)
		}
	}
	for _, change := range []func(){
		func() { must(admin.Put(ctx, "secret", "")) },
		func() { addEtcdUser(t, admin, "other", "other", "b", "") },
		func() { must(admin.UserGrantRole(ctx, "app", "other")) },
	} {
		change()
		must(admin.Put(ctx, "last", ""))
		if resp, err := stream.Recv(); len(resp.GetEvents()) != 1 || string(resp.GetEvents()[0].GetKv().GetKey()) != "last" {
			t.Fatalf("%v, %v", resp, err)
		}
	}
	few := openWatch(t, w.as(t, "shop/watches/app"), "last")
	must(admin.RoleRevokePermission(ctx, "app", "last", ""))
	must(admin.Put(ctx, "last", "after the revocation"))
	failsWith(t, "open the stream again")(stream.Recv())
	wantEnded(t, few, rpctypes.ErrPermissionDenied)

	// etcd-io/etcd#7789
	open := w.etcdAs(t, "shop/prod/")
	watch := openWatch(t, open, "a")
	addEtcdUser(t, open, "root", "root")
	must(open.AuthEnable(ctx))
	wantEnded(t, watch, rpctypes.ErrUserEmpty)
}

func (w *authWorld) escalation(t *testing.T) {
	ctx, denied := t.Context(), failsWith(t, rpctypes.ErrPermissionDenied)
	w.realm(t, "guarded")
	w.write(t, `{"role":{"tenant":"shop","name":"users","rules":[{"verbs":["*"],"kinds":["etcd-user","lease"]},{"verbs":["*"],"kinds":["kv"],"names":["web/*"]}]}}`)
	for _, role := range []string{"users", "operator"} {
		w.grant(t, role, shop, role, "guarded")
		c := w.etcdAs(t, w.tokens[role])
		denied(c.UserChangePassword(ctx, "root", "mine"))
		denied(c.RoleAdd(ctx, "mine"))
		denied(c.AuthDisable(ctx))
	}
	token, err := w.login(t, "shop/guarded/root", etcdPassword)
	mustEtcd(t)(token, err)
	w.realm(t, "neighbour")
	failsWith(t, rpctypes.ErrInvalidAuthToken)(w.etcdAs(t, strings.Replace(token, "guarded", "neighbour", 1)).Get(ctx, "a"))
	failsWith(t, "the token is malformed")(pb.NewKVServiceClient(w.conn).GetKey(
		metadata.AppendToOutgoingContext(ctx, authn.Authorization, "Bearer "+token), &pb.GetKeyRequest{Tenant: shop, Namespace: "guarded", Key: []byte("a")}))
	failsWith(t, "only in their own region")(w.Forwarded(ctx, &federation.ForwardedCall{Method: pb.KVService_GetKey_FullMethodName, Role: "operator"}))
	root, _, err := w.etcdCaller(metadata.NewIncomingContext(ctx, metadata.Pairs("token", token)))
	mustEtcd(t)(root, err)
	for _, kind := range access.Grantable() {
		for _, verb := range access.Verbs() {
			own := kind == access.KindKV || kind == access.KindLease || kind == access.KindEtcdUser
			for _, in := range [][2]string{{"", ""}, {shop, ""}, {shop, "neighbour"}, {rival, "guarded"}, {shop, "guarded"}} {
				if r := (access.Request{Verb: verb, Kind: kind, Tenant: in[0], Namespace: in[1]}); root.Allows(r) && (!own || in != [2]string{shop, "guarded"}) {
					t.Errorf("root may %s", r)
				}
			}
		}
	}
}

func (w *authWorld) badInput(t *testing.T) {
	ctx, admin := t.Context(), w.realm(t, "input")
	auth := etcdserverpb.NewAuthClient(admin.ActiveConnection())
	before, err := admin.AuthStatus(ctx)
	mustEtcd(t)(before, err)
	slow := base64.StdEncoding.EncodeToString([]byte("$2a$31$" + strings.Repeat("a", 53)))
	for want, req := range map[string]*etcdserverpb.AuthUserAddRequest{
		"user name is empty": {}, "must not contain a slash": {Name: "shop/input/a"}, "control character": {Name: "a\n"},
		"255": {Name: strings.Repeat("a", 256)}, "72 bytes": {Name: "a", Password: strings.Repeat("a", 73)},
		"a cost of at most": {Name: "a", HashedPassword: slow}, "look like an API token": {Name: "a", Password: w.tokens["admin"]},
	} {
		failsWith(t, want)(auth.UserAdd(ctx, req))
	}
	failsWith(t, rpctypes.ErrInvalidAuthMgmt)(admin.RoleGrantPermission(ctx, "root", "b", "a", 0))
	failsWith(t, rpctypes.ErrInvalidAuthMgmt)(admin.RoleGrantPermission(ctx, "root", "a", "", 7))
	failsWith(t, rpctypes.ErrInvalidAuthMgmt)(admin.RoleDelete(ctx, "root"))
	failsWith(t, rpctypes.ErrRootUserNotExist)(w.etcdAs(t, "").AuthEnable(ctx))
	for _, token := range []string{"simple.12", "Basic YTpi", "shop/input/sce_", "shop/input/sce_cm9vdA.", "a/b", "//", "ghost/default/sce_x"} {
		failsWith(t, rpctypes.ErrInvalidAuthToken)(w.etcdAs(t, token).Get(ctx, "a"))
	}
	if after, err := admin.AuthStatus(ctx); err != nil || after.AuthRevision != before.AuthRevision {
		t.Errorf("the revision went from %d to %v, %v", before.AuthRevision, after, err)
	}
	for i := 0; err == nil && i < 100; i++ {
		if _, err = admin.RoleAdd(ctx, fmt.Sprint(i)); err == nil {
			_, err = admin.RoleGrantPermission(ctx, fmt.Sprint(i), strings.Repeat("k", 16_000), "", 0)
		}
	}
	failsWith(t, "must not exceed 1 MiB")(nil, err)
	mustEtcd(t)(admin.RoleDelete(ctx, "0"))
}

func (w *authWorld) failedLogins(t *testing.T) {
	admin := w.realm(t, "guessed")
	addEtcdUser(t, admin, "app", "app")
	mustEtcd(t)(admin.UserAdd(t.Context(), "plain", etcdPassword))
	w.as(t, "shop/guessed/plain")
	w.as(t, "shop/guessed/app")
	attempts, err := 0, error(nil)
	for ; !errors.Is(rpctypes.Error(err), rpctypes.ErrTooManyRequests); attempts++ {
		if _, err = w.login(t, "shop/guessed/app", "guess"); attempts > 100*etcdauth.FailureBurst {
			t.Fatalf("still %v", err)
		}
	}
	if attempts <= etcdauth.FailureBurst {
		t.Errorf("limited after %d attempts", attempts)
	}
	// Other users can log in. One may share the bucket by chance.
	if _, err := w.login(t, "shop/guessed/root", etcdPassword); err != nil {
		w.as(t, "shop/guessed/plain")
	}
	for s := range w.cfg.Views.View().Policy().Settings("") {
		if strings.Contains(string(s.Value), etcdPassword) || strings.Contains(string(s.Value), base64.StdEncoding.EncodeToString([]byte(etcdPassword))[:16]) {
			t.Errorf("%s contains the password", s.Name)
		}
	}
}

func (w *authWorld) concurrentChanges(t *testing.T) {
	ctx, admin := t.Context(), w.realm(t, "busy")
	before, err := admin.RoleAdd(ctx, "app")
	mustEtcd(t)(before, err)
	var running sync.WaitGroup
	for i := range 12 {
		running.Go(func() {
			if _, err := admin.RoleGrantPermission(ctx, "app", fmt.Sprint(i), "", 0); err != nil {
				t.Error(err)
			}
		})
	}
	running.Wait()
	if role, err := admin.RoleGet(ctx, "app"); err != nil || len(role.Perm) != 12 || role.Header.Revision != before.Header.Revision {
		t.Errorf("%v, %v; the revision was %d", role, err, before.Header.Revision)
	}
}
