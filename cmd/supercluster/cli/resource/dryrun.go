package resource

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/xds/ir"
)

// planned is what a namespace will have when some documents are written.
type planned struct {
	routes   map[string]*pb.Route    // by name
	written  []*pb.Route             // those of the documents
	policies []applied               // traffic policies of the documents
	targets  map[serviceAt]ir.Target // what the documents say of services
	gateways map[string]bool         // by name: whether there is one; those that neither documents nor policies name are missing
}

// serviceAt names a service; its namespace is empty if it is the one of the documents.
type serviceAt struct{ namespace, service string }

// dryRun prints the warnings that writing some documents would give.
func dryRun(ctx context.Context, a *cli.App, c *cli.Client, all []applied) error {
	spaces, order := map[registry.NamespaceKey]*planned{}, []registry.NamespaceKey(nil)
	for _, x := range all {
		m, ok := x.Message.(interface{ GetTenant() string })
		if n, in := x.Message.(interface{ GetNamespace() string }); ok && in {
			k := registry.NamespaceOf(m.GetTenant(), n.GetNamespace())
			if spaces[k] == nil {
				spaces[k] = &planned{routes: map[string]*pb.Route{}, targets: map[serviceAt]ir.Target{}, gateways: map[string]bool{}}
				order = append(order, k)
			}
			spaces[k].add(x)
		}
	}
	for _, k := range order {
		if len(spaces[k].written)+len(spaces[k].policies) == 0 {
			continue
		}
		if err := dryRunIn(ctx, a, c, k, spaces[k]); err != nil {
			return addHint(err, "a dry run compares the documents with the server's state")
		}
	}
	return nil
}

func (s *planned) add(x applied) {
	switch m := x.Message.(type) {
	case *pb.Service:
		t := s.targets[serviceAt{"", m.GetName()}]
		t.Known, t.Protocol = true, m.GetProtocol()
		for _, p := range m.GetPorts() {
			t.Ports = append(t.Ports, p.GetName())
		}
		s.targets[serviceAt{"", m.GetName()}] = t
	case *pb.Instance:
		s.targets[serviceAt{"", m.GetService()}] = withInstances(s.targets[serviceAt{"", m.GetService()}], m)
	case *pb.Route:
		if r, err := registry.NormalRoute(m); err == nil {
			s.written = append(s.written, r)
		}
	case *pb.Gateway:
		s.gateways[m.GetName()] = true
	case registry.TrafficPolicy:
		s.policies = append(s.policies, x)
	}
}

func withInstances(t ir.Target, all ...*pb.Instance) ir.Target {
	for _, in := range all {
		t.Known, t.Instances = true, t.Instances+1
		t.Ports = slices.AppendSeq(t.Ports, maps.Keys(in.GetPorts()))
	}
	return t
}

// dryRunIn compares the routes of the documents with each other and with those of the server.
func dryRunIn(ctx context.Context, a *cli.App, c *cli.Client, k registry.NamespaceKey, s *planned) error {
	stored, err := cli.Pages(func(token string) ([]*pb.Route, string, error) {
		ctx, cancel := context.WithTimeout(ctx, a.Flags.Timeout)
		defer cancel()
		r, err := c.Registry.ListRoutes(ctx, &pb.ListRoutesRequest{Read: c.Read, Tenant: k.Tenant, Namespace: k.Namespace, PageSize: cli.PageSize, PageToken: token})
		return r.GetRoutes(), r.GetNextPageToken(), err
	})
	if err != nil && !fault.Is(err, fault.NotFound) { // the documents may make the tenant or the namespace
		return err
	}
	err = nil
	for _, r := range append(stored, s.written...) {
		s.routes[r.GetName()] = r
	}
	byName := slices.SortedFunc(maps.Values(s.routes), func(a, b *pb.Route) int { return strings.Compare(a.GetName(), b.GetName()) })
	overlaps, asked := ir.OverlapsOf(s.written, slices.Values(byName)), map[serviceAt]bool{}
	targets := func(namespace, service string) ir.Target {
		if namespace == k.Namespace {
			namespace = ""
		}
		at := serviceAt{namespace, service}
		if !asked[at] && err == nil {
			asked[at], err = true, loadService(ctx, a, c, k, s, at)
		}
		return s.targets[at]
	}
	for _, r := range s.written {
		a.WarnRoute(r.GetName(), overlaps.Warnings(r, targets))
	}
	has := func(kind record.Kind, name string) bool {
		if kind == record.KindRoute {
			return s.routes[name] != nil
		}
		if _, asked := s.gateways[name]; !asked && err == nil {
			s.gateways[name], err = hasGateway(ctx, a, c, k, name)
		}
		return s.gateways[name]
	}
	for _, x := range s.policies {
		a.Warn(x.Kind.Name(), x.Name, ir.PolicyWarnings(x.Message.(registry.TrafficPolicy), targets, has))
	}
	return err
}

func hasGateway(ctx context.Context, a *cli.App, c *cli.Client, k registry.NamespaceKey, name string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, a.Flags.Timeout)
	defer cancel()
	_, err := c.Resources.GetResource(ctx, &pb.GetResourceRequest{
		Read: c.Read, Kind: record.KindGateway.Name(), Tenant: k.Tenant, Namespace: k.Namespace, Name: name,
	})
	if fault.Is(err, fault.NotFound) {
		return false, nil
	}
	return err == nil, err
}

// loadService adds the stored definition and instances of a service to the plan.
func loadService(ctx context.Context, a *cli.App, c *cli.Client, k registry.NamespaceKey, s *planned, at serviceAt) error {
	ctx, cancel := context.WithTimeout(ctx, a.Flags.Timeout)
	defer cancel()
	r, err := c.Registry.GetService(ctx, &pb.GetServiceRequest{Read: c.Read, Tenant: k.Tenant, Namespace: cmp.Or(at.namespace, k.Namespace), Name: at.service})
	if fault.Is(err, fault.NotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	t := withInstances(s.targets[at], r.GetInstances()...)
	if r.GetDefined() {
		t.Known, t.Protocol = true, cmp.Or(t.Protocol, r.GetService().GetProtocol())
	}
	for _, p := range r.GetService().GetPorts() {
		t.Ports = append(t.Ports, p.GetName())
	}
	s.targets[at] = t
	return nil
}
