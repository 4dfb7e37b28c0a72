package discovery

import (
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestSource_SharesTheMemoryOfItsTenant(t *testing.T) {
	running := &term{Runner: &Runner{}}
	open := func(tenant string, tenantBound bool) (*source, *access) {
		spec := &pb.Discovery{Tenant: tenant, Consul: &pb.ConsulDiscovery{}}
		s, a := newSource(spec, &problems{}), running.newAccess(nil, spec, tenantBound)
		s.memory = a.memory.Child()
		return s, a
	}
	takes := func(s *source) bool {
		s.setGroup("web", []Endpoint{{Service: "web", ID: "a", Address: "10.0.0.1", Object: strings.Repeat("x", 2000)}})
		return s.size == 1
	}
	_, large := open("shop", true)
	if err := large.memory.Reserve("large", tenantMemory-1000); err != nil {
		t.Fatal(err)
	}
	same, _ := open("shop", true)
	other, _ := open("mail", true)
	ofOperator, _ := open("shop", false)
	if takes(same) || !takes(other) || !takes(ofOperator) {
		t.Errorf("endpoints: %d in the same tenant, %d in another, %d of an operator", same.size, other.size, ofOperator.size)
	}
	large.close()
	if !takes(same) {
		t.Error("a provider that has ended still holds its memory")
	}
}
