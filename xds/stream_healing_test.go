package xds

import (
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/global/outdated"
	"supercluster/internal/testutil/testxds"
	"supercluster/registry"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

func (p *fedProxy) Outdated() outdated.Namespaces { return nil }

func TestHealing_KeepsHost(t *testing.T) {
	c := &client{outdated: outdated.Namespaces{registry.NamespaceOf("shop", ""): true}}
	protected := resources.Marks{Security: 1}
	for _, x := range []struct {
		what, tenant string
		had          *encoded
		restored     uint64
		want         bool
	}{
		{"a lost policy", "shop", &encoded{marks: protected}, 0, true},
		{"an older policy", "shop", &encoded{marks: protected}, 2, true},
		{"the same policy", "shop", &encoded{marks: protected}, 1, false},
		{"an unfederated tenant", "blog", &encoded{marks: protected}, 0, false},
		{"a new proxy", "shop", nil, 2, false},
		{"a version from this server", "shop", &encoded{marks: protected, message: []byte{1}}, 2, false},
	} {
		host := &hostSource{host: ir.Host{Routes: []ir.Route{{Rule: &pb.Route{Tenant: x.tenant}}}}}
		e := &entry{name: "h", exists: true, res: &encoded{marks: resources.Marks{Security: x.restored}, host: host}}
		f := newEnforcement()
		f.has[resourceKey{resources.VirtualHost, e.name}] = x.had
		if got := f.keepsHost(c, e); got != x.want {
			t.Errorf("%s: kept is %t", x.what, got)
		}
	}
}

func TestHealing_FindsTheChangesThatAListSkips(t *testing.T) {
	r, in := newRegistry(t), registry.NamespaceOf("", "")
	r.Consumers(t, testxds.ConsumerOf(in.Tenant, "same", ""), testxds.ConsumerOf(in.Tenant, "changed", ""),
		testxds.ConsumerOf(in.Tenant, "deleted", ""))
	before := r.View()
	r.Consumers(t, testxds.ConsumerOf(in.Tenant, "changed", "gold"), testxds.ConsumerOf(in.Tenant, "added", ""))
	r.Forget(t, "consumer", in.Tenant, "deleted")
	got := outdated.Namespaces{in: true}.Changes(before, r.View()).Consumers
	if _, same := got[registry.ConsumerKey{NamespaceKey: in, Name: "same"}]; same || len(got) != 3 {
		t.Errorf("changed consumers: %v", got)
	}
}
