//go:build integration

package consul_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"go.opentelemetry.io/otel/metric/noop"
	"google.golang.org/protobuf/proto"

	"supercluster/api/consul/agents"
	"supercluster/api/consul/catalog"
	"supercluster/api/consul/consulacl"
	"supercluster/api/consul/wire"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

func TestACL_RulesApplyToTheSpellingOfANode(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	app := c.withRules(`node_prefix "web" { policy = "write" }`, `service_prefix "" { policy = "write" }`)
	register := func(node string) string {
		return fmt.Sprintf(`{"Node": %q, "Address": "192.0.2.1", "Service": {"Service": "shop"}}`, node)
	}
	app.put(catalogRegister, register("web1"))
	app.isDenied(http.MethodPut, catalogRegister, register("WEB1"))
	app.isDenied(http.MethodPut, "/v1/catalog/deregister", `{"Node": "WEB1"}`)
	app.isDenied(http.MethodPut, agents.HeartbeatPath, `{"TTL": "1m", "Node": {"Node": "WEB3", "ID": "5f0c6c1e-7d0a-4a53-9c1e-0d5f6b1a2c3e", "Address": "192.0.2.3"}}`)
	app.get("/v1/catalog/node/WEB1").want(http.StatusOK, `"Node":"web1"`)

	c.put(catalogRegister, register("WEB2"))
	for _, path := range []string{"catalog/nodes", "catalog/node/web2", "health/service/shop", "health/state/any"} {
		c.get("/v1/" + path) // the response is now cached
		app.omits("/v1/"+path, "WEB2")
	}
	for node, want := range map[string]agents.Rights{"web1": agents.Read | agents.Write | agents.Delete | agents.Renew, "WEB1": 0} {
		var got []agents.Rights
		app.do(http.MethodPost, agents.PermissionsPath, agents.Question{Node: node, Subjects: []agents.Subject{{}}}).want(http.StatusOK, "").into(&got)
		if want |= agents.HideAgent | agents.KeepAgent; got[0] != want {
			t.Errorf("the rights on %s are %b, want %b", node, got[0], want)
		}
	}

	c.put("/v1/agent/check/register", `{"Name": "disk", "TTL": "1h"}`)
	upper, lower := c.withRules(`node "N1" { policy = "write" }`), c.withRules(`node "n1" { policy = "write" }`)
	upper.omits("/v1/agent/checks", "disk")
	lower.get("/v1/agent/checks").want(http.StatusOK, "disk")
	for _, path := range []string{"check/pass/disk", "maintenance?enable=true", "check/deregister/disk"} {
		upper.isDenied(http.MethodPut, "/v1/agent/"+path, nil)
		lower.put("/v1/agent/"+path, nil)
	}
}

func TestACL_ReverseDNSAppliesNodeRules(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	c.put(catalogRegister, `{"Node": "web1", "Address": "192.0.2.1", "Service": {"Service": "shop"}}`)
	c.put(catalogRegister, `{"Node": "WEB2", "Address": "192.0.2.2", "Service": {"Service": "shop", "Address": "192.0.2.3"}}`)
	owners := map[string]string{"192.0.2.1": "web1.node", "192.0.2.2": "WEB2.node", "192.0.2.3": "shop.service", "127.0.0.1": "n1.node"}
	const services, nodes = `service_prefix "" { policy = "read" } `, `node_prefix "" { policy = "read" } `
	for _, test := range []struct{ name, rules, visible string }{
		{"all nodes", services + nodes, "web1.node WEB2.node shop.service n1.node"},
		{"no nodes", services, ""},
		{"spelling", services + `node_prefix "web" { policy = "read" }`, "web1.node"},
		{"denied node", services + nodes + `node "web1" { policy = "deny" }`, "WEB2.node shop.service n1.node"},
		{"no services", `node "WEB2" { policy = "read" }`, "WEB2.node"},
	} {
		t.Run(test.name, func(t *testing.T) {
			answers := map[string]string{}
			for address, owner := range owners {
				answers[address+" PTR"] = "NXDOMAIN | |"
				if strings.Contains(test.visible, owner) {
					answers[address+" PTR"] = "NOERROR | @ PTR " + owner + ".dc1.consul. |"
				}
			}
			admin := *c
			admin.t = t
			admin.withRules(test.rules).wantDNS(answers)
		})
	}
}

// Without its record, the spelling of a node of another region is not known.
func TestACL_NodesThatAreNotExported(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	v := c.withReplicas()
	tenant, namespace, _ := v.NamespaceIDs(c.tenant, c.namespace)
	value, err := proto.Marshal(&pb.Instance{Address: "10.2.0.2", Port: 80, Weight: 1, Node: "web2", Consul: &pb.ConsulService{Id: "shop"}})
	c.must(err)
	at := record.Position{Shard: record.ShardData, Revision: v.At().Data + 1}
	v, _ = v.Next([]record.Commit{{Position: at, Events: []record.Event{{Type: record.EventPut, Record: record.Record{
		Key:   record.Key{Shard: at.Shard, Tenant: tenant, Namespace: namespace, Kind: record.KindInstance, Scope: 2, Name: "shop/shop@web2"},
		Value: value, Origin: record.Origin{Home: [16]byte{2}}, CreateRevision: at.Revision, ModifyRevision: at.Revision, Version: 1,
	}}}}})
	cat, err := catalog.New(catalog.Config{Servers: func() []wire.Server { return nil }, Meter: noop.Meter{}})
	c.must(err)
	reader, err := cat.Read(v, registry.NamespaceOf(c.tenant, c.namespace), "dc2")
	c.must(err)
	for prefix, want := range map[string]bool{"": true, "web": false} {
		policy, err := consulacl.Parse(fmt.Sprintf(`service "shop" { policy = "read" } node_prefix %q { policy = "read" }`, prefix))
		c.must(err)
		limited := reader.For(&access.Principal{
			Credential: access.Credential{Granted: true},
			Rights:     access.NewRights([]access.Source{{Tenant: c.tenant, Rules: consulacl.Compile(policy.Rules)}}),
		})
		if _, found := limited.Node("web2"); found != want || len(limited.Service("shop")) > 0 != want {
			t.Errorf("with the prefix %q, the node and its service should be visible: %t", prefix, want)
		}
	}
}

func TestACL_ProxiesRequireTheNameOfTheirDestination(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	c.put(catalogRegister, `{"Node": "a", "Address": "192.0.2.1", "Service": `+
		`{"Service": "proxy", "Port": 1, "Kind": "connect-proxy", "Proxy": {"DestinationServiceName": "web"}}}`)
	app := c.withRules(`node_prefix "" { policy = "read" }`, `service "proxy" { policy = "read" }`, `service "web" { policy = "read" }`)
	app.get("/v1/health/connect/web").want(http.StatusOK, "connect-proxy")
	app.omits("/v1/health/connect/WEB", "connect-proxy")
}

func TestACL_SpellingsInAnotherDatacenter(t *testing.T) {
	d := newDatacenters(t)
	policy := d.here.policy(`service_prefix "web_" { policy = "write" }` + "\n" + `node_prefix "app" { policy = "write" }`)
	app, token := d.here.holding(d.here.put("/v1/acl/token", `{"Policies": [{"ID": "`+policy+`"}]}`))
	d.there.putResource(&pb.Resource{Value: &pb.Resource_Binding{Binding: &pb.Binding{
		Tenant: "store", Name: "peer", Roles: []string{"editor"},
		Subjects: []*pb.Subject{{Type: &pb.Subject_Region{Region: &pb.RegionSubject{Name: "west", Caller: "shop/consul:" + token.AccessorID}}}},
	}}})
	register := func(node, id, service string) string {
		return fmt.Sprintf(`{"Node": %q, "Address": "192.0.2.1", "Service": {"ID": %q, "Service": %q}, "Check": {"Name": %[2]q, "ServiceID": %[2]q}}`, node, id, service)
	}
	for _, body := range []string{register("host", "api", "web_api"), register("host", "shop", "web-shop"), register("app1", "x", "web_api"), register("APP2", "x", "web_api")} {
		d.there.put(catalogRegister, body)
	}
	const registration, deregistration, txn = catalogRegister + "?dc=dc2", "/v1/catalog/deregister?dc=dc2", "/v1/txn?dc=dc2"
	for _, body := range []string{register("host", "ui", "web-ui"), register("host", "shop", "web_api"), register("APP3", "x", "web_api")} {
		app.isDenied(http.MethodPut, registration, body)
	}
	for _, body := range []string{`{"Node": "host", "ServiceID": "shop"}`, `{"Node": "host", "CheckID": "shop"}`, `{"Node": "APP2"}`} {
		app.isDenied(http.MethodPut, deregistration, body)
	}
	for _, op := range []string{
		`"Service": {"Verb": "set", "Node": "host", "Service": {"Service": "WEB_ui"}}`,
		`"Service": {"Verb": "set", "Node": "host", "Service": {"Service": "web_proxy", "Port": 1, "Kind": "connect-proxy", "Proxy": {"DestinationServiceName": "db"}}}`,
		`"Service": {"Verb": "delete", "Node": "host", "Service": {"ID": "shop", "Service": "web_api"}}`,
		`"Check": {"Verb": "delete", "Check": {"Node": "host", "CheckID": "shop", "ServiceID": "shop", "ServiceName": "web_api"}}`,
		`"Node": {"Verb": "set", "Node": {"Node": "APP3", "Address": "192.0.2.3"}}`,
	} {
		app.do(http.MethodPut, txn, "[{"+op+"}]").want(http.StatusConflict, `missing permission in region \"west\"`)
	}
	for op, want := range map[string]bool{
		`"Service": {"Verb": "get", "Node": "host", "Service": {"ID": "api"}}`:   true,
		`"Service": {"Verb": "get", "Node": "host", "Service": {"ID": "shop"}}`:  false,
		`"Check": {"Verb": "get", "Check": {"Node": "host", "CheckID": "shop"}}`: false,
		`"Node": {"Verb": "get", "Node": {"Node": "APP1"}}`:                      true,
		`"Node": {"Verb": "get", "Node": {"Node": "app2"}}`:                      false,
	} {
		if body := app.put(txn, "[{"+op+"}]").body; strings.Contains(body, "ModifyIndex") != want {
			t.Errorf("%s returns %s", op, body)
		}
	}
	app.put(txn, `[{"Service": {"Verb": "set", "Node": "host", "Service": {"Service": "web_ui"}}}]`)
	app.put(registration, register("app3", "x", "web_api"))
	app.put(deregistration, `{"Node": "host", "ServiceID": "api"}`)
	app.put(deregistration, `{"Node": "app1"}`)
	d.there.get("/v1/health/checks/web-shop").want(http.StatusOK, `"CheckID":"shop"`)
}
