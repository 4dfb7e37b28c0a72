package registry

import (
	"fmt"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

func TestServes_Validation(t *testing.T) {
	for _, tt := range []struct {
		name   string
		serves []*pb.ServedHosts
		want   string
	}{
		{"good", []*pb.ServedHosts{{Tenant: "acme", Hosts: []string{"Acme.Example.", "*.acme.example"}}, {Namespace: "blog", Hosts: []string{"blog.example", "x.acme.example"}}}, ""},
		{"nobody", []*pb.ServedHosts{{Hosts: []string{"a"}}}, "gateway.serves[0]: requires a tenant or a namespace"},
		{"no host", []*pb.ServedHosts{{Tenant: "acme"}}, "gateway.serves[0].hosts: is empty"},
		{"no name", []*pb.ServedHosts{{Tenant: "acme", Hosts: []string{"a/b"}}}, "gateway.serves[0].hosts[0]: \"a/b\" is not a valid host name"},
		{"twice", []*pb.ServedHosts{{Tenant: "acme", Hosts: []string{"a"}}, {Tenant: "beta", Hosts: []string{"b", "A"}}}, `gateway.serves[1].hosts[1]: "a" is a duplicate of gateway.serves[0].hosts[0]`},
		{"a bad tenant", []*pb.ServedHosts{{Tenant: "A", Hosts: []string{"a"}}}, "gateway.serves[0].tenant"},
	} {
		g := &pb.Gateway{Name: "edge", Proxies: []string{"edge-1"}, Serves: tt.serves, Listeners: []*pb.GatewayListener{{Name: "web", Port: 80}}}
		err := normalGateway(g)
		text := ""
		if f, ok := fault.As(err); ok {
			text = f.Field + ": " + f.Message
		}
		if !strings.HasPrefix(text, tt.want) || tt.want == "" && err != nil {
			t.Errorf("%s: %s, want %s", tt.name, text, tt.want)
		}
		if g.Proxies = nil; tt.name == "good" {
			if err := normalGateway(g); err == nil || !strings.Contains(err.Error(), `receives the instances of tenant "acme"`) {
				t.Errorf("without proxies: %v", err)
			}
		}
	}
	many := &pb.ServedHosts{Tenant: "acme"}
	for n := range maxServesHosts + 1 {
		many.Hosts = append(many.Hosts, fmt.Sprintf("h%d.example", n))
	}
	if err := normalServes(&pb.Gateway{Proxies: []string{"*"}, Serves: []*pb.ServedHosts{many}}); err == nil || !strings.Contains(err.Error(), "more than 10000 hosts") {
		t.Errorf("too many hosts: %v", err)
	}
}

// The most special pattern says to whom a host belongs.
func TestHostOwners(t *testing.T) {
	acme, blog := &pb.ServedHosts{Tenant: "acme", Scripts: true}, &pb.ServedHosts{Namespace: "blog"}
	o := HostOwners{own: NamespaceOf("", ""), hosts: map[string]*pb.ServedHosts{
		"acme.example": acme, "*.acme.example": acme, "blog.acme.example": blog, "*.org": {Tenant: "beta"}, "old.org": {Namespace: "default"},
	}}
	for host, want := range map[string]string{
		"acme.example": "acme/default true", "a.b.acme.example": "acme/default true", "*.b.acme.example": "acme/default true", "blog.acme.example": "default/blog true",
		"x.org": "beta/default false", "old.org": "default/default true", "example": "default/default true", "*.example": "default/default true", "*": "default/default true",
	} {
		in, scripts := o.Of(host)
		if got := fmt.Sprintf("%s/%s %t", in.Tenant, in.Namespace, scripts); got != want {
			t.Errorf("%s belongs to %s, want %s", host, got, want)
		}
	}
	for name, want := range map[string]bool{
		"acme.example": true, "*.b.acme.example": true, "*.acme.example": false, "blog.acme.example": false, "*.example": false,
		"b*.acme.example": false, ".acme.example": false, "*": false,
	} {
		if o.assignsAll(NamespaceOf("acme", ""))(name) != want {
			t.Errorf("a certificate for %s: want %t", name, want)
		}
	}
	// In another region a tenant of that name may be another one.
	o.imported = true
	if in, _ := o.Of("acme.example"); in != (NamespaceKey{}) {
		t.Errorf("what another region wrote gives a host to tenant %s", in.Tenant)
	}
	if in, _ := o.Of("blog.acme.example"); in.Namespace != "blog" {
		t.Errorf("what another region wrote gives a host of the tenant itself to %v", in)
	}
}

func TestGuestCertificates_Validation(t *testing.T) {
	v := newStore(t).view
	for name, want := range map[string]bool{
		"blog/a": true, "guest/default/a": true, "other/a": false, "default/a": false, "default/blog/a": false, "guest/blog/a": false, "blog/": false, "guest/default/a/b": false,
	} {
		_, _, err := PutResourceOp(v, ResourceOf(record.KindGateway, &pb.Gateway{
			Name: "edge", Proxies: []string{"*"},
			Serves: []*pb.ServedHosts{{Namespace: "blog", Hosts: []string{"blog.example"}}, {Tenant: "guest", Hosts: []string{"shop.example"}}},
			Listeners: []*pb.GatewayListener{
				{Name: "web", Port: 443, Protocol: pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS, Certificates: []*pb.ServedCertificate{{Certificate: name}}},
			},
		}), Condition{}, Write{})
		if (err == nil) != want {
			t.Errorf("%s: %v; want it accepted: %t", name, err, want)
		}
	}
}
