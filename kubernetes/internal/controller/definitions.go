package controller

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/internal/base/fault"
	"supercluster/kubernetes/internal/catalog"
)

// A definition's home can be a region that is down. Instances wait for it for at most homeTimeout in each homePause.
const (
	homeTimeout = 2 * time.Second
	homePause   = 10 * time.Second
)

func (p *pass) putDefinitions(ctx context.Context) error {
	for _, want := range p.plan.Services {
		next, old := want.Service, p.have.services[want.GetName()]
		if old != nil && !p.owns(old) {
			if !covers(old, want.Service) {
				p.plan.Warn(want.From, notOwned, "The definition of service %s has other protocols or lacks ports of this Service. "+
					"It is left unchanged, because this controller did not create it", old.GetName())
			}
			continue
		}
		if old != nil { // users can set the other fields
			next = proto.CloneOf(old)
			if next.Protocol, next.Ports = want.GetProtocol(), p.portsFor(old, want.Service); proto.Equal(next, old) {
				continue
			}
		}
		err := p.atHome(ctx, want.From, want.GetName(), func(ctx context.Context) error {
			stored, err := p.region.put(ctx, &pb.Resource{Value: &pb.Resource_Service{Service: next}}, revisionOf(old))
			p.have.add(stored)
			if fault.Is(err, fault.Invalid) {
				p.recheckHTTPRules(ctx)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	p.withholdUndefined()
	return nil
}

// recheckHTTPRules schedules another pass if the plan was made for other intentions than the region has now.
func (p *pass) recheckHTTPRules(ctx context.Context) {
	if now, err := p.readHTTPRules(ctx, p.in.Name); err == nil && !maps.Equal(now, p.have.httpRules) {
		p.have.readAt = time.Time{}
	}
}

// portsFor keeps the ports that the instances of others may still have.
func (p *pass) portsFor(old, want *pb.Service) []*pb.Port {
	ports := slices.Clone(want.GetPorts())
	for _, port := range old.GetPorts() {
		if p.have.shared[old.GetName()] && portNamed(want, port.GetName()) == nil {
			ports = append(ports, port)
		}
	}
	slices.SortFunc(ports, func(a, b *pb.Port) int { return cmp.Compare(a.GetName(), b.GetName()) })
	return ports
}

func portNamed(s *pb.Service, name string) *pb.Port {
	for _, port := range s.GetPorts() {
		if port.GetName() == name {
			return port
		}
	}
	return nil
}

// withholdUndefined removes from the plan what sidecars would wrongly parse as HTTP/1, because its definition could not be written.
func (p *pass) withholdUndefined() {
	type servicePort struct{ service, name string }
	undefined := map[servicePort]bool{}
	for _, want := range p.plan.Services {
		stored := p.have.services[want.GetName()]
		undefined[servicePort{want.GetName(), ""}] = stored == nil && want.GetProtocol() != pb.Protocol_PROTOCOL_HTTP
		for _, port := range want.GetPorts() {
			undefined[servicePort{want.GetName(), port.GetName()}] = portNamed(stored, port.GetName()) == nil && port.GetProtocol() != pb.Protocol_PROTOCOL_HTTP
		}
	}
	p.plan.Instances = slices.DeleteFunc(p.plan.Instances, func(in catalog.Instance) bool {
		maps.DeleteFunc(in.GetPorts(), func(name string, _ uint32) bool { return undefined[servicePort{in.GetService(), name}] })
		return undefined[servicePort{in.GetService(), ""}] && p.have.instances[keyOf(in.Instance)] == nil
	})
	for i := range p.plan.Frontends {
		f := &p.plan.Frontends[i]
		f.Premature = f.Premature || undefined[servicePort{f.GetService(), ""}]
	}
}

// customized reports whether a user has set other fields of a definition.
func customized(s *pb.Service) bool {
	return len(s.GetMetadata()) > 1 || !proto.Equal(s, &pb.Service{
		Tenant: s.GetTenant(), Namespace: s.GetNamespace(), Name: s.GetName(), Protocol: s.GetProtocol(), Ports: s.GetPorts(),
		Metadata: s.GetMetadata(), FailClosed: true, Meta: s.GetMeta(), Source: s.GetSource(),
	})
}

// covers reports whether a definition has all ports of another, with the same protocols.
func covers(have, want *pb.Service) bool {
	same := func(a, b pb.Protocol) bool { return cmp.Or(a, pb.Protocol_PROTOCOL_HTTP) == b }
	for _, port := range want.GetPorts() {
		if other := portNamed(have, port.GetName()); other == nil || !same(other.GetProtocol(), port.GetProtocol()) {
			return false
		}
	}
	return same(have.GetProtocol(), want.GetProtocol())
}

// removeDefinitions keeps those that users have edited, and those on which the instances of others rely.
func (p *pass) removeDefinitions(ctx context.Context) error {
	if p.demand.partial {
		return nil
	}
	wanted := map[string]bool{}
	for _, d := range p.plan.Services {
		wanted[d.GetName()] = true
	}
	for name, old := range p.have.services {
		if wanted[name] || !p.keptSince[name].IsZero() || !p.owns(old) || p.have.shared[name] || customized(old) {
			continue
		}
		current, err := p.region.registry.GetService(ctx, &pb.GetServiceRequest{Tenant: p.Tenant, Namespace: p.in.Name, Name: name, PageSize: 1, Read: latest()})
		if ignore(fault.NotFound, err) != nil {
			return err
		}
		if p.have.shared[name] = len(current.GetInstances())+len(current.GetSummaries()) > 0; p.have.shared[name] {
			continue
		}
		err = p.atHome(ctx, p.in, name, func(ctx context.Context) error {
			err := p.region.delete(ctx, "service", p.in.Name, name, revisionOf(old))
			if err == nil {
				delete(p.have.services, name)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// atHome runs a write that may be forwarded to another region, unless one has recently found no server.
func (p *pass) atHome(ctx context.Context, object kube.Object, service string, write func(context.Context) error) error {
	if p.now().Sub(p.homeFailedAt) >= homePause {
		ctx, cancel := context.WithTimeout(ctx, homeTimeout)
		defer cancel()
		if err := write(ctx); !client.Temporary(err) {
			return p.settle(object, "definition of "+service, err)
		}
		p.homeFailedAt, p.have.readAt = p.now(), time.Time{} // the write may have been applied
	}
	p.plan.Warn(object, syncFailed, "The definition of %s is out of date, because its home region does not respond or is fenced. See supercluster federation status", service)
	return nil
}
