package kubernetes

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"supercluster/internal/base/fault"
	"supercluster/registry/discovery"
)

// maxObjects bounds the sum of the selected EndpointSlices and their endpoints.
const maxObjects = 500_000

// catalog keeps the selected EndpointSlices, because what one contributes depends on the others of its service.
type catalog struct {
	qualify bool
	env     discovery.Environment
	// namespaces are those that the resource lists.
	namespaces []string

	mu sync.Mutex
	*listing
}

// listing is a set of EndpointSlices.
type listing struct {
	name     func(*endpointSlice) string
	services map[string]*service
	// serviceOf has the name of each group's service.
	serviceOf map[string]string
	objects   int
	// inNamespace counts the slices of each namespace.
	inNamespace map[string]int
}

// service has the slices that map to one name.
type service struct {
	slices map[string]*endpointSlice // by group
	choice
}

// choice selects among the slices of a service.
type choice struct {
	// owner is the namespace whose slices are imported.
	owner   string
	hasIPv4 bool
}

func newCatalog(qualify bool, env discovery.Environment) *catalog {
	c := &catalog{qualify: qualify, env: env}
	c.listing = c.newListing()
	return c
}

func (c *catalog) newListing() *listing {
	return &listing{name: c.serviceName, services: map[string]*service{}, serviceOf: map[string]string{}, inNamespace: map[string]int{}}
}

// serviceName is empty for a slice that is not imported.
func (c *catalog) serviceName(s *endpointSlice) string {
	name := s.Metadata.Labels[serviceLabel]
	if name != "" && c.qualify {
		name += "-" + s.Metadata.Namespace
	}
	if name == "" || !c.env.Selects(name) {
		return ""
	}
	return name
}

// replace makes a listing the current state, and reports it.
func (c *catalog) replace(next *listing, sink discovery.Sink) {
	c.mu.Lock()
	defer c.mu.Unlock()
	groups, problems := map[string][]discovery.Endpoint{}, map[string]string{}
	for group := range c.serviceOf {
		problems[group] = ""
	}
	for name, s := range next.services {
		if before := c.services[name]; before != nil {
			s.owner = before.owner
		} else if object := strings.Split(c.env.Imported(name), "/"); len(object) > 1 { // KIND/NAMESPACE/NAME, from an earlier leader
			s.owner = object[1]
		}
		s.choose()
		for group := range s.slices {
			var endpoints []discovery.Endpoint
			if endpoints, problems[group] = s.endpoints(name, group); len(endpoints) > 0 {
				groups[group] = endpoints
			}
		}
	}
	c.listing = next
	sink.Replace(groups)
	for group, problem := range problems {
		sink.Problem(group, problem)
	}
	for _, namespace := range c.namespaces {
		c.reportEmpty(namespace, sink)
	}
}

// reportEmpty reports a listed namespace without slices. The API does not say whether it exists.
func (c *catalog) reportEmpty(namespace string, sink discovery.Sink) {
	reason := ""
	if c.inNamespace[namespace] == 0 && slices.Contains(c.namespaces, namespace) {
		reason = "has no EndpointSlices to import; check its name, selector and services"
	}
	sink.Problem("namespace/"+namespace, reason)
}

// update applies an event, and reports the groups that it affects.
func (c *catalog) update(slice *endpointSlice, deleted bool, sink discovery.Sink) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	group := slice.group()
	before := c.remove(group)
	if !deleted {
		if err := c.add(slice); err != nil {
			return err
		}
	}
	after := c.serviceOf[group]
	if after != "" {
		c.report(after, group, sink)
	} else if before != "" {
		sink.Update(group, nil)
		sink.Problem(group, "")
	}
	if before != "" && before != after {
		c.report(before, group, sink)
	}
	c.reportEmpty(slice.Metadata.Namespace, sink)
	return nil
}

// report reports a group of a service, or all of them if its change affects the others.
func (c *catalog) report(name, changed string, sink discovery.Sink) {
	s := c.services[name]
	if len(s.slices) == 0 {
		delete(c.services, name)
		return
	}
	before := s.choice
	s.choose()
	for group := range s.slices {
		if group == changed || s.choice != before {
			endpoints, problem := s.endpoints(name, group)
			sink.Update(group, endpoints)
			sink.Problem(group, problem)
		}
	}
}

func (l *listing) add(slice *endpointSlice) error {
	name, group := l.name(slice), slice.group()
	if name == "" {
		return nil
	}
	if l.objects+1+len(slice.Endpoints) > maxObjects {
		return fault.New(fault.TooLarge, "the cluster has more than %d EndpointSlices and endpoints", maxObjects).
			WithHint("select fewer with namespaces, selector or services")
	}
	if l.services[name] == nil {
		l.services[name] = &service{slices: map[string]*endpointSlice{}}
	}
	l.services[name].slices[group], l.serviceOf[group] = new(*slice), name // the copy does not keep the rest of a page alive
	l.objects += 1 + len(slice.Endpoints)
	l.inNamespace[slice.Metadata.Namespace]++
	return nil
}

// remove returns the name of the service that had a group, if any.
func (l *listing) remove(group string) string {
	name := l.serviceOf[group]
	if name != "" {
		slice := l.services[name].slices[group]
		l.objects -= 1 + len(slice.Endpoints)
		l.inNamespace[slice.Metadata.Namespace]--
		delete(l.services[name].slices, group)
		delete(l.serviceOf, group)
	}
	return name
}

// choose keeps the owner while it has a slice. Otherwise, the Service with the oldest slice takes the name.
func (s *service) choose() {
	all := slices.Collect(maps.Values(s.slices))
	if !slices.ContainsFunc(all, func(slice *endpointSlice) bool { return slice.Metadata.Namespace == s.owner }) {
		oldest := all[0]
		for _, slice := range all {
			if a, b := &slice.Metadata, &oldest.Metadata; a.CreationTimestamp+a.Namespace < b.CreationTimestamp+b.Namespace {
				oldest = slice
			}
		}
		s.owner = oldest.Metadata.Namespace
	}
	s.hasIPv4 = slices.ContainsFunc(all, func(slice *endpointSlice) bool {
		return slice.AddressType == "IPv4" && slice.Metadata.Namespace == s.owner
	})
}

func (s *service) endpoints(name, group string) (endpoints []discovery.Endpoint, problem string) {
	slice := s.slices[group]
	if slice.Metadata.Namespace != s.owner {
		return nil, fmt.Sprintf("a Service in the namespace %s already has the name %s; set qualify_names, or list the namespaces to follow", s.owner, name)
	}
	endpoints, problem = slice.endpoints(name)
	if slice.AddressType == "IPv6" && s.hasIPv4 { // a dual-stack Service lists each pod once for each family
		endpoints = slices.DeleteFunc(endpoints, func(e discovery.Endpoint) bool { return e.Object != group })
	}
	return endpoints, problem
}
