package controller

import (
	"context"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/kubernetes/internal/catalog"
)

// records is what the region has in a namespace. Writes update it, so that a change to a pod needs no reads.
type records struct {
	readAt    time.Time
	bindings  map[string]*pb.Binding
	services  map[string]*pb.Service
	frontends map[string]*pb.Frontend
	// instances are those of this region.
	instances map[instanceKey]*pb.Instance
	// shared has the services with instances in other regions or from other sources.
	shared map[string]bool
	// claims has the claims of those instances, and those that have been read since.
	claims map[string]catalog.Claim
	// grants has the region's answers about accounts that claim a service of another name.
	grants map[grant]bool
	// httpRules has the destinations of the intentions with HTTP rules.
	httpRules map[string]bool
	// hasNamespace is set once the namespace is known to exist.
	hasNamespace bool
}

type (
	instanceKey struct{ service, id string }
	grant       struct{ account, service string }
)

func keyOf(in *pb.Instance) instanceKey { return instanceKey{in.GetService(), in.GetId()} }

func (s *settings) owns(record interface{ GetMetadata() map[string]string }) bool {
	return record.GetMetadata()[catalog.OwnerKey] == s.owner()
}

func (r *reconciler) readRegion(ctx context.Context, namespace string) (*records, error) {
	have := &records{
		readAt: r.now(), bindings: map[string]*pb.Binding{}, services: map[string]*pb.Service{}, frontends: map[string]*pb.Frontend{},
		instances: map[instanceKey]*pb.Instance{}, shared: map[string]bool{}, grants: map[grant]bool{}, claims: map[string]catalog.Claim{},
	}
	for _, l := range []struct{ kind, namespace, prefix string }{
		{"binding", "", r.bindingPrefix(namespace)}, {"service", namespace, ""}, {"frontend", namespace, ""},
	} {
		all, err := r.region.list(ctx, l.kind, l.namespace, l.prefix)
		if err != nil {
			return nil, err
		}
		for _, resource := range all {
			have.add(resource)
		}
	}
	var err error
	if have.httpRules, err = r.readHTTPRules(ctx, namespace); err != nil {
		return nil, err
	}
	return have, r.readInstances(ctx, namespace, have)
}

func (r *reconciler) readHTTPRules(ctx context.Context, namespace string) (map[string]bool, error) {
	all, err := r.region.list(ctx, "intention", namespace, "")
	destinations := map[string]bool{}
	for _, resource := range all {
		if i := resource.GetIntention(); len(i.GetHttp()) > 0 {
			destinations[i.GetDestination()] = true
		}
	}
	return destinations, err
}

// hasHTTPRules reports whether the region would reject a TCP port of a service because of its intentions.
func (have *records) hasHTTPRules(service string) bool {
	s, isTCP := have.services[service], func(p *pb.Port) bool { return p.GetProtocol() == pb.Protocol_PROTOCOL_TCP }
	return have.httpRules[service] && s.GetProtocol() != pb.Protocol_PROTOCOL_TCP && !slices.ContainsFunc(s.GetPorts(), isTCP)
}

func (have *records) add(resource *pb.Resource) {
	switch v := resource.GetValue().(type) {
	case *pb.Resource_Binding:
		have.bindings[v.Binding.GetName()] = v.Binding
	case *pb.Resource_Service:
		have.services[v.Service.GetName()] = v.Service
	case *pb.Resource_Frontend:
		have.frontends[v.Frontend.GetName()] = v.Frontend
	}
}

// bindsServices reports whether the namespace has been in the mesh.
func (have *records) bindsServices() bool {
	for _, b := range have.bindings {
		if len(b.GetServices()) > 0 {
			return true
		}
	}
	return false
}

func (r *reconciler) readInstances(ctx context.Context, namespace string, have *records) error {
	var local string
	services, err := pages(func(token string) ([]*pb.ServiceSummary, string, error) {
		page, err := r.region.registry.ListServices(ctx, &pb.ListServicesRequest{Tenant: r.Tenant, Namespace: namespace, PageToken: token, Read: latest()})
		local = page.GetHeader().GetRegion()
		return page.GetServices(), page.GetNextPageToken(), err
	})
	if err != nil {
		return err
	}
	for _, s := range services {
		instances, err := pages(func(token string) ([]*pb.Instance, string, error) {
			page, err := r.region.registry.ListInstances(ctx, &pb.ListInstancesRequest{
				Tenant: r.Tenant, Namespace: namespace, Service: s.GetName(), Region: local, PageToken: token, Read: latest(),
			})
			return page.GetInstances(), page.GetNextPageToken(), err
		})
		if err != nil {
			return err
		}
		shared := len(s.GetSummaryRegions()) > 0 || slices.ContainsFunc(s.GetRegions(), func(region string) bool { return region != local })
		for _, in := range instances {
			have.instances[keyOf(in)], shared = in, shared || !r.owns(in)
		}
		have.shared[s.GetName()] = shared
		if shared {
			if have.claims[s.GetName()], err = r.instanceClaim(ctx, namespace, s.GetName()); err != nil {
				return err
			}
		}
	}
	return nil
}
