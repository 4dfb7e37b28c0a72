package consul

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"codeberg.org/miekg/dns"
	"codeberg.org/miekg/dns/dnstest"

	"supercluster/agent"
	"supercluster/agent/consul/resolver"
	"supercluster/agent/consul/upstream"
	"supercluster/api/consul/agents"
	"supercluster/api/consul/endpoint"
	"supercluster/test/testutil/testdns"
	"supercluster/test/testutil/testio"
)

func TestExposure_WarnsUnlessTokensAreRequired(t *testing.T) {
	open, closed := replies(http.StatusOK, "[]"), replies(http.StatusForbidden, "Permission denied")
	for _, tt := range []struct {
		address, token string
		server         http.HandlerFunc
		want           string
	}{
		{"127.0.0.1:1 192.0.2.1:1", "", open, "WARN.*access control is off"},
		{"0.0.0.0:1", "default", open, "WARN.*rights of the default token"},
		{"0.0.0.0:1", "", closed, "INFO.*unencrypted"},
		{"127.0.0.1:1", "", open, "^$"},
	} {
		var log strings.Builder
		a := testAgent(t, tt.server)
		a.initial.HTTP, a.initial.fallback.Token, a.options.Log = tt.address, tt.token, slog.New(slog.NewTextHandler(&log, nil))
		if a.reportExposure(t.Context()); !regexp.MustCompile(tt.want).MatchString(log.String()) {
			t.Errorf("%s: the log is %q, want %q", tt.address, log.String(), tt.want)
		}
	}
}

func TestExposure_IsAskedFor(t *testing.T) {
	file := filepath.Join(t.TempDir(), "a.hcl")
	testio.WriteFile(t, file, `client_addr = "0.0.0.0"`)
	load := func(use, share bool) (*settings, error) {
		return loadSettings(func() (agent.Consul, error) {
			return agent.Consul{Node: "a", ConfigFiles: []string{file}, UseClientAddr: &use, ShareCredentials: &share}, nil
		})
	}
	if s, err := load(false, true); err != nil || s.HTTP != "127.0.0.1:8500" || s.DNS != "127.0.0.1:8600" || len(s.files.Warnings) != 1 {
		t.Errorf("by default, got %+v, %v", s, err)
	}
	if s, err := load(true, false); err != nil || s.HTTP != "0.0.0.0:8500" || s.DNS != "0.0.0.0:8600" {
		t.Errorf("with --use-client-addr, got %+v, %v", s, err)
	}
	if _, err := load(true, true); err == nil || !strings.Contains(err.Error(), "--share-credentials") {
		t.Errorf("with the agent's credential, got %v", err)
	}
}

func TestExposure_Hosts(t *testing.T) {
	s := &settings{}
	s.Node, s.HTTP = "web-1", "0.0.0.0:8500"
	for host, want := range map[string]bool{"192.0.2.1:8500": true, "web-1:8500": true, "rebound.example:8500": false} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+host+"/v1/kv/a", nil)
		if err := s.originCheck()(r); (err == nil) != want {
			t.Errorf("%s: got %v", host, err)
		}
	}
}

func TestExposure_OtherHostsCannotRegisterDuringAnOutage(t *testing.T) {
	a := testAgent(t, replies(http.StatusServiceUnavailable, ""))
	for client, want := range map[string]bool{"127.0.0.1:1": true, "192.0.2.1:1": false} {
		r := &endpoint.Request{HTTP: &http.Request{RemoteAddr: client}, Token: "unknown"}
		if err := a.authority.require(t.Context(), r, agents.Write, target{Subject: agents.Subject{Name: "web", ID: "web"}}); (err == nil) != want {
			t.Errorf("%s: got %v", client, err)
		}
	}
}

// datagramFrom is a UDP socket on loopback that reports another address for its client. Replies still go to the real one.
type datagramFrom struct {
	*net.UDPConn
	shown  netip.AddrPort
	actual chan netip.AddrPort
}

func (d datagramFrom) ReadMsgUDPAddrPort(p, _ []byte) (int, int, int, netip.AddrPort, error) {
	n, from, err := d.ReadFromUDPAddrPort(p)
	if err == nil {
		d.actual <- from
	}
	return n, 0, 0, d.shown, err
}

func (d datagramFrom) WriteMsgUDPAddrPort(p, _ []byte, _ netip.AddrPort) (int, int, error) {
	return d.UDPConn.WriteMsgUDPAddrPort(p, nil, <-d.actual)
}

func TestExposure_PublicDNSClients(t *testing.T) {
	large := dns.NewMsg("web.service.consul.", dns.TypeA)
	large.Response = true
	for i := range 200 {
		large.Answer = append(large.Answer, dnstest.New(fmt.Sprint("web.service.consul. A 10.0.0.", i)))
	}
	_ = large.Pack() // the queries fail without it
	a := testAgent(t, replies(http.StatusOK, string(large.Data)))
	for client, public := range map[string]bool{"10.0.0.1": false, "192.0.2.1": true} {
		socket, err := new(net.ListenConfig).ListenPacket(t.Context(), "udp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		r := resolver.New(resolver.Config{
			Servers: a.servers, Cache: a.cache, Domains: []string{"consul."}, Count: func(string) {},
			Request: func() upstream.Request { return a.request(upstream.Credential{}) },
		})
		var serving sync.WaitGroup
		shown := netip.AddrPortFrom(netip.MustParseAddr(client), 1)
		serving.Go(func() { r.ServeUDP(ctx, datagramFrom{socket.(*net.UDPConn), shown, make(chan netip.AddrPort, 1)}) })
		query := dns.NewMsg("web.service.consul.", dns.TypeA)
		query.UDPSize = 8192
		reply, err := testdns.Exchange(ctx, query, "udp", socket.LocalAddr().String())
		if err != nil || len(reply.Answer) == 0 || (len(reply.Answer) < 200) != public {
			t.Errorf("%s: got %v (error %v)", client, reply, err)
		}
		stop()
		serving.Wait()
	}
}
