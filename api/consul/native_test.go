//go:build integration

package consul_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"supercluster/api/consul/convert"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/wait"
)

func TestNative_MetaSetsTheSidecarPort(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	c.put(catalogRegister, `{"Node":"a","Address":"10.0.0.1"}`)
	local := newLocalAgent(t, c)
	c.must(local.run())
	const viaAgent, sidecarService = `{"Name":%q,%s}`, `,"Connect":{"SidecarService":{}}`
	for i, way := range []struct {
		to                *client
		path, body, extra string
	}{
		{c, "/v1/agent/service/register", viaAgent, sidecarService},
		{local.client, "/v1/agent/service/register", viaAgent, ""},
		{c, catalogRegister, `{"Node":"a","Address":"10.0.0.1","Service":{"Service":%q,%s}}`, ""},
		{c, "/v1/txn", `[{"Service":{"Verb":"set","Node":"a","Service":{"Service":%q,%s}}}]`, ""},
	} {
		name, port := fmt.Sprint("web", i), uint32(22000+i)
		meta := func(value any) string { return fmt.Sprintf(`"Meta":{"supercluster-sidecar-port":"%v"}`, value) }
		has := func(service string, port uint32) {
			t.Helper()
			wait.For(c.t, patience, fmt.Sprint(service, " has the sidecar port ", port), func() bool {
				stored := c.storedInstances(service)
				return len(stored) == 1 && stored[0].GetSidecarPort() == port
			})
		}
		way.to.put(way.path, fmt.Sprintf(way.body, name, `"Port":80,`+meta(port)+way.extra))
		if has(name, port); way.extra != "" {
			has(name+"-sidecar-proxy", 0)
		}
		for _, fields := range []string{
			`"Port":80,` + meta("x"), `"Port":80,` + meta(""), `"Port":80,` + meta(0), `"Port":80,` + meta(65536), `"Port":80,` + meta(80),
			meta(port), `"Port":80,"Address":"db.example.org",` + meta(port),
		} {
			r := way.to.do(http.MethodPut, way.path, fmt.Sprintf(way.body, name, fields))
			if r.status == http.StatusOK || !strings.Contains(r.body, "supercluster-sidecar-port") {
				t.Errorf("%s with %s: %d %s", way.path, fields, r.status, r.body)
			}
		}
		way.to.put(way.path, fmt.Sprintf(way.body, name, `"Port":80`))
		has(name, 0)
	}
}

func TestNative_InstancesTellTheAddressOfTheirServer(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	for name, fields := range map[string]string{
		"ip": `"Address":"10.0.0.1"`, "more": `"Address":"10.0.0.1","EnableTagOverride":true`, "host": `"Address":"db.example.org"`, "none": `"Port":1`,
	} {
		c.put("/v1/agent/service/register", fmt.Sprintf(`{"Name":%q,%s}`, name, fields))
		if address, _ := convert.AddressOfNode(c.storedInstances(name)[0]); address != "127.0.0.1" {
			t.Errorf("%s: the address of the node is %q", name, address)
		}
	}
}

func TestNative_WeightsHaveConsulsScale(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	for weight, want := range map[uint32]int{0: 1, 10: 1, 100: 1, 190: 2, 300: 3} {
		name := fmt.Sprint("web", weight)
		_, err := pb.NewRegistryServiceClient(c.conn).RegisterInstance(t.Context(), &pb.RegisterInstanceRequest{
			Instance: &pb.Instance{Namespace: c.namespace, Service: name, Address: "db.example.org", Port: 90, Weight: weight},
		})
		c.must(err)
		c.get("/v1/health/service/"+name).want(http.StatusOK, fmt.Sprintf(`"Passing":%d,`, want))
		c.wantDNS(map[string]string{name + ".service.consul SRV": fmt.Sprintf("NOERROR | @ SRV 1 %d 90 db.example.org. |", want)})
	}
}

func TestDNS_OmitsUnusableAddresses(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	c.addToCatalog("a", "10.0.0.1", "passing", `"Service":"web","Address":"http://localhost","Port":80`)
	c.addToCatalog("b", "http://localhost", "passing", `"Service":"web","Port":80`)
	c.createQuery(`{"Name":"q","Service":{"Service":"web","Near":"a"}}`)
	c.wantDNS(map[string]string{
		"web.service.consul A": nxdomain, "web.service.consul SRV": nxdomain, "q.query.consul A": nxdomain,
		"b.node.consul A": nodata, "web.service.sc.internal A": nodata,
	})
	c.addToCatalog("c", "10.0.0.3", "passing", `"Service":"web","Address":"[2001:db8::3]","Port":80`)
	c.wantDNS(map[string]string{
		"web.service.consul A": nodata, "web.service.consul AAAA": "NOERROR | @ AAAA 2001:db8::3 |", "q.query.consul AAAA": "NOERROR | @ AAAA 2001:db8::3 |",
	})
}

func TestNative_BackupsAndSockets(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	register := func(in *pb.Instance) {
		in.Namespace, in.Service = c.namespace, "web"
		_, err := pb.NewRegistryServiceClient(c.conn).RegisterInstance(t.Context(), &pb.RegisterInstanceRequest{Instance: in})
		c.must(err)
	}
	serves := func(address string) {
		t.Helper()
		want := "NOERROR | @ A " + address + " |"
		c.wantDNS(map[string]string{"web.service.consul A": want, "web.service.sc.internal A": want, "web.service.global.sc.internal A": want})
		if body := c.get("/v1/health/service/web?passing").body; strings.Count(body, `"Weights"`) != 1 || !strings.Contains(body, address) {
			t.Errorf("passing: %s, want only %s", body, address)
		}
	}
	register(&pb.Instance{Address: "unix:/run/web.sock"})
	register(&pb.Instance{Address: "10.0.0.3", Port: 80, Backup: true, BackupOrder: 1})
	register(&pb.Instance{Address: "10.0.0.2", Port: 80, Backup: true})
	register(&pb.Instance{Address: "10.0.0.1", Port: 80})
	serves("10.0.0.1")
	register(&pb.Instance{Address: "10.0.0.1", Port: 80, Checks: []*pb.Check{{Type: pb.CheckType_CHECK_TYPE_EXTERNAL}}})
	serves("10.0.0.2")
	for _, path := range []string{"/v1/catalog/service/web", "/v1/catalog/nodes"} {
		if body := c.get(path).body; strings.Contains(body, "unix:") {
			t.Errorf("%s shows a socket: %s", path, body)
		}
	}
}
