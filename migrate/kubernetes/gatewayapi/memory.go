package gatewayapi

import (
	"maps"
	"reflect"
	"slices"

	"google.golang.org/protobuf/proto"
)

// Memory keeps results from one translation to the next, so that a change to one route costs little more than that route.
// It never changes an Output. The zero value is empty. It is not safe for concurrent use.
type Memory struct {
	results  map[checkKey]error
	snippets map[snippetKey]*convertedSnippet
	setting  setting
	routes   map[Reference]*memo
}

// setting is everything that a route can depend on, apart from itself and its own lookups.
type setting struct {
	objects  map[Reference]map[string]any
	lookups  map[Reference]map[string]any
	policies []Policy
	rejected map[Reference]string
	chains   map[string]string
}

// memo is what an HTTPRoute or a GRPCRoute added to a translation.
type memo struct {
	data map[string]any
	age  string
	// lookups and resolved have the results of Cluster.Get and Cluster.Backend that it was made from.
	lookups  map[Reference]map[string]any
	resolved map[Backend][2]string

	status    *Status
	warnings  []Warning
	listeners []place
	backends  []Backend
	documents []placed
}

// place is a listener of a parent.
type place struct {
	parent Reference
	index  int
}

// placed are the documents of a route for one gateway.
type placed struct {
	gateway          Reference
	policies, routes []Document
}

func isHTTPRoute(r Reference) bool { return r.is(apiGroup, "HTTPRoute", "GRPCRoute") }

func sameMap(a, b map[string]any) bool {
	return reflect.ValueOf(a).Pointer() == reflect.ValueOf(b).Pointer()
}

// sameSpec reports whether two versions of an object of the Gateway API differ at most in what is not translated, such as their status.
func sameSpec(a, b map[string]any) bool {
	if sameMap(a, b) {
		return true
	}
	first, _ := a["metadata"].(map[string]any)
	second, _ := b["metadata"].(map[string]any)
	return reflect.DeepEqual(a["spec"], b["spec"]) && reflect.DeepEqual(first["generation"], second["generation"]) &&
		reflect.DeepEqual(first["creationTimestamp"], second["creationTimestamp"])
}

func (s setting) equal(other setting) bool {
	return maps.EqualFunc(s.objects, other.objects, sameSpec) && maps.EqualFunc(s.lookups, other.lookups, sameMap) && maps.Equal(s.rejected, other.rejected) &&
		maps.Equal(s.chains, other.chains) && slices.EqualFunc(s.policies, other.policies, func(a, b Policy) bool {
		same := proto.Equal(a.Message, b.Message)
		a.Message, b.Message = nil, nil
		return same && a == b
	})
}

// referenceOf identifies a route without reading all of it.
func referenceOf(data map[string]any) Reference {
	text := func(in map[string]any, key string) string {
		s, _ := in[key].(string)
		return s
	}
	metadata, _ := data["metadata"].(map[string]any)
	return Reference{groupOf(text(data, "apiVersion")), text(data, "kind"), text(metadata, "namespace"), text(metadata, "name")}
}

// recall returns an object that is only identified if the memory has it.
func (c *cluster) recall(data map[string]any) *object {
	r := referenceOf(data)
	if m := c.earlierRoutes[r]; m != nil && sameSpec(m.data, data) {
		m.data = data
		return &object{Reference: r, age: m.age, data: data}
	}
	return objectOf(data)
}

// review forgets all routes if their setting has changed. The gateways must have been added.
func (c *cluster) review(kinds map[string][]*object) {
	if c.Memory == nil {
		return
	}
	now := setting{
		map[Reference]map[string]any{},
		maps.Clone(c.fetched), slices.Clone(c.Policies), maps.Clone(c.Rejected), maps.Clone(c.chains),
	}
	for _, kind := range []string{"GatewayClass", "Gateway", "ListenerSet", "ReferenceGrant", "BackendTLSPolicy"} {
		for _, o := range kinds[kind] {
			now.objects[o.Reference] = o.data
		}
	}
	maps.DeleteFunc(now.rejected, func(r Reference, _ string) bool { return isHTTPRoute(r) })
	if !now.equal(c.Memory.setting) {
		c.earlierRoutes = nil
	}
	c.Memory.setting, c.Memory.routes = now, make(map[Reference]*memo, len(c.earlierRoutes))
}

// addRemembered adds a route from the memory if it can, and otherwise translates and remembers it.
func (c *cluster) addRemembered(o *object) {
	_, rejected := c.Rejected[o.Reference]
	if m := c.earlierRoutes[o.Reference]; o.root == nil && m != nil && !rejected && c.holds(m) {
		c.replay(o, m)
		c.Memory.routes[o.Reference] = m
		return
	}
	if o.root == nil {
		o = objectOf(o.data)
	}
	if c.Memory == nil || !isHTTPRoute(o.Reference) || rejected || len(c.policies[o.Reference]) > 0 {
		c.addRoute(o)
		return
	}
	m, warnings := &memo{data: o.data, age: o.age, lookups: map[Reference]map[string]any{}, resolved: map[Backend][2]string{}}, len(c.out.Warnings)
	c.recording = m
	r := c.addRoute(o)
	c.recording = nil
	for _, rule := range r.rules {
		if slices.ContainsFunc(c.services[rule], func(s Reference) bool { return len(c.backendTLS[s]) > 0 }) {
			return // it adds to the status of a policy
		}
		m.backends = append(m.backends, c.used[rule]...)
	}
	for _, l := range r.listeners {
		m.listeners = append(m.listeners, place{l.parent.Reference, slices.Index(l.parent.listeners, l)})
	}
	m.status, m.warnings = c.out.Statuses[o.Reference], slices.Clone(c.out.Warnings[warnings:])
	c.Memory.routes[o.Reference] = m
}

// holds reports whether the lookups of a memo still have the same results.
func (c *cluster) holds(m *memo) bool {
	for r, data := range m.lookups {
		if !sameMap(c.fetch(r), data) {
			return false
		}
	}
	for b, names := range m.resolved {
		if c.serviceOf(b) != names {
			return false
		}
	}
	return true
}

func (c *cluster) replay(o *object, m *memo) {
	if m.status == nil {
		return // it has no parent of ours
	}
	status, r := *m.status, &route{object: o}
	status.Gateways = nil
	for _, p := range m.listeners {
		l := c.parents[p.parent].listeners[p.index]
		l.routes = append(l.routes, r)
	}
	for _, d := range m.documents {
		s := c.servedAs[c.parents[d.gateway].gateway]
		s.policies, s.routes, status.Gateways = append(s.policies, d.policies...), append(s.routes, d.routes...), append(status.Gateways, s.out)
		for _, b := range m.backends {
			c.backends[b] = true
		}
	}
	c.out.Statuses[o.Reference], c.out.Warnings = &status, append(c.out.Warnings, m.warnings...)
}

// fetch calls Cluster.Get once for each object.
func (c *cluster) fetch(r Reference) map[string]any {
	data, ok := c.fetched[r]
	if !ok {
		data = c.Get(r)
		c.fetched[r] = data
	}
	if c.recording != nil {
		c.recording.lookups[r] = data
	}
	return data
}

// serviceOf calls Cluster.Backend once for each port.
func (c *cluster) serviceOf(b Backend) [2]string {
	names, ok := c.resolved[b]
	if !ok {
		names[0], names[1] = c.Backend(b)
		c.resolved[b] = names
	}
	if c.recording != nil {
		c.recording.resolved[b] = names
	}
	return names
}
