package conversion

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"supercluster/api/document"
	pb "supercluster/api/gen/supercluster/v1"
)

func TestFiles_WritesTheShortFormOnlyIfItMeansTheSame(t *testing.T) {
	type parts struct {
		result   *Result
		route    *pb.Route
		service  *pb.Service
		instance *pb.Instance
	}
	write := func(change func(parts)) string {
		p := parts{
			&Result{Builtin: true}, &pb.Route{Name: "shop", Hosts: []string{"*"}, Service: "app"},
			&pb.Service{Name: "app", Protocol: pb.Protocol_PROTOCOL_HTTP}, &pb.Instance{
				Service: "app", Id: "a", Address: "::1",
				Port: 9001,
			},
		}
		for _, m := range []proto.Message{p.route, p.service, p.instance} {
			p.result.Add(m)
		}
		change(p)
		files, err := p.result.Files(document.Scope{})
		if err != nil {
			t.Fatal(err)
		}
		var text []byte
		for _, f := range files {
			text = append(text, f.Data...)
		}
		return string(text)
	}
	target := &pb.Target{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: "app"}
	text := write(func(p parts) {
		p.instance.Checks = []*pb.Check{{Type: pb.CheckType_CHECK_TYPE_HTTP, Path: "/up"}}
		p.result.Add(&pb.Limit{Name: "rate", Target: target})
	})
	if !strings.Contains(text, "[::1]:9001") || !strings.Contains(text, "check: /up") || strings.Contains(text, "app") ||
		strings.Count(text, "shop") != 2 {
		t.Errorf("want a short route and a policy for its service, got:\n%s", text)
	}
	text = write(func(p parts) {
		p.service.PrivateConnections, p.service.FailClosed = true, true
		p.result.Add(&pb.Route{Name: "shop-api", Hosts: []string{"*"}, Prefix: "/api", Service: "app"})
	})
	if !strings.Contains(text, "---\nkind: service\nname: shop\nfail_closed: true\nprivate_connections: true\n---\nkind: route") ||
		!strings.Contains(text, "service: shop\n") || strings.Count(text, "to: ") != 1 || strings.Contains(text, "app") {
		t.Errorf("want a short route, the settings of its service, and a route that shares it, got:\n%s", text)
	}
	for name, change := range map[string]func(parts){
		"a region":       func(p parts) { p.result.Builtin = false },
		"the same name":  func(p parts) { p.route.Name = "app" },
		"another's name": func(p parts) { p.result.Add(&pb.Service{Name: "shop"}) },
		"a mirror":       func(p parts) { p.result.Add(&pb.Route{Name: "b", Mirror: &pb.Mirror{Service: "app"}}) },
		"unverified TLS": func(p parts) { p.service.Tls = &pb.BackendTLS{InsecureSkipVerify: true} },
		"a Consul name":  func(p parts) { p.instance.Address = "app.service.consul" },
		"a backup":       func(p parts) { p.instance.Backup = true },
		"a TCP check":    func(p parts) { p.instance.Checks = []*pb.Check{{Type: pb.CheckType_CHECK_TYPE_TCP}} },
		"a hash": func(p parts) {
			p.result.Add(&pb.Resilience{Name: "r", Target: target, Balance: &pb.Balance{Hash: &pb.Hash{Source: true}}})
		},
	} {
		if text := write(change); !strings.Contains(text, "kind: instance") {
			t.Errorf("with %s, want the long form, got:\n%s", name, text)
		}
	}
}
