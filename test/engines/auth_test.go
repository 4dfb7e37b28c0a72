package engines

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	rpcstatus "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/auth"
	"supercluster/proxy"
	"supercluster/registry"
	"supercluster/registry/policy"
	"supercluster/test/testutil/testio"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

// runWhoami runs a service that answers with the headers that say who sent a request.
func runWhoami(t testing.TB) int {
	return runHandler(t, func(w http.ResponseWriter, r *http.Request) {
		var saw []string
		for _, name := range slices.Sorted(maps.Keys(r.Header)) {
			low, value := strings.ToLower(name), strings.Join(r.Header[name], ",")
			switch {
			case low == policy.HeaderClaims:
				claims, _ := base64.RawURLEncoding.DecodeString(value)
				w.Header().Set("claims", string(claims))
			case strings.HasPrefix(low, "verified"), strings.HasSuffix(low, "-key"), strings.HasSuffix(low, "user"), low == "cookie", strings.HasPrefix(value, "Basic "):
				saw = append(saw, strings.TrimPrefix(low, "verified-")+"="+value)
			}
		}
		size, _ := io.Copy(io.Discard, r.Body)
		w.Header().Set("received", fmt.Sprint(size))
		w.Header().Set("path", r.RequestURI)
		fmt.Fprint(w, strings.Join(saw, " "))
	})
}

func runHandler(t testing.TB, h http.HandlerFunc) int {
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return s.Listener.Addr().(*net.TCPAddr).Port
}

// runAuthorization serves ext_authz over gRPC.
func runAuthorization(t testing.TB, impl authv3.AuthorizationServer) (port int, stop func()) {
	t.Helper()
	l := testio.Listen(t)
	g := grpc.NewServer()
	authv3.RegisterAuthorizationServer(g, impl)
	var serving sync.WaitGroup
	serving.Go(func() { _ = g.Serve(l) })
	stop = func() { g.Stop(); serving.Wait() }
	t.Cleanup(stop)
	return l.Addr().(*net.TCPAddr).Port, stop
}

func (r *registryOf) authorization(t testing.TB, tenant, service string, impl authv3.AuthorizationServer) (stop func()) {
	port, stop := runAuthorization(t, impl)
	r.Register(t, service, port, func(in *pb.Instance) { in.Tenant = tenant })
	r.Define(t, &pb.Service{Tenant: tenant, Name: service, Protocol: pb.Protocol_PROTOCOL_GRPC})
	return stop
}

// authenticator is `supercluster auth` with a clock that tests put forward. For the built-in proxy, it is only the clock.
type authenticator struct {
	*auth.Server
	ahead atomic.Int64
	hangs atomic.Bool
	stop  func()
}

func (a *authenticator) Check(ctx context.Context, in *authv3.CheckRequest) (*authv3.CheckResponse, error) {
	if a.hangs.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return a.Server.Check(ctx, in)
}

func (r *registryOf) authenticator(t testing.TB, c auth.Config, consumers ...*pb.Consumer) *authenticator {
	t.Helper()
	a := &authenticator{}
	c.Now = a.now
	var err error
	if a.Server, err = auth.New(c); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(a.Close)
	if callers, destinations := builtinSidecars(t); !onEnvoy(t) || callers || destinations {
		write := sync.OnceFunc(func() { r.Consumers(t, consumers...) }) // their namespaces may not exist yet
		configureBuiltin(t, func(p *proxy.Config) {
			write()
			p.Access, p.Log = proxy.Access{Secrets: c.Secrets, Issuers: c.Issuers, Now: c.Now}, cmp.Or(c.Log, p.Log)
		})
	}
	if !onEnvoy(t) {
		return a
	}
	a.Update(&pb.FollowConsumersResponse{Replace: true, Consumers: consumers})
	a.stop = r.authorization(t, "", policy.AuthService, a)
	return a
}

func (a *authenticator) now() time.Time { return time.Now().Add(time.Duration(a.ahead.Load())) }

func (a *authenticator) pass(d time.Duration) { a.ahead.Add(int64(d)) }

func basicAuth(name, password string) string {
	return "authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(name+":"+password))
}

// guardedEnvoy serves these routes, and one without a policy, by runWhoami.
func guardedEnvoy(t *testing.T, r *registryOf, policies map[string]*pb.Access) *envoy {
	t.Helper()
	r.Register(t, "web", runWhoami(t))
	r.Routing(t, "plain", &pb.Route{Service: "web"})
	r.GuardRoutes(t, policies)
	s := start(t, r)
	e := runEnvoy(t, s.address)
	e.client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("shop.example", "/"); return code == 200 })
	requireNoNacks(t, s)
	return e
}

// outcome is the status of a GET, and with 200 the body.
func (e *envoy) outcome(path string, headers ...string) string {
	e.t.Helper()
	res, body := e.exchange("GET", path, "", headers...)
	if res.StatusCode != 200 {
		body = ""
	}
	return strings.TrimSpace(fmt.Sprint(res.StatusCode, " ", body))
}

func (e *envoy) wants(what, want, path string, headers ...string) {
	e.t.Helper()
	if got := e.outcome(path, headers...); got != want {
		e.t.Errorf("%s, at %s: %q, want %q", what, path, got, want)
	}
}

var forgedIdentity = []string{"verified-consumer: a", "Verified_Consumer: b", "verified-plan: gold", "verified-subject: root", "verified-subject: admin"}

func TestEnvoy_Consumers(t *testing.T) {
	envoyBinary(t)
	r, id := newRegistry(t), newIssuer(t, "https://id.example")
	alice, off := testxds.ConsumerOf("default", "alice", "gold"), testxds.ConsumerOf("default", "off", "")
	alice.Keys = append(alice.Keys, &pb.ConsumerKey{Name: "short", Hash: registry.HashKey("short"), Expires: timestamppb.New(time.Now().Add(time.Hour))})
	off.Disabled = true
	r.Tenants(t)
	a := r.authenticator(t, auth.Config{}, alice, off, testxds.ConsumerOf("default", "bob", ""), testxds.ConsumerOf("acme", "eve", "gold"))
	stopSecond := r.authorization(t, "", policy.AuthService, a)
	e := guardedEnvoy(t, r, map[string]*pb.Access{
		"key":    {ApiKey: &pb.ApiKey{}},
		"bearer": {ApiKey: &pb.ApiKey{Header: "Authorization"}},
		"basic":  {Basic: &pb.BasicAuth{Realm: "Our shop"}},
		"either": {ApiKey: &pb.ApiKey{}, Basic: &pb.BasicAuth{}, Jwt: &pb.Jwt{Issuer: id.name, Jwks: id.keys()}},
		"gold":   {ApiKey: &pb.ApiKey{}, Allow: []*pb.AccessRule{{Plans: []string{"gold"}}}},
		"bob":    {ApiKey: &pb.ApiKey{}, Allow: []*pb.AccessRule{{Consumers: []string{"bob"}}}},
		"rule":   {Allow: []*pb.AccessRule{{Plans: []string{"gold"}}}},
	})
	const aliceKey, bobKey = "x-api-key: alice-key", "x-api-key: bob-key"
	const isAlice, isBob = "200 consumer=default/default/alice plan=gold", "200 consumer=default/default/bob"
	e.wants("no key", "401", "/key")
	e.wants("a key", isAlice, "/key", aliceKey)
	e.wants("her second key", isAlice, "/key", "x-api-key: short")
	e.wants("a bearer key", isAlice, "/bearer", "authorization: Bearer alice-key")
	e.wants("the hash as a key", "401", "/key", "x-api-key: "+registry.HashKey("alice-key"))
	e.wants("a key of another tenant", "401", "/key", "x-api-key: eve-key")
	e.wants("a disabled consumer", "401", "/key", "x-api-key: off-key")
	e.wants("a key in the URL", "401", "/key?x-api-key=alice-key&apikey=alice-key")
	e.wants("a key that is no UTF-8", "401", "/key", "x-api-key: \xff")
	e.wants("two keys", "400", "/key", aliceKey, bobKey)
	e.wants("a password for a key", "401", "/key", basicAuth("bob", "bob-password"))
	e.wants("forged headers", "401", "/key", forgedIdentity...)
	e.wants("forged headers with a key", isBob, "/key", append(forgedIdentity, bobKey)...)
	e.wants("forged headers without a policy", "200", "/", forgedIdentity...)
	e.wants("a password", isBob, "/basic", basicAuth("bob", "bob-password"))
	e.wants("a wrong one after it", "401", "/basic", basicAuth("bob", "alice-password"))
	e.wants("an unknown name", "401", "/basic", basicAuth("eve", "eve-password"))
	e.wants("no base64", "401", "/basic", "authorization: Basic !")
	if res, _ := e.exchange("GET", "/basic", ""); !strings.HasPrefix(res.Header.Get("www-authenticate"), `Basic realm="Our shop"`) {
		t.Errorf("a browser is not asked for a password: %v", res.Header)
	}
	e.wants("none of several", "401", "/either")
	e.wants("a key of several", isBob, "/either", bobKey)
	e.wants("a password of several", isBob, "/either", basicAuth("bob", "bob-password"))
	e.wants("a token of several", "200 subject=ann", "/either", id.token(t, map[string]any{"sub": "ann"}))
	forged := newIssuer(t, id.name).token(t, map[string]any{"sub": "ann"})
	e.wants("a false token", "401", "/either", forged)
	e.wants("a false token with a key", isBob, "/either", forged, bobKey)
	e.wants("the plan", isAlice, "/gold", aliceKey)
	e.wants("another plan", "403", "/gold", append(forgedIdentity, bobKey)...)
	e.wants("the consumer", isBob, "/bob", bobKey)
	e.wants("another consumer", "403", "/bob", aliceKey)
	e.wants("a plan that no policy verifies", "403", "/rule", aliceKey)

	a.pass(2 * time.Hour)
	e.wants("an expired key", "401", "/key", "x-api-key: short")
	if onEnvoy(t) {
		a.Update(&pb.FollowConsumersResponse{Consumers: []*pb.Consumer{{Tenant: "default", Namespace: "default", Name: "bob"}}})
	} else {
		r.Forget(t, "consumer", "", "bob")
		wait.For(t, patience, "the deletion", func() bool { return e.outcome("/key", bobKey) != isBob })
	}
	e.wants("the key of a deleted consumer", "401", "/key", bobKey)
	e.wants("its password", "401", "/basic", basicAuth("bob", "bob-password"))

	r.Policy(t, &pb.Resource{
		Value: &pb.Resource_Access{
			Access: &pb.Access{Name: "all", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_NAMESPACE}, ApiKey: &pb.ApiKey{}},
		},
	})
	wait.For(t, patience, "the policy of the namespace", func() bool { return e.outcome("/") == "401" })
	e.wants("two policies read one key", isAlice, "/gold", aliceKey)
	if res, _ := e.exchange("POST", "/gold", strings.Repeat("a", 3<<20), aliceKey); res.Header.Get("received") != fmt.Sprint(3<<20) {
		t.Errorf("a large body: %d %v", res.StatusCode, res.Header)
	}
	e.wants("a plan that an earlier policy verifies", isAlice, "/rule", aliceKey)

	if !onEnvoy(t) {
		return // the rest is about the auth server
	}
	a.hangs.Store(true)
	e.wants("it hangs", "503", "/key", aliceKey)
	a.hangs.Store(false)
	stopSecond()
	for range 10 {
		e.wants("one of two instances is down", isAlice, "/key", aliceKey)
	}
	a.stop()
	e.wants("all are down", "503", "/key", aliceKey)
}

// An authenticator of another region is not asked. This one would answer 403. The built-in proxy asks none, and rejects the unknown key.
func TestEnvoy_AccessStaysInTheRegion(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	port, _ := runAuthorization(t, userAuthorization{})
	r.Imported(t, policy.AuthService, port)
	r.Define(t, &pb.Service{Name: policy.AuthService, Protocol: pb.Protocol_PROTOCOL_GRPC})
	e := guardedEnvoy(t, r, map[string]*pb.Access{"key": {ApiKey: &pb.ApiKey{Header: "x-pass"}}})
	e.wants("none in this region", byEngine(t, "503", "401"), "/key", "x-pass: yes")
}

// userAuthorization is a user's gRPC service. It allows `x-pass: yes`, and then tries to change what it must not.
type userAuthorization struct {
	authv3.UnimplementedAuthorizationServer
}

func (userAuthorization) Check(ctx context.Context, in *authv3.CheckRequest) (*authv3.CheckResponse, error) {
	sent := in.GetAttributes().GetRequest().GetHttp().GetHeaders()
	if sent["x-pass"] == "hang" {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if sent["x-pass"] != "yes" {
		return &authv3.CheckResponse{Status: &rpcstatus.Status{Code: int32(codes.PermissionDenied)}}, nil
	}
	ok := &authv3.OkHttpResponse{}
	for name, value := range map[string]string{"x-user": "ann" + sent["x-edge-key"], policy.HeaderPlan: "gold", ":path": "/elsewhere"} {
		ok.Headers = append(ok.Headers, &corev3.HeaderValueOption{Header: &corev3.HeaderValue{Key: name, Value: value}})
	}
	metadata, err := structpb.NewStruct(map[string]any{"plan": "gold"})
	return &authv3.CheckResponse{Status: &rpcstatus.Status{}, HttpResponse: &authv3.CheckResponse_OkResponse{OkResponse: ok}, DynamicMetadata: metadata}, err
}

func TestEnvoy_ExternalAuthorization(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.authorization(t, "", "opa", userAuthorization{})
	r.Register(t, "sso", runHandler(t, func(w http.ResponseWriter, q *http.Request) {
		switch q.Header.Get("x-pass") {
		case "yes":
			w.Header().Set("x-user", fmt.Sprint(q.RequestURI, q.Header["X-Forwarded-Method"], q.Header["X-Forwarded-Uri"]))
			w.Header().Set("x-other-user", "not taken")
		case "silent":
		case "accepted":
			w.WriteHeader(202)
		case "hang":
			<-q.Context().Done()
		case "fail":
			w.WriteHeader(500)
		default:
			http.Redirect(w, q, "/login", http.StatusFound)
		}
	}))
	take, short := []string{"X-User"}, durationpb.New(50*time.Millisecond)
	e := guardedEnvoy(t, r, map[string]*pb.Access{
		"grpc":      {External: &pb.ExternalAuthorization{Service: "opa", Timeout: patiently, Take: take}},
		"http":      {External: &pb.ExternalAuthorization{Service: "sso", Timeout: patiently, Path: "/check", Send: []string{"x-pass"}, Take: take}},
		"late":      {External: &pb.ExternalAuthorization{Service: "opa", Timeout: short}},
		"late-http": {External: &pb.ExternalAuthorization{Service: "sso", Path: "/", Send: []string{"x-pass"}, Timeout: short}},
		"open":      {External: &pb.ExternalAuthorization{Service: "opa", Take: take, Timeout: short, OnError: pb.OnError_ON_ERROR_ALLOW}},
		"lenient":   {External: &pb.ExternalAuthorization{Service: "opa", Timeout: patiently, OnError: pb.OnError_ON_ERROR_ALLOW}},
		"down":      {External: &pb.ExternalAuthorization{Service: "nobody"}},
		"down-http": {External: &pb.ExternalAuthorization{Service: "nobody", Path: "/"}},
	})
	e.wants("refused", "403", "/grpc")
	e.wants("allowed", "200 x-user=ann", "/grpc", "x-pass: yes", "x-user: root")
	if res, _ := e.exchange("GET", "/grpc", "", "x-pass: yes"); res.Header.Get("path") != "/grpc" {
		t.Errorf("the service changed the path to %s", res.Header.Get("path"))
	}
	if res, _ := e.exchange("GET", "/http", ""); res.StatusCode != 302 || res.Header.Get("location") != "/login" {
		t.Errorf("the refusal does not reach the client: %d %v", res.StatusCode, res.Header)
	}
	e.wants("allowed", "200 x-user=/check[GET] [/http?a=1]", "/http?a=1", "x-pass: yes", "x-forwarded-uri: /public")
	e.wants("allowed without a user", "200", "/http", "x-pass: silent", "x-user: root", "x_user: root")
	e.wants("only 200 allows", "202", "/http", "x-pass: accepted")
	e.wants("it fails", "503", "/http", "x-pass: fail")
	e.wants("it hangs, and the policy allows", "200", "/open", "x-pass: hang", "x-user: root")
	e.wants("a client cannot cause an error by bytes that are no UTF-8", "403", "/lenient", "x-pass: \xff")
	e.wants("nor in the query", byEngine(t, "400", "403"), "/lenient?\xff")
	var flood sync.WaitGroup
	for range 25 {
		for _, path := range []string{"/late", "/late-http", "/down", "/down-http"} {
			flood.Go(func() { e.wants("it hangs or is down", "503", path, "x-pass: hang") })
		}
	}
	e.wants("another route meanwhile", "200", "/")
	flood.Wait()
	e.wants("after that", "200 x-user=ann", "/grpc", "x-pass: yes")
}

// Nothing that a tenant writes or runs passes the policy of a shared gateway, or learns its credentials.
func TestEnvoy_AccessAtASharedGateway(t *testing.T) {
	envoyBinary(t)
	r, id, port := newRegistry(t), newIssuer(t, "https://id.acme.example"), freePort(t)
	r.Tenants(t)
	r.Register(t, "web", runWhoami(t), func(in *pb.Instance) { in.Tenant = "acme" })
	r.Routing(t, "plain", &pb.Route{Tenant: "acme", Service: "web"})
	r.authenticator(t, auth.Config{}, testxds.ConsumerOf("default", "partner", "free"), testxds.ConsumerOf("default", "guest", ""),
		testxds.ConsumerOf("acme", "eve", "free"))
	r.authorization(t, "acme", policy.AuthService, userAuthorization{})
	r.authorization(t, "acme", "opa", userAuthorization{})
	for _, m := range []*pb.Access{
		{
			Name: "edge", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_GATEWAY, Name: "edge"}, ApiKey: &pb.ApiKey{Header: "x-edge-key"},
			Allow: []*pb.AccessRule{{Plans: []string{"free"}}, {Claims: map[string]string{"role": "admin"}}},
		},
		{
			Tenant: "acme", Name: "all", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_TENANT},
			Jwt: &pb.Jwt{Issuer: id.name, Jwks: id.keys()}, External: &pb.ExternalAuthorization{Service: "opa", Timeout: patiently},
		},
	} {
		r.Policy(t, &pb.Resource{Value: &pb.Resource_Access{Access: m}})
	}
	r.GuardRoutes(t, map[string]*pb.Access{
		"own":  {Tenant: "acme", ApiKey: &pb.ApiKey{}, Allow: []*pb.AccessRule{{Consumers: []string{"eve"}}}},
		"gold": {Tenant: "acme", Allow: []*pb.AccessRule{{Plans: []string{"gold"}}}},
		"same": {Tenant: "acme", ApiKey: &pb.ApiKey{Header: "x-edge-key"}, Jwt: &pb.Jwt{Issuer: id.name, Jwks: id.keys()}},
	})
	r.Serve(t, port, &pb.ServedHosts{Tenant: "acme", Hosts: []string{"shop.example"}})
	s := start(t, r)
	e := runEnvoyWith(t, resources.EnvoyBootstrapOptions{ID: "edge-1", Servers: []string{s.address}, Region: "dc1", Gateway: "edge"})
	e.listen = fmt.Sprintf("127.0.0.1:%d", port)
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("shop.example", "/"); return code == 401 })
	admin, pass, partner := id.token(t, map[string]any{"role": "admin"}), "x-pass: yes", "x-edge-key: partner-key"
	e.wants("all levels allow", "200 consumer=default/default/partner plan=free x-user=ann", "/", admin, pass, partner)
	e.wants("only the gateway allows", "401", "/", pass, partner)
	e.wants("a tenant's consumer at the gateway", "401", "/", admin, pass, "x-edge-key: eve-key")
	e.wants("a tenant's claim and plan at the gateway", "403", "/own", admin, pass, "x-edge-key: guest-key", "x-api-key: eve-key")
	e.wants("a plan that a tenant's service made up", "403", "/gold", admin, pass, partner)
	e.wants("a tenant's consumer at its route", "200 consumer=acme/default/eve plan=free x-user=ann", "/own", admin, pass, partner, "x-api-key: eve-key")
	e.wants("a tenant's own authenticator", "401", "/own", admin, pass, partner)
	e.wants("a tenant asks for the gateway's key", "200 x-user=ann", "/same", admin, pass, partner)
	requireNoNacks(t, s)
}

// Policies hold for upgrades, for each share of a split route, and for routes that answer themselves.
func TestEnvoy_AccessOnEveryWay(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.authenticator(t, auth.Config{}, testxds.ConsumerOf("default", "alice", "gold"), testxds.ConsumerOf("default", "bob", ""))
	r.Register(t, "next", runWhoami(t))
	r.Routing(t, "split", &pb.Route{Prefix: "/split", Backends: []*pb.Backend{{Service: "web"}, {Service: "next"}}})
	r.Routing(t, "answer", &pb.Route{Prefix: "/answer", Answer: &pb.Answer{Status: 200}})
	for _, m := range []*pb.Access{
		{Name: "split", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE}},
		{Name: "answer", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE}},
		{Name: "next", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_SERVICE}, Allow: []*pb.AccessRule{{Plans: []string{"gold"}}}},
	} {
		m.Target.Name, m.ApiKey = m.GetName(), &pb.ApiKey{}
		r.Policy(t, &pb.Resource{Value: &pb.Resource_Access{Access: m}})
	}
	e := guardedEnvoy(t, r, map[string]*pb.Access{"key": {ApiKey: &pb.ApiKey{}}})
	e.wants("a WebSocket", "401", "/key", "connection: upgrade", "upgrade: websocket")
	e.wants("an answer of the proxy", "401", "/answer")
	if res, _ := e.exchange("OPTIONS", "/key", "", "origin: https://a.example", "access-control-request-method: GET"); res.StatusCode != 401 {
		t.Errorf("a preflight without cors: %d", res.StatusCode)
	}
	seen := map[string]bool{}
	for range 40 {
		e.wants("no key", "401", "/split")
		e.wants("all policies allow", "200 consumer=default/default/alice plan=gold", "/split", "x-api-key: alice-key")
		seen[e.outcome("/split", "x-api-key: bob-key")] = true
	}
	if len(seen) != 2 || !seen["403"] || !seen["200 consumer=default/default/bob"] {
		t.Errorf("one of two services refuses, and the answers are %v", seen)
	}
}
