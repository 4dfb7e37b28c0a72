package sidecar

import (
	"bytes"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/intention"
	"supercluster/xds/resources"
)

func TestTemplates_GiveTheBytesOfBuild(t *testing.T) {
	if n := reflect.TypeFor[Instance]().NumField(); n != 12 {
		t.Fatalf("Instance has %d fields: add a new one to shape or to values, and to this test", n)
	}
	at := netip.MustParseAddrPort
	edits := []func(*Instance){
		func(i *Instance) { i.Ports[0].Protocol = pb.Protocol_PROTOCOL_TCP },
		func(i *Instance) { i.TLS = &pb.BackendTLS{} },
		// Templates fit all of the following.
		func(*Instance) {},
		func(i *Instance) { i.Service = registry.ServiceOf("acme", "sample-service", strings.Repeat("s", 63)) },
		func(i *Instance) { i.ID, i.Variant = strings.Repeat("a.b:", 300), "::1-::2" },
		func(i *Instance) { i.Listen, i.Ports[0].Addr = at("[2001:db8::1]:65535"), at("[::1]:1") },
		func(i *Instance) {
			i.Ports = append(i.Ports, Port{"admin", at("127.0.0.1:9"), pb.Protocol_PROTOCOL_GRPC})
		},
		func(i *Instance) { i.Ports = append(i.Ports, Port{"h2", i.Ports[0].Addr, pb.Protocol_PROTOCOL_HTTP2}) },
		func(i *Instance) { i.ProxyProtocol = pb.ProxyProtocol_PROXY_PROTOCOL_V2 },
		func(i *Instance) { i.Private = true },
		func(i *Instance) { i.Transparent = true },
		func(i *Instance) { i.Policy.Strict = true },
		func(i *Instance) { i.Policy.DefaultAction = intention.Deny },
		func(i *Instance) { i.Dialect.Minor = resources.OldestEnvoy },
		func(i *Instance) { i.Dialect.Minor = resources.OldestEnvoy - 1 },
	}
	list := func(in Inbound, err error) []*resources.Resource {
		if err != nil {
			t.Fatal(err)
		}
		return slices.Concat([]*resources.Resource{in.Listener}, in.Clusters, in.Routes)
	}
	same := func(got, want *resources.Resource) bool {
		whole := got
		if got.Expand != nil {
			whole = got.Expand()
		}
		return got.Name == want.Name && got.Version == want.Version && got.Marks == want.Marks && len(got.Secrets) == len(want.Secrets) &&
			bytes.Equal(whole.Delta, want.Delta) && bytes.Equal(whole.SotW, want.SotW)
	}
	var templates Templates
	for a := range edits {
		for b := range a {
			i := &Instance{
				Service: registry.ServiceOf("", "", "db"), ID: "1", Listen: at("127.0.0.1:21000"),
				Ports: []Port{{Addr: at("127.0.0.1:80"), Protocol: pb.Protocol_PROTOCOL_HTTP}},
			}
			edits[a](i)
			edits[b](i)
			i.Guards = NewGuards(i.Policy)
			got := list(templates.Build(i))
			if used := got[0].Expand != nil; !slices.EqualFunc(got, list(Build(i)), same) || used != (b >= 2) {
				t.Errorf("edits %d and %d give other resources than expected; from a template: %t", a, b, used)
			}
		}
	}
}
