package xds

import (
	"testing"

	"supercluster/internal/global/outdated"
	"supercluster/internal/testutil/testxds"
	"supercluster/registry"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

func (p *fedProxy) KeepsConsumers() bool { return false }

func TestHealing_SendsOnlyCurrentEndpoints(t *testing.T) {
	b := newBench(t, newRegistry(t))
	b.registry.Register(t, "web", 9001)
	b.publish()
	d := b.connect(ir.RoleGRPC, false)
	d.resumes, d.s.hold = true, &hold{startRevision: b.registry.View().At().Data, current: map[string]bool{}}
	for _, typ := range []resources.Type{lds, rds, cds, eds} {
		d.want(typ, "web", "lost")
	}
	d.nothing()
	b.registry.Register(t, "web", 9002)
	b.publish()
	d.nothing() // the restored instance may be gone
	b.registry.Deregister(t, "web", 9001)
	b.publish()
	d.expectAcked(eds.String() + " [web]")
	d.nothing()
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
