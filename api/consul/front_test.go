//go:build integration

package consul_test

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"supercluster/api/consul/wire"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/server"
	"supercluster/test/testutil/wait"
)

func TestFront_DescribesTheServerAndTheCaller(t *testing.T) {
	admin := newClient(t)
	c := admin.as("reader")
	var leader string
	c.get("/v1/status/leader").into(&leader)
	if _, _, err := net.SplitHostPort(leader); err != nil {
		t.Errorf("the leader is %q", leader)
	}
	c.get("/v1/status/peers").want(http.StatusOK, `["`+leader+`"]`)
	var self struct {
		Config      struct{ Datacenter, NodeName, NodeID string }
		DebugConfig struct{ SessionTTLMin string }
	}
	if c.get("/v1/agent/self").into(&self); self.Config.Datacenter != regionName || self.Config.NodeName != serverName || self.DebugConfig.SessionTTLMin != "10s" {
		t.Errorf("self is %+v", self)
	}
	admin.get("/v1/operator/raft/configuration").want(http.StatusOK, self.Config.NodeID)
	admin.get("/v1/operator/autopilot/health").want(http.StatusOK, `"FailureTolerance":0,"Healthy":true`)
	admin.get("/v1/agent/metrics").want(http.StatusOK, "runtime.alloc_bytes")
	c.do(http.MethodGet, "/v1/agent/metrics", nil).want(http.StatusForbidden, "Permission denied")
	if r := c.get("/v1/acl/token/self").want(http.StatusOK, `"Roles":[{"Name":"reader"}]`); strings.Contains(r.body, c.token) {
		t.Error("the response has the secret")
	}

	admin.put("/v1/catalog/register", `{"Node": "external", "Address": "192.0.2.1"}`)
	admin.put("/v1/catalog/register", `{"Node": "host", "Address": "192.0.2.2", "Check": {"CheckID": "serfHealth", "Name": "agent", "Status": "critical"}}`)
	var members []wire.Member
	c.get("/v1/agent/members").into(&members)
	if len(members) != 2 || members[0].Name != serverName || members[0].Status != wire.MemberAlive || members[1].Name != "host" || members[1].Status != wire.MemberFailed {
		t.Errorf("the members are %+v", members)
	}
}

func TestFront_UnsupportedEndpointsNameAnAlternative(t *testing.T) {
	c := newClient(t)
	c.do(http.MethodGet, "/v1/nothing", nil).want(http.StatusNotFound, "Invalid URL path")
	c.do(http.MethodPut, "/v1/snapshot", "data").want(http.StatusNotImplemented, "supercluster backup")
	c.do(http.MethodPut, "/v1/acl/create", nil).want(http.StatusNotImplemented, "legacy")
	c.do(http.MethodDelete, "/v1/operator/raft/peer?id=a", nil).want(http.StatusNotImplemented, "supercluster members")
	c.do(http.MethodGet, "/v1/agent/connect/ca/roots", nil).want(http.StatusInternalServerError, "Connect must be enabled")
}

func TestFront_InvalidFilterWithoutResults(t *testing.T) {
	c := newClient(t)
	for _, filter := range []string{"foo", "Nope==1"} {
		c.do(http.MethodGet, "/v1/health/service/none?filter="+filter, nil).want(http.StatusInternalServerError, "Failed to create boolean expression evaluator")
	}
}

func TestFront_KeysWithRepeatedSlashes(t *testing.T) {
	c := newClient(t)
	redirect := c.do(http.MethodPut, "/v1/kv/a//b", "1").want(http.StatusPermanentRedirect, "")
	if location := redirect.header.Get("Location"); location != "/v1/kv/a/b" {
		t.Errorf("the location is %q", location)
	}
	c.put("/v1/kv/a%2F%2Fb", "2")
	c.get("/v1/kv/a?recurse").want(http.StatusOK, `"Key":"a//b"`)
}

func TestFront_HostsAndOrigins(t *testing.T) {
	open := newClient(t)
	withToken := open.as("reader")
	for _, step := range []struct {
		c      *client
		header http.Header
		status int
	}{
		{open, http.Header{"Host": {"consul.service.consul:8500"}}, http.StatusOK},
		{open, http.Header{"Host": {"192.0.2.7:8500"}}, http.StatusOK},
		{open, http.Header{"Host": {"lb.example.org"}}, http.StatusForbidden},
		{withToken, http.Header{"Host": {"lb.example.org"}}, http.StatusOK},
		{open, http.Header{"Origin": {"https://example.org"}}, http.StatusForbidden},
		{open, http.Header{"Sec-Fetch-Site": {"cross-site"}}, http.StatusForbidden},
	} {
		step.c.header = step.header
		step.c.do(http.MethodGet, "/v1/catalog/services", nil).want(step.status, "")
	}
}

func TestFront_TokenInTheURL(t *testing.T) {
	c := newClient(t)
	token := c.as("reader").token
	c.do(http.MethodPut, "/v1/kv/a?token="+token, "1").want(http.StatusForbidden, "Permission denied")
	c.get("/v1/catalog/services?token=" + token)
	if r := c.do(http.MethodPut, "/v1/kv/"+token, "1").want(http.StatusBadRequest, "must not be sent in a URL"); strings.Contains(r.body, token) {
		t.Error("the response has the token")
	}
}

// waitingQueries returns the gauge of blocking queries.
func waitingQueries(t *testing.T, reader *sdkmetric.ManualReader) int {
	t.Helper()
	var all metricdata.ResourceMetrics
	if err := reader.Collect(t.Context(), &all); err != nil {
		t.Fatal(err)
	}
	for _, m := range all.ScopeMetrics[0].Metrics {
		if gauge, ok := m.Data.(metricdata.Gauge[int64]); ok && m.Name == "supercluster.consul.blocking_queries" {
			return int(gauge.DataPoints[0].Value)
		}
	}
	t.Fatal("the gauge is missing")
	return 0
}

// SUPERCLUSTER_BLOCKING_QUERIES sets the number of clients that vanish.
func TestFront_BlockingQueriesEnd(t *testing.T) {
	count, err := strconv.Atoi(os.Getenv("SUPERCLUSTER_BLOCKING_QUERIES"))
	if err != nil {
		count = 500
	}
	const requestTimeout, forever = time.Second, "?index=99999999999&wait=10m"
	reader := sdkmetric.NewManualReader()
	c := ownServer(t, func(cfg *server.Config) {
		cfg.Meter = sdkmetric.NewMeterProvider(sdkmetric.WithReader(reader)).Meter("")
		cfg.Limits.BlockingQueries, cfg.Limits.RequestTimeout = count, requestTimeout
	}).newClient(t)
	waiting := func(n int) {
		t.Helper()
		wait.For(c.t, patience, fmt.Sprint(n, " queries wait"), func() bool { return waitingQueries(t, reader) == n })
	}
	outlives := c.as("reader").start(fmt.Sprint("/v1/kv/a?index=99999999999&wait=", requestTimeout*11/10))
	editor := c.as("editor")
	revoked := editor.start("/v1/health/service/web" + forever)

	var conns []net.Conn
	for i := range count {
		conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", strings.TrimPrefix(c.url, "http://"))
		c.must(err)
		_, err = fmt.Fprintf(conn, "GET /v1/%s/a%d%s HTTP/1.1\r\nHost: localhost\r\n\r\n", []string{"kv", "health/service"}[i%2], i, forever)
		c.must(err)
		conns = append(conns, conn)
	}
	outlives().want(http.StatusNotFound, "").index()
	waiting(count + 1)
	c.do(http.MethodGet, "/v1/kv/a"+forever, nil).want(http.StatusTooManyRequests, "consul.blocking-queries")
	c.get("/v1/catalog/services")
	for _, conn := range conns {
		c.must(conn.Close())
	}
	waiting(1)

	var self struct{ AccessorID string }
	editor.get("/v1/acl/token/self").into(&self)
	_, err = pb.NewRBACServiceClient(c.conn).RevokeToken(t.Context(), &pb.RevokeTokenRequest{Name: self.AccessorID})
	c.must(err)
	revoked().want(http.StatusForbidden, "ACL not found")

	stopped := c.start("/v1/catalog/services" + forever)
	waiting(1)
	c.must(c.stop())
	stopped().want(http.StatusServiceUnavailable, "stopping")
}

func TestFront_CanBeDisabled(t *testing.T) {
	ownServer(t, func(cfg *server.Config) { cfg.Consul = false }).newClient(t).
		do(http.MethodGet, "/v1/status/leader", nil).want(http.StatusNotFound, "consul.enabled")
}
