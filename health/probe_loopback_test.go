package health

import (
	"net"
	"net/netip"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/health/check"
	"supercluster/registry"
)

func TestProbe_TenantBoundCannotReachLoopback(t *testing.T) {
	tcp := accept(t, func(net.Conn) {})
	udp, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = udp.Close() }()
	p := (&addressFilter{local: onThisMachine}).prober()
	for number := range pb.CheckType_name {
		kind, address := pb.CheckType(number), tcp
		switch {
		case !registry.Probes(kind):
			continue
		case kind == pb.CheckType_CHECK_TYPE_UDP:
			address = udp.LocalAddr().String()
		}
		to := targetAt(address, kind, "")
		to.tenantBound = true
		for _, addr := range []netip.Addr{to.addr.Addr(), netip.AddrFrom16(to.addr.Addr().As16())} {
			to.addr = netip.AddrPortFrom(addr, to.addr.Port())
			if out := p.probe(t.Context(), to, nil); out.health != critical || !strings.Contains(out.output, "is a loopback address") {
				t.Errorf("%v to %v: %+v", kind, to.addr, out)
			}
		}
	}
	if out := p.probe(t.Context(), targetAt(tcp, pb.CheckType_CHECK_TYPE_TCP, ""), nil); out.health != passing {
		t.Errorf("the check of an operator: %+v", out)
	}
}

// The mark follows the credential of the latest registration. No runner is started, so nothing is probed.
func TestTarget_TenantBoundFollowsTheWriter(t *testing.T) {
	r := newRegion(t)
	in := &pb.Instance{Service: "web", Id: "a", Address: "192.0.2.1", Port: 80, Checks: []*pb.Check{{Type: pb.CheckType_CHECK_TYPE_TCP}}}
	for _, bound := range []bool{false, true, false} {
		op, _, err := registry.RegisterOp(r.View(), in, registry.Write{TenantBound: bound})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := r.Propose(t.Context(), op); err != nil {
			t.Fatal(err)
		}
		stored, _ := r.View().Instance(key("web", "a"))
		if got := targetOf(nil, stored, stored.Checks[0], check.Damping{}).tenantBound; got != bound {
			t.Errorf("written with tenant-bound %v, probed with %v", bound, got)
		}
	}
}
