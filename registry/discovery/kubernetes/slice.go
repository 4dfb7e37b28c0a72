package kubernetes

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/discovery"
	"supercluster/registry/kubeport"
)

const (
	serviceLabel = "kubernetes.io/service-name"
	// maxLabels and maxLabelKey keep the metadata within the limits of an instance.
	maxLabels   = 60
	maxLabelKey = 128
)

// endpointSlice has the fields of discovery.k8s.io/v1 EndpointSlice that are imported.
type endpointSlice struct {
	Metadata struct {
		Name, Namespace, ResourceVersion string
		// CreationTimestamp is in UTC, so it sorts as text.
		CreationTimestamp string
		Labels            map[string]string
	}
	AddressType string
	Endpoints   []sliceEndpoint
	Ports       []slicePort
}

type sliceEndpoint struct {
	// Addresses are interchangeable, and kube-proxy uses only the first.
	Addresses      []string
	Conditions     struct{ Ready, Serving, Terminating *bool }
	NodeName, Zone string
	TargetRef      struct{ Kind, Name string }
}

type slicePort struct {
	Name, Protocol string
	Port           uint32
}

func (s *endpointSlice) group() string {
	return "endpointslice/" + s.Metadata.Namespace + "/" + s.Metadata.Name
}

// endpoints returns the instances of a slice, or the reason why it has none.
func (s *endpointSlice) endpoints(service string) (all []discovery.Endpoint, problem string) {
	port, named := s.ports()
	if port == 0 && len(s.Endpoints) > 0 {
		return nil, "it has no port; add one to the Service"
	}
	labels := s.labels()
	for _, e := range s.Endpoints {
		if len(e.Addresses) == 0 {
			continue
		}
		out := discovery.Endpoint{
			Service: service, ID: e.Addresses[0] + "-" + strconv.Itoa(int(port)), Object: s.group(), Address: strings.TrimSuffix(e.Addresses[0], "."),
			Port: port, Ports: maps.Clone(named), Zone: e.Zone, Metadata: maps.Clone(labels),
		}
		if e.TargetRef.Kind == "Pod" && e.TargetRef.Name != "" {
			out.ID, out.Object = e.TargetRef.Name, "pod/"+s.Metadata.Namespace+"/"+e.TargetRef.Name
		}
		if e.NodeName != "" {
			out.Metadata["kubernetes-node"] = e.NodeName
		}
		out.Health, out.Draining = e.health()
		all = append(all, out)
	}
	return all, ""
}

// health follows the API's defaults: an endpoint is ready and not terminating unless it says otherwise.
func (e *sliceEndpoint) health() (health pb.Health, draining bool) {
	c := e.Conditions
	draining = c.Terminating != nil && *c.Terminating
	if c.Ready == nil || *c.Ready || draining && c.Serving != nil && *c.Serving {
		return pb.Health_HEALTH_PASSING, draining
	}
	return pb.Health_HEALTH_CRITICAL, draining
}

// ports returns the default port and the named ones. The order in a slice is not that of the Service, so it is ignored.
func (s *endpointSlice) ports() (port uint32, named map[string]uint32) {
	usable := slices.DeleteFunc(slices.Clone(s.Ports), func(p slicePort) bool { return p.Port == 0 })
	if len(usable) == 0 {
		return 0, nil
	}
	for _, p := range usable {
		if p.Name == "" {
			continue
		}
		if named == nil {
			named = map[string]uint32{}
		}
		named[p.Name] = p.Port
	}
	return slices.MinFunc(usable, func(a, b slicePort) int { return cmp.Or(cmp.Compare(a.rank(), b.rank()), cmp.Compare(a.Port, b.Port)) }).Port, named
}

func (p slicePort) rank() int { return kubeport.Rank(p.Name, p.Protocol) }

// labels returns the metadata that the endpoints of a slice share: the labels of the Service, and its namespace.
func (s *endpointSlice) labels() map[string]string {
	labels := map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(s.Metadata.Labels)) {
		if key != serviceLabel && !strings.HasPrefix(key, "endpointslice.kubernetes.io/") && len(key) <= maxLabelKey && len(labels) < maxLabels {
			labels[key] = s.Metadata.Labels[key]
		}
	}
	labels["kubernetes-namespace"] = s.Metadata.Namespace
	return labels
}
