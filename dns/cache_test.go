package dns

import (
	"runtime"
	"testing"
	"weak"

	mdns "codeberg.org/miekg/dns"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
)

func TestCache_DoesNotKeepReplacedServices(t *testing.T) {
	s := newStore(t)
	s.register(three("web")...)
	r := newResponder(t, s.View)
	r.answer(newScratch(), pack(t, "web.service.sc.internal.", mdns.TypeA), viaUDP)
	service, _ := s.View().Service(registry.ServiceOf("", "", "web"))
	replaced := weak.Make(service)
	s.register(&pb.Instance{Service: "web", Id: "new", Address: "10.0.0.9", Port: 80})
	if runtime.GC(); replaced.Value() != nil {
		t.Error("the replaced service is still in memory")
	}
	runtime.KeepAlive(r)
}
