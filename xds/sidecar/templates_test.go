package sidecar

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/intention"
	"supercluster/xds/resources"
)

func TestTemplates_GiveTheBytesOfBuild(t *testing.T) {
	if n := reflect.TypeFor[Instance]().NumField(); n != 18 { // Default concerns only Others, which no template fits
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
		func(i *Instance) { i.HTTP.Idle, i.HTTP.KeepCase = time.Second, true },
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

func instanceWith(p intention.Policy) *Instance {
	return &Instance{
		Service: registry.ServiceOf("", "", "db"), ID: "1", Listen: netip.MustParseAddrPort("127.0.0.1:21000"), Policy: p, Guards: NewGuards(p),
		Ports: []Port{{Addr: netip.MustParseAddrPort("127.0.0.1:80"), Protocol: pb.Protocol_PROTOCOL_HTTP}},
	}
}

func TestTemplates_GiveTheRulesOfBuild(t *testing.T) {
	random := rand.New(rand.NewPCG(7, 42))
	pick := func(all ...string) string { return all[random.IntN(len(all))] }
	rarely := func() bool { return random.IntN(8) == 0 }
	var templates Templates
	lists := 0
	for round := range 600 {
		w, fallback := newGuardWorld(t), deny
		w.trust.Domains = w.trust.Domains[:1+random.IntN(4)]
		if rarely() {
			fallback = pb.IntentionAction(random.IntN(4))
		}
		if w.mesh("m", pb.MutualTLS(random.IntN(3)), fallback); rarely() {
			w.put(guardKey(2, record.KindGateway, "edge"), 0, w.encode(&pb.Gateway{Serves: []*pb.ServedHosts{{Tenant: "default", Hosts: []string{"a.example"}}}}))
		}
		for n := range random.IntN(6) {
			w.intend(fmt.Sprint("i", n), pick("web", "prod/web", "gateway:edge", strings.Repeat("n", 63)+"/"+strings.Repeat("s", 63))+pick("", "", "@dc1", "@dc2"), allow)
		}
		switch random.IntN(8) {
		case 0:
			w.intend("other", pick("*", "default/*", "acme/prod/web", "acme/default/gateway:edge"), allow)
		case 1:
			w.intend("other", pick("web", "api", "*"), []pb.IntentionAction{deny, audit}[random.IntN(2)])
		case 2:
			w.intend("other", "api", allow, &pb.HTTPRule{Path: "/a"})
		}
		i := instanceWith(w.policy())
		got, err := templates.Build(i)
		want, wantErr := Build(i)
		if err != nil || wantErr != nil || !bytes.Equal(got.Routes[0].Delta, want.Routes[0].Delta) {
			t.Fatalf("round %d: other rules than those of Build for %+v; errors: %v, %v", round, i.Policy, err, wantErr)
		}
		if i.Guards.allowList().callers != "" {
			lists++
		}
	}
	if lists < 150 || lists > 450 {
		t.Errorf("%d of 600 policies are allow lists", lists)
	}
}
