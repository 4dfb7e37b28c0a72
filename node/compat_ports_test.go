//go:build integration

package node

import (
	"net"
	"strings"
	"testing"

	"supercluster/internal/base/fault"
	"supercluster/node/config"
	"supercluster/secrets/tlsfiles"
)

func TestCompatPorts_DevAddress(t *testing.T) {
	for i, defaults := range [compatCount][2]string{vaultAPI: {"127.0.0.1:8200", "127.0.0.1:8220"}, etcdAPI: {"127.0.0.1:2379", "127.0.0.1:2399"}} {
		api := compatAPIs[i]
		for _, tt := range []struct {
			flags     map[string][]string
			offset, n int
			want      string
			optional  bool
		}{
			{nil, 0, 0, defaults[0], true},
			{nil, 0, 2, defaults[1], true},
			{nil, 100, 0, "", false},
			{map[string][]string{api.flag: {""}}, 0, 0, "", false},
			{map[string][]string{api.flag: {"127.0.0.1:9200"}}, 100, 1, "127.0.0.1:9210", false},
		} {
			c, err := devConfig(tt.flags, tt.offset)
			if d := configureDevPorts(&c, tt.flags, tt.offset, tt.n); err != nil || *api.address(&c.Listen) != tt.want || d.optional[i] != tt.optional {
				t.Errorf("%s, %+v: got %+v, %+v, %v", api.flag, tt, c.Listen, d, err)
			}
		}
		if _, err := devConfig(map[string][]string{api.flag: {"0.0.0.0:9200"}}, 0); !fault.Is(err, fault.Invalid) {
			t.Errorf("%s outside loopback: %v", api.flag, err)
		}
		if err := requireFixedPorts(map[string][]string{api.flag: {"127.0.0.1:0"}}); !fault.Is(err, fault.Invalid) {
			t.Errorf("%s on port 0 with several regions: %v", api.flag, err)
		}
	}
}

func TestCompatPorts_AddressInUse(t *testing.T) {
	t.Parallel()
	taken, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for i, api := range compatAPIs {
		p, d, c := &process{}, &devPorts{}, config.Server{}
		*api.address(&c.Listen) = taken.Addr().String()
		if err := p.listeners.openCompat(c.Listen, d.optional); err == nil || !strings.Contains(err.Error(), "listen."+api.flag) {
			t.Errorf("an explicit address: %v", err)
		}
		d.optional[i] = true
		if err := p.listeners.openCompat(c.Listen, d.optional); err != nil {
			t.Fatal(err)
		}
		d.opened(&c, &p.listeners)
		if !strings.Contains(d.lines(c, ""), taken.Addr().String()+" is in use") || compatExports(c) != "" {
			t.Errorf("the banner has %q and %q", d.lines(c, ""), compatExports(c))
		}
	}
}

func TestCompatPorts_EtcdURL(t *testing.T) {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	p := &process{}
	if got := p.etcdURL(); got != "" {
		t.Errorf("without a listener: %q", got)
	}
	if p.listeners.compat[etcdAPI] = l; p.etcdURL() != "http://"+l.Addr().String() {
		t.Errorf("by default: %q", p.etcdURL())
	}
	p.config.Advertise.Etcd, p.tlsFiles = "etcd.example:443", &tlsfiles.Identity{}
	if got := p.etcdURL(); got != "https://etcd.example:443" {
		t.Errorf("with TLS and advertise.etcd: %q", got)
	}
}
