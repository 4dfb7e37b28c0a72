//go:build integration

package consul_test

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"supercluster/api/consul/wire"
	"supercluster/api/server"
	"supercluster/api/status"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/wait"
)

// catalogChange makes a random change to a few services on a few nodes.
func (c *client) catalogChange(random *rand.Rand) {
	pick := func(values ...string) string { return values[random.IntN(len(values))] }
	node, service, health := pick("a", "b", serverName), pick("web", "db"), pick(wire.Passing, wire.Warning, wire.Critical)
	switch random.IntN(10) {
	case 0, 1:
		c.catalogRegister(node, service, service, health, pick("v1", "v2"))
	case 2:
		c.put("/v1/catalog/register", wire.Registration{Node: node, Address: pick("10.2.0.1", "10.2.0.2")})
	case 3:
		c.put("/v1/catalog/register", wire.Registration{
			Node: node, Address: "10.1.0.1", SkipNodeUpdate: true, Check: &wire.Check{CheckID: "node", Name: "node", Status: health},
		})
	case 4:
		c.put("/v1/catalog/register", wire.Registration{Node: node, Address: "10.1.0.1", SkipNodeUpdate: true, Service: &wire.Service{
			Kind: "connect-proxy", Service: "proxy", Port: 1, Proxy: wire.Proxy{DestinationServiceName: service},
		}})
	case 5:
		c.put("/v1/catalog/deregister", wire.Deregistration{Node: node, ServiceID: pick(service, service, "proxy", "")})
	case 6:
		c.put("/v1/catalog/deregister", wire.Deregistration{Node: node, CheckID: pick("node", "of-"+service)})
	case 7, 8:
		c.catalogNative(service, "native", pick("10.0.0.1", "10.0.0.2"))
	default:
		if err := c.catalogRemoveNative(service, "native", 0); !fault.Is(status.FromGRPC(err), fault.NotFound) {
			c.must(err)
		}
	}
}

// After every change, a cached response equals a new encoding, and one that differs has a higher index.
func TestCatalog_IndexFollowsEveryChange(t *testing.T) {
	c := newClient(t)
	c.header = http.Header{"Accept-Encoding": {"identity"}}
	paths := strings.Fields(`catalog/nodes catalog/services catalog/service/web catalog/service/consul catalog/connect/web catalog/node/a
		catalog/node-services/n1 catalog/node/addr-10-0-0-1 health/node/a health/node/n1 health/checks/web health/service/web
		health/service/consul health/connect/web health/state/any`)
	last := map[string]*reply{}
	random := rand.New(rand.NewPCG(44, 1))
	for step := range 70 {
		for _, path := range paths {
			now := c.get("/v1/" + path)
			if fresh := c.get(fmt.Sprint("/v1/", path, "?near=nowhere-", step)); fresh.body != now.body {
				t.Fatalf("step %d: %s is cached as\n%s\nbut is\n%s", step, path, now.body, fresh.body)
			}
			if was := last[path]; was != nil && (now.index() < was.index() || now.index() == was.index() && now.body != was.body) {
				t.Fatalf("step %d: %s went from index %d to %d:\n%s\n%s", step, path, was.index(), now.index(), was.body, now.body)
			}
			last[path] = now
		}
		c.catalogChange(random)
	}
}

// catalogMetrics starts a server of its own, and returns a function that reads a metric of its catalog.
func catalogMetrics(t *testing.T) (*client, func(name string) int) {
	reader := sdkmetric.NewManualReader()
	c := ownServer(t, func(cfg *server.Config) {
		cfg.Meter = sdkmetric.NewMeterProvider(sdkmetric.WithReader(reader)).Meter("")
	}).newClient(t)
	return c, func(name string) int {
		var all metricdata.ResourceMetrics
		c.must(reader.Collect(t.Context(), &all))
		for _, m := range all.ScopeMetrics[0].Metrics {
			if m.Name != "supercluster.consul.catalog."+name {
				continue
			}
			if gauge, ok := m.Data.(metricdata.Gauge[int64]); ok {
				return int(gauge.DataPoints[0].Value)
			}
			return int(m.Data.(metricdata.Sum[int64]).DataPoints[0].Value)
		}
		t.Fatalf("there is no metric %s", name)
		return 0
	}
}

func TestCatalog_BlockingQueries(t *testing.T) {
	base, metric := catalogMetrics(t)
	run := func(name string, test func(t *testing.T, c *client)) {
		t.Run(name, func(t *testing.T) {
			c := base.newClient(t)
			c.catalogRegister("a", "web", "w1", wire.Passing)
			test(t, c)
		})
	}
	block := func(c *client, path string, n int) (index uint64, waits []func() *reply) {
		index, before := c.get(path).index(), metric("blocked")
		for range n {
			waits = append(waits, c.start(fmt.Sprint(path, "?index=", index)))
		}
		wait.For(c.t, patience, "the queries block", func() bool { return metric("blocked") == before+n })
		return index, waits
	}

	run("one encoding for all", func(t *testing.T, c *client) {
		index, waits := block(c, "/v1/health/service/WEB", 20)
		before := metric("encodings")
		c.catalogRegister("a", "db", "d1", wire.Critical)
		c.put("/v1/kv/key", "value")
		if now := c.get("/v1/health/service/WEB").index(); now != index {
			t.Errorf("other changes moved the index from %d to %d", index, now)
		}
		c.put("/v1/catalog/deregister", wire.Deregistration{Node: "a", ServiceID: "w1"})
		for _, result := range waits {
			if r := result(); r.body != "[]" || r.index() <= index {
				t.Fatalf("got %s at index %d, after %d", r.body, r.index(), index)
			}
		}
		if n := metric("encodings") - before; n != 1 {
			t.Errorf("%d encodings for one change", n)
		}
	})
	run("a node changes its services", func(_ *testing.T, c *client) {
		_, waits := block(c, "/v1/catalog/service/web", 1)
		c.put("/v1/catalog/register", wire.Registration{Node: "a", Address: "10.9.9.9"})
		waits[0]().want(http.StatusOK, "10.9.9.9")
		_, waits = block(c, "/v1/health/service/web", 1)
		c.put("/v1/catalog/register", wire.Registration{Node: "a", SkipNodeUpdate: true, Check: &wire.Check{CheckID: "disk", Name: "disk"}})
		waits[0]().want(http.StatusOK, "disk")
	})
	run("the list of services follows tags but not health", func(_ *testing.T, c *client) {
		_, waits := block(c, "/v1/catalog/services", 1)
		_, states := block(c, "/v1/health/state/critical", 1)
		c.catalogRegister("a", "web", "w1", wire.Critical)
		states[0]().want(http.StatusOK, "of-w1")
		c.catalogRegister("a", "web", "w1", wire.Critical, "new")
		waits[0]().want(http.StatusOK, `"web":["new"]`)
	})
	run("an index from the future", func(t *testing.T, c *client) {
		index := c.get("/v1/health/service/web").index()
		began := time.Now()
		if r := c.get("/v1/health/service/web?wait=50ms&index=99999999999"); time.Since(began) < 50*time.Millisecond || r.index() != index {
			t.Errorf("got index %d after %v, want %d", r.index(), time.Since(began), index)
		}
	})
	run("an index from another server", func(t *testing.T, c *client) {
		c.catalogRegister("b", "db", "d1", wire.Passing)
		later := c.get("/v1/health/service/db").index()
		if got := c.get(fmt.Sprint("/v1/health/service/web?wait=1ms&index=", later)).index(); got != later {
			t.Errorf("the index went from %d to %d", later, got)
		}
	})
	run("clients vanish", func(t *testing.T, c *client) {
		count, err := strconv.Atoi(os.Getenv("SUPERCLUSTER_BLOCKING_QUERIES"))
		if err != nil {
			count = 500
		}
		goroutines := runtime.NumGoroutine()
		host := strings.TrimPrefix(c.url, "http://")
		var conns []net.Conn
		for i := range count {
			conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", host)
			c.must(err)
			conns = append(conns, conn)
			_, err = fmt.Fprintf(conn, "GET /v1/health/service/s%d?index=99999999999 HTTP/1.1\r\nHost: %s\r\n\r\n", i/2, host)
			c.must(err)
		}
		wait.For(c.t, patience, "all queries block", func() bool { return metric("blocked") == count })
		for _, conn := range conns {
			c.must(conn.Close())
		}
		wait.For(c.t, patience, "nothing is left", func() bool { return metric("blocked") == 0 && runtime.NumGoroutine() < goroutines+20 })
	})
}
