package discovery

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/discoveryspec"
)

// maxEndpoints bounds the endpoints of one provider.
const maxEndpoints = 250_000

// source is the state that a provider has reported, indexed by the names that it gets here.
type source struct {
	spec     *pb.Discovery
	problems *problems
	// groups has the entries of each group, by their service and ID in the source.
	groups   map[string]map[key]*entry
	services map[string]*service
	size     int
	// dirty has the instances whose entries changed, and renamed the services whose names did.
	dirty   set[key]
	renamed set[string]
	// checked is set once the patterns of `services` were compared with a complete state.
	checked bool
}

// service holds the services of the source whose names map to one name here.
type service struct {
	// names has the entries by the name in the source, and then by instance ID.
	names map[string]map[string][]*entry
	// chosen is the name that is imported. It is valid only if imported is set.
	chosen   string
	imported bool
}

func newSource(spec *pb.Discovery, p *problems) *source {
	return &source{spec: spec, problems: p, groups: map[string]map[key]*entry{}, services: map[string]*service{}}
}

func (s *source) apply(n news) {
	if n.replace {
		s.problems.clear(tooLarge)
		for group := range s.groups {
			if _, stays := n.groups[group]; !stays {
				s.setGroup(group, nil)
			}
		}
	}
	for group, endpoints := range n.groups {
		s.setGroup(group, endpoints)
	}
}

func (s *source) setGroup(group string, endpoints []Endpoint) {
	old := s.groups[group]
	if s.size-len(old)+len(endpoints) > maxEndpoints {
		s.problems.set(problemKey{tooLarge, key{id: group}}, group, fmt.Sprintf("exceeds the limit of %d endpoints for one provider", maxEndpoints))
		return
	}
	s.problems.remove(problemKey{tooLarge, key{id: group}})
	now := make(map[key]*entry, len(endpoints))
	for _, e := range endpoints {
		at := key{e.Service, e.ID}
		switch was := old[at]; {
		case now[at] != nil:
		case was != nil && sameEndpoint(was.Endpoint, e):
			now[at] = was
		case was != nil || discoveryspec.Selects(s.spec, e.Service):
			now[at] = newEntry(s.spec, group, e)
			s.add(now[at])
		}
	}
	for at, was := range old {
		if now[at] != was {
			s.remove(was)
		}
	}
	if s.groups[group] = now; len(now) == 0 {
		delete(s.groups, group)
	}
}

func (s *source) add(x *entry) {
	sv := s.services[x.key.service]
	if sv == nil {
		sv = &service{names: map[string]map[string][]*entry{}}
		s.services[x.key.service] = sv
	}
	if sv.names[x.Service] == nil {
		sv.names[x.Service] = map[string][]*entry{}
		s.renamed.add(x.key.service)
	}
	sv.names[x.Service][x.key.id] = append(sv.names[x.Service][x.key.id], x)
	s.size++
	s.dirty.add(x.key)
}

func (s *source) remove(x *entry) {
	sv := s.services[x.key.service]
	ids := sv.names[x.Service]
	if ids[x.key.id] = slices.DeleteFunc(ids[x.key.id], func(other *entry) bool { return other == x }); len(ids[x.key.id]) == 0 {
		delete(ids, x.key.id)
	}
	if len(ids) == 0 {
		delete(sv.names, x.Service)
		s.renamed.add(x.key.service)
	}
	if len(sv.names) == 0 {
		delete(s.services, x.key.service)
	}
	s.size--
	s.dirty.add(x.key)
}

// entry returns what the source says about an instance, or nil.
func (s *source) entry(k key) *entry {
	sv := s.services[k.service]
	if sv == nil || !sv.imported || len(sv.names[sv.chosen][k.id]) == 0 {
		return nil
	}
	return slices.MinFunc(sv.names[sv.chosen][k.id], func(a, b *entry) int {
		return cmp.Or(cmp.Compare(a.rank(), b.rank()), strings.Compare(a.group, b.group))
	})
}

// choose sets which name of a service is imported, if any.
func (s *source) choose(name, chosen string, imported bool) {
	sv := s.services[name]
	if sv.chosen == chosen && sv.imported == imported {
		return
	}
	for _, from := range []string{sv.chosen, chosen} {
		for id := range sv.names[from] {
			s.dirty.add(key{name, id})
		}
	}
	sv.chosen, sv.imported = chosen, imported
}
