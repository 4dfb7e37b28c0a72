//go:build integration

package consul_test

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	mdns "codeberg.org/miekg/dns"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/server"
	"supercluster/dns"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
)

// serverWithDNS starts a server whose DNS listener has other settings.
func serverWithDNS(t *testing.T, cfg dns.Config) *client {
	var listener *dns.Server
	s := ownServer(t, func(c *server.Config) {
		cfg.View, cfg.Region, cfg.Addr, cfg.Consul = c.Views.View, regionName, "127.0.0.1:0", true
		listener = dns.New(cfg)
		c.DNS = listener
	})
	c := &client{t: t, testServer: &testServer{url: s.url, http: s.http, conn: s.conn, views: s.views, dns: listener}, tenant: "default", namespace: "default"}
	c.must(listener.Listen())
	stopped := make(chan error, 1)
	go func() { stopped <- listener.Run(t.Context()) }()
	t.Cleanup(func() { c.must(<-stopped) })
	return c
}

// addBackends registers instances of web, each on its own node.
func (c *client) addBackends(n int) {
	var ops []string
	for i := range n {
		ops = append(ops, fmt.Sprintf(`{"Node": {"Verb": "set", "Node": {"Node": "backend-%d", "Address": "127.0.1.%[1]d", "Meta": {"rack": "r1"}}}},
			{"Service": {"Verb": "set", "Node": "backend-%[1]d", "Service": {"Service": "web", "Port": 80}}}`, i+1))
		if len(ops) == 10 || i == n-1 {
			c.put("/v1/txn", "["+strings.Join(ops, ",")+"]")
			ops = nil
		}
	}
}

// startHAProxy returns a function that lists the usable servers of each backend.
func (c *client) startHAProxy(config string) func() map[string]int {
	program := need.Program(c.t, "tools/install.sh --all", "haproxy", "/usr/sbin/haproxy")
	ports, err := procs.FreePorts(2)
	c.must(err)
	file := filepath.Join(c.t.TempDir(), "haproxy.cfg")
	c.must(os.WriteFile(file, fmt.Appendf(nil, "global\n maxconn 10\n stats socket ipv4@127.0.0.1:%d\nfrontend unused\n bind 127.0.0.1:%d\n%s", ports[0], ports[1], config), 0o600))
	group := procs.GroupFor(c.t)
	_, err = group.Start("haproxy", program, "-db", "-f", file)
	c.must(err)
	return func() map[string]int {
		conn, err := new(net.Dialer).DialContext(c.t.Context(), "tcp", fmt.Sprint("127.0.0.1:", ports[0]))
		if err != nil {
			return nil
		}
		defer func() { _ = conn.Close() }()
		c.must(conn.SetDeadline(time.Now().Add(patience)))
		_, err = io.WriteString(conn, "show servers state\n")
		c.must(err)
		state, err := io.ReadAll(conn)
		c.must(err)
		usable := map[string]int{}
		for line := range strings.Lines(string(state)) {
			const backend, address, status, running = 1, 4, 5, "2"
			if f := strings.Fields(line); len(f) > status && strings.HasPrefix(f[address], "127.0.1.") && f[status] == running {
				usable[f[backend]]++
			}
		}
		return usable
	}
}

func TestLocalAgent_EnableTruncate(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	c.addBackends(40)
	a := newLocalAgent(t, c).withDNS().started()
	for setting, want := range map[string]string{
		"allow_stale = true": "[false true true]", "enable_truncate = true": "[true true true]", "enable_truncate = false": "[false false true]",
	} {
		a.file("dns.hcl", "dns_config { "+setting+" }").put("/v1/agent/reload", nil)
		got := []bool{
			a.resolve("udp", "web.service.consul.", mdns.TypeA).Truncated, a.resolve("udp", "web.service.consul.", mdns.TypeSRV).Truncated,
			a.resolve("udp", "web.service.sc.internal.", mdns.TypeA).Truncated,
		}
		if fmt.Sprint(got) != want {
			t.Errorf("%s: TC of A, SRV and a native name is %v, want %s", setting, got, want)
		}
	}
}

func TestDNS_OtherTenantThroughAnAgent(t *testing.T) {
	t.Parallel()
	c := serverWithDNS(t, dns.Config{Tenants: []string{"shop"}})
	_, err := pb.NewTenantServiceClient(c.conn).CreateTenant(t.Context(), &pb.CreateTenantRequest{Tenant: &pb.Tenant{Name: "shop"}})
	c.must(err)
	shop := *c
	shop.tenant = "shop"
	shop.addBackends(1)
	const name = "web.service.shop.tenant.sc.internal"
	if got := digest(newLocalAgent(t, c).withDNS().started().resolve("udp", name+".", mdns.TypeA)); !strings.Contains(got, "127.0.1.1") {
		t.Errorf("with access to the region: %s", got)
	}
	shop.as("reader").wantDNS(map[string]string{name + " A": "NOERROR | @ A 127.0.1.1 |"})
	c.as("reader").wantDNS(map[string]string{name + " A": nxdomain, "default.ns.shop.tenant.sc.internal A": nxdomain})
}
