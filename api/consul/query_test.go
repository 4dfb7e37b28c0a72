//go:build integration

package consul_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	mdns "codeberg.org/miekg/dns"
	"go.opentelemetry.io/otel/metric/noop"
	"google.golang.org/protobuf/proto"

	"supercluster/api/consul/catalog"
	"supercluster/api/consul/endpoint"
	dnsnames "supercluster/api/consul/names"
	"supercluster/api/consul/query"
	"supercluster/api/consul/wire"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/dns"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/plan"
	"supercluster/test/testutil/memregion"
	"supercluster/test/testutil/wait"
)

func (c *client) createQuery(definition string) string {
	c.t.Helper()
	var created struct{ ID string }
	c.do(http.MethodPost, "/v1/query", definition).want(http.StatusOK, "").into(&created)
	return created.ID
}

// executeQuery returns the nodes that a query selects, in their order.
func (c *client) executeQuery(name, parameters string) []string {
	c.t.Helper()
	var result struct{ Nodes []wire.ServiceEntry }
	c.get("/v1/query/" + name + "/execute" + parameters).into(&result)
	nodes := []string{}
	for _, e := range result.Nodes {
		nodes = append(nodes, e.Node.Node)
	}
	return nodes
}

func TestQuery_Lifecycle(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	changed := c.start(fmt.Sprint("/v1/query?index=", c.get("/v1/query").want(http.StatusOK, "[]").index()))
	id := c.createQuery(`{"name":"Geo","token":"the-secret","service":{"service":"web","tags":[]}}`)
	created := changed().want(http.StatusOK, id).want(http.StatusOK, `"Tags":[],"NodeMeta":null`).index()

	var got []query.Definition
	c.get("/v1/query/" + id).into(&got)
	c.put("/v1/query/"+id, got[0])
	if got[0].Name != "Geo" || got[0].Token != "<hidden>" || got[0].CreateIndex != created {
		t.Errorf("read back %+v, created at %d", got[0], created)
	}
	for x := range c.views.View().Queries(registry.NamespaceOf("", c.namespace)).All() {
		if strings.Contains(x.Value, "the-secret") {
			t.Errorf("the token is stored: %s", x.Value)
		}
	}

	c.put("/v1/query/"+id, `{"Name":"renamed","Service":{"Service":"web"}}`)
	c.do(http.MethodGet, "/v1/query/geo/execute", nil).want(http.StatusNotFound, "Query not found")
	c.get("/v1/query/RENAMED/execute").want(http.StatusOK, `"Nodes":[],"DNS":{"TTL":""},"Datacenter":"dc1","Failovers":0`)

	before := c.get("/v1/query").index()
	changed = c.start(fmt.Sprint("/v1/query?index=", before))
	c.do(http.MethodDelete, "/v1/query/"+id, nil).want(http.StatusOK, "")
	if after := changed().want(http.StatusOK, "[]").index(); after <= before {
		t.Errorf("the index went from %d to %d", before, after)
	}
	c.do(http.MethodGet, "/v1/query/"+id, nil).want(http.StatusNotFound, "Query not found")
	c.do(http.MethodDelete, "/v1/query/"+id, nil).want(http.StatusInternalServerError, "Cannot modify non-existent prepared query")
}

func TestQuery_BadInput(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	id := c.createQuery(`{"Name":"taken","Service":{"Service":"web"}}`)
	const web, template = `"Service":{"Service":"web"}`, `"Template":{"Type":"name_prefix_match"}`
	templateID := c.createQuery("{" + template + "," + web + "}")
	for fields, want := range map[string]string{
		web:                                         "Invalid prepared query: Must be bound to a session",
		`"Name":"q"`:                                "Must provide a Service name",
		`"ID":"x","Name":"q",` + web:                "ID must be empty",
		`"Name":"TAKEN",` + web:                     "aliases an existing query name",
		`"Name":"` + id + `",` + web:                "aliases an existing query ID",
		template + "," + web:                        "a query template with an empty name already exists",
		`"Session":"` + id + `",` + web:             "invalid session",
		`"Name":"q","DNS":{"TTL":"10"},` + web:      "Bad DNS TTL",
		`"Name":"q","Template":{"Type":"x"},` + web: "Bad Template.Type",
		`"Name":"q","Template":{"Type":"name_prefix_match","Regexp":"("},` + web:          "Bad Regexp",
		`"Name":"q",` + template + `,"Service":{"Service":"${nope}"}`:                     "Bad format",
		`"Name":"q","Service":{"Service":"web","Failover":{"NearestN":-1}}`:               "Bad NearestN",
		`"Name":"q","Service":{"Service":"web","Failover":{"NearestN":1,"Targets":[{}]}}`: "Targets cannot be populated",
		`"Name":"q","Service":{"Service":"web","Failover":{"Targets":[{"Peer":"p"}]}}`:    "Peer is not supported",
		`"Name":"q","Service":{"Service":"web","Partition":"other"}`:                      "Partition 'other'",
	} {
		c.do(http.MethodPost, "/v1/query", "{"+fields+"}").want(http.StatusInternalServerError, want)
	}
	c.do(http.MethodPost, "/v1/query", "{").want(http.StatusBadRequest, "Request decode failed")
	c.do(http.MethodGet, "/v1/query/"+templateID+"/execute", nil).want(http.StatusInternalServerError, "not by ID")
	c.do(http.MethodGet, "/v1/query/taken/execute?limit=x", nil).want(http.StatusInternalServerError, "Bad limit")
	c.do(http.MethodGet, "/v1/query/taken/execute?dc=nowhere", nil).want(http.StatusInternalServerError, "No path to datacenter")
}

func TestQuery_OneOfConcurrentCreatesGetsTheName(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	var wg sync.WaitGroup
	for i := range 8 {
		wg.Go(func() {
			if _, err := c.send(t.Context(), http.MethodPost, "/v1/query", fmt.Sprintf(`{"Name":"q%d","Service":{"Service":"web"}}`, i%2)); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	var all []query.Definition
	if c.get("/v1/query").into(&all); len(all) != 2 {
		t.Errorf("queries: %+v", all)
	}
}

func TestQuery_Selection(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	c.addToCatalog("a", "10.0.0.1", "passing", `"Service":"web","Tags":["V1","canary"],"Meta":{"build":"7"}`)
	c.addToCatalog("b", "10.0.0.2", "warning", `"Service":"web","Tags":["v1"]`)
	c.addToCatalog("c", "10.0.0.3", "critical", `"Service":"web"`)
	c.addToCatalog("d", "10.0.0.4", "passing", `"Service":"web","Port":1,"Connect":{"Native":true}`)
	c.put("/v1/catalog/register", `{"Node":"d","Address":"10.0.0.4","NodeMeta":{"rack":"r1"}}`)
	id := c.createQuery(`{"Name":"q","Service":{"Service":"web"}}`)
	for fields, want := range map[string]string{
		`"Near":""`: "abd", `"OnlyPassing":true`: "ad", `"IgnoreCheckIDs":["c"]`: "abcd", `"Tags":["v1"]`: "ab", `"Tags":["v1","!CANARY"]`: "b",
		`"ServiceMeta":{"build":"7"}`: "a", `"NodeMeta":{"rack":"r1"}`: "d", `"NodeMeta":{"rack":""}`: "", `"Connect":true`: "d",
	} {
		c.put("/v1/query/"+id, `{"Name":"q","Service":{"Service":"web",`+fields+`}}`)
		if got := strings.Join(slices.Sorted(slices.Values(c.executeQuery(id, ""))), ""); got != want {
			t.Errorf("%s: got %q, want %q", fields, got, want)
		}
	}
	c.createQuery(`{"Name":"agent","Service":{"Service":"web","Near":"_agent"}}`)
	c.createQuery(`{"Name":"ip","Service":{"Service":"web","Near":"_ip"}}`)
	for node, address := range map[string]string{"a": "10.0.0.1", "b": "10.0.0.2", "d": "10.0.0.4"} {
		from := c.withDNSHeader(endpoint.NodeHeader, node).withDNSHeader("X-Forwarded-For", address)
		for _, got := range [][]string{from.executeQuery("agent", "?limit=1"), from.executeQuery("ip", "?limit=1"), c.executeQuery("ip", "?limit=1&near="+node)} {
			if !slices.Equal(got, []string{node}) {
				t.Errorf("nearest to %s: %v", node, got)
			}
		}
		if m := from.dig("agent.query.consul A"); len(m.Answer) != 3 || !strings.HasSuffix(m.Answer[0].String(), address) {
			t.Errorf("nearest to %s: %v", node, m)
		}
	}
}

func TestQuery_Templates(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	c.addToCatalog("a", "10.0.0.1", "passing", `"Service":"mysql-users","Port":1,"Tags":["primary"]`)
	c.addToCatalog("b", "10.0.0.2", "passing", `"Service":"mysql-users","Port":1`)
	c.createQuery(`{"Template":{"Type":"name_prefix_match"},"Service":{"Service":"${name.full}"}}`)
	c.createQuery(`{"Name":"Geo-","Template":{"Type":"name_prefix_match"},"Service":{"Service":"${name.suffix}"}}`)
	c.createQuery(`{"Name":"geo-db","Template":{"Type":"name_prefix_match","Regexp":"^geo-db-([^-]+)-?(.*)$","RemoveEmptyTags":true},
		"Service":{"Service":"mysql-${match(1)}","Tags":["${match(2)}"]}}`)
	c.createQuery(`{"Name":"geo-db-exact","Service":{"Service":"${kept}"}}`)
	for name, want := range map[string]string{
		"anything": `"Service":"anything"`, "geo-web": `"Service":"web"`, "geo-db-users": `"Tags":[]`,
		"geo-db-exact": `"Service":"${kept}"`, "geo-db-exactly": `"Service":"mysql-exactly"`,
	} {
		c.get("/v1/query/"+name+"/explain").want(http.StatusOK, want)
	}
	c.wantDNS(map[string]string{
		"geo-db-users-primary.query.consul A":         "NOERROR | @ A 10.0.0.1 |",
		"geo-db-users.query.consul A":                 "NOERROR | @ A 10.0.0.1, @ A 10.0.0.2 |",
		"geo-none.query.consul A":                     nxdomain,
		"_geo-db-users-primary._tcp.query.consul SRV": "NOERROR | @ SRV 1 1 1 a.node.dc1.consul. | a.node.dc1.consul. A 10.0.0.1",
	})
}

func TestQuery_EndsWithItsSession(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	var session struct{ ID string }
	c.put("/v1/session/create", nil).into(&session)
	id := c.createQuery(`{"Session":"` + session.ID + `","Service":{"Service":"consul"}}`)
	c.createQuery(`{"Name":"q","Session":"` + session.ID + `","Service":{"Service":"consul"}}`)
	c.wantDNS(map[string]string{id + ".query.consul A": "NOERROR | @ A 127.0.0.1 |"})
	before := c.get("/v1/query").index()
	c.put("/v1/session/destroy/"+session.ID, nil)
	c.do(http.MethodGet, "/v1/query/"+id+"/execute", nil).want(http.StatusNotFound, "Query not found")
	if res := c.get("/v1/query").want(http.StatusOK, "[]"); res.index() <= before {
		t.Fatalf("the list has changed, and its index went from %d to %d", before, res.index())
	}
	c.createQuery(`{"Name":"q","Service":{"Service":"consul"}}`)
	wait.For(c.t, patience, "the query is deleted", func() bool { return c.views.View().Queries(registry.NamespaceOf("", c.namespace)).Len() == 1 })
	c.wantDNS(map[string]string{id + ".query.consul A": nxdomain, "q.query.consul A": "NOERROR | @ A 127.0.0.1 |"})
}

func TestQuery_Permissions(t *testing.T) {
	t.Parallel()
	c, other := newClient(t), newClient(t)
	other.addToCatalog("secret", "10.0.0.2", "passing", `"Service":"db"`)
	editor, proxy := c.as("editor"), c.as("proxy")
	id := editor.createQuery(fmt.Sprintf(`{"Name":"db","Service":{"Service":"db","Failover":{"Targets":[{"Namespace":%q}]}}}`, other.namespace))
	c.get("/v1/query/db/execute").want(http.StatusOK, `"Node":"secret"`).want(http.StatusOK, `"Failovers":1`)
	for _, caller := range []*client{editor, proxy} {
		if res := caller.get("/v1/query/db/execute").want(http.StatusOK, `"Nodes":[]`); res.header.Get("X-Consul-Results-Filtered-By-ACLs") != "true" {
			t.Errorf("headers: %v", res.header)
		}
	}
	for _, path := range []string{"/v1/query", "/v1/query/" + id, "/v1/query/db/explain"} {
		proxy.do(http.MethodGet, path, nil).want(http.StatusForbidden, "Permission denied")
	}
	c.as("reader").do(http.MethodDelete, "/v1/query/"+id, nil).want(http.StatusForbidden, "Permission denied")
	outsider := other.as("editor")
	outsider.namespace = c.namespace
	outsider.do(http.MethodGet, "/v1/query/db/execute", nil).want(http.StatusForbidden, "Permission denied")
	outsider.do(http.MethodPut, "/v1/query/"+id, `{"Name":"db","Service":{"Service":"x"}}`).want(http.StatusForbidden, "Permission denied")
}

// withReplicas returns a view that also has the regions dc2 to dc4, and an instance of db in dc2 and dc3.
func (c *client) withReplicas() *registry.View {
	c.t.Helper()
	v := c.views.View()
	tenant, namespace, _ := v.NamespaceIDs(c.tenant, c.namespace)
	put := func(r record.Record) {
		at := record.Position{Shard: r.Key.Shard, Revision: v.At().Of(r.Key.Shard) + 1}
		r.CreateRevision, r.ModifyRevision, r.Version = at.Revision, at.Revision, 1
		v, _ = v.Next([]record.Commit{{Position: at, Events: []record.Event{{Type: record.EventPut, Record: r}}}})
	}
	for _, n := range []byte{2, 3, 4} {
		op, err := memregion.PutRegionOp(&pb.Region{Id: registry.RegionRecordKey([16]byte{n}).Name, Name: fmt.Sprint("dc", n)}, uint32(n))
		c.must(err)
		put(record.Record{Key: op.Txn.Then[0].Key, Value: op.Txn.Then[0].Value, Attributes: op.Txn.Then[0].Attributes})
	}
	for _, n := range []byte{2, 3} {
		value, err := proto.Marshal(&pb.Instance{Address: fmt.Sprintf("10.%d.0.1", n), Port: 5432, Weight: 1})
		c.must(err)
		put(record.Record{Value: value, Origin: record.Origin{Home: [16]byte{n}}, Key: record.Key{
			Shard: record.ShardData, Tenant: tenant, Namespace: namespace, Kind: record.KindInstance, Scope: uint32(n), Name: "db/d1",
		}})
	}
	return v
}

func TestQuery_FailoverToReplicas(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	c.addToCatalog("a", "10.1.0.1", "critical", `"Service":"db"`)
	for name, failover := range map[string]string{
		"none": "", "nearest": `"NearestN":2`, "one": `"NearestN":1`, "listed": `"Datacenters":["unknown","dc1","dc4","DC2","dc3"]`, "targets": `"Targets":[{"Datacenter":"dc3"}]`,
		"last": `"Datacenters":["dc2","dc4"]`, "both": `"Targets":[{"Datacenter":"dc2"},{"Datacenter":"dc3"}]`,
	} {
		c.createQuery(fmt.Sprintf(`{"Name":%q,"Service":{"Service":"db","Failover":{%s}}}`, name, failover))
	}
	v, home := c.withReplicas(), registry.NamespaceOf("", c.namespace)
	// dc2 is the nearest, but it is unreachable.
	reach := &plan.Reach{Regions: []plan.RegionReach{
		{ID: [16]byte{2}, State: plan.StateAway, Cost: time.Millisecond}, {ID: [16]byte{3}, Cost: time.Second}, {ID: [16]byte{4}, Cost: 2 * time.Millisecond},
	}}
	cat, err := catalog.New(catalog.Config{Servers: func() []wire.Server { return nil }, Meter: noop.Meter{}})
	c.must(err)
	queries := query.New(query.Config{Catalog: cat})
	local, _ := v.RegionNamed(regionName)
	for name, want := range map[string]string{"none": "0 0 dc1", "nearest": "1 2 dc3", "one": "0 1 dc4", "listed": "1 3 dc3", "last": "1 2 dc2", "both": "1 2 dc3", "targets": "1 1 dc3"} {
		d, _ := queries.Resolve(v, home, name)
		res := queries.Execute(v, d, &query.Execution{Namespace: home, Region: local, Reach: reach})
		if got := fmt.Sprint(len(res.Entries), res.Failovers, " "+res.Region.Name); got != want {
			t.Errorf("%s: instances, failovers and region are %s, want %s", name, got, want)
		}
	}

	reach.Regions[0].State, reach.Regions[0].Staleness = plan.StateSuspect, 1
	for name, want := range map[string]string{"nearest": "dc3", "listed": "dc3", "both": "dc3", "last": "dc2"} {
		d, _ := queries.Resolve(v, home, name)
		if res := queries.Execute(v, d, &query.Execution{Namespace: home, Region: local, Reach: reach}); res.Region.Name != want {
			t.Errorf("%s selects %s while dc2 is frozen, want %s", name, res.Region.Name, want)
		}
	}

	server := dns.New(dns.Config{View: func() *registry.View { return v }, Reach: func() *plan.Reach { return reach }, Region: regionName, Addr: "127.0.0.1:0"})
	server.SetCatalog(&dnsnames.Names{Catalog: cat, Queries: queries})
	c.must(server.Listen())
	stopped := make(chan error, 1)
	go func() { stopped <- server.Run(t.Context()) }()
	t.Cleanup(func() { c.must(<-stopped) })
	for question, want := range map[string]string{
		"db.service.consul A":        nxdomain,
		"db.service.dc4.consul A":    nxdomain,
		"db.service.dc2.consul A":    "NOERROR | db.service.dc2.consul. A 10.2.0.1 |",
		"none.query.dc3.consul A":    "NOERROR | none.query.dc3.consul. A 10.3.0.1 |",
		"listed.query.consul SRV":    "NOERROR | listed.query.consul. SRV 1 1 5432 0a030001.addr.dc3.consul. | 0a030001.addr.dc3.consul. A 10.3.0.1",
		"none.query.dc2.consul A":    "NOERROR | none.query.dc2.consul. A 10.2.0.1 |",
		"targets.query.dc2.consul A": "NOERROR | targets.query.dc2.consul. A 10.3.0.1 |",
	} {
		m := &mdns.Msg{Data: server.Exchange(dnsQuestion(t, question).Data, dns.Client{Namespace: home})}
		c.must(m.Unpack())
		if digest(m) != want {
			t.Errorf("%s:\n got %s\nwant %s", question, digest(m), want)
		}
	}
	reach = &plan.Reach{Regions: []plan.RegionReach{{ID: [16]byte{2}, State: plan.StateAway, Staleness: 1, Lost: true}}}
	for _, question := range []string{"db.service.dc2.consul A", "none.query.dc2.consul A"} {
		m := &mdns.Msg{Data: server.Exchange(dnsQuestion(t, question).Data, dns.Client{Namespace: home})}
		c.must(m.Unpack())
		if m.Rcode != mdns.RcodeServerFailure {
			t.Errorf("%s while dc2 is lost: got %s", question, digest(m))
		}
	}
}
