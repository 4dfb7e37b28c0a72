package programs

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/procs"
)

// consulSource is a real Consul server with ACLs. Its instance i of each service is on the node `node-i`.
type consulSource struct {
	*session
	address, token string
	dns            string
	client         *http.Client
	process        *procs.Process
}

func startConsulSource(s *session) source { return startConsul(s) }

func startConsul(s *session) *consulSource {
	ports, err := procs.FreePorts(4)
	s.Must(err)
	c := &consulSource{session: s, address: fmt.Sprint("http://127.0.0.1:", ports[0]), dns: fmt.Sprint("127.0.0.1:", ports[3]), token: rand.Text()}
	c.client = &http.Client{Transport: &http.Transport{}}
	s.Cleanup(c.client.CloseIdleConnections)
	config, err := json.Marshal(object{
		"server": true, "bootstrap": true, "node_name": "server", "data_dir": "consul-data", "bind_addr": "127.0.0.1", "log_level": "warn",
		"disable_update_check": true, "performance": object{"raft_multiplier": 1},
		"ports": object{"http": ports[0], "server": ports[1], "serf_lan": ports[2], "serf_wan": -1, "dns": ports[3]},
		"acl":   object{"enabled": true, "default_policy": "deny", "tokens": object{"master": c.token, "agent": c.token}},
	})
	s.Must(err)
	s.Write("consul.json", string(config))
	c.launch()
	return c
}

func (c *consulSource) launch() {
	c.process = c.start("consul", c.installed("consul/bin/consul"), "agent", "-config-file", "consul.json")
	c.eventually("Consul", func(ctx context.Context) error {
		var entries []object
		if err := c.call(ctx, http.MethodGet, "health/service/consul?consistent", nil, &entries); err != nil {
			return err
		}
		return same(len(entries), 1)
	}, c.process)
}

func (c *consulSource) stop() { c.Must(c.process.Kill()) }

func (c *consulSource) url() string { return c.address }

func (c *consulSource) spec(address string) object {
	return object{"secret": c.token, "consul": object{"address": address, "token_secret": "credential"}}
}

func (c *consulSource) call(ctx context.Context, method, path string, body, into any) error {
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	separator := map[bool]string{true: "&", false: "?"}[strings.Contains(path, "?")]
	status, response, err := request(ctx, c.client, method, c.address+"/v1/"+path+separator+"token="+c.token, string(text))
	switch {
	case err != nil:
		return err
	case status != http.StatusOK:
		return &statusError{status, response}
	case into == nil:
		return nil
	}
	return json.Unmarshal([]byte(response), into)
}

func (c *consulSource) write(path string, body object) {
	c.Helper()
	c.Must(c.call(c.ctx(), http.MethodPut, path, body, nil))
}

func consulCheck(service, status string) object {
	return object{"CheckID": "check-" + service, "Name": "check", "ServiceID": service, "Status": status}
}

func onNode(i int, fields object) object {
	fields["Node"], fields["Address"] = fmt.Sprint("node-", i), addressOf(i)
	return fields
}

func (c *consulSource) add(count int, services ...string) {
	var operations []object
	for i := range count {
		c.write("catalog/register", onNode(i, object{}))
		for _, service := range services {
			check := consulCheck(service, "passing")
			check["Node"] = fmt.Sprint("node-", i)
			operations = append(operations, serviceOperation("set", i, service), object{"Check": object{"Verb": "set", "Check": check}})
		}
	}
	c.transact(operations)
}

func serviceOperation(verb string, i int, service string) object {
	return object{"Service": object{
		"Verb": verb, "Node": fmt.Sprint("node-", i),
		"Service": object{"Service": service, "ID": service, "Port": 8080, "Weights": object{"Passing": 1, "Warning": 1}},
	}}
}

func (c *consulSource) transact(operations []object) {
	c.Helper()
	for batch := range slices.Chunk(operations, 64) {
		c.Must(c.call(c.ctx(), http.MethodPut, "txn", batch, nil))
	}
}

func (c *consulSource) setHealth(service string, healthy bool) {
	c.write("catalog/register", onNode(0, object{"Check": consulCheck(service, map[bool]string{true: "passing", false: "critical"}[healthy])}))
}

func (c *consulSource) setZone(service, zone string) {
	c.write("catalog/register", onNode(0, object{"Service": object{"Service": service, "ID": service, "Port": 8080, "Meta": object{"zone": zone}}}))
}

func (c *consulSource) remove(service string) {
	var operations []object
	for i := range 4 {
		operations = append(operations, serviceOperation("delete", i, service))
	}
	c.transact(operations)
}

func (c *consulSource) testFields(d *discovery) {
	register := func(fields object) {
		c.write("catalog/register", object{"Node": "host", "Address": "10.2.0.1", "NodeMeta": object{"zone": "a"}, "Service": fields["Service"], "Check": fields["Check"]})
	}
	register(object{"Service": object{"Service": "api-sidecar-proxy", "Kind": "connect-proxy", "Port": 21000, "Proxy": object{"DestinationServiceName": "api"}}})
	register(object{"Service": object{"Service": "api", "Port": 80, "Tags": []string{"v2"}, "Meta": object{"k": "v"}, "Weights": object{"Passing": 3, "Warning": 1}}})
	line := func(address, health string, weight int) string {
		return fmt.Sprintf("%s:80 api@host %s zone=a weight=%d draining=false tags=[v2] ports=map[]", address, health, weight)
	}
	c.Must(same(d.awaitText("api", line("10.2.0.1", "PASSING", 300))["10.2.0.1"].GetMetadata()["k"], "v"))
	d.awaitText("api-sidecar-proxy")
	d.awaitText("consul")
	register(object{"Check": object{"CheckID": "disk", "Name": "disk", "Status": "warning"}})
	d.awaitText("api", line("10.2.0.1", "WARNING", 100))
	c.write("catalog/deregister", object{"Node": "host", "CheckID": "disk"})
	d.awaitText("api", line("10.2.0.1", "PASSING", 300))
	c.write("catalog/register", object{"Node": "host", "Address": "10.2.0.2", "NodeMeta": object{"zone": "a"}})
	d.awaitText("api", line("10.2.0.2", "PASSING", 300))
	c.write("catalog/deregister", object{"Node": "host"})
	d.awaitText("api")

	c.write("agent/service/register", object{"Name": "local", "Address": "10.2.0.3", "Port": 80})
	d.awaitHealth("local", 1, 0)
	c.write("agent/service/maintenance/local?enable=true", nil)
	d.awaitHealth("local", 0, 1)
	c.write("agent/service/deregister/local", nil)
	d.awaitText("local")
	c.testRegistration(newDiscovery(c.session, "register"), d)
}

// awaitRegistered waits until Consul has instances of `cart` with these addresses and statuses.
func (c *consulSource) awaitRegistered(want ...string) (node string) {
	c.Helper()
	c.eventually("the registered instances", func(ctx context.Context) error {
		var entries []struct {
			Node    struct{ Node string }
			Service struct {
				Address string
				Port    int
				Tags    []string
				Meta    map[string]string
			}
			Checks []struct{ Status string }
		}
		if err := c.call(ctx, http.MethodGet, "health/service/cart", nil, &entries); err != nil {
			return err
		}
		var got []string
		for _, e := range entries {
			node, got = e.Node.Node, append(got, fmt.Sprintf("%s:%d %v %s %v", e.Service.Address, e.Service.Port, e.Service.Tags, e.Service.Meta["zone"], e.Checks))
		}
		slices.Sort(got)
		return same(fmt.Sprint(got), fmt.Sprint(want))
	})
	return node
}

const cartInstance = "{kind: instance, service: cart, id: c%[1]d, address: 10.3.0.%[1]d, port: 80, zone: a, tags: [v1], metadata: {a.b/c: d}, draining: %[2]t}"

// testRegistration also checks that neither this provider nor another one imports what it registers.
func (c *consulSource) testRegistration(d, other *discovery) {
	d.cli(fmt.Sprintf(cartInstance, 1, false)+"\n---\n"+fmt.Sprintf(cartInstance, 2, false), "apply", "-f", "-")
	spec := c.spec(c.url())
	spec["consul"].(object)["register"] = []string{"*"}
	d.apply(spec)
	c.awaitRegistered("10.3.0.1:80 [v1] a [{passing}]", "10.3.0.2:80 [v1] a [{passing}]")
	d.cli(fmt.Sprintf(cartInstance, 2, true), "apply", "-f", "-")
	node := c.awaitRegistered("10.3.0.1:80 [v1] a [{passing}]", "10.3.0.2:80 [v1] a [{critical}]")
	if !testing.Short() { // it is restored with the next periodic registration
		c.write("catalog/deregister", object{"Node": node})
		c.awaitRegistered("10.3.0.1:80 [v1] a [{passing}]", "10.3.0.2:80 [v1] a [{critical}]")
	}

	// An instance that Consul gets later shows that both providers have read the service.
	c.add(1, "cart")
	other.awaitHealth("cart", 1, 0)
	d.awaitHealth("cart", 3, 0)
	c.remove("cart")
	other.awaitText("cart")
	d.awaitStatus(func(status *pb.DiscoveryStatus) error { return same(status.GetRegistered(), 2) })
	d.delete()
	c.awaitRegistered()
}

// testExpiry restores a snapshot, after which the indexes of the lists go back.
func (c *consulSource) testExpiry(d *discovery) {
	snapshot := func(verb string) {
		c.run(c.command(c.installed("consul/bin/consul"), "snapshot", verb, "-http-addr", c.address, "-token", c.token, "consul.snap"))
	}
	snapshot("save")
	d.apply(c.spec(c.url()))
	c.setHealth("web", true)
	c.add(1, "later")
	d.awaitHealth("web", 4, 0)
	d.awaitHealth("later", 1, 0)
	snapshot("restore")
	d.awaitHealth("web", 3, 1)
	d.awaitText("later")
	c.setHealth("web", true)
	d.awaitHealth("web", 4, 0)

	// A server without a leader, as in hashicorp/consul#4103.
	c.stop()
	leaderless := c.start("leaderless", c.installed("consul/bin/consul"), "agent", "-config-file", "consul.json", "-data-dir", "empty",
		"-hcl", "bootstrap = false", "-hcl", "acl { enabled = false }", "-hcl", `performance { rpc_hold_timeout = "100ms" }`)
	d.awaitState("failing", "No cluster leader")
	d.awaitHealth("web", 4, 0)
	c.Must(leaderless.Kill())
	c.launch()
	d.delete()
	testOwnConsulAPI(newDiscovery(c.session, "loop"))
}

// testOwnConsulAPI lets a provider follow, and register in, the namespace that it writes to. The provider
// would refuse the address of a server, but cannot know that of a load balancer.
func testOwnConsulAPI(d *discovery) {
	balancer := startGate(d.session, "https://"+d.region.http[d.region.followerNode()], func(*http.Request) bool { return false })
	token := d.run(d.region.command(d.ctx(), d.region.group.Dir, "-t", d.tenant, "token", "create", "loop"))
	d.cli(fmt.Sprintf("{kind: binding, name: loop, namespaces: [loop], roles: [admin], subjects: [{token: loop}]}\n---\n"+cartInstance, 1, false), "apply", "-f", "-")
	d.apply(object{
		"secret": strings.TrimSpace(token), "service_prefix": "copy-",
		"consul": object{"address": balancer.url, "token_secret": "credential", "namespace": "loop", "register": []string{"*"}},
	})
	for count := uint32(1); count <= 3; count++ {
		d.cli(fmt.Sprintf(cartInstance, count, false), "apply", "-f", "-")
		d.awaitHealth("copy-cart", int(count), 0)
		d.eventually("one registered copy of each instance", func(ctx context.Context) error {
			res, err := pb.NewRegistryServiceClient(d.conn).ListInstances(ctx, &pb.ListInstancesRequest{Tenant: d.tenant, Namespace: d.namespace, Service: "cart"})
			if err != nil {
				return err
			}
			return same(len(res.GetInstances()), 2*int(count))
		})
		d.awaitStatus(func(status *pb.DiscoveryStatus) error { return same(status.GetInstances(), count) })
	}
	d.awaitText("copy-copy-cart")
	d.delete()
}

func (c *consulSource) testCredentials(d *discovery) {
	var policy struct{ ID string }
	var token struct{ SecretID string }
	const services, nodes = `service_prefix "" { policy = "read" }`, `node_prefix "" { policy = "read" }`
	c.Must(c.call(c.ctx(), http.MethodPut, "acl/policy", object{"Name": "discovery", "Rules": services + "\n" + nodes}, &policy))
	c.Must(c.call(c.ctx(), http.MethodPut, "acl/token", object{"Policies": []object{{"ID": policy.ID}}}, &token))
	d.apply(c.spec(c.url()), object{"secret": "wrong", "guard": object{"max_percent": 100}})
	d.awaitState("failing", "ACL not found")
	d.setCredential(token.SecretID)
	d.awaitHealth("web", 4, 0)
	for rules, missing := range map[string]string{services: "node:read", nodes: "service:read"} {
		c.write("acl/policy/"+policy.ID, object{"Name": "discovery", "Rules": rules})
		c.setZone("web", strings.TrimSuffix(missing, ":read"))
		d.awaitState("failing", missing)
		d.awaitHealth("web", 4, 0)
	}
	d.delete()
}
