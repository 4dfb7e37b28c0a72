package core

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// Who writes a gateway that serves other namespaces must be allowed to read their routes and services.
func TestMayWrite_GatewayThatServesOthers(t *testing.T) {
	ref := registry.RefTo(record.KindGateway, "shop", "", "edge")
	everything, ofShop := access.Principal{Name: "root", Role: access.RoleOperator}, access.Principal{Name: "ann", Role: access.RoleOperator, Tenant: "shop"}
	ofProd := ofShop
	ofProd.Namespace = "prod"
	other, own := &pb.ServedHosts{Tenant: "acme", Hosts: []string{"acme.example"}}, &pb.ServedHosts{Namespace: "blog", Hosts: []string{"blog.example"}}
	there := func() string { return "operators" }
	for _, tt := range []struct {
		name   string
		caller *Caller
		serves []*pb.ServedHosts
		want   string
	}{
		{"everything", &Caller{Principal: everything}, []*pb.ServedHosts{other, own}, ""},
		{"another tenant", &Caller{Principal: ofShop}, []*pb.ServedHosts{own, other}, `permission denied for "ann": its permissions are limited to tenant shop`},
		{"another namespace", &Caller{Principal: ofShop}, []*pb.ServedHosts{own}, ""},
		{"rights for one namespace", &Caller{Principal: ofProd}, []*pb.ServedHosts{own}, `permission denied for "ann": its permissions are limited to tenant shop, namespace prod`},
		{"nothing else", &Caller{Principal: ofProd}, nil, ""},
		{"a role that reads neither", &Caller{Principal: access.Principal{Name: "p", Role: access.RoleProxy}}, []*pb.ServedHosts{own}, "role proxy may not list route"},
		{"by another region", &Caller{Principal: everything, Admission: there}, []*pb.ServedHosts{other}, "may identify a different tenant in this region"},
	} {
		err := mayImply(tt.caller, access.VerbPut, ref, &pb.Gateway{Name: "edge", Serves: tt.serves})
		if got := errorText(err); tt.want == "" && err != nil || !strings.Contains(got, tt.want) {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestImplied_GatewayWithTheKeyOfAnotherNamespace(t *testing.T) {
	ref := registry.RefTo(record.KindGateway, "shop", "", "edge")
	g := &pb.Gateway{Name: "edge", Listeners: []*pb.GatewayListener{{Certificates: []*pb.ServedCertificate{{Certificate: "own"}, {Certificate: "blog/site"}}}}}
	want := []access.Request{On(access.VerbPut, record.KindCertificate, "shop", "blog", "site"), On(access.VerbPut, record.KindGateway, "shop", "blog", "edge")}
	for _, got := range [][]access.Request{Implied(nil, access.VerbPut, ref, g), servedAtHome(ref.NamespaceKey, g)} {
		if !reflect.DeepEqual(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

func TestImplied_GatewayThatForwardsToAnotherNamespace(t *testing.T) {
	backends := []*pb.Backend{{Service: "own"}, {Service: "own", Namespace: "default"}, {Service: "db", Namespace: "blog"}}
	g := &pb.Gateway{Name: "edge", Listeners: []*pb.GatewayListener{{Forward: []*pb.Forward{{Backends: backends}}}}}
	got := Implied(nil, access.VerbPut, registry.RefTo(record.KindGateway, "shop", "", "edge"), g)
	if want := []access.Request{On(access.VerbDiscover, access.KindService, "shop", "blog", "db")}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestImplied_AccessWithCredentialsOfAnotherNamespace(t *testing.T) {
	m := &pb.Access{ConsumerNamespace: "blog", External: &pb.ExternalAuthorization{Service: "gate", Namespace: "blog"}}
	for namespace, want := range map[string][]access.Request{"blog": nil, "edge": {
		On(access.VerbDiscover, access.KindService, "shop", "blog", "gate"), On(access.VerbDiscover, access.KindConsumer, "shop", "blog", ""),
	}} {
		if got := Implied(nil, access.VerbPut, registry.RefTo(record.KindAccess, "shop", namespace, "p"), m); !reflect.DeepEqual(got, want) {
			t.Errorf("in %s: got %v, want %v", namespace, got, want)
		}
	}
}

func TestMayWrite_PolicyForTheTenant(t *testing.T) {
	target := &pb.Target{Kind: pb.TargetKind_TARGET_KIND_TENANT}
	ofDefault := &Caller{Principal: access.Principal{Name: "ann", Role: access.RoleOperator, Tenant: "shop", Namespace: "default"}}
	for kind, m := range map[record.Kind]registry.TrafficPolicy{
		record.KindAccess: &pb.Access{}, record.KindTransform: &pb.Transform{}, record.KindLimit: &pb.Limit{},
	} {
		fields := m.ProtoReflect()
		ref := registry.RefTo(kind, "shop", "default", "p")
		if err := mayWrite(ofDefault, access.VerbPut, ref, m); err != nil {
			t.Fatalf("%T for the namespace: %v", m, err)
		}
		fields.Set(fields.Descriptor().Fields().ByName("target"), protoreflect.ValueOfMessage(target.ProtoReflect()))
		if err := mayWrite(ofDefault, access.VerbPut, ref, m); err == nil {
			t.Errorf("%T: a writer of one namespace may target the tenant", m)
		}
	}
}

func TestUnforeseen_RollbackOfTransform(t *testing.T) {
	p := &placed{tenant: new("shop"), namespace: new("blog"), kind: record.KindTransform, verb: access.VerbPut, rollback: true}
	p.write = new(*pb.WriteOptions)
	all, _ := p.unforeseen(nil)
	if want := (access.Request{Verb: access.VerbPut, Kind: access.KindRoute, Match: access.MatchPrefix}); !slices.Contains(all, want) {
		t.Errorf("got %v, want %v for error_pages.from", all, want)
	}
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
