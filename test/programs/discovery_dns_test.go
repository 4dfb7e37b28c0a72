package programs

import (
	"net/http"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

// testDNSDiscovery follows the DNS interface of Consul. By default, Consul omits the records that do not fit into a UDP
// response without setting the TC flag, so the service has more instances than fit.
func testDNSDiscovery(s *session) {
	const count = 90
	c := startConsul(s)
	var policy struct{ ID string }
	c.Must(c.call(c.ctx(), http.MethodPut, "acl/policy", object{
		"Name": "dns", "Rules": `service_prefix "" { policy = "read" }` + "\n" + `node_prefix "" { policy = "read" }`,
	}, &policy))
	c.write("acl/token/00000000-0000-0000-0000-000000000002", object{"Policies": []object{{"ID": policy.ID}}}) // the anonymous token
	c.add(count, "web")
	d := newDiscovery(s, "default")
	d.apply(object{"dns": object{"servers": []string{c.dns}, "interval": "0.2s", "names": []object{
		{"name": "_web._tcp.service.consul"}, {"name": "web.service.consul", "port": 80, "service": "plain"},
	}}})
	await := func(instances int) map[string]*pb.Instance {
		d.Helper()
		d.Must(same(d.awaitHealth("plain", instances, 0)[addressOf(1)].GetPort(), 80))
		return d.awaitHealth("web", instances, 0)
	}
	before := await(count)
	d.Must(same(before[addressOf(1)].GetPort(), 8080))

	s.loseLeader()
	c.setHealth("web", false)
	await(count - 1)
	d.checkUntouched(before)

	if !testing.Short() {
		// Consul answers with a partial catalog while it replays its log, but loads a snapshot before it listens.
		c.Must(c.call(c.ctx(), http.MethodGet, "snapshot", nil, nil))
		c.stop()
		d.awaitState("failing", "cannot resolve")
		await(count - 1)
		c.launch()
	}
	c.setHealth("web", true)
	await(count)
	d.awaitState("following", "")
	d.checkUntouched(before)
}
