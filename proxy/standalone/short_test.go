package standalone

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"supercluster/api/document/docfile"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
)

func TestShort_TakesTheSettingsOfAServiceDocument(t *testing.T) {
	s := newSite(t)
	const route = "{kind: route, name: shop, hosts: [a.example], to: ['https://app.test'], check: /up}"
	for settings, want := range map[string][2]*pb.BackendTLS{
		"fail_closed: true":                 {{Name: "app.test"}, nil},
		"tls: {sni: b.test}":                {{Name: "app.test", Sni: "b.test"}, {Sni: "b.test"}},
		"tls: {name: b.test}":               {{Name: "b.test"}, {Name: "b.test"}},
		"tls: {insecure_skip_verify: true}": {{Sni: "app.test", InsecureSkipVerify: true}, {InsecureSkipVerify: true}},
	} {
		text := documents("{kind: service, name: shop, protocol: grpc, "+settings+"}", route)
		docs, err := docfile.Read([]docfile.Text{{Path: "a.yaml", Data: []byte(text)}}, (&Region{cfg: s.Config}).options(), s.Remark)
		if err != nil || len(docs) != 3 {
			t.Fatal(settings, docs, err)
		}
		for _, d := range docs {
			switch m := d.Message.(type) {
			case *pb.Service:
				if !proto.Equal(m.GetTls(), want[0]) || m.GetProtocol() != pb.Protocol_PROTOCOL_GRPC || d.Generated() ||
					m.GetMetadata()[registry.RouteMark] != "shop" {
					t.Errorf("%s: the service is %v", settings, m)
				}
			case *pb.Instance:
				if !proto.Equal(m.GetChecks()[0].GetTls(), want[1]) {
					t.Errorf("%s: the instance is %v", settings, m)
				}
			}
		}
	}
}

func TestShort_ReloadsKeepTheSettings(t *testing.T) {
	s := newSite(t)
	route := func(more string) string {
		return "{kind: route, name: shop, hosts: [a.example], to: [127.0.0.1:1]" + more + "}"
	}
	s.write("a.yaml", route(""))
	s.write("b.yaml", "{kind: service, name: shop, fail_closed: true}")
	r := s.start()
	expect := func(want bool) {
		t.Helper()
		s.expect("reload", r.reload(), "")
		service, _ := r.current.view.Service(s.Proxy.Namespace.Service("shop"))
		if service.Definition.GetFailClosed() != want {
			t.Errorf("the service is %v", service.Definition)
		}
	}
	s.write("a.yaml", route(", priority: 1"))
	expect(true)
	s.write("b.yaml", "{kind: service, name: shop}")
	expect(false)
	s.write("b.yaml", "{kind: service, name: shop, tls: {}}")
	s.expect("plain backends", r.reload(), "has backends without TLS")
}
