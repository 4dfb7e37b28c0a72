//go:build integration

package consul_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"supercluster/api/consul/wire"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/server"
	"supercluster/region"
	"supercluster/region/regioninfo"
	"supercluster/test/testutil/wait"
)

const (
	catalogRegister   = "/v1/catalog/register"
	catalogDeregister = "/v1/catalog/deregister"
	firstNodeID       = "11111111-1111-1111-1111-111111111111"
	secondNodeID      = "22222222-2222-2222-2222-222222222222"
)

// putAtOnce sends n requests concurrently, and returns their statuses.
func putAtOnce(n int, request func(i int) (c *client, path, body string)) []int {
	statuses := make([]int, n)
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() {
			c, path, body := request(i)
			if r, err := c.send(c.t.Context(), http.MethodPut, path, body); err == nil {
				statuses[i] = r.status
			}
		})
	}
	wg.Wait()
	return statuses
}

func wantAllOK(t *testing.T, statuses []int) {
	t.Helper()
	for i, status := range statuses {
		if status != http.StatusOK {
			t.Fatalf("request %d has the status %d", i, status)
		}
	}
}

// twoServers presents a region of one node as two servers.
type twoServers struct{ *region.Region }

func (r twoServers) Nodes() []regioninfo.NodeStatus {
	return []regioninfo.NodeStatus{{Name: serverName, Raft: "192.0.2.1:1", Self: true}, {Name: "n2", Raft: "192.0.2.2:1", Self: true}}
}

// clientsOfTwoServers returns clients of two servers that share their state but nothing else.
func clientsOfTwoServers(t *testing.T) [2]*client {
	var cfg server.Config
	first := ownServer(t, func(c *server.Config) {
		r, _ := c.Region.(*region.Region)
		c.Region = twoServers{r}
		cfg = *c
	}).newClient(t)
	cfg.Node = "n2"
	api, err := server.New(cfg)
	first.must(err)
	var listeners [2]net.Listener
	for i := range listeners {
		listeners[i], err = new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
		first.must(err)
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	done := make(chan error)
	go func() { done <- api.Run(ctx, listeners[0], listeners[1]) }()
	t.Cleanup(func() {
		first.http.CloseIdleConnections()
		cancel()
		first.must(<-done)
	})
	second, s := *first, *first.testServer
	second.testServer, s.url = &s, "http://"+listeners[1].Addr().String()
	return [2]*client{first, &second}
}

func TestRegister_SeveralServers(t *testing.T) {
	servers := clientsOfTwoServers(t)
	a, b := servers[0], servers[1]

	// In Consul, a heartbeat that reaches another server fails (networknt/light-4j#458).
	t.Run("behind a load balancer", func(t *testing.T) {
		wantAllOK(t, putAtOnce(2, func(i int) (*client, string, string) {
			return servers[i], agentRegister, `{"Name":"web","Address":"192.0.2.9","Port":1,"Check":{"CheckID":"beat","TTL":"1h"}}`
		}))
		for _, c := range servers {
			c.put("/v1/agent/check/fail/beat", nil)
			c.put("/v1/agent/check/pass/beat", nil)
			c.get("/v1/agent/health/service/id/web")
			c.put(agentRegister, `{"Name":"exporter","Port":1}`) // one on each node
		}
		if web, exporters := a.storedInstances("web"), a.storedInstances("exporter"); len(web) != 1 || len(exporters) != 2 {
			t.Fatalf("got %v and %v", web, exporters)
		}
		a.put("/v1/agent/service/deregister/exporter", nil)
		a.put("/v1/agent/service/deregister/exporter", nil)
		b.do(http.MethodGet, "/v1/agent/service/exporter", nil).want(http.StatusNotFound, "")
	})

	t.Run("concurrent checks", func(t *testing.T) {
		a.put(agentRegister, `{"Name":"busy"}`)
		wantAllOK(t, putAtOnce(16, func(i int) (*client, string, string) {
			return servers[i%2], agentRegisterCheck, fmt.Sprintf(`{"Name":"c%d","ServiceID":"busy","TTL":"1h"}`, i)
		}))
		if checks := a.storedInstances("busy")[0].GetChecks(); len(checks) != 16 {
			t.Fatalf("%d of 16 checks remain", len(checks))
		}
	})

	t.Run("colliding names", func(t *testing.T) {
		for round := range 5 {
			statuses := putAtOnce(2, func(i int) (*client, string, string) {
				return servers[i], agentRegister, fmt.Sprintf(`{"Name":"x%c%d"}`, "_."[i], round)
			})
			if stored := a.storedInstances(fmt.Sprint("x-", round)); statuses[0]+statuses[1] != http.StatusOK+http.StatusConflict || len(stored) != 1 {
				t.Fatalf("got the statuses %v and %v", statuses, stored)
			}
		}
	})
}

func TestRegister_UnchangedRegistrationWritesNothing(t *testing.T) {
	c := newClient(t)
	register := func() (revisions string) {
		c.put(agentRegister, `{"Name":"web","Address":"10.0.0.1","Port":1,"Tags":["b","a"],"Check":{"TTL":"1h","Status":"passing","DeregisterCriticalServiceAfter":"1h"}}`)
		c.put(catalogRegister, `{"Node":"Db1","Address":"10.0.0.2","NodeMeta":{"a":"b"},"Service":{"Service":"db"},
			"Checks":[{"Name":"up","ServiceID":"db","Status":"passing"},{"CheckID":"serfHealth","Status":"passing","Definition":{"TTL":"1h"}}]}`)
		c.put("/v1/agent/check/pass/service:web", nil)
		c.put("/v1/agent/maintenance?enable=false", nil)
		c.put(catalogDeregister, `{"Node":"db1","ServiceID":"missing"}`)
		for s := range c.views.View().Services(c.tenant, c.namespace) {
			revisions += fmt.Sprintln(s.Key.Name, len(s.Instances), s.Revision)
		}
		return revisions
	}
	if first, second := register(), register(); first != second || strings.Count(first, " 1 ") != 3 {
		t.Fatalf("the revisions changed from\n%sto\n%s", first, second)
	}
	checks := c.get("/v1/health/checks/db").body
	c.put(catalogRegister, `{"Node":"db1","SkipNodeUpdate":true,"Service":{"Service":"db","Port":1},"Check":{"Name":"up","ServiceID":"db","Status":"passing"}}`)
	if after := c.get("/v1/health/checks/db").body; after != checks {
		t.Fatalf("a change of the service has changed its check from %s to %s", checks, after)
	}
}

func TestRegister_ServicesFollowTheirNode(t *testing.T) {
	c := newClient(t)
	const services = 300 // more than fit into one transaction
	for batch := range services / 50 {
		wantAllOK(t, putAtOnce(50, func(i int) (*client, string, string) {
			return c, catalogRegister, fmt.Sprintf(`{"Node":"n","Address":"10.0.0.1","Service":{"ID":"w%d-%d","Service":"web","Port":1}}`, batch, i)
		}))
	}
	c.put(catalogRegister, `{"Node":"n","SkipNodeUpdate":true,"Address":"10.9.9.9","Service":{"Service":"db","Address":"10.0.0.1","Port":1}}`)
	c.get("/v1/catalog/service/db").want(http.StatusOK, `"Address":"10.0.0.1"`)
	c.put(catalogRegister, `{"Node":"N","Address":"db.example.com"}`)
	moved := 0
	for _, in := range c.storedInstances("web") {
		if in.GetAddress() == "db.example.com" {
			moved++
		}
	}
	if db := c.storedInstances("db")[0]; moved != services || db.GetAddress() != "10.0.0.1" {
		t.Fatalf("%d of %d services have moved, and db is at %s", moved, services, db.GetAddress())
	}
	c.put(catalogDeregister, `{"Node":"n"}`)
	for s := range c.views.View().Services(c.tenant, c.namespace) {
		t.Errorf("%d instances of %s remain", len(s.Instances), s.Key.Name)
	}
}

func TestRegister_NodeIDs(t *testing.T) {
	c := newClient(t)
	node := func(id, name, serf string) string {
		return fmt.Sprintf(`{"ID":%q,"Node":%q,"Address":"10.0.0.1","Service":{"Service":"web"},"Check":{"CheckID":"serfHealth","Status":"passing","Definition":{"TTL":%q}}}`, id, name, serf)
	}
	c.put(catalogRegister, node(firstNodeID, "old", "1h"))
	c.put(catalogRegister, node(firstNodeID, "new", "1h"))
	if nodes, web := c.storedInstances("catalog-nodes"), c.storedInstances("web"); len(nodes) != 1 || len(web) != 1 || web[0].GetNode() != "new" {
		t.Fatalf("after a rename: %v and %v", nodes, web)
	}
	for _, name := range []string{"NEW", serverName} {
		c.do(http.MethodPut, catalogRegister, node(secondNodeID, name, "1h")).want(http.StatusInternalServerError, "is reserved by node")
	}
	// The name of an agent that has died becomes free without an operator (hashicorp/consul#9551).
	c.put(catalogRegister, node(firstNodeID, "new", "20ms"))
	wait.For(c.t, patience, "the node's TTL expires", func() bool { return c.storedInstances("web")[0].GetHealth() == pb.Health_HEALTH_CRITICAL })
	c.put(catalogRegister, node(secondNodeID, "new", "1h"))
	c.get("/v1/health/service/web?passing").want(http.StatusOK, secondNodeID)
}

func TestRegister_LeavesAnOrdinaryServiceWithTheNameOfTheNodes(t *testing.T) {
	c := newClient(t)
	_, err := pb.NewRegistryServiceClient(c.conn).RegisterInstance(t.Context(), &pb.RegisterInstanceRequest{
		Instance: &pb.Instance{Namespace: c.namespace, Service: "catalog-nodes", Id: "n", Address: "10.0.0.7", Port: 1},
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"n", "other"} {
		c.do(http.MethodPut, catalogRegister, `{"Node":"`+name+`","Address":"10.0.0.1"}`).want(http.StatusConflict, "has an ordinary service")
	}
	c.put(catalogDeregister, `{"Node":"n"}`)
	if got := c.storedInstances("catalog-nodes"); len(got) != 1 || got[0].GetPort() != 1 {
		t.Errorf("instances of the service: %v", got)
	}
}

func TestRegister_InvalidRegistrationChangesNothing(t *testing.T) {
	c := newClient(t)
	const node = `"Node":"n","Address":"10.0.0.1",`
	for body, text := range map[string]string{
		`"Address":"10.0.0.1"`:                            "Must provide node",
		`"Node":"n"`:                                      "Must provide address",
		node + `"ID":"x"`:                                 "Bad node ID: uuid string is wrong length",
		node + `"PeerName":"p"`:                           "PeerName",
		node + `"Datacenter":"other"`:                     "No path to datacenter",
		node + `"Service":{"ID":"x"}`:                     "Must provide service name",
		node + `"Check":{"Name":"c","Node":"other"}`:      "doesn't match register request node",
		node + `"Check":{"Name":"c","ServiceID":"other"}`: "Unknown service ID 'other' for check ID 'c'",
	} {
		c.do(http.MethodPut, catalogRegister, "{"+body+"}").want(http.StatusInternalServerError, text)
	}
	if nodes := c.storedInstances("catalog-nodes"); len(nodes) > 0 {
		t.Fatalf("registered %v", nodes)
	}
	_, err := pb.NewRegistryServiceClient(c.conn).RegisterInstance(t.Context(), &pb.RegisterInstanceRequest{
		Instance: &pb.Instance{Namespace: c.namespace, Service: "native", Id: "i", Address: "10.0.0.7", Port: 1},
	})
	c.must(err)
	c.do(http.MethodPut, catalogDeregister, `{"Node":"addr-10-0-0-7","ServiceID":"i"}`).want(http.StatusBadRequest, "native API")
}

func TestRegister_UnknownFields(t *testing.T) {
	c := newClient(t)
	const node = `{"Node":"n","Address":"10.0.0.1",`
	for _, rest := range []string{`"Meta":{}}`, `"Service":{"Name":"web"}}`, `"Check":{"Name":"c","TTL":"1s"}}`, `"Checks":[{"Name":"c","ID":"c"}]}`} {
		c.do(http.MethodPut, catalogRegister, node+rest).want(http.StatusBadRequest, "Request decode failed: json: unknown field")
	}
	c.put(catalogRegister, node+`"Token":"","ModifyIndex":1,"Check":{"check_id":"c","PeerName":"","Definition":{"TCP":"db:1","IntervalDuration":1}}}`)
	c.do(http.MethodPut, catalogDeregister, node+`"Service":"web"}`).want(http.StatusBadRequest, "unknown field") // it would delete the node
	c.get("/v1/health/node/n").want(http.StatusOK, `"TCP":"db:1"`)
}

func TestRegister_TokenForOneService(t *testing.T) {
	c := newClient(t)
	role := "web-" + c.namespace
	c.putResource(&pb.Resource{Value: &pb.Resource_Role{Role: &pb.Role{Tenant: c.tenant, Name: role, Rules: []*pb.RoleRule{
		{Verbs: []string{"get", "list", "put", "delete", "heartbeat"}, Kinds: []string{"instance"}, Names: []string{"web/*"}},
	}}}})
	web := c.as(role)
	const node = `"Node":"n","Address":"10.0.0.1"`
	c.put(catalogRegister, `{`+node+`,"Service":{"Service":"db"},"Check":{"Name":"up","ServiceID":"db"}}`)
	c.put(agentRegister, `{"Name":"db","Check":{"CheckID":"up","TTL":"1h"}}`)
	web.put(catalogRegister, `{`+node+`,"Service":{"Service":"web"}}`)
	web.put(agentRegister, `{"Name":"web","Check":{"TTL":"1h"}}`)
	web.put("/v1/agent/check/pass/service:web", nil)
	for _, request := range [][2]string{
		{agentRegister, `{"Name":"db"}`},
		{agentRegister, `{"Name":"web","ID":"db"}`},
		{agentRegister, `{"Name":"web","Check":{"CheckID":"up","TTL":"1h"}}`},
		{agentRegisterCheck, `{"Name":"node","TTL":"1h"}`},
		{"/v1/agent/check/pass/up"},
		{"/v1/agent/check/deregister/up"},
		{"/v1/agent/service/deregister/db"},
		{"/v1/agent/service/maintenance/db?enable=true"},
		{"/v1/agent/maintenance?enable=true"},
		{catalogRegister, `{` + node + `,"Service":{"Service":"db"}}`}, // although it changes nothing
		{catalogRegister, `{` + node + `,"Check":{"Name":"up","ServiceID":"db","Status":"passing"}}`},
		{catalogRegister, `{"Node":"n","Address":"10.6.6.6","Service":{"Service":"web"}}`},
		{catalogRegister, `{"Node":"new","Address":"10.0.0.1","Service":{"Service":"web"}}`},
		{catalogDeregister, `{"Node":"n"}`},
		{catalogDeregister, `{"Node":"n","ServiceID":"db"}`},
		{catalogDeregister, `{"Node":"n","CheckID":"up"}`},
	} {
		web.do(http.MethodPut, request[0], request[1]).want(http.StatusForbidden, "Permission denied")
	}
	web.do(http.MethodPut, "/v1/txn", `[{"Service":{"Verb":"delete","Node":"n","Service":{"ID":"db"}}}]`).want(http.StatusConflict, "Permission denied")
	web.do(http.MethodGet, "/v1/agent/service/db", nil).want(http.StatusForbidden, "")
	seen := web.get("/v1/agent/services").want(http.StatusOK, `"web"`).body + web.get("/v1/agent/checks").body +
		web.put("/v1/txn", `[{"Service":{"Verb":"get","Node":"n","Service":{"ID":"db"}}}]`).body
	if strings.Contains(seen, `"db"`) {
		t.Fatalf("the token sees %s", seen)
	}
	web.put(catalogDeregister, `{"Node":"n","ServiceID":"web"}`)
	web.put("/v1/agent/service/deregister/web", nil)
}

func TestRegister_TransactionsAreAtomicWithKeys(t *testing.T) {
	c := newClient(t)
	const (
		create = `{"KV":{"Verb":"set","Key":"k"}},{"Node":{"Verb":"cas","Node":{"Node":"n","Address":"10.0.0.1"}}},
			{"Service":{"Verb":"set","Node":"n","Service":{"Service":"web","Port":1}}},
			{"Check":{"Verb":"set","Check":{"Node":"n","CheckID":"up","ServiceID":"web"}}}`
		cas = `[{"Check":{"Verb":"cas","Check":{"Node":"n","CheckID":"up","ServiceID":"web","Status":"passing","Output":"%d","ModifyIndex":%d}}}]`
	)
	c.do(http.MethodPut, "/v1/txn", `[`+create+`,{"KV":{"Verb":"get","Key":"missing"}}]`).want(http.StatusConflict, `"OpIndex":4`)
	c.do(http.MethodPut, "/v1/txn", `[`+create+`,{"Check":{"Verb":"get","Check":{"Node":"n","CheckID":"x"}}}]`).want(http.StatusConflict, "doesn't exist")
	c.do(http.MethodGet, "/v1/kv/k", nil).want(http.StatusNotFound, "")

	var out struct {
		Results []struct{ KV, Node, Service, Check wire.Indexes }
	}
	c.put("/v1/txn", `[`+create+`]`).into(&out)
	r := out.Results
	if len(r) != 4 || r[1].Node != r[0].KV || r[2].Service != r[0].KV || r[3].Check != r[0].KV {
		t.Fatalf("the results have different indexes: %+v", r)
	}
	c.do(http.MethodPut, "/v1/txn", `[`+create+`]`).want(http.StatusConflict, "index is stale")

	won := 0
	for _, status := range putAtOnce(8, func(i int) (*client, string, string) {
		return c, "/v1/txn", fmt.Sprintf(cas, i, r[3].Check.ModifyIndex)
	}) {
		if status == http.StatusOK {
			won++
		}
	}
	if won != 1 {
		t.Fatalf("%d writers have won the same check-and-set", won)
	}
	c.put("/v1/txn", `[{"Node":{"Verb":"delete","Node":{"Node":"n"}}},{"KV":{"Verb":"delete","Key":"k"}}]`)
	if web := c.storedInstances("web"); len(web) > 0 {
		t.Fatalf("%v remains", web)
	}
}
