//go:build integration

package consul_test

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"supercluster/api/consul/wire"
	pb "supercluster/api/gen/supercluster/v1"
)

// catalogRegister registers a service with one check on a node whose metadata has its name as `rack`.
func (c *client) catalogRegister(node, service, id, status string, tags ...string) {
	c.t.Helper()
	c.put("/v1/catalog/register", wire.Registration{
		Node: node, Address: "10.1.0.1", NodeMeta: map[string]string{"rack": node},
		Service: &wire.Service{Service: service, ID: id, Port: 80, Tags: tags},
		Check:   &wire.Check{CheckID: "of-" + id, Name: "check", ServiceID: id, Status: status, Output: "output of " + id},
	})
}

func (c *client) catalogNative(service, id, address string, checks ...*pb.Check) {
	c.t.Helper()
	_, err := pb.NewRegistryServiceClient(c.conn).RegisterInstance(c.t.Context(), &pb.RegisterInstanceRequest{Instance: &pb.Instance{
		Tenant: c.tenant, Namespace: c.namespace, Service: service, Id: id, Address: address, Port: 80, Checks: checks,
	}})
	c.must(err)
}

func (c *client) catalogRemoveNative(service, id string, drain time.Duration) error {
	_, err := pb.NewRegistryServiceClient(c.conn).DeregisterInstance(c.t.Context(), &pb.DeregisterInstanceRequest{
		Tenant: c.tenant, Namespace: c.namespace, Service: service, Id: id, Drain: durationpb.New(drain),
	})
	return err
}

// catalogList requires the items of a list, each as NODE/ID with the ID of its check or service.
func (c *client) catalogList(path, want string) {
	c.t.Helper()
	var items []map[string]any
	var got []string
	if r := c.get(path).into(&items); items == nil {
		c.t.Errorf("%s: got %s, want a list", path, r.body)
	}
	for _, item := range items {
		node, id := item["Node"], item["ServiceID"]
		if service, ok := item["Service"].(map[string]any); ok {
			node, id = node.(map[string]any)["Node"], service["ID"]
		} else if check, ok := item["CheckID"]; ok {
			id = check
		}
		got = append(got, strings.TrimSuffix(fmt.Sprint(node, "/", id), "/<nil>"))
	}
	if strings.Join(got, " ") != want {
		c.t.Errorf("%s: got %q, want %q", path, got, want)
	}
}

func TestCatalog_SelectsAndOrders(t *testing.T) {
	c := newClient(t)
	c.catalogRegister("b", "My_Web", "w2", wire.Warning, "v2")
	c.catalogRegister("b", "My_Web", "w1", wire.Passing, "v1", "Primary")
	c.catalogRegister("C", "My_Web", "w3", wire.Critical, "v1")
	c.catalogRegister("a", "My_Web", "w4", wire.Passing)
	c.put("/v1/catalog/register", `{"Node": "a", "SkipNodeUpdate": true, "Service":
		{"Kind": "connect-proxy", "Service": "proxy", "Port": 1, "Proxy": {"DestinationServiceName": "My_Web"}}}`)
	for query, want := range map[string]string{
		"service/My_Web":                      "a/w4 b/w1 b/w2 C/w3",
		"service/my_WEB?merge-central-config": "a/w4 b/w1 b/w2 C/w3",
		"service/my.web":                      "",
		"service/My_Web?tag=V1":               "b/w1 C/w3",
		"service/My_Web?tag=v1&tag=primary":   "b/w1",
		"service/My_Web?tag=":                 "",
		// A blocking query applies the same options.
		"service/My_Web?tag=none&index=1":                  "",
		"service/My_Web?node-meta=rack:b":                  "b/w1 b/w2",
		"service/My_Web?node-meta=rack:b&node-meta=rack:a": "",
		"service/My_Web?near=c":                            "C/w3 a/w4 b/w1 b/w2",
		"service/consul":                                   serverName + "/consul",
		"service/catalog-nodes":                            "",
		"connect/my_web":                                   "a/proxy",
		"connect/proxy":                                    "",
	} {
		c.catalogList("/v1/catalog/"+query, want)
		c.catalogList("/v1/health/"+query, want)
	}
	for path, want := range map[string]string{
		"health/service/My_Web?passing":                                         "a/w4 b/w1",
		"health/service/My_Web?passing=false":                                   "a/w4 b/w1 b/w2 C/w3",
		"health/service/My_Web?filter=" + url.QueryEscape("v2 in Service.Tags"): "b/w2",
		"health/checks/My_Web?node-meta=rack:b":                                 "b/of-w1 b/of-w2",
		"health/node/c":                                                         "C/of-w3",
		"health/node/none":                                                      "",
		"health/state/warning":                                                  "b/of-w2",
		"health/state/any":                                                      "a/of-w4 b/of-w1 b/of-w2 C/of-w3 " + serverName + "/serfHealth",
		"health/ingress/My_Web":                                                 "",
		"catalog/nodes?near=_agent":                                             serverName + " a b C",
		"catalog/nodes?filter=" + url.QueryEscape("Meta.rack == b"):             "b",
	} {
		c.catalogList("/v1/"+path, want)
	}
	for path, want := range map[string]string{
		"services":                  `{"My_Web":["Primary","v1","v2"],"consul":[],"proxy":[]}`,
		"services?node-meta=rack:C": `{"My_Web":["v1"]}`,
		"services?filter=" + url.QueryEscape(`ServiceName matches "^pro"`): `{"proxy":[]}`,
		"node/none":          "null",
		"node-services/none": `{"Node":null,"Services":null}`,
		"datacenters":        `["dc1"]`,
	} {
		if got := c.get("/v1/catalog/" + path).body; got != want {
			t.Errorf("%s: got %s, want %s", path, got, want)
		}
	}
}

func TestCatalog_ServerKeepsItsMetadata(t *testing.T) {
	c := newClient(t)
	c.put("/v1/catalog/register", wire.Registration{Node: serverName, Address: "10.0.0.9", NodeMeta: map[string]string{"rack": "r1"}})
	c.put("/v1/agent/check/register", `{"Name": "disk", "TTL": "1h"}`)
	c.catalogList("/v1/health/state/any?node-meta=rack:r1", "n1/disk n1/serfHealth")
	c.get("/v1/catalog/service/consul?node-meta=rack:r1").want(http.StatusOK, `"Address":"127.0.0.1"`)
}

func TestCatalog_RejectsBadInput(t *testing.T) {
	c := newClient(t)
	for path, want := range map[string]struct {
		status int
		text   string
	}{
		"/v1/health/service/":                {http.StatusBadRequest, "Missing service name"},
		"/v1/catalog/node/":                  {http.StatusBadRequest, "Missing node name"},
		"/v1/health/state/":                  {http.StatusBadRequest, "Missing check state"},
		"/v1/health/service/web?passing=yes": {http.StatusBadRequest, "Invalid value for ?passing"},
		"/v1/catalog/nodes?dc=nowhere":       {http.StatusInternalServerError, "No path to datacenter"},
		"/v1/catalog/nodes?ns=nowhere":       {http.StatusNotFound, "no namespace"},
		// It must not wait first.
		"/v1/health/service/web?filter=a+b&index=99999999999": {http.StatusInternalServerError, "Failed to create boolean expression evaluator"},
	} {
		c.do(http.MethodGet, path, nil).want(want.status, want.text)
	}
}

func TestCatalog_ShowsNativeInstances(t *testing.T) {
	c := newClient(t)
	ttl := &pb.Check{Type: pb.CheckType_CHECK_TYPE_TTL, Ttl: durationpb.New(time.Hour)}
	c.catalogNative("api", "one", "10.0.0.1", ttl)
	c.catalogNative("db", "one", "10.0.0.1", ttl)
	c.catalogNative("web", "v4", "10.0.0.1")
	c.catalogNative("web", "v6", "fd00::")
	c.catalogNative("web", "named", "db.example.org")
	const v6 = "addr-fd00-0000-0000-0000-0000-0000-0000-0000"
	c.catalogList("/v1/health/service/web?passing", "addr-10-0-0-1/v4 "+v6+"/v6 host-db.example.org/named")
	c.catalogList("/v1/health/node/addr-10-0-0-1", "addr-10-0-0-1/serfHealth addr-10-0-0-1/service:api:one:ttl addr-10-0-0-1/service:db:one:ttl")

	var nodes []wire.Node
	c.get("/v1/catalog/nodes").into(&nodes)
	var counts []int
	for _, n := range nodes {
		var byName, byID wire.NodeServices
		c.get("/v1/catalog/node/" + strings.ToUpper(n.Node)).into(&byName)
		c.get("/v1/catalog/node/" + n.ID).into(&byID)
		if byName.Node == nil || byID.Node == nil || byName.Node.ID != n.ID || byID.Node.Node != n.Node || n.Address == "" {
			t.Fatalf("node %+v is %+v by name, and %+v by ID", n, byName.Node, byID.Node)
		}
		counts = append(counts, len(byName.Services))
	}
	if want := []int{3, 1, 1, 1}; !slices.Equal(counts, want) {
		t.Errorf("the nodes have %v services, want %v", counts, want)
	}

	c.must(c.catalogRemoveNative("web", "v4", time.Hour))
	c.catalogList("/v1/health/service/web?passing", v6+"/v6 host-db.example.org/named")
	c.get("/v1/health/checks/web").want(http.StatusOK, "draining")
}

// Callers with different permissions read in turn, so that a shared cache entry would show.
func TestCatalog_OmitsWhatTheCallerMayNotRead(t *testing.T) {
	c := newClient(t)
	c.catalogRegister("a", "web", "w1", wire.Passing)
	c.catalogRegister("a", "web", "w2", wire.Passing)
	c.catalogRegister("a", "db", "d1", wire.Passing)
	with := func(verb, name string) *client {
		role := fmt.Sprint("role-", names.Add(1))
		c.putResource(&pb.Resource{Value: &pb.Resource_Role{Role: &pb.Role{
			Tenant: c.tenant, Name: role, Rules: []*pb.RoleRule{{Verbs: []string{verb}, Kinds: []string{"instance"}, Names: []string{name}}},
		}}})
		return c.as(role)
	}
	callers := []struct {
		*client
		web, state, services string
		output, meta         bool
	}{
		{c.as("reader"), "a/w1 a/w2", "a/of-d1 a/of-w1 a/of-w2 n1/serfHealth", `{"consul":[],"db":[],"web":[]}`, true, true},
		{c.as("proxy"), "a/w1 a/w2", "a/of-d1 a/of-w1 a/of-w2 n1/serfHealth", `{"consul":[],"db":[],"web":[]}`, false, true},
		{with("list", "web/*"), "a/w1 a/w2", "a/of-w1 a/of-w2", `{"web":[]}`, true, false},
		{with("list", "db/*"), "", "a/of-d1", `{"db":[]}`, false, false},
		{with("get", "web/w1@a"), "a/w1", "a/of-w1", `{"web":[]}`, true, false},
		{with("get", "web/w2@a"), "a/w2", "a/of-w2", `{"web":[]}`, true, false},
	}
	for range 2 {
		for i, caller := range callers {
			caller.catalogList("/v1/health/service/web", caller.web)
			caller.catalogList("/v1/health/state/any", caller.state)
			services := caller.get("/v1/catalog/services").want(http.StatusOK, caller.services)
			if filtered := services.header.Get("X-Consul-Results-Filtered-By-ACLs") == "true"; filtered == caller.meta {
				t.Errorf("caller %d: filtered is %v", i, filtered)
			}
			body := caller.get("/v1/health/service/web").body
			if strings.Contains(body, "output of") != caller.output || strings.Contains(body, "rack") != caller.meta {
				t.Errorf("caller %d sees %s", i, body)
			}
		}
	}
	callers[2].catalogList("/v1/catalog/nodes", "")
	callers[2].get("/v1/catalog/node/a").want(http.StatusOK, "null")
	c.as("publisher").do(http.MethodGet, "/v1/health/service/web", nil).want(http.StatusForbidden, "")
	callers[0].do(http.MethodGet, "/v1/health/service/web?ns=default", nil).want(http.StatusForbidden, "")
}
