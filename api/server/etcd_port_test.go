//go:build integration

package server

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	grpcstatus "google.golang.org/grpc/status"

	"supercluster/api/authn"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
	"supercluster/test/testutil/testca"
)

// jsonClient calls the HTTP side of an etcd listener.
type jsonClient struct {
	*http.Client
	url string
}

func (h *etcdHarness) jsonClient(t testing.TB, config *tls.Config) jsonClient {
	c := &http.Client{Transport: &http.Transport{TLSClientConfig: config, ForceAttemptHTTP2: true}}
	t.Cleanup(c.CloseIdleConnections)
	return jsonClient{c, h.endpoint}
}

// open sends a request such as "POST /v3/watch". headers are names and values.
func (c jsonClient) open(t testing.TB, request string, body io.Reader, headers ...string) *http.Response {
	t.Helper()
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(t.Context(), method, c.url+path, body)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded") // as curl does
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	r.Host = r.Header.Get("Host")
	resp, err := c.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	return resp
}

// want checks the status of a response and a part of its body, which it returns.
func (c jsonClient) want(t testing.TB, request, body string, code int, part string, headers ...string) string {
	t.Helper()
	resp := c.open(t, request, strings.NewReader(body), headers...)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != code || !strings.Contains(string(text), part) {
		t.Errorf("%s %.80s: got %d %.300s, %v; want %d with %s", request, body, resp.StatusCode, text, err, code, part)
	}
	return string(text)
}

func wantLine(t testing.TB, lines *bufio.Reader, part string) {
	t.Helper()
	if line, err := lines.ReadString('\n'); err != nil || !strings.Contains(line, part) {
		t.Fatalf("got %q, %v; want a line with %s", line, err, part)
	}
}

func base64Of(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

func TestEtcdPort_Plain(t *testing.T) {
	t.Parallel()
	h := etcdNode(t)
	web, c := h.jsonClient(t, nil), h.etcdClient(t)
	t.Run("probes", func(t *testing.T) { testEtcdProbes(t, web, c) })
	t.Run("unary", func(t *testing.T) { testEtcdJSONUnary(t, web) })
	t.Run("pages", func(t *testing.T) {
		put := `{"key":"cGFnZQ=="}`
		web.want(t, "POST /v3/kv/put", put, 403, "web pages", "Origin", "https://shop.example")
		web.want(t, "POST /v3/kv/put", put, 403, "web pages", "Origin", "null")
		web.want(t, "POST /v3/kv/put", put, 403, "does not accept requests for the host", "Host", "shop.example")
		if got := web.want(t, "POST /v3/kv/range", put, 200, ""); strings.Contains(got, "kvs") {
			t.Errorf("a rejected request has written: %s", got)
		}
	})
	t.Run("sizes", func(t *testing.T) { testEtcdRequestSizes(t, h, web) })
	t.Run("keys that look like tokens", func(t *testing.T) {
		token := rbac.TokenPrefix + strings.Repeat("a", 49)
		if _, err := c.Put(t.Context(), token, token); err != nil {
			t.Fatal(err)
		}
		web.want(t, "POST /v3/kv/range", `{"key":"`+base64Of(token)+`"}`, 200, `"value":"`+base64Of(token)+`"`)
	})
	t.Run("separate listeners", func(t *testing.T) {
		_, native := pb.NewClusterServiceClient(c.ActiveConnection()).GetStatus(t.Context(), &pb.GetStatusRequest{})
		_, foreign := etcdserverpb.NewKVClient(h.conn).Range(t.Context(), &etcdserverpb.RangeRequest{Key: []byte("a")})
		if grpcstatus.Code(native) != codes.Unimplemented || grpcstatus.Code(foreign) != codes.Unimplemented {
			t.Errorf("got %v and %v", native, foreign)
		}
	})
	t.Run("chunks", func(t *testing.T) { testEtcdJSONChunks(t, h, c) })
	t.Run("streams", func(t *testing.T) { testEtcdJSONStreams(t, h, web) }) // it stops the listener
}

func testEtcdProbes(t *testing.T, web jsonClient, c *clientv3.Client) {
	web.want(t, "GET /version", "", 200, `{"etcdserver":"3.7.0","etcdcluster":"3.7.0"`)
	web.want(t, "GET /health", "", 200, `{"health":"true","reason":""}`)
	web.want(t, "GET /health?serializable=true&exclude=NOSPACE", "", 200, `"health":"true"`)
	web.want(t, "POST /health", "", 405, "")
	web.want(t, "GET /livez", "", 200, "ok\n")
	web.want(t, "GET /readyz?verbose&exclude=serializable_read", "", 200, "[+]linearizable_read ok\n[+]non_learner ok\nok\n")
	web.want(t, "GET /readyz/linearizable_read", "", 200, "ok\n")
	web.want(t, "GET /readyz/other", "", 404, "")
	resp, err := grpc_health_v1.NewHealthClient(c.ActiveConnection()).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{})
	if err != nil || resp.GetStatus() != grpc_health_v1.HealthCheckResponse_SERVING {
		t.Errorf("gRPC health: %v, %v", resp, err)
	}
}

func testEtcdJSONUnary(t *testing.T, web jsonClient) {
	web.want(t, "POST /v3/lease/grant", `{"ID":7,"TTL":"600","future":true}`, 200, `"ID":"7","TTL":"600"`)
	web.want(t, "POST /v3beta/kv/put", "\ufeff"+`{"key":"YQ==","value":"Yg==","lease":"7"}`+"\r\n", 200, `"raft_term":"`)
	web.want(t, "POST /v3/kv/range", `{"key":"YQ==","sort_order":"DESCEND"}`, 200, `"version":"1","value":"Yg==","lease":"7"}],"count":"1"}`)
	web.want(t, "POST /v3/kv/lease/timetolive", `{"ID":7,"keys":true}`, 200, `"grantedTTL":"600","keys":["YQ=="]`)
	web.want(t, "POST /v3/cluster/member/list", "", 200, `"clientURLs":["`+web.url+`"]`)
	web.want(t, "POST /v3/lease/revoke", `{"ID":8}`, 404, `{"code":5,"message":"etcdserver: requested lease not found"}`)
	web.want(t, "POST /v3/kv/put", `{}`, 400, `{"code":3,"message":"etcdserver: key is not provided"}`)
	web.want(t, "POST /v3/kv/put", `{"key":"not base64!"}`, 400, `"code":3`)
	web.want(t, "POST /v3/kv/put", `{"key":`, 400, `"code":3`)
	web.want(t, "POST /v3/kv/nothing", "", 404, `{"code":5,"message":"Not Found"}`)
	web.want(t, "GET /v3/kv/range", "", 501, `{"code":12,"message":"Method Not Allowed"}`)
	if got := web.want(t, "POST /v3/auth/authenticate", `{"name":"root","password":31415926}`, 400, `"code":3`); strings.Contains(got, "31415926") {
		t.Errorf("the error quotes the password: %s", got)
	}
}

func testEtcdRequestSizes(t *testing.T, h *etcdHarness, web jsonClient) {
	kv := etcdserverpb.NewKVClient(h.etcdClient(t).ActiveConnection())
	for size, want := range map[int]codes.Code{1_400_000: codes.OK, 1_800_000: codes.InvalidArgument, 2_200_000: codes.ResourceExhausted} {
		_, err := kv.Put(t.Context(), &etcdserverpb.PutRequest{Key: []byte("large"), Value: make([]byte, size)})
		if grpcstatus.Code(err) != want || want == codes.InvalidArgument && rpctypes.ErrorDesc(err) != rpctypes.ErrRequestTooLarge.Error() {
			t.Errorf("%d bytes: got %v, want %v", size, err, want)
		}
	}
	web.want(t, "POST /v3/kv/put", `{"key":"YQ==","value":"`+base64Of(strings.Repeat("v", 1_800_000))+`"}`, 400, "etcdserver: request is too large")
	web.want(t, "POST /v3/lease/grant", `{"TTL":5`+strings.Repeat(" ", 100_000)+`}`, 400, "etcdserver: request is too large")
	web.want(t, "POST /v3/kv/put", `{"key":"YQ==","value":"`+base64Of(strings.Repeat("v", 2_200_000))+`"}`, 429, `"code":8`)

	// Like Python's requests, this client sends the whole body before it reads.
	conn := succeeds(new(net.Dialer).DialContext(t.Context(), "tcp", strings.TrimPrefix(h.endpoint, "http://")))(t)
	defer conn.Close()
	body := `{"key":"YQ==","value":"` + strings.Repeat("dnZ2", 5<<20) + `"}`
	succeeds(fmt.Fprintf(conn, "POST /v3/kv/put HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", len(body), body))(t)
	wantLine(t, bufio.NewReader(conn), " 429 ")
}

// Clients such as Patroni parse each chunk by itself.
func testEtcdJSONChunks(t *testing.T, h *etcdHarness, c *clientv3.Client) {
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", strings.TrimPrefix(h.endpoint, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	body := `{"create_request":{"key":"Y2h1bms="}}`
	if _, err := fmt.Fprintf(conn, "POST /v3/watch HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", len(body), body); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewReader(conn)
	for line := ""; line != "\r\n"; {
		if line, err = lines.ReadString('\n'); err != nil {
			t.Fatal(err)
		}
	}
	for _, size := range []int{1, 1500, 3000, 100_000, 0} {
		head, _ := lines.ReadString('\n')
		message, _ := lines.ReadString('\n')
		if n, err := strconv.ParseInt(strings.TrimSpace(head), 16, 32); err != nil || int(n) != len(message) || !strings.HasPrefix(message, `{"result":`) {
			t.Fatalf("the chunk of size %q has a message of %d bytes: %.100s", head, len(message), message)
		}
		wantLine(t, lines, "\r")
		if _, err := c.Put(t.Context(), "chunk", strings.Repeat("v", size)); err != nil {
			t.Fatal(err)
		}
	}
}

func testEtcdJSONStreams(t *testing.T, h *etcdHarness, web jsonClient) {
	watch := web.open(t, "POST /v3/watch", strings.NewReader(`{"create_request":{"key":"dw=="}}`))
	defer watch.Body.Close()
	events := bufio.NewReader(watch.Body)
	wantLine(t, events, `"created":true}}`)
	web.want(t, "POST /v3/kv/put", `{"key":"dw==","value":"MQ=="}`, 200, "")
	wantLine(t, events, `"value":"MQ=="`)

	web.want(t, "POST /v3/lease/grant", `{"ID":9,"TTL":600}`, 200, "")
	for range 3 { // on one connection
		web.want(t, "POST /v3/lease/keepalive", `{"ID":"9"}`, 200, `"ID":"9","TTL":"600"}}`+"\n")
	}
	web.want(t, "POST /v3/watch", `{"create_request":7}`, 400, `{"error":{"code":3,`)
	web.want(t, "POST /v3/maintenance/snapshot", "", 200, `"remaining_bytes":"`)

	web.want(t, "POST /v3/election/campaign", `{"name":"ZQ==","lease":9,"value":"bWU="}`, 200, `"leader":{`)
	observe := web.open(t, "POST /v3/election/observe", strings.NewReader(`{"name":"ZQ=="}`))
	defer observe.Body.Close()
	wantLine(t, bufio.NewReader(observe.Body), `"value":"bWU="`)

	more, requests := io.Pipe()
	defer requests.Close()
	duplex := web.open(t, "POST /v3/lease/keepalive", io.MultiReader(strings.NewReader(`{"ID":9}`), more))
	defer duplex.Body.Close()
	renewals := bufio.NewReader(duplex.Body)
	wantLine(t, renewals, `"ID":"9"`)
	if _, err := io.WriteString(requests, `{"ID":10}`); err != nil {
		t.Fatal(err)
	}
	wantLine(t, renewals, `"ID":"10"}}`)

	h.stopEtcd() // streams must not end silently (dims/etcd3-gateway#13)
	wantLine(t, events, `{"error":{"code":14,"message":"etcdserver: server stopped"}}`)
	wantLine(t, renewals, `{"error":{"code":14,`)
}

func TestEtcdPort_TLS(t *testing.T) {
	t.Parallel()
	ca := testca.New()
	h := etcdNode(t, func(c *Config) {
		c.TLS = &tls.Config{
			MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{ca.Issue(testca.Names("127.0.0.1"))},
			ClientAuth: tls.VerifyClientCertIfGiven, ClientCAs: ca.Pool(),
		}
		c.Principal = func(ctx context.Context) (access.Principal, error) {
			if authn.ClientCertificate(ctx) == nil {
				return access.Principal{}, authn.NoCredentialError()
			}
			return access.Principal{Name: "ops", Role: access.RoleOperator}, nil
		}
	})
	client := func(version uint16, certificates ...tls.Certificate) *tls.Config {
		return &tls.Config{RootCAs: ca.Pool(), MinVersion: version, MaxVersion: version, Certificates: certificates}
	}
	var admin *clientv3.Client
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		admin = h.etcdClient(t, func(c *clientv3.Config) { c.TLS = client(version, ca.Issue()) })
		if _, err := admin.Put(t.Context(), "a", "b"); err != nil {
			t.Fatal(err)
		}
		// This client offers h2 as well, and has a certificate with a name, which etcd's gateway rejects (patroni/patroni#3071).
		web := h.jsonClient(t, client(version, ca.Issue(testca.Names("patroni"))))
		web.want(t, "POST /v3/kv/range", `{"key":"YQ=="}`, 200, `"value":"Yg=="`, "Host", "etcd.example")
		web.want(t, "POST /v3/kv/put", `{"key":"YQ=="}`, 403, "web pages", "Origin", h.endpoint)
	}
	anonymous := h.jsonClient(t, client(tls.VersionTLS13))
	anonymous.want(t, "GET /health", "", 200, `"health":"true"`)
	anonymous.want(t, "POST /v3/kv/range", `{"key":"YQ=="}`, 400, "etcdserver: user name is empty")
	anonymous.want(t, "POST /v3/kv/range", `{"key":"YQ=="}`, 401, `"code":16`, "Authorization", "wrong")
	nobody := h.etcdClient(t, func(c *clientv3.Config) { c.TLS = client(tls.VersionTLS13) }).ActiveConnection()
	_, err := etcdserverpb.NewKVClient(nobody).Range(t.Context(), &etcdserverpb.RangeRequest{Key: []byte("a")}, grpc.WaitForReady(true))
	if rpctypes.ErrorDesc(err) != rpctypes.ErrUserEmpty.Error() {
		t.Errorf("without credentials: %v", err)
	}
	jsonClient{anonymous.Client, strings.Replace(h.endpoint, "https", "http", 1)}.wantTLSHint(t)
	testEtcdPasswordOverTLS(t, h, admin, client(tls.VersionTLS13))
}

func (c jsonClient) wantTLSHint(t *testing.T) {
	resp := c.open(t, "GET /version", http.NoBody)
	defer resp.Body.Close()
	wantLine(t, bufio.NewReader(resp.Body), "requires TLS")
}

func testEtcdPasswordOverTLS(t *testing.T, h *etcdHarness, admin *clientv3.Client, config *tls.Config) {
	if _, err := admin.UserAdd(t.Context(), "root", "secret"); err != nil {
		t.Fatal(err)
	}
	if _, err := admin.UserGrantRole(t.Context(), "root", "root"); err != nil {
		t.Fatal(err)
	}
	if _, err := admin.AuthEnable(t.Context()); err != nil {
		t.Fatal(err)
	}
	root := h.etcdClient(t, func(c *clientv3.Config) { c.TLS, c.Username, c.Password = config.Clone(), "root", "secret" })
	if _, err := root.Get(t.Context(), "a"); err != nil {
		t.Errorf("with a password: %v", err)
	}
	web := h.jsonClient(t, config)
	_, token, _ := strings.Cut(web.want(t, "POST /v3/auth/authenticate", `{"name":"root","password":"secret"}`, 200, `"token"`), `"token":"`)
	token = strings.TrimSuffix(token, `"}`)
	for _, header := range []string{"Authorization", "Grpc-Metadata-Token"} {
		resp := web.open(t, "POST /v3/kv/range", strings.NewReader(`{"key":"YQ=="}`), header, token)
		if _ = resp.Body.Close(); resp.StatusCode != http.StatusOK || resp.Close {
			t.Errorf("with the header %s: status %d, connection closed: %v", header, resp.StatusCode, resp.Close)
		}
	}
	testEtcdManyJSONWatches(t, web, token)
}

// A gateway such as APISIX holds hundreds of watches, each on a connection of its own (etcd-io/etcd#14077).
func testEtcdManyJSONWatches(t *testing.T, web jsonClient, token string) {
	var watches []*bufio.Reader
	for range authn.MaxUnauthenticated + 10 {
		resp := web.open(t, "POST /v3/watch", strings.NewReader(`{"create_request":{"key":"bWFueQ=="}}`), "Authorization", token)
		t.Cleanup(func() { _ = resp.Body.Close() })
		watches = append(watches, bufio.NewReader(resp.Body))
		wantLine(t, watches[len(watches)-1], `"created":true`)
	}
	web.want(t, "POST /v3/kv/put", `{"key":"bWFueQ=="}`, 200, "", "Authorization", token)
	for _, events := range watches {
		wantLine(t, events, `"events"`)
	}
}

func TestEtcdPort_JSONWatcherThatStopsReading(t *testing.T) {
	t.Parallel()
	h := etcdNode(t, func(c *Config) { c.Limits.Watches, c.Limits.SendTimeout = 1, 200*time.Millisecond })
	web, c := h.jsonClient(t, nil), h.etcdClient(t)
	watch := func() (*http.Response, bool) {
		resp := web.open(t, "POST /v3/watch", strings.NewReader(`{"create_request":{"key":"YQ=="}}`))
		line, _ := bufio.NewReader(resp.Body).ReadString('\n')
		return resp, resp.StatusCode == http.StatusOK && strings.HasSuffix(line, `"created":true}}`+"\n")
	}
	stalled, created := watch()
	defer stalled.Body.Close()
	if !created {
		t.Fatal("the first watch was not created")
	}
	for puts := 0; ; puts++ { // the only slot is free again once the server has given up
		resp, created := watch()
		if _ = resp.Body.Close(); created && puts > 0 {
			return
		}
		if created || puts == 500 {
			t.Fatalf("after %d puts, a second watch was created: %v", puts, created)
		}
		succeeds(c.Put(t.Context(), "a", strings.Repeat("v", 512<<10)))(t)
	}
}
