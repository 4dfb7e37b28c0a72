package native

import (
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
)

type regionWithoutPeers struct{ Region }

func (regionWithoutPeers) Alive() []string { return nil }

type otherMethods = Proxies

type oneProxy struct {
	otherMethods
	proxy *pb.Proxy
}

func (p oneProxy) OutdatedProxies() []*pb.Proxy { return []*pb.Proxy{p.proxy} }

func TestVersionWarner_NamesWhatBuiltinProxiesLack(t *testing.T) {
	written := registry.ResourceOf(record.KindTransform, &pb.Transform{Name: "script", Lua: "x"})
	for proxy, want := range map[*pb.Proxy]bool{{Client: "builtin"}: true, {Client: "builtin", Tenant: "other"}: false, {Version: "1.39.0"}: false} {
		api := &API{cfg: Config{Region: regionWithoutPeers{}, Proxies: oneProxy{proxy: proxy}}}
		got := api.versionWarner(t.Context(), registry.Empty("dc1"))(written)
		if strings.Contains(strings.Join(got, ""), "does not support `lua`") != want {
			t.Errorf("with %v: %q", proxy, got)
		}
	}
}
