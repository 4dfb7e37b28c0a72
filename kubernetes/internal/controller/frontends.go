package controller

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
)

func (p *pass) syncFrontends(ctx context.Context) error {
	wanted := map[string]bool{}
	for _, want := range p.plan.Frontends {
		wanted[want.GetName()] = true
		switch old := p.have.frontends[want.GetName()]; {
		case sameFrontend(old, want.Frontend), old == nil && want.Premature:
		case old != nil && !p.owns(old):
			p.plan.Warn(want.From, notOwned, "The frontend %s differs from this Service. It is left unchanged, because this controller did not create it", old.GetName())
		default:
			stored, err := p.region.put(ctx, &pb.Resource{Value: &pb.Resource_Frontend{Frontend: want.Frontend}}, revisionOf(old))
			p.have.add(stored)
			if err := p.settle(want.From, "frontend", err); err != nil {
				return err
			}
		}
	}
	for name, old := range p.have.frontends {
		if wanted[name] || !p.owns(old) {
			continue
		}
		if err := p.region.delete(ctx, "frontend", p.in.Name, name, revisionOf(old)); err != nil {
			return err
		}
		delete(p.have.frontends, name)
	}
	return nil
}

func sameFrontend(a, b *pb.Frontend) bool {
	return a.GetService() == b.GetService() &&
		slices.Equal(slices.Sorted(slices.Values(a.GetAddresses())), slices.Sorted(slices.Values(b.GetAddresses()))) &&
		slices.EqualFunc(a.GetPorts(), b.GetPorts(), func(a, b *pb.FrontendPort) bool { return proto.Equal(a, b) })
}
