package controller

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"supercluster/kubernetes/internal/catalog"
	"supercluster/migrate/kubernetes/gatewayapi"
)

// The controller resolves the names of ExternalName Services itself. The proxies of both engines then receive only addresses that
// the guard has checked, whatever the name resolves to later.
const (
	nameRefresh      = 10 * time.Second
	nameTimeout      = 2 * time.Second
	addressesPerName = 32
	parallelLookups  = 16

	unresolvedName = "UnresolvedName"
)

// answer is the result of a lookup.
type answer struct {
	at        time.Time
	addresses []netip.Addr
	err       error
}

// resolveNames gives p.answers an entry for the name of each Service, and no others.
func (p *pass) resolveNames(ctx context.Context, services []catalog.Backend) {
	ctx, cancel := context.WithTimeout(ctx, nameTimeout)
	defer cancel()
	var running sync.WaitGroup
	earlier, places := p.answers, make(chan struct{}, parallelLookups)
	p.answers = map[string]*answer{}
	for _, s := range services {
		name := s.Spec.ExternalName
		if a := earlier[name]; a != nil && p.now().Sub(a.at) < nameRefresh {
			p.answers[name] = a
		} else if p.answers[name] == nil {
			a := &answer{at: p.now()}
			p.answers[name] = a
			places <- struct{}{}
			running.Go(func() {
				a.addresses, a.err = p.lookUp(ctx, "ip", name)
				<-places
			})
		}
	}
	running.Wait()
}

// externalBackends gives Services of the type ExternalName the addresses of their names. While DNS fails, they keep those they have.
func (p *pass) externalBackends(ctx context.Context, services []catalog.Backend) (all []catalog.Backend) {
	p.resolveNames(ctx, services)
	for _, b := range services {
		a := p.answers[b.Spec.ExternalName]
		addresses, used := a.addresses, b.Used
		registered, ports := p.registeredEndpoints(b.Name)
		if cause, ok := errors.AsType[*net.DNSError](a.err); a.err != nil && (!ok || !cause.IsNotFound) {
			addresses = registered
		}
		if p.demand.partial {
			used = slices.Concat(used, ports)
		}
		if a.err != nil {
			p.plan.Warn(b.Service, unresolvedName, "Cannot resolve %s", b.Spec.ExternalName)
		}
		all = append(all, catalog.ExternalBackend(b.Service, used, p.permitted(b.Service, addresses)))
	}
	return all
}

// registeredEndpoints returns the addresses and the ports that the region has for a Service of the type ExternalName.
func (p *pass) registeredEndpoints(service string) (addresses []netip.Addr, ports []catalog.ServicePort) {
	for _, in := range p.have.instances {
		address, err := netip.ParseAddr(in.GetAddress())
		if err != nil || !p.owns(in) || in.GetMetadata()[catalog.EndpointsKey] != service {
			continue
		}
		for name := range in.GetPorts() {
			if port, ok := catalog.ExternalPort(service, name); ok {
				addresses, ports = append(addresses, address), append(ports, port)
			}
		}
	}
	return addresses, ports
}

// permitted returns the addresses that the proxies may call. Those of IPv6 count only if there are no others.
func (p *pass) permitted(s *corev1.Service, addresses []netip.Addr) (all []netip.Addr) {
	for _, address := range addresses {
		if gatewayapi.ExternalNameGuard.Check(address) == nil {
			all = append(all, address.Unmap())
		}
	}
	if len(all) < len(addresses) {
		p.plan.Warn(s, unresolvedName, "%s has a loopback, link-local, multicast or metadata address, which is not used", s.Spec.ExternalName)
	}
	if slices.ContainsFunc(all, netip.Addr.Is4) {
		all = slices.DeleteFunc(all, netip.Addr.Is6)
	}
	slices.SortFunc(all, netip.Addr.Compare)
	all = slices.Compact(all)
	return all[:min(len(all), addressesPerName)]
}
